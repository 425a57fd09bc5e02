import { listNames } from '../../../../core/common/excerpt.ts'

/** Suggests a pattern for each set of basenames that begin with the same word, such as `app1` and `app2`. Returns one message for each set. */
export function suggestPatterns(basenames: readonly string[]): string[] {
  const byWord = Map.groupBy(basenames.toSorted(), (basename) => /^[a-z]*/i.exec(basename)?.[0] ?? '')
  return [...byWord].flatMap(([word, similar]) => {
    if (word === '' || similar.length < 2) return []
    const advice = `If they belong to one cluster, write basename: "${word}*" in the source.`
    return `${listNames(similar)} are not connected to each other, because each basename is a separate cluster. ${advice}`
  })
}
