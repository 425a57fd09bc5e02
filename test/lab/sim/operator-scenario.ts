import type { CallFault } from './operator.ts'
import { between, pick, randomFor } from './random.ts'
import type { Scenario } from './scenario.ts'
import { MINUTE, SECOND, type Step } from './step.ts'

// The share of the other steps beside which an operator acts, or a call fails.
const SHARE = 0.12
// The same for a leave and for a removal from the list. They set the timers that a pause or a failing call must suspend.
const SHARE_OF_REMOVALS = 0.5

/** Adds pauses, `discover` commands and failing calls of the agents. They have their own random numbers, so the other steps of a seed stay. */
export function withOperator(scenario: Scenario, seed: number): Scenario {
  const next = randomFor(seed, 'operator')
  const agents = scenario.controllers ?? scenario.nodes
  const ms = (least: number, most: number) => Math.floor(between(least, most, next))
  const pause = (at: number, node: string): Step => ({ at, do: 'pauseAgent', node, forMs: ms(SECOND, 6 * MINUTE) })
  const fail = (at: number, node: string, call: CallFault['call'], forMs = ms(SECOND, 6 * MINUTE)): Step => {
    return { at, do: 'failCall', node, fault: { call, hangs: next() < 0.25 }, forMs }
  }

  function beside(step: Step): Step[] {
    const { at } = step
    const node = step.do === 'leave' ? step.node : pick(agents, next)
    const pauseOrFailList = (from: number) => (next() < 0.5 ? pause(from, node) : fail(from, node, 'list'))
    if (step.do === 'leave' && next() < SHARE_OF_REMOVALS) {
      return [fail(at - 1, node, 'leave', ms(30 * SECOND, 3 * MINUTE)), pauseOrFailList(at + ms(1, 20 * SECOND))]
    }
    if (step.do === 'delist' && next() < SHARE_OF_REMOVALS) {
      return [fail(at, node, 'disconnect', 8 * MINUTE), pauseOrFailList(at + ms(MINUTE, 7 * MINUTE))]
    }
    if (next() >= SHARE) return []
    const soon = at + ms(0, 30 * SECOND)
    return [next() < 0.25 ? { at: soon, do: 'discover', node } : pauseOrFailList(soon)]
  }

  // A rolling deploy has two steps for each node, and would get most of the faults.
  const added = scenario.steps.filter((step) => step.do !== 'start' && step.do !== 'stop').flatMap(beside)
  const steps = [...scenario.steps, ...added.filter(({ at }) => at < scenario.durationMs)]
  return { ...scenario, steps: steps.toSorted((a, b) => a.at - b.at) }
}
