import { describeError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'
import { areSourcesTrusted } from '../../../core/plan/report.ts'
import { longestGrace } from '../../../core/plan/node-status.ts'
import type { State } from '../../../core/plan/state.ts'
import type { AgentEnvironment } from './environment.ts'

const ROUND_SPACING_MS = 20
const LOOK_TIMEOUT_MS = 30_000
const MAX_POLL_WAIT_MS = 30_000
const CUT_RETRY_MS = 5_000
const DISPUTE_RETRY_MS = 60_000
const LEAVE_RETRY_MS = 5_000

/**
 * Calls `plan` in the same way as `agent.ts` and the modules that it uses, but without promises. This is five times faster. The tests run both
 * drivers.
 */
export function startPlanning(environment: AgentEnvironment): void {
  const inbox: Observation[] = []
  const dials = new Set<NodeName>()
  const cuts = new Map<NodeName, number>()
  let outcomes: NonNullable<PlanInput['outcomes']>[number][] = []
  let state: State | undefined
  let roundAt: number | undefined
  let cancelRound = () => {}
  let lastRoundAt = -Infinity
  let hasHeard = false
  let leftAt = -Infinity
  let firstLeftAt: number | undefined
  let leaving = false

  const { after } = environment

  /** Plans in `ms`, unless a plan is due earlier. Keeps the minimum distance between two plans. */
  function plan(ms: number): void {
    const at = Math.max(environment.elapsed() + ms, lastRoundAt + ROUND_SPACING_MS)
    if (roundAt !== undefined && roundAt <= at) return
    cancelRound()
    roundAt = at
    cancelRound = after(at - environment.elapsed(), round)
  }

  function round(): void {
    roundAt = undefined
    lastRoundAt = environment.elapsed()
    const { self, sources, intervalMs, policy, mesh } = environment
    const now = environment.now()
    const observations = inbox.splice(0)
    hasHeard ||= observations.some(({ outcome }) => outcome !== 'failed')
    const ended = outcomes
    outcomes = []
    const made = environment.decide(state, {
      self,
      now,
      links: environment.links(),
      topologies: { web: { sources, intervalMs, policy, mesh, observations } },
      outcomes: ended,
      leaving,
      farewells: environment.farewells(),
    })
    state = made.state
    carryOut(made, now)
    plan(Math.min(made.recheckAt - now, intervalMs, ...[...cuts.values()].map((at) => at - now)))
  }

  function carryOut(made: Plan, now: number): void {
    for (const { node } of made.connect) dial(node)
    const unwanted = new Set(made.disconnect.map(({ node }) => node))
    for (const node of cuts.keys()) if (!unwanted.has(node)) cuts.delete(node)
    for (const { node, reason } of made.disconnect) {
      if ((cuts.get(node) ?? 0) > now) continue
      cuts.set(node, Infinity)
      environment.cut(node, reason, (error) => {
        const retryMs = error?.code === 'disputed' ? DISPUTE_RETRY_MS : CUT_RETRY_MS
        cuts.set(node, environment.now() + (error?.retryAfterMs ?? retryMs))
        plan(0)
      })
    }
    if (!made.leave) firstLeftAt = undefined
    if (!made.leave) environment.stay()
    if (!made.leave || !(hasHeard || leaving) || environment.links().length === 0 || now - leftAt < LEAVE_RETRY_MS)
      return
    firstLeftAt ??= now
    // Against connections that peers open later, it waits for as long as it has left again and again.
    const { policy, intervalMs } = environment
    const soonMs = longestGrace(made.state, { web: { policy, intervalMs, sources: [], observations: [] } })
    const isLate = now - firstLeftAt > soonMs
    if (isLate && (!(leaving || areSourcesTrusted(made)) || now - leftAt < Math.max(soonMs, leftAt - firstLeftAt)))
      return
    leftAt = now
    environment.leave()
  }

  function dial(node: NodeName): void {
    if (dials.has(node)) return
    dials.add(node)
    environment.dial(node, (error) => {
      dials.delete(node)
      outcomes.push({ node, ok: error === undefined, ...(error && { code: error.code }) })
      plan(0)
    })
  }

  function poll(source: string, failures: number): void {
    const { intervalMs, random } = environment
    let pending = true
    function deliver(response: () => Observation): void {
      if (!pending) return
      pending = false
      const observation = observed(source, response)
      const failed = observation.outcome === 'failed' ? failures + 1 : 0
      const wantedMs = Math.max(
        intervalMs * 2 ** Math.max(0, failed - 1),
        (observation.outcome === 'failed' && observation.error.retryAfterMs) || 0,
      )
      inbox.push(observation)
      plan(0)
      const waitMs = Math.min(wantedMs, Math.max(intervalMs, MAX_POLL_WAIT_MS))
      after(waitMs * (0.8 + 0.2 * random()), () => poll(source, failed))
    }
    environment.ask(source, deliver)
    after(LOOK_TIMEOUT_MS, () => {
      deliver(() => {
        throw new Error('no answer within 30 s')
      })
    })
  }

  function observed(source: string, response: () => Observation): Observation {
    try {
      return response()
    } catch (error) {
      return { source, at: environment.now(), outcome: 'failed', error: describeError(error) }
    }
  }

  environment.onLinks(() => plan(0))
  environment.onOrder(() => {
    leaving = true
    plan(0)
  })
  for (const source of environment.sources) poll(source, 0)
  plan(0)
}
