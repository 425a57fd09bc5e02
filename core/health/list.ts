// The part of a cluster's health that is about its list of members: whether that is complete, and long enough.
import type { Observation } from '../model/member.ts'
import type { HealthReason } from './reasons.ts'
import type { UnlistedCaller } from './unlisted.ts'

/** What is known about the list of members. */
export interface ListInput {
  /** The merged outcome of the sources. */
  readonly outcome: Observation['outcome']
  /** Why it is `partial`, if only a registry makes it so. */
  readonly partialReason?: string | undefined
  readonly unlisted?: readonly UnlistedCaller[] | undefined
  /** The topology's `minPeers`, if it is set. */
  readonly minPeers?: number | undefined
}

/** Whether an empty list is intended. A registry in which no node renews is never complete, so that is enough too. */
export function isScaledToZero({ minPeers, outcome, partialReason, unlisted = [] }: ListInput): boolean {
  return minPeers === 0 && unlisted.length === 0 && (outcome === 'complete' || partialReason !== undefined)
}

/** Describes what is wrong with a list in which `count` members are up. */
export function describeList(count: number, { outcome, partialReason, minPeers = 0 }: ListInput): HealthReason[] {
  if (outcome !== 'complete') {
    const cause = outcome === 'failed' ? 'no source responds' : (partialReason ?? 'a source is partial or failing')
    return [{ code: 'incomplete_list', message: `The list of members may be incomplete: ${cause}.`, nodes: [] }]
  }
  if (count === 0) return [{ code: 'no_members', message: 'No source lists a member that is up.', nodes: [] }]
  if (count > minPeers) return []
  // No node is formed. The others may be starting, or cut off from the function and so no longer listed.
  const message = `minPeers needs ${minPeers + 1} members, and the sources list ${count}.`
  return [{ code: 'too_few_members', message, nodes: [] }]
}
