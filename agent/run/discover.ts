// A round on demand, for `rollcall discover` and `rollcall once`. It makes no plan itself: it feeds one lookup of each source to the running loop, and
// waits until the loop has acted on it.
import { isPersistent } from '../../core/model/dial-errors.ts'
import { describeError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { upstreamErrorOf } from '../../core/model/notice.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { deliver, untilNodeRuns } from './watch.ts'
import type { OpenSource } from '../plugins/open.ts'
import { isDiallingSince } from '../state/dials.ts'
import { unnamedIn } from '../state/facts.ts'
import { isDisconnecting } from '../state/leave.ts'
import { retiredNodes } from '../state/retired.ts'
import type { Runner } from './runner.ts'

/** One failure of a round: a lookup failed, a dial failed, a listed address has no member, or the distribution could not be reached. */
export interface AgentFailure {
  topology?: string
  source?: string
  node?: NodeName
  code: string
  message: string
}

/** The result of one round: the connected nodes, and every failure. */
export interface Discovery {
  connected: NodeName[]
  errors: AgentFailure[]
}

/** The default time limit of a round. */
export const DISCOVER_TIMEOUT_MS = 30_000

/**
 * Queries every source once. Waits until the loop has planned with the responses, and the first dial of every peer, the
 * disconnects and this node's own leave have ended.
 * Stops earlier at the timeout, or when this node refuses the agent.
 */
export async function discover(
  sources: readonly OpenSource[],
  { runner, timeoutMs: ms, clock, signal }: { runner: Runner; timeoutMs: number; clock: Clock; signal: AbortSignal },
): Promise<Discovery> {
  const { state } = runner
  const errors: AgentFailure[] = []
  const pending = new Set<OpenSource>()
  const startedAt = clock.now()

  async function nextRound(): Promise<void> {
    const before = state.round
    await runner.until(() => signal.aborted || (state.round.phase === 'idle' && state.round !== before))
  }

  async function query(source: OpenSource, childSignal: AbortSignal): Promise<void> {
    const { topology, id } = source
    if (source.mayAnnounce) await untilNodeRuns(runner, childSignal)
    if (childSignal.aborted) return
    pending.add(source)
    const observation = await source.look(childSignal)
    if (childSignal.aborted) return
    pending.delete(source)
    const error = observation.outcome === 'failed' ? observation.error : upstreamErrorOf(observation)
    if (error !== undefined) errors.push({ topology, source: id, ...error })
    await deliver(runner, source, observation)
  }

  async function settle(childSignal: AbortSignal): Promise<void> {
    await Promise.all([nextRound(), ...sources.map((source) => query(source, childSignal))])
    await untilIdle(childSignal)
    // In a round of `once`, only now is there a member to ask.
    await Promise.all(sources.map(relayScans))
    await untilIdle(childSignal)
  }

  async function relayScans(source: OpenSource): Promise<void> {
    const observation = await source.relayScans?.()
    if (observation !== undefined) await deliver(runner, source, observation)
  }

  async function untilIdle(childSignal: AbortSignal): Promise<void> {
    const isBusy = () => state.disconnects.running.size > 0 || isDiallingSince(state, startedAt)
    while (!childSignal.aborted && isBusy()) await nextRound()
    await runner.until(() => childSignal.aborted || !isDisconnecting(state))
  }

  async function untilRefused(childSignal: AbortSignal): Promise<void> {
    while (!childSignal.aborted && !isPersistent(state.connections.fault?.error.code)) await nextRound()
  }

  runner.post({ type: 'discover' })
  try {
    const round = (childSignal: AbortSignal) => Promise.race([settle(childSignal), untilRefused(childSignal)])
    await withDeadline(round, { ms, signal, clock, expected: 'the discovery round to finish' })
  } catch (thrown) {
    const error = describeError(thrown)
    errors.push(error, ...[...pending].map(({ topology, id }) => ({ topology, source: id, ...error })))
  }
  // Also after a timeout, which is when a report matters most. Each request has a time limit of its own.
  await Promise.all(sources.map(async ({ sendReport }) => await sendReport?.(signal)))
  const { plan, dials, observations, connections } = state
  const retired = retiredNodes({
    plan,
    links: connections.links,
    silent: connections.report?.silent,
    failures: dials.failures,
    ended: connections.report?.ended,
  })
  for (const [node, { error }] of dials.failures) {
    if (!retired.has(node)) errors.push({ node, code: error.code, message: error.message })
  }
  for (const { code, message } of unnamedIn(observations.scanned.values())) errors.push({ code, message })
  if (connections.fault !== undefined) errors.push(connections.fault.error)
  return { connected: [...connections.links], errors }
}
