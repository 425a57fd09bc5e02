import type { Scenario } from '../scenario.ts'
import { MINUTE, nodes, SECOND, type Step } from '../step.ts'

const TEN = nodes(10)
const GREEN = nodes(10, 101)
const AT = 2 * MINUTE

/** A scenario with a mesh of ten nodes, which DNS lists. A node takes 5 s to stop. */
function ten(name: string, about: string, steps: Step[], durationMs = 16 * MINUTE): Scenario {
  return { name, about, nodes: TEN, steps, durationMs }
}

const stop = (node: string, at = AT): Step => ({ at, do: 'stop', node, drainMs: 5 * SECOND })
const start = (node: string, at = AT): Step => ({ at, do: 'start', node })

/** One of two sources omits a node, and the other one gets a new name. So no response that the agents remember lists the node. */
export const renaming: Scenario = {
  name: 'a source is renamed',
  about: 'one of two sources lists a node and gets another name in the config, and all agents restart',
  nodes: TEN,
  sources: { dns: {}, registry: { givesIds: true, saysLeaving: true } },
  steps: [
    {
      at: AT,
      do: 'source',
      source: 'registry',
      fault: { kind: 'omitting', nodes: [TEN[3] ?? ''] },
      forMs: 20 * MINUTE,
    },
    { at: AT + 10 * MINUTE, do: 'renameSource', source: 'dns', name: 'cluster-dns', apartMs: 2 * SECOND },
  ],
  // With an agent of its own, the node would dispute its removal.
  agentless: [TEN[3] ?? ''],
  durationMs: 30 * MINUTE,
}

/** What an operator does, and what happens to a cluster. `npm run sim:report` prints how long the mesh is wrong each time. */
export const operator: readonly Scenario[] = [
  ten(
    'scale up',
    'ten nodes start beside ten',
    GREEN.map((node) => start(node)),
  ),
  ten(
    'scale down',
    'half of the nodes stop',
    TEN.slice(5).map((node) => stop(node)),
  ),
  ten('scale down, and leave them running', 'three nodes are removed from the list, and still run', [
    { at: AT, do: 'delist', nodes: TEN.slice(7) },
  ]),
  ten('blue/green', 'ten nodes start, and the ten before them stop 30 s later', [
    ...GREEN.map((node) => start(node)),
    ...TEN.map((node) => stop(node, AT + 30 * SECOND)),
  ]),
  ten('a node is killed', 'a process dies, and stays listed for 30 s', [
    { at: AT, do: 'crash', node: TEN[3] ?? '', unlistMs: 30 * SECOND },
  ]),
  ten('a node is replaced under its name', 'a process dies, and starts again 10 s later', [
    { at: AT, do: 'crash', node: TEN[3] ?? '', unlistMs: 30 * SECOND },
    start(TEN[3] ?? '', AT + 10 * SECOND),
  ]),
  ten(
    'a zone is lost',
    'a third of the hosts vanish, and stay listed for a minute',
    TEN.slice(7).map((node): Step => ({ at: AT, do: 'powerOff', node, unlistMs: 1 * MINUTE })),
  ),
  ten(
    'the source is down',
    'the source fails for an hour; a node is killed meanwhile, and starts again',
    [
      { at: AT, do: 'source', source: 'dns', fault: { kind: 'error' }, forMs: 60 * MINUTE },
      { at: AT + 30 * MINUTE, do: 'crash', node: TEN[3] ?? '', unlistMs: 30 * SECOND },
      start(TEN[3] ?? '', AT + 30 * MINUTE + 10 * SECOND),
    ],
    75 * MINUTE,
  ),
  ten('everything is restarted', 'all nodes stop at once, and start again 20 s later', [
    ...TEN.map((node): Step => ({ at: AT, do: 'crash', node, unlistMs: 10 * SECOND })),
    ...TEN.map((node) => start(node, AT + 20 * SECOND)),
  ]),
  renaming,
]

const HUNDRED = nodes(100)

/** This mesh is too large to run with each algorithm. */
export const scaling: Scenario = {
  name: 'from 3 to 100 and back',
  about: 'three nodes, then a hundred for 5 minutes, then three again',
  nodes: HUNDRED.slice(0, 3),
  steps: [
    ...HUNDRED.slice(3).map((node) => start(node)),
    ...HUNDRED.slice(3).map((node) => stop(node, AT + 5 * MINUTE)),
  ],
  durationMs: 12 * MINUTE,
  intervalMs: 30 * SECOND,
}

/** A source is wrong for a little less than a threshold of the rules, and for longer. Above the threshold this costs running members. */
export interface Price {
  readonly what: string
  readonly below: Scenario
  readonly above: Scenario
  /** Above the threshold no member is removed either. */
  readonly never?: true
}

function leftOut(count: number, forMs: number, more: Partial<Scenario> = {}): Scenario {
  const fault = { kind: 'omitting' as const, nodes: TEN.slice(10 - count) }
  const about = `${count} of 10 are omitted for ${forMs / SECOND} s`
  return {
    ...ten(about, about, [{ at: AT, do: 'source', source: 'dns', fault, forMs }], AT + forMs + 10 * MINUTE),
    ...more,
  }
}

export const prices: readonly Price[] = [
  { what: '1 of 10 missing', below: leftOut(1, 50 * SECOND), above: leftOut(1, 75 * SECOND) },
  { what: 'half missing', below: leftOut(5, 4 * MINUTE), above: leftOut(5, 6 * MINUTE) },
  { what: 'more than half missing', below: leftOut(8, 4 * MINUTE), above: leftOut(8, 60 * MINUTE), never: true },
  {
    what: '1 of 10 missing, DNS with a TTL of 60 s',
    below: leftOut(1, 50 * SECOND, { sources: { dns: { cache: { ttlMs: 60 * SECOND, resolvers: 'each' } } } }),
    above: leftOut(1, 5 * MINUTE, { sources: { dns: { cache: { ttlMs: 60 * SECOND, resolvers: 'each' } } } }),
  },
  {
    what: 'a random 8 of 10 in each DNS response, TTL 60 s',
    below: sampled(10 * MINUTE),
    above: sampled(60 * MINUTE),
    never: true,
  },
]

function sampled(forMs: number): Scenario {
  const about = `DNS answers 8 of 10 at random for ${forMs / MINUTE} min, and caches keep each answer for 60 s`
  const step: Step = { at: AT, do: 'source', source: 'dns', fault: { kind: 'sampled', count: 8, isMost: true }, forMs }
  const sources = { dns: { cache: { ttlMs: 60 * SECOND, resolvers: 'each' as const } } }
  return { ...ten(about, about, [step], AT + forMs + 10 * MINUTE), sources }
}
