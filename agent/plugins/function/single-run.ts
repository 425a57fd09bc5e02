// The lease id of an agent that does not watch, such as a cron job. All runs for one incarnation of the node must use
// the same id, or each would count as a restart. The next incarnation needs another, because the registry refuses an id
// that has left. So the id is derived from the incarnation.
import { describeError } from '../../../core/common/error.ts'
import type { HealthReport } from '../../../core/health/report.ts'
import { memberNamed, type Observation } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { describeDuration } from '../../../core/schema/duration.ts'
import type { Api } from '../../../clients/typescript/api.ts'
import type { SourceContext } from '../../../sources/source.ts'
import { ONCE } from '../../../clients/typescript/lease.ts'

/** The context that an agent gives to the `function` source. */
export interface IncarnationContext extends SourceContext {
  /** Resolves with undefined if the distribution has no incarnations. Rejects if the node does not respond. */
  readonly incarnation?: () => Promise<number | undefined>
  /** Returns the node's report. Undefined while it has nothing to report. */
  readonly report?: () => HealthReport | undefined
}

interface RegisteredNode {
  readonly client: Api
  readonly node: NodeName
  readonly signal: AbortSignal
}

/** Returns the id for this run. A node that does not respond keeps the id under which it is listed. */
export async function singleRunId(
  incarnation: IncarnationContext['incarnation'],
  registered: RegisteredNode,
): Promise<string> {
  try {
    const current = await incarnation?.()
    return current === undefined ? ONCE : `${ONCE}-${current}`
  } catch {
    return (await listedId(registered)) ?? ONCE
  }
}

/**
 * Deregisters a node whose lease has the id of an earlier run, because the node or rollcall has been replaced since.
 * Throws `refusal` in any other case. The lease is taken over first, so that the next run cannot register again.
 */
export async function leaveEarlierLease(refusal: unknown, id: string, registered: RegisteredNode): Promise<void> {
  const { client, node, signal } = registered
  if (describeError(refusal).code !== 'replaced') throw refusal
  if ((await listedId(registered)) === undefined) throw refusal
  await client.register({ node, id }, { signal })
  await client.leave({ node, id }, { signal })
}

/**
 * Dates the leave of this incarnation now, if the response lists it. A plan ignores this node's leave in a response
 * that it has seen before, because the node may have restarted since. The id shows that it has not.
 */
export function withOwnLeave(
  observation: Observation,
  { node, id, now }: { node: NodeName; id: string; now: number },
): Observation {
  const member = memberNamed(observation.members ?? [], node)
  if (member?.status !== 'leaving' || member.id !== id) return observation
  const others = observation.updates?.filter((update) => update.member.node !== node) ?? []
  return { ...observation, updates: [...others, { at: now, member }] }
}

/** Warns if a lease that only lookups renew ends before the next one. Returns whether it has warned. */
export function warnOfShortLease(ttlMs: number | undefined, { source, intervalMs = 0, log }: SourceContext): boolean {
  if (ttlMs === undefined || ttlMs > intervalMs) return false
  const fact = `This node's lease of ${describeDuration(ttlMs)} ends before its next renewal, in ${describeDuration(intervalMs)}.`
  const advice = "Set the ttl of the function's registry, and register.ttl if you use it, to three intervals."
  log.warn({ source, code: 'lease_too_short' }, `${fact} ${advice}`)
  return true
}

/** The node's id, if a single run has registered it. */
async function listedId({ client, node, signal }: RegisteredNode): Promise<string | undefined> {
  const { members } = await client.members({ signal })
  const id = memberNamed(members, node)?.id
  return id?.startsWith(ONCE) ? id : undefined
}
