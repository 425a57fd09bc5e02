import type { NodeName } from '../../../core/model/node-name.ts'
import { between, pick, randomFor } from './random.ts'
import type { NetworkFault } from './network.ts'
import { randomScenario, type RandomOptions } from './random-scenario.ts'
import type { Scenario } from './scenario.ts'
import { HOUR, MINUTE, SECOND, type Step } from './step.ts'

const CONTROLLERS = ['rollcall@10.1.0.1', 'rollcall@10.1.0.2'] as const
// Beside so many of the other faults there is one more, of the network or of a controller.
const MORE = 0.5
// The shares of the scenarios with boot calls, with a cookie rotation, and with two basenames.
const [BOOTS, ROTATES, SPLITS] = [0.6, 0.25, 0.25]

/**
 * Creates a random scenario in which one controller or two connect nodes without agents. It has the faults of `randomScenario`, more netsplits, pairs
 * that cannot meet, and faults of the controllers. Some have boot calls, a new cookie, or two groups.
 */
export function controllerScenario(seed: number, options: RandomOptions): Scenario {
  const { mesh: _members, policies: _rollout, ...scenario } = randomScenario(seed, options)
  const next = randomFor(seed, 'controllers')
  const controllers = next() < 0.5 ? CONTROLLERS : CONTROLLERS.slice(0, 1)
  const steps = scenario.steps.flatMap((step) => {
    const isMore = next() < MORE
    return [...adapted(step, controllers, next), ...(isMore ? draw(step.at, { ...scenario, controllers, next }) : [])]
  })
  const variety = randomFor(seed, 'boots, cookies and groups')
  const [boots, rotates, isSplit] = [variety() < BOOTS, variety() < ROTATES, variety() < SPLITS]
  const all = [
    ...steps,
    ...cutOffBeforeRestart(scenario, controllers, variety),
    ...(rotates ? rotation(scenario, variety) : []),
  ]
  const whole = { ...scenario, steps: all.toSorted((a, b) => a.at - b.at), controllers, boots, isSplit }
  // Every third node gets another basename, wherever the scenario names it.
  return isSplit ? renamed(whole, (text) => text.replace(/^app(?=@.*[0369]$)/, 'job')) : whole
}

function renamed<Value>(value: Value, rename: (text: string) => string): Value {
  if (typeof value === 'string') return rename(value)
  if (Array.isArray(value)) return value.map((each) => renamed(each, rename))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, renamed(each, rename)]))
}

/** Only the controllers lose all nodes but one, and that one restarts. In half of the cases it is cut off with them. */
function cutOffBeforeRestart({ nodes }: Scenario, controllers: readonly NodeName[], next: () => number): Step[] {
  const node = pick(nodes, next)
  const left = next() < 0.5 ? controllers : [...controllers, node]
  const fault: NetworkFault = { kind: 'partition', left, right: nodes.filter((other) => other !== node) }
  const at = Math.floor(between(1 * MINUTE, 2 * MINUTE, next))
  return [
    { at, do: 'network', fault, forMs: 2 * MINUTE },
    { at: at + Math.floor(between(1 * SECOND, 100 * SECOND, next)), do: 'start', node },
  ]
}

/** A new cookie, and then each node either switches to it or is restarted with it. */
function rotation({ nodes: first, steps }: Scenario, next: () => number): Step[] {
  const at = 5 * MINUTE
  const change = next() < 0.5 ? 'setCookie' : 'start'
  // A cluster in which one running node keeps the old cookie accepts no newcomer.
  const added = steps.flatMap((step) =>
    change === 'setCookie' && step.do === 'start' && step.at <= at ? step.node : [],
  )
  const nodes = [...new Set([...first, ...added])]
  return [
    { at, do: 'newCookie' },
    ...nodes.map((node, index): Step => ({ at: at + (index + 1) * 3 * SECOND, do: change, node })),
  ]
}

/** What the step means where only the controllers have agents. */
function adapted(step: Step, controllers: readonly NodeName[], next: () => number): Step[] {
  if (step.do === 'leave') return []
  if (step.do === 'restartAgent') return [{ ...step, node: pick(controllers, next) }]
  if (step.do === 'source' && step.seenBy !== undefined) return [{ ...step, seenBy: [pick(controllers, next)] }]
  if (step.do === 'network') return [{ ...step, fault: withControllers(step.fault, controllers, next) }]
  return [step]
}

/** Puts each controller on one side of a netsplit, or lets it see both. */
function withControllers(fault: NetworkFault, controllers: readonly NodeName[], next: () => number): NetworkFault {
  if (!('left' in fault)) return fault
  const sides = controllers.map((controller) => ({ controller, side: pick(['left', 'right', 'both'], next) }))
  const on = (side: string) => sides.flatMap((each) => (each.side === side ? [each.controller] : []))
  return { ...fault, left: [...fault.left, ...on('left')], right: [...fault.right, ...on('right')] }
}

interface Drawing {
  readonly nodes: readonly NodeName[]
  readonly controllers: readonly NodeName[]
  readonly next: () => number
}

function draw(at: number, { nodes, controllers, next }: Drawing): Step[] {
  const forMs = Math.floor(between(1 * SECOND, 10 * MINUTE, next))
  const controller = pick(controllers, next)
  const [one, other] = [pick(nodes, next), pick(nodes, next)]
  const isLeft = nodes.map(() => next() < 0.5)
  const [left, right] = [true, false].map((side) => nodes.filter((_, index) => isLeft[index] === side)) as [
    NodeName[],
    NodeName[],
  ]
  const network = (fault: NetworkFault): Step => ({ at, do: 'network', fault, forMs })
  const kinds: (() => Step[])[] = [
    () => [network(withControllers({ kind: 'partition', left, right }, controllers, next))],
    // The controller loses some nodes, or all.
    () => [network({ kind: 'partition', left: [controller], right: next() < 0.5 ? left : nodes })],
    // Two nodes cannot connect to each other, or only one way.
    () => {
      const ways = [network({ kind: 'firewall', from: [one], to: [other] })]
      return next() < 0.3 ? ways : [...ways, network({ kind: 'firewall', from: [other], to: [one] })]
    },
    () => [network({ kind: 'partition', left: [one], right: nodes.filter((node) => node === other && node !== one) })],
    () => [
      { at, do: 'crash', node: controller, unlistMs: Infinity },
      { at: at + forMs, do: 'start', node: controller },
    ],
    () => [{ at, do: 'pause', node: controller, forMs }],
    () => [{ at, do: 'jump', node: controller, byMs: Math.floor(between(-2 * HOUR, 2 * HOUR, next)) }],
  ]
  return pick(kinds, next)()
}
