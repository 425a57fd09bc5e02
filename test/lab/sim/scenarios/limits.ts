import type { Scenario } from '../scenario.ts'
import { MINUTE, nodes, SECOND, type Step } from '../step.ts'

const TEN = nodes(10)
const [, N2, N3, N4] = TEN as [string, string, string, string]
const TWO = nodes(2) as [string, string]
const AT = 2 * MINUTE

/** A source omits the node for 10 s and lists it for 10 s, again and again. */
function flaps(node: string, at: number, count: number): Step[] {
  return Array.from({ length: count }, (_, index) => ({
    at: at + index * 20 * SECOND,
    do: 'source' as const,
    source: 'dns',
    fault: { kind: 'omitting' as const, nodes: [node] },
    forMs: 10 * SECOND,
  }))
}

/** While two records appear and disappear, their source removes no node. */
export const twoFlap: Scenario = {
  name: 'limit: two records flap',
  about:
    'two records appear and disappear while a third one is removed: its node is disconnected only after they have stopped',
  nodes: TEN,
  steps: [...flaps(N2, AT, 40), ...flaps(N3, AT, 40), { at: AT + 1 * MINUTE, do: 'delist', nodes: [N4] }],
  durationMs: 40 * MINUTE,
}

/** If the agents lose their state, a removed node that still runs stays connected. */
export const stateLost: Scenario = {
  name: 'limit: state lost',
  about: 'a node is removed from the list, and every agent restarts without its state before the grace is over',
  nodes: TEN,
  steps: [
    { at: AT, do: 'delist', nodes: [N4] },
    ...TEN.map((node): Step => ({ at: AT + 20 * SECOND, do: 'restartAgent', node, keepState: false })),
  ],
  durationMs: 30 * MINUTE,
}

/** In a mesh of two, a removed node without an agent stays connected while it runs. */
export const meshOfTwo: Scenario = {
  name: 'limit: mesh of two',
  about:
    'one of two nodes has no agent and is removed from the list: the answer then lists no other node, and is doubted',
  nodes: TWO,
  steps: [{ at: AT, do: 'delist', nodes: [TWO[1]] }],
  agentless: [TWO[1]],
  durationMs: 30 * MINUTE,
}

/** If one of two sources fails forever, the other one removes no running node that both listed. */
export const deadSource: Scenario = {
  name: 'limit: a dead source of two',
  about: 'one of two sources fails for ever, and a node that both listed is removed from the list',
  nodes: TEN,
  sources: { dns: {}, old: {} },
  steps: [
    { at: AT, do: 'source', source: 'old', fault: { kind: 'error' }, forMs: 600 * MINUTE },
    { at: AT + 1 * MINUTE, do: 'delist', nodes: [N4] },
  ],
  durationMs: 30 * MINUTE,
}
