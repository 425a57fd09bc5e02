// Recognizes responses that claim to be complete and probably are not. The evidence is the connections: a node that stayed connected was
// running all along. A suspect response (`doubted` in the state and in reports) adds nodes and removes none.
import type { Observation } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import { confirmOf } from '../model/policy.ts'
import { type SourceState, update } from './state.ts'
import type { ObserveContext } from './types.ts'

/** Returns why a response is suspect, or undefined if it is trusted. Call it after the source's member list has been replaced. */
export function whySuspect(
  source: SourceState,
  { members = [], most }: Observation,
  { input, clock, linked, policy, periodMs }: ObserveContext & { periodMs: number },
): string | undefined {
  const confirmMs = confirmOf(policy, periodMs)
  if (trackFlapping(source, clock, confirmMs))
    return 'the source is flapping (it drops connected nodes and lists them again)'
  if (!source.listed.some((node) => node !== input.self)) return 'it lists no other node'
  const missing = Object.entries(source.missing)
  if (members.length === most && missing.some(([, { namedClock }]) => clock - namedClock < confirmMs)) {
    return `it may be truncated (it has the maximum of ${most} members, and others are missing)`
  }
  const isConnected = (node: NodeName) => node !== input.self && linked.has(node)
  const isOtherCluster = missing.some(([node]) => isConnected(node)) && !source.listed.some(isConnected)
  return isOtherCluster ? 'it lists none of the connected nodes' : undefined
}

/** Records that a source lists a node again that stayed connected while it was missing. The last two such nodes are kept. */
export function recordReturn(source: SourceState, node: NodeName, clock: number): void {
  const others = Object.entries(source.returnedClocks).filter(([other]) => other !== node)
  const latest = others.toSorted(([, a], [, b]) => b - a).slice(0, 1)
  source.returnedClocks = { ...Object.fromEntries(latest), [node]: clock }
}

/** Returns whether the source is flapping. That starts when two different nodes return within `confirm`, and each further return extends it. */
function trackFlapping(source: SourceState, clock: number, confirmMs: number): boolean {
  const returns = Object.values(source.returnedClocks).filter((returned) => clock - returned < confirmMs)
  const oldUntil = source.doubtedUntilClock ?? 0
  const returnsNeeded = clock < oldUntil ? 1 : 2
  const until = returns.length >= returnsNeeded ? returns.reduce((a, b) => Math.max(a, b), 0) + confirmMs : oldUntil
  const isFlapping = clock < until
  update(source, { doubtedUntilClock: isFlapping ? until : undefined })
  return isFlapping
}
