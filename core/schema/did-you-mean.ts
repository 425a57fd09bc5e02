/** Returns the entry of `known` that `name` was probably meant to be; undefined if none is similar. */
export function nearest(name: string, known: readonly string[]): string | undefined {
  // The edit distance costs time for each letter, and a key may have millions.
  if (name.length > 100) return undefined
  const [best] = known
    .map((candidate) => ({ candidate, distance: editDistance(plain(name), plain(candidate)) }))
    .sort((a, b) => a.distance - b.distance)
  // A third of the letters may differ: `query` may have one typo, and `dns` is never taken for `ec2`.
  return best !== undefined && best.distance <= Math.max(1, name.length / 3) ? best.candidate : undefined
}

function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[_-]/g, '')
}

/** The Levenshtein distance: insertions, deletions and substitutions. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (const [index, letter] of from.split('').entries()) {
    const next = [index + 1]
    for (const [column, other] of to.split('').entries()) {
      const [left = 0, above = 0, diagonal = 0] = [next[column], row[column + 1], row[column]]
      next.push(Math.min(left + 1, above + 1, diagonal + (letter === other ? 0 : 1)))
    }
    row = next
  }
  return row.at(-1) ?? 0
}
