// The check for a full mesh. It asks the nodes, and never rollcall.
import type { Peer } from '../peers/erlang/erlang.ts'
import { until } from './until.ts'

/** A node that lists its visible peers in its own way, such as a release that prints them. */
export interface Observed {
  readonly node: string
  /** Undefined until the node has said. */
  readonly peers: () => readonly string[] | undefined | Promise<readonly string[]>
  readonly output?: () => string
}

/** Whether each of these nodes has exactly the others as its peers. */
export function isFullMesh<Name>(
  nodes: readonly Name[],
  peersOf: (node: Name) => readonly Name[] | undefined,
): boolean {
  const all = new Set(nodes)
  return nodes.every((node) => {
    const peers = peersOf(node)
    return peers !== undefined && all.symmetricDifference(new Set([node, ...peers])).size === 0
  })
}

/** Waits for a full mesh. On nodes that can evaluate Erlang, it also waits until `global` has synced. */
export async function untilFullMesh(members: readonly (Peer | Observed)[], timeoutMs = 90_000): Promise<void> {
  const nodes = members.map(({ node }) => node)
  let seen: (readonly string[] | undefined)[] = []
  async function isComplete(): Promise<boolean> {
    seen = await Promise.all(members.map(listPeers))
    return isFullMesh(nodes, (node) => seen[nodes.indexOf(node)])
  }
  const hint = () =>
    members.map(({ node, output }, index) => `${node} has [${seen[index]?.join()}]\n${output?.() ?? ''}`).join('\n')
  await until(`a mesh of ${nodes.join()}`, isComplete, { hint, timeoutMs })
  // Its later messages would connect a node again that has just left.
  await Promise.all(members.filter((each) => 'evaluate' in each).map(({ evaluate }) => evaluate('global:sync()')))
}

/** The node names in a list that Erlang or Elixir has printed. */
export function nodesIn(text: string): string[] {
  return text.match(/[\w-]+@[\w.:-]+/g) ?? []
}

async function listPeers(member: Peer | Observed): Promise<readonly string[] | undefined> {
  return 'peers' in member ? await member.peers() : nodesIn(await member.evaluate('nodes()'))
}
