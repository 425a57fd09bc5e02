import type { NodeName } from '../../../core/model/node-name.ts'
import type { Policy } from '../../../core/model/policy.ts'
import { sample } from '../../support/rounds.ts'
import { between, randomFor, pick } from './random.ts'
import type { NetworkFault } from './network.ts'
import type { Scenario } from './scenario.ts'
import type { SourceFault } from './source.ts'
import { HOUR, MINUTE, nodes, SECOND, type Step } from './step.ts'

// Faults come in bursts of half an hour at most. After each burst there is time without faults, in which the mesh must recover.
export const PERIOD_MS = 60 * MINUTE
export const BURST_MS = 28 * MINUTE
const MAX_FAULT_MS = 12 * MINUTE
const MAX_STEPS = 12

export interface RandomOptions {
  nodes: number
  hours: number
  intervalMs?: number
}

/** Creates a random scenario from a seed. Any fault can happen together with any other. */
export function randomScenario(
  seed: number,
  { nodes: count, hours, intervalMs = 5 * SECOND }: RandomOptions,
): Scenario {
  const next = randomFor(seed, 'history')
  const all = nodes(count)
  const isOne = next() < 0.6
  const sources = {
    dns: {
      lagMs: pick([0, 1 * SECOND, 10 * SECOND], next),
      givesIds: next() < 0.3,
      saysLeaving: next() < 0.4,
      ...(next() < 0.4 && {
        cache: { ttlMs: pick([5, 30, 60, 120], next) * SECOND, resolvers: pick(['each', 1, 3] as const, next) },
      }),
    },
    ...(!isOne && { registry: { givesIds: true, saysLeaving: true } }),
  }
  const steps: Step[] = []
  const drawing: Drawing = { next, all, sources: Object.keys(sources), spare: nodes(count, 1_000) }
  for (let begin = 2 * MINUTE; begin < hours * HOUR; begin += PERIOD_MS) {
    const wanted = Math.floor(between(1, MAX_STEPS, next))
    for (let step = 0; step < wanted; step++)
      steps.push(...draw(begin + Math.floor(between(0, BURST_MS, next)), drawing))
  }
  return {
    name: `seed ${seed}`,
    about: `${count} nodes, ${hours} hours, faults drawn from seed ${seed}`,
    nodes: all,
    steps: steps.filter(({ at }) => at < hours * HOUR).sort((a, b) => a.at - b.at),
    durationMs: hours * HOUR,
    sources,
    intervalMs,
    ...(next() < 0.25 && { mesh: 'members' as const }),
    ...(next() < 0.2 && { policies: drawPolicies(all, next) }),
  }
}

/** Some agents wait longer than the others, or run fewer dials at the same time. */
function drawPolicies(all: readonly NodeName[], next: () => number): Record<NodeName, Partial<Policy>> {
  const others = sample(all, Math.ceil(0.4 * all.length), next)
  const kinds: Partial<Policy>[] = [
    { grace: 2 * MINUTE },
    { confirm: 8 * MINUTE },
    { dialsPerRound: 4 },
    { budget: 0.1 },
  ]
  return Object.fromEntries(others.map((node) => [node, pick(kinds, next)]))
}

interface Drawing {
  readonly next: () => number
  readonly all: readonly NodeName[]
  readonly sources: readonly string[]
  /** Names that no node has used yet. */
  readonly spare: NodeName[]
}

/** Draws one event, and the event that ends it if it does not end by itself. */
function draw(at: number, { next, all, sources, spare }: Drawing): Step[] {
  const node = pick(all, next)
  const ms = Math.floor(between(1 * SECOND, MAX_FAULT_MS, next))
  const later = at + Math.floor(between(5 * SECOND, MAX_FAULT_MS, next))
  const some = (share: number) => sample(all, Math.max(1, Math.floor(share * all.length)), next)
  const kinds: (() => Step[])[] = [
    () => [{ at, do: 'network', fault: drawNetwork(all, next), forMs: ms }],
    () => [
      {
        at,
        do: 'source',
        source: pick(sources, next),
        fault: drawSource(all, next),
        forMs: ms,
        ...(next() < 0.3 && { seenBy: some(0.3) }),
      },
    ],
    () => [
      { at, do: 'crash', node, unlistMs: ms },
      { at: later, do: 'start', node },
    ],
    () => [
      { at, do: 'powerOff', node, unlistMs: ms },
      { at: later, do: 'start', node },
    ],
    () => [
      { at, do: 'stop', node, drainMs: Math.floor(between(1 * SECOND, 90 * SECOND, next)) },
      { at: later, do: 'start', node },
    ],
    // Its token is revoked, or nobody repairs the source for longer than `stale`.
    () => [
      {
        at,
        do: 'source',
        source: pick(sources, next),
        fault: { kind: 'error' },
        forMs: Math.floor(between(5 * MINUTE, 80 * MINUTE, next)),
        ...(next() < 0.5 && { seenBy: [node] }),
      },
    ],
    () => [{ at, do: 'pause', node, forMs: ms }],
    () => [{ at, do: 'jump', node, byMs: Math.floor(between(-2 * HOUR, 2 * HOUR, next)) }],
    () => {
      const out = some(between(0, 0.6, next))
      const isForGood = next() < 0.4
      return [
        { at, do: 'delist', nodes: out },
        ...(isForGood ? [] : [{ at: later, do: 'relist' as const, nodes: out }]),
      ]
    },
    () => [{ at, do: 'restartAgent', node, keepState: next() < 0.5 }],
    // It runs on for a while, as a node that finishes its work. Then it is replaced, or the order was a mistake.
    () => [
      { at, do: 'leave', node },
      pick<Step>(
        [
          { at: later, do: 'start', node },
          { at: later, do: 'restartAgent', node, keepState: true },
        ],
        next,
      ),
    ],
    () => [{ at, do: 'disconnectNode', from: node, to: pick(all, next) }],
    () => twice(at, all, sources, next),
    () => [
      {
        at,
        do: 'renameSource',
        source: pick(sources, next),
        name: `renamed-${Math.floor(at / SECOND)}`,
        apartMs: pick([0, 1, 20], next) * SECOND,
      },
    ],
    // A firewall shows only when a connection is made.
    () => [
      ...drawPairs(node, all, next).map((fault): Step => ({ at, do: 'network', fault, forMs: ms })),
      ...(next() < 0.7 ? [{ at: at + SECOND, do: 'start' as const, node }] : []),
    ],
    () => move(at, node, spare),
    () => rollingDeploy(at, all, next),
  ]
  return pick(kinds, next)()
}

/** A source omits some nodes, and then has a second fault at the same time. */
function twice(at: number, all: readonly NodeName[], sources: readonly string[], next: () => number): Step[] {
  const source = pick(sources, next)
  const omitting: SourceFault = { kind: 'omitting', nodes: sample(all, 1 + Math.floor(next() * 3), next) }
  const later = at + Math.floor(between(10 * SECOND, 90 * SECOND, next))
  return [
    { at, do: 'source', source, fault: omitting, forMs: MAX_FAULT_MS },
    { at: later, do: 'source', source, fault: drawSource(all, next), forMs: MAX_FAULT_MS },
  ]
}

/** A node comes back under another name. Later another node takes its old name. */
function move(at: number, node: NodeName, spare: NodeName[]): Step[] {
  const other = spare.shift()
  if (other === undefined) return []
  return [
    { at, do: 'crash', node, unlistMs: 30 * SECOND },
    { at: at + 3 * SECOND, do: 'start', node: other },
    { at: at + 6 * MINUTE, do: 'stop', node: other, drainMs: 10 * SECOND },
    { at: at + 6 * MINUTE, do: 'start', node },
  ]
}

function rollingDeploy(at: number, all: readonly NodeName[], next: () => number): Step[] {
  const apartMs = Math.floor(between(2 * SECOND, 20 * SECOND, next))
  return all.flatMap((node, index): Step[] => [
    { at: at + index * apartMs, do: 'stop', node, drainMs: 5 * SECOND },
    { at: at + index * apartMs + 8 * SECOND, do: 'start', node },
  ])
}

function drawNetwork(all: readonly NodeName[], next: () => number): NetworkFault {
  const left = sample(all, 1 + Math.floor(next() * (all.length - 1)), next)
  const right = all.filter((node) => !left.includes(node))
  const kinds: NetworkFault[] = [
    { kind: 'partition', left, right },
    { kind: 'oneWay', from: left, to: right },
    { kind: 'flapping', left, right, periodMs: Math.floor(between(2 * SECOND, 4 * MINUTE, next)) },
    { kind: 'loss', share: between(0.05, 0.8, next) },
    { kind: 'slow', extraMs: between(50, 900, next) },
  ]
  return pick(kinds, next)
}

/** A node cannot connect to another one, nobody can dial it, or its zone cannot reach a second one while a third one reaches both. */
function drawPairs(node: NodeName, all: readonly NodeName[], next: () => number): NetworkFault[] {
  const others = all.filter((each) => each !== node)
  const [left, right] = [[node], [pick(others, next)]]
  const zone = (offset: number) => all.filter((_, index) => index % 3 === (all.indexOf(node) + offset) % 3)
  const kinds: NetworkFault[][] = [
    [{ kind: 'partition', left, right }],
    [
      { kind: 'firewall', from: left, to: right },
      { kind: 'firewall', from: right, to: left },
    ],
    [{ kind: 'firewall', from: others, to: left }],
    [{ kind: 'partition', left: zone(0), right: zone(1) }],
  ]
  return pick(kinds, next)
}

function drawSource(all: readonly NodeName[], next: () => number): SourceFault {
  const some = sample(all, 1 + Math.floor(next() * all.length), next)
  // A response with only one node omits the most nodes.
  const count = next() < 0.3 ? 1 : Math.floor(next() * all.length)
  const kinds: SourceFault[] = [
    { kind: 'error' },
    { kind: 'throttled', retryAfterMs: Math.floor(between(1 * SECOND, 2 * MINUTE, next)) },
    { kind: 'hang' },
    { kind: 'slow', extraMs: between(100, 20_000, next) },
    { kind: 'empty' },
    { kind: 'partial', count },
    { kind: 'sampled', count, ...(next() < 0.5 && { isMost: true }) },
    { kind: 'frozen' },
    { kind: 'stale' },
    { kind: 'flipFlop', nodes: some },
    { kind: 'omitting', nodes: some },
    { kind: 'adding', nodes: ['ghost@10.9.9.1', 'ghost@10.9.9.2', 'no name'] },
    // In some of the smallest meshes there are more dead hosts than dials at the same time. Elsewhere, those dials would take most of the run.
    {
      kind: 'adding',
      nodes: Array.from({ length: all.length === 3 && next() < 0.25 ? 80 : 8 }, (_, index) => `ghost@10.9.8.${index}`),
    },
    { kind: 'replacing', nodes: ['app@198.51.100.7', 'app@198.51.100.8', 'app@198.51.100.9'] },
    { kind: 'replicas' },
  ]
  return pick(kinds, next)
}
