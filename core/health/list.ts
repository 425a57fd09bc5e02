// The part of a cluster's health that is about its list of members: whether that is complete, and long enough.
import { joinMessages } from '../common/excerpt.ts'
import type { Observation } from '../model/member.ts'
import type { HealthReason } from './reasons.ts'
import type { UnlistedCaller } from './unlisted.ts'

/** The last lookup of one source. */
export interface SourceSummary {
  readonly id: string
  readonly isRegistry: boolean
  readonly outcome: Observation['outcome']
  /** Whether it has responded with no member. */
  readonly isEmpty: boolean
  /** Whether it is a registry that is empty because it has lost its nodes. */
  readonly hasLostAll?: boolean | undefined
  /** Its own error or reason, as the list of members has it. */
  readonly cause?: string | undefined
}

/** What is known about the list of members. */
export interface ListInput {
  /** The merged outcome of the sources. */
  readonly outcome: Observation['outcome']
  /** Whether only a registry makes it `partial`, as it does in the normal course of things. */
  readonly isOnlyRegistryPartial?: boolean | undefined
  readonly sources?: readonly SourceSummary[] | undefined
  readonly unlisted?: readonly UnlistedCaller[] | undefined
  /** The topology's `minPeers`, if it is set. */
  readonly minPeers?: number | undefined
}

// The app may be in any language. An Erlang node without the register option is reported in unlisted.ts.
const NONE_REGISTERED =
  'No node is registered. Check that your app runs, and its log for a missing or wrong url or token.'

/** Whether an empty list is intended. A registry in which no node renews is never complete, so that is enough too. */
export function isScaledToZero(input: ListInput): boolean {
  const { minPeers, outcome, isOnlyRegistryPartial = false, unlisted = [] } = input
  return minPeers === 0 && unlisted.length === 0 && (outcome === 'complete' || isOnlyRegistryPartial)
}

/** Describes what is wrong with a list in which `count` members are up. */
export function describeList(count: number, input: ListInput): HealthReason[] {
  const { outcome, sources = [], minPeers = 0 } = input
  if (outcome !== 'complete') return [reasonOf('incomplete_list', 'The list of members may be incomplete.', sources)]
  if (count === 0) return [reasonOf('no_members', 'No source lists a member that is up.', sources)]
  if (count > minPeers) return []
  // No node is formed. The others may be starting, or cut off from the function and so no longer listed.
  const message = `minPeers needs ${minPeers + 1} members, and the sources list ${count}.`
  return [{ code: 'too_few_members', message, nodes: [] }]
}

/** Describes the sources that list nobody beside one that has members. They do not change the verdict. */
export function describeEmptySources(count: number, { outcome, sources = [] }: ListInput): HealthReason[] {
  // Otherwise `describeList` has them.
  if (outcome !== 'complete' || count === 0) return []
  return sources.flatMap(describeSource).map((message) => ({ code: 'source_empty', message, nodes: [] }))
}

function reasonOf(code: HealthReason['code'], fact: string, sources: readonly SourceSummary[]): HealthReason {
  return { code, message: joinMessages([fact, ...sources.flatMap(describeSource)]), nodes: [] }
}

/** One sentence, unless the source has a complete list with members. */
function describeSource({ id, isRegistry, outcome, isEmpty, hasLostAll, cause }: SourceSummary): string[] {
  const because = cause ? `: ${cause.replace(/\.$/, '')}.` : '.'
  if (outcome === 'failed') return [`The ${id} source failed${because}`]
  if (hasLostAll) return ['The leases of all registered nodes have expired.']
  if (isEmpty) return [isRegistry ? NONE_REGISTERED : `The ${id} source lists no node${because}`]
  return outcome === 'partial' ? [`The ${id} source is partial${because}`] : []
}
