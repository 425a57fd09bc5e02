// A round on demand, for `rollcall discover` and `rollcall once`. It makes no plan itself: it feeds one lookup of each source to the running loop, and
// waits until the loop has acted on it.
import { isPersistent } from '../../core/model/dial-errors.ts'
import { describeError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import { type Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { OpenSource } from '../plugins/open.ts'
import type { UnnamedAddress } from '../state/facts.ts'
import type { AgentResources } from './resources.ts'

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

/** What a round needs from the agent. */
export interface DiscoverOptions {
  /** The longest time for the round. */
  timeoutMs: number
  clock: Clock
  signal: AbortSignal
  plan: () => Plan | undefined
  unnamed: () => readonly UnnamedAddress[]
  /** Hands an observation to the next plan, and resolves after that plan. */
  deliver: (source: OpenSource, observation: Observation) => Promise<void>
  /** Resolves at the end of the next round of the loop. */
  nextRound: () => Promise<void>
}

/**
 * Queries every source once. Waits until the loop has planned with the responses and the first dial of every peer has ended.
 * Stops earlier at the timeout, or when this node refuses the agent.
 */
export async function discover(
  { sources, connections, dialler }: AgentResources,
  options: DiscoverOptions,
): Promise<Discovery> {
  const { timeoutMs: ms, clock, signal, plan, deliver, nextRound } = options
  const errors: AgentFailure[] = []
  const pending = new Set(sources)
  const startedAt = clock.now()

  async function query(source: OpenSource, childSignal: AbortSignal): Promise<void> {
    const { topology, id } = source
    const observation = await source.look(childSignal)
    if (childSignal.aborted) return
    pending.delete(source)
    if (observation.outcome === 'failed') errors.push({ topology, source: id, ...observation.error })
    await deliver(source, observation)
  }

  async function settle(childSignal: AbortSignal): Promise<void> {
    await Promise.all([nextRound(), ...sources.map((source) => query(source, childSignal))])
    while (!childSignal.aborted && (dialler.isDisconnecting() || isDialling(plan()))) await nextRound()
  }

  function isDialling(plan: Plan | undefined): boolean {
    // Keep waiting while the name is in use: another round that has it ends soon, and so does a dead connection of an earlier one.
    if (plan === undefined || connections.lastError()?.code === 'name_in_use') return true
    const held = plan.hold.filter(({ node, reason }) => {
      // A peer whose connection was lost waits a little before its first dial. The round waits for that dial too.
      const isUntried = reason === 'backoff' && plan.state.peers[node]?.attempt === 0
      return isUntried || reason === 'dialling' || reason === 'round_full'
    })
    // Count a peer as done after its first failure: with several dead peers, one of them is almost always being dialled again.
    const hasFailed = (node: NodeName) => (dialler.failures().get(node)?.error.at ?? 0) >= startedAt
    return [...plan.connect, ...held].some(({ node }) => !hasFailed(node))
  }

  async function untilRefused(childSignal: AbortSignal): Promise<void> {
    while (!childSignal.aborted && !isPersistent(connections.lastError()?.code)) await nextRound()
  }

  try {
    const round = (childSignal: AbortSignal) => Promise.race([settle(childSignal), untilRefused(childSignal)])
    await withDeadline(round, { ms, signal, clock, expected: 'the discovery round to finish' })
  } catch (thrown) {
    const error = describeError(thrown)
    errors.push(error, ...[...pending].map(({ topology, id }) => ({ topology, source: id, ...error })))
  }
  errors.push(
    ...[...dialler.failures()].map(([node, { error }]) => ({ node, code: error.code, message: error.message })),
  )
  errors.push(...options.unnamed().map(({ code, message }) => ({ code, message })))
  const lastError = connections.lastError()
  if (lastError !== undefined) errors.push(lastError)
  return { connected: [...connections.links()], errors }
}
