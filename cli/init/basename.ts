import type { Clustering } from './project/clustering.ts'
import { isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'

const PER_INSTANCE = /POD_NAME|hostname|MACHINE_ID|ALLOC_ID/i

/**
 * The pattern for a source that lists the addresses of one app. Without one there is a cluster for each basename. That would split nodes that each
 * have their own basename, and builds that a strategy with announcements keeps together. `node` is the value of RELEASE_NODE.
 */
export function demandedBasename(node: string | undefined, clusterings: readonly Clustering[]): '*' | undefined {
  const basename = node?.replace(/@[^@]*$/, '') ?? ''
  const isAnnounced = clusterings.some((each) => isForProduction(each) && strategyNamed(each.strategy)?.isAnnounced)
  return PER_INSTANCE.test(basename) || (isAnnounced && basename.includes('$')) ? '*' : undefined
}

/** Says why a source has the pattern of {@link demandedBasename}. */
export function patternNotes(basename: unknown): string[] {
  return basename === '*'
    ? ['The basename in RELEASE_NODE varies, so basename "*" makes one cluster of all nodes at the listed addresses.']
    : []
}
