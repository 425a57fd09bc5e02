import type { AgentInput, Effect } from '../../../agent/state/inputs.ts'
import { NODE_ROLE } from '../../../agent/state/role.ts'
import { createState } from '../../../agent/state/state.ts'
import { step } from '../../../agent/state/step.ts'
import { AnyCodeError, describeError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import { reportOf } from '../../support/fakes.ts'
import type { DialEnd } from './beam.ts'
import { type AgentEnvironment, configOf } from './environment.ts'
import { LOOK_TIMEOUT_MS } from './source.ts'

/**
 * The fast mode: runs the agent's real `step` with callbacks instead of promises. It has no controller, no operator, no
 * protocol for unreachable pairs, and does not ask whether a node that left has restarted. The tests run both drivers.
 */
export function startStepping(environment: AgentEnvironment): void {
  const { self, after, random, decide: plan } = environment
  const config = configOf(environment)
  const state = createState(config)
  let timer = { at: Infinity, cancel() {} }

  function post(input: AgentInput): void {
    const now = environment.now()
    const { effects, wakeAt } = step(state, input, { config, role: NODE_ROLE, now, random, plan })
    if (wakeAt !== timer.at) {
      timer.cancel()
      timer = { at: wakeAt, cancel: wakeAt === Infinity ? () => {} : after(Math.max(0, wakeAt - now), wake) }
    }
    for (const effect of effects) perform(effect)
  }

  function wake(): void {
    timer.at = Infinity
    post({ type: 'timer' })
  }

  function perform(effect: Effect): void {
    switch (effect.type) {
      case 'list':
        return post({
          type: 'listed',
          purpose: effect.purpose,
          result: reportOf(environment.links(), environment.farewells()),
        })
      case 'connect':
        return environment.dial(effect.node, endAs('dialled', effect.node))
      case 'disconnect':
        return environment.cut(effect.node, effect.reason, endAs('disconnected', effect.node))
      case 'announce':
        return post({ type: 'announced' })
      case 'leave':
        environment.leave()
        return post({ type: 'left' })
      case 'stay':
        return environment.stay()
      case 'continue':
        return post({ type: 'continue' })
      case 'warn':
        return environment.warned(effect.message)
      default:
    }
  }

  function endAs(type: 'dialled' | 'disconnected', node: string): DialEnd {
    return (error) =>
      post({ type, node, failure: error && { thrown: new AnyCodeError(error.code, error.message, error) } })
  }

  function poll(source: string): void {
    const { intervalMs } = environment
    let pending = true
    function deliver(response: () => Observation): void {
      if (!pending) return
      pending = false
      const observation = observed(source, response)
      const askedMs = observation.outcome === 'failed' ? (observation.error.retryAfterMs ?? 0) : 0
      post({ type: 'observation', topology: 'web', observation })
      const waitMs = Math.max(askedMs, intervalMs * (0.8 + 0.2 * random()))
      after(waitMs, () => poll(source))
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

  environment.onLinks(() => post({ type: 'changed' }))
  environment.onOrder(() => post({ type: 'leave', incarnation: undefined }))
  for (const source of environment.sources) poll(source)
  post({ type: 'start', self })
}
