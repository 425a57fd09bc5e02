// The faults in which a running node cannot be dialled. An agent that remembers them, in its process or in its stored
// state, stays apart from the node after the repair. So agents also restart during these faults.
import { DIAL_ERRORS } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { BURST_MS, PERIOD_MS } from './random-scenario.ts'
import { between, pick, randomFor } from './random.ts'
import type { Scenario } from './scenario.ts'
import { HOUR, MINUTE, SECOND, type Step } from './step.ts'

/** Every code with which a dial can fail. */
export const DIAL_CODES = Object.keys(DIAL_ERRORS).toSorted()

// The shares of the scenarios with a wrong cookie: of those that outlast an hour of it, and of the shorter ones.
const WRONG_FOR_AN_HOUR = 0.6
const WRONG_FOR_MINUTES = 0.15
const MAX_FAULT_MS = 6 * MINUTE

interface Span {
  readonly at: number
  readonly forMs: number
}

/** Adds dial errors and wrong cookies. They have their own random numbers, so the other steps of a seed stay. */
export function withRefusals(scenario: Scenario, seed: number): Scenario {
  const { nodes, controllers, durationMs } = scenario
  const next = randomFor(seed, 'refusals')
  const ms = (least: number, most: number) => Math.floor(between(least, most, next))
  const restartAgent = (at: number, node: NodeName): Step => ({ at, do: 'restartAgent', node, keepState: next() < 0.5 })

  /** In half of the faults, an agent restarts before the repair or just after it. */
  function restartDuring({ at, forMs }: Span, node: NodeName): Step[] {
    if (next() < 0.5) return []
    const agent = pick(controllers ?? [node, pick(nodes, next)], next)
    const afterMs = pick([ms(0, forMs), forMs + SECOND], next)
    return [restartAgent(at + afterMs, agent)]
  }

  function dialError(span: Span): Step[] {
    const code = pick(DIAL_CODES, next)
    const node = pick(nodes, next)
    const others = [...nodes.filter((other) => other !== node), ...(controllers ?? [])]
    const fail = (from: readonly NodeName[], to: readonly NodeName[]): Step => {
      return { ...span, do: 'network', fault: { kind: 'dialError', from, to, code } }
    }
    // The fault shows only when a connection is made.
    const start: Step = { at: span.at + SECOND, do: 'start', node }
    const kinds = [[fail(others, [node]), fail([node], others), start]]
    if (controllers !== undefined) {
      const hidden = fail(controllers, [node])
      // A new controller's first dial fails, while the members report the node as connected.
      kinds.push([hidden, restartAgent(start.at, pick(controllers, next))])
      kinds.push([hidden, start])
    }
    return [...pick(kinds, next), ...restartDuring(span, node)]
  }

  function wrongCookie(span: Span): Step[] {
    const isOfController = controllers !== undefined && next() < 0.3
    const node = pick(isOfController ? controllers : nodes, next)
    const restart: Step = isOfController ? restartAgent(span.at, node) : { at: span.at, do: 'start', node }
    // A rollback restarts the node too.
    const rollback: Step[] = next() < 0.3 ? [{ ...restart, at: span.at + span.forMs + 1 }] : []
    return [{ ...span, do: 'wrongCookie', node }, restart, ...rollback, ...restartDuring(span, node)]
  }

  const added: Step[] = []
  // Late in a burst, so that many of these faults are the last to end, and nothing else hides a slow recovery.
  const spanIn = (period: number): Span => ({
    at: period + Math.min(ms(BURST_MS / 2, BURST_MS + MAX_FAULT_MS), durationMs - period - MAX_FAULT_MS),
    forMs: ms(5 * SECOND, MAX_FAULT_MS),
  })
  for (let period = 0; period + BURST_MS < durationMs; period += PERIOD_MS) added.push(...dialError(spanIn(period)))
  if (durationMs >= 2 * HOUR) {
    if (next() < WRONG_FOR_AN_HOUR) added.push(...wrongCookie({ at: ms(BURST_MS, 45 * MINUTE), forMs: HOUR }))
  } else if (durationMs > BURST_MS && next() < WRONG_FOR_MINUTES) {
    added.push(...wrongCookie(spanIn(0)))
  }
  return { ...scenario, steps: [...scenario.steps, ...added].toSorted((a, b) => a.at - b.at) }
}
