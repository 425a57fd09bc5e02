// The join protocol. planJoins() is the controller's join decision, as a pure function: which pairs are probed, who connects to whom, and who stays
// out. run-joins.ts carries out the result, and calls it again as the probes end.
//
// When a node connects to one member, OTP's `global` makes it dial all other members, and does the same for every node that it is already connected
// to. If one of these dials fails, `global` makes the cluster disconnect both ends, and one of them is a healthy member. So a join has three steps:
//
// 1. Probe. Each pair that the join would connect checks that it can, without connecting (erlang/preflight.ts). Newcomers that are connected to each
//    other form a component, which joins or stays out as a whole.
// 2. Admit. When all its probes have passed, the component's pairs are dialled. One failed probe keeps it out until its next attempt.
// 3. Undo. A dial can still fail after its probe passed. planUndo() then picks the newcomers that must leave again.
//
// Invariant: while a cluster exists, a newcomer gets its first connection only after it, and every node that it would pull in, has passed a probe
// with each member and with each newcomer admitted before it.
//
// There are gaps. A member that does not reply to its peers is not probed, and neither is a pair of which the
// controller can reach neither node. In a cold start, where no two nodes are connected, there is no cluster to protect,
// and most probes are skipped.
//
// Two limits follow in a netsplit. When it ends, one broken pair keeps the whole smaller half out, because that half is one component. And if the
// controller reaches only a node that bridges the two sides, their pairs cannot be probed, so that node can alternate between the sides.
import type { NodeName } from '../../../core/model/node-name.ts'
import { areLinked, type Graph, graphOf, type JoinView, largestMesh, type Views } from '../cluster-view.ts'
import type { ProbeState } from '../node-record.ts'

/** The input of {@link planJoins}. */
export interface JoinInput {
  /** The nodes that are to join, in the order of their arrival. */
  readonly newcomers: readonly NodeName[]
  readonly views: Views<JoinView>
  /** The established cluster: a fully connected set of nodes, as large as `largestMesh` can find. */
  readonly mesh: ReadonlySet<NodeName>
  /** The nodes of joins in progress, and the members that they are connecting to. */
  readonly connecting: ReadonlySet<NodeName>
  /** Listed nodes that the controller cannot reach, although they may run. Other nodes can probe and dial them. */
  readonly unreachable: ReadonlySet<NodeName>
  /** Nodes that the controller cannot ask yet, but that are known to have just started. Other nodes can probe and dial them too. @default none */
  readonly earlyCallers?: ReadonlySet<NodeName>
  /** For each node, the peers that it could not connect to at the last attempt. Symmetric. */
  readonly failedPairs: ReadonlyMap<NodeName, Pick<ReadonlySet<NodeName>, 'has' | 'size'>>
  /** The state of a probe between two nodes, in either direction. Undefined if none was started. */
  readonly probeOf: (a: NodeName, b: NodeName) => ProbeState | undefined
}

/** Two nodes. The first is the one that is joining. */
export type Pair = readonly [joining: NodeName, other: NodeName]

/** Why a newcomer stays out. The `pair` may name a node that it would pull in, instead of itself. */
export type Refusal =
  { readonly reason: 'stopping' | 'no_response' } | { readonly reason: 'pair_failed'; readonly pair: Pair }

/** The result of {@link planJoins}. A newcomer that is neither admitted nor out waits for a probe. */
export interface JoinPlan {
  readonly probe: Pair[]
  /** The nodes that join now, with those that they pull in. */
  readonly admit: NodeName[]
  readonly connect: Pair[]
  readonly out: Map<NodeName, Refusal>
}

type Component = readonly NodeName[]

/** Decides the next step of each newcomer. Pure: the same input gives the same output. */
export function planJoins(input: JoinInput): JoinPlan {
  const { views, mesh, connecting } = input
  const plan: JoinPlan = { probe: [], admit: [], connect: [], out: new Map() }
  const newcomers = input.newcomers.filter((node) => {
    if (mesh.has(node) || connecting.has(node)) return false
    // A node that the controller cannot reach may still be joined by the others, if any of them responds.
    const canJoinIndirectly = isIndirect(node, input) && views.size > 0
    if (views.get(node)?.isStopping) plan.out.set(node, { reason: 'stopping' })
    else if (!views.has(node) && !canJoinIndirectly) plan.out.set(node, { reason: 'no_response' })
    return !plan.out.has(node)
  })
  const isColdStart = mesh.size < 2 && connecting.size === 0 && newcomers.some((node) => views.has(node))
  if (isColdStart) startCluster(newcomers, input, plan)
  else growCluster(newcomers, input, plan)
  return plan
}

/**
 * A cold start. No two nodes are connected, so a failed dial disturbs nobody, and the one node in `mesh` has no priority. Only the pairs that
 * failed before are probed. A single pair is probed too, because that costs little and a failed probe names its cause.
 */
function startCluster(newcomers: readonly NodeName[], input: JoinInput, plan: JoinPlan): void {
  const { views, mesh, failedPairs, probeOf } = input
  const requested = new Set(newcomers)
  // Include the nodes that are in backoff after a failure. Otherwise each of two healthy nodes might only ever be tried with a broken one.
  const nodes = [...views]
    .filter(([node, view]) => !view.isStopping && (requested.has(node) || mesh.has(node) || failedPairs.has(node)))
    .map(([node]) => node)
  const likelyToFail = pairsWithin(nodes).filter(([a, b]) => nodes.length === 2 || failedPairs.get(a)?.has(b))
  plan.probe.push(...likelyToFail.filter(([a, b]) => probeOf(a, b) === undefined))
  if (likelyToFail.some(([a, b]) => (probeOf(a, b) ?? 'running') === 'running')) return
  const chosen = largestMesh(graphOf(nodes, (a, b) => probeOf(a, b) !== 'failed'))
  if (chosen.size > 1) admit([...chosen], pairsWithin([...chosen]), plan)
  for (const node of newcomers) {
    if (!views.has(node) || (chosen.has(node) && chosen.size > 1)) continue
    const other = nodes.find((each) => probeOf(node, each) === 'failed')
    plan.out.set(node, other === undefined ? { reason: 'no_response' } : { reason: 'pair_failed', pair: [node, other] })
  }
}

/** Established members win: a component that fails with one of them stays out, however large it is. */
function growCluster(newcomers: readonly NodeName[], input: JoinInput, plan: JoinPlan): void {
  const { views, mesh, connecting, probeOf } = input
  // A member that has stopped responding is not probed. It is dead or hangs, and would keep all newcomers out until its tick time has passed.
  const members = [...new Set([...mesh, ...connecting])].filter((node) => views.has(node) || isIndirect(node, input))
  // A component must pass with the members, and with the newcomers admitted before it (`plan.admit`). It probes every earlier newcomer that has
  // passed with the members, admitted or not, so that those probes run in parallel instead of one component after another.
  const passedWithMembers: NodeName[] = []
  for (const component of componentsOf(newcomers, input)) {
    const withMembers = missingPairs(component, members, input)
    const needed = [...withMembers, ...missingPairs(component, plan.admit, input)]
    const failed = needed.filter(([a, b]) => probeOf(a, b) === 'failed')
    const hasPassed = ([a, b]: Pair) => probeOf(a, b) === 'passed'
    if (failed[0] !== undefined) {
      for (const node of component) {
        plan.out.set(node, { reason: 'pair_failed', pair: failed.find(([joining]) => joining === node) ?? failed[0] })
      }
    } else if (!withMembers.every(hasPassed)) {
      plan.probe.push(...nextProbes(withMembers, input))
    } else {
      if (needed.every(hasPassed)) admit(component, [...needed, ...missingWithin(component, input)], plan)
      else
        plan.probe.push(
          ...missingPairs(component, passedWithMembers, input).filter(([a, b]) => probeOf(a, b) === undefined),
        )
      passedWithMembers.push(...component)
    }
  }
}

function isIndirect(node: NodeName, { unreachable, earlyCallers }: JoinInput): boolean {
  return unreachable.has(node) || earlyCallers?.has(node) === true
}

function admit(nodes: Component, pairs: readonly Pair[], plan: JoinPlan): void {
  plan.admit.push(...nodes)
  // Not push(...pairs): a start of 1,000 nodes has more pairs than a call can take as arguments.
  for (const pair of pairs) plan.connect.push(pair)
}

/** Divides the newcomers into connected components, which can only join together, because `global` would pull in the others. */
function componentsOf(newcomers: readonly NodeName[], input: JoinInput): Component[] {
  const neighbours = outsideNeighbours(input)
  const taken = new Set<NodeName>()
  return newcomers.flatMap((newcomer) => {
    if (taken.has(newcomer)) return []
    const component = new Set([newcomer])
    for (const node of component) for (const peer of neighbours.get(node) ?? []) component.add(peer)
    for (const node of component) taken.add(node)
    return [[...component]]
  })
}

/** The visible connections between nodes outside the cluster. Symmetric. */
function outsideNeighbours({ views, mesh, connecting, unreachable }: JoinInput): Graph {
  const neighbours = new Map<NodeName, Set<NodeName>>()
  const isOutside = (node: NodeName) => !mesh.has(node) && !connecting.has(node)
  function link(a: NodeName, b: NodeName): void {
    neighbours.set(a, (neighbours.get(a) ?? new Set<NodeName>()).add(b))
    neighbours.set(b, (neighbours.get(b) ?? new Set<NodeName>()).add(a))
  }
  for (const [node, { links, preventsPartitions }] of views) {
    if (!isOutside(node) || !preventsPartitions) continue
    for (const [peer, type] of links) if (type === 'visible' && isOutside(peer)) link(node, peer)
  }
  // The connections of an unreachable node are unknown. It may have one to every other unreachable node.
  const [first, ...others] = [...unreachable].filter(isOutside)
  if (first !== undefined) for (const other of others) link(first, other)
  return neighbours
}

/**
 * The probes to start now. Those that will probably fail come first and alone: the pairs that failed before, and one for each node that the
 * controller cannot reach. So a broken node costs one probe for each attempt, not one for each member.
 */
function nextProbes(pairs: readonly Pair[], { views, earlyCallers, failedPairs, probeOf }: JoinInput): Pair[] {
  const isFirstOfNode = (index: number) => pairs[index - 1]?.[0] !== pairs[index]?.[0]
  const likelyToFail = pairs.filter(
    ([a, b], index) => failedPairs.get(a)?.has(b) || (!views.has(a) && !earlyCallers?.has(a) && isFirstOfNode(index)),
  )
  const next = likelyToFail.every(([a, b]) => probeOf(a, b) === 'passed') ? pairs : likelyToFail
  return next.filter(([a, b]) => probeOf(a, b) === undefined)
}

/** The pairs without a connection. A pair of two unreachable nodes is left to `global`: the controller can ask neither. */
function missingPairs(component: Component, others: readonly NodeName[], { views }: JoinInput): Pair[] {
  return component
    .flatMap((node) => others.map((other): Pair => [node, other]))
    .filter((pair) => isMissing(pair, views))
}

function missingWithin(component: Component, { views }: JoinInput): Pair[] {
  return pairsWithin(component).filter((pair) => isMissing(pair, views))
}

function isMissing([a, b]: Pair, views: Views): boolean {
  return (views.has(a) || views.has(b)) && !areLinked(views, a, b)
}

/**
 * Each pair once, with the earlier node first, so that the earliest nodes dial the most. In other orders `global` has many partitions to merge,
 * which takes twice as long.
 */
function pairsWithin(nodes: Component): Pair[] {
  return nodes.flatMap((node, index) => nodes.slice(index + 1).map((other): Pair => [node, other]))
}

/**
 * The nodes whose join must be undone. Connected to a part of the mesh, they would make `global` disconnect healthy members. `failed` are the nodes
 * that had no connection before their join, and a failed dial in it. One that is now connected to a node outside the mesh belongs to the other
 * half of a netsplit, and is left alone.
 */
export function planUndo(failed: readonly NodeName[], { views, mesh }: Pick<JoinInput, 'views' | 'mesh'>): NodeName[] {
  return failed.filter((node) => {
    if (mesh.has(node) || !views.get(node)?.preventsPartitions) return false
    const peers = [...views.keys()].filter((other) => areLinked(views, node, other) && !failed.includes(other))
    return peers.length > 0 && peers.every((peer) => mesh.has(peer))
  })
}
