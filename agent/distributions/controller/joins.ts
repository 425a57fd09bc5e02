import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Reach } from './watched-nodes.ts'

/** Connects nodes to the mesh. */
export interface Joins {
  /**
   * Connects a node to all members of the mesh. Resolves when they are connected. Rejects with `pair_apart`, which names two nodes that cannot
   * connect to each other, or with `not_joined`.
   */
  join(node: NodeName): Promise<void>
  /** Whether a join has not ended. Until then, the mesh changes from moment to moment. */
  isUnderWay(): boolean
}

type Ticket = PromiseWithResolvers<void>

// Nodes that are reached within this time join together.
const GATHER_MS = 50
// `global` connects the others within this time. A join that takes longer holds up no other one.
const LONG_MS = 1_000
// Hundreds of nodes are reached within this time.
const START_MS = 5_000
// A healthy node answers within milliseconds. One that hangs would keep the others out.
const ANSWER_MS = 2_000
// The dials that all joining nodes make at once. Where each of 100 makes three, some take longer than the 7 s after which net_kernel gives up, and
// `global` then disconnects others.
const DIALS_AT_ONCE = 16

/** Creates the joins to the mesh of the nodes in `reach`. */
export function createJoins(reach: Reach, { clock, signal }: { clock: Clock; signal: AbortSignal }): Joins {
  const waiting = new Map<NodeName, Ticket>()
  /** For each node, those that it cannot connect to. Both have an entry. */
  const apart = new Map<NodeName, Set<NodeName>>()
  /** The nodes that others cannot dial, and that can dial others, for example through a firewall. */
  const deaf = new Set<NodeName>()
  /** The nodes whose join has not ended. */
  const joining = new Set<NodeName>()
  let isRunning = false

  const isJoined = (node: NodeName) => reach.mesh().includes(node)

  async function run(): Promise<void> {
    if (isRunning) return
    isRunning = true
    while (waiting.size > 0 && !signal.aborted) {
      // At the start of a mesh all nodes are reached at about the same time. Those that come later would have to rehearse.
      if (reach.mesh().length < 2) await reach.settle(() => !reach.isOpening(), LONG_MS, START_MS)
      await reach.settle(() => false, GATHER_MS, LONG_MS)
      const batch = new Map(waiting)
      waiting.clear()
      // Nodes that cannot be dialled hold up the others for a moment only.
      await Promise.race([joinAll(batch), clock.sleep(LONG_MS, signal)])
    }
    isRunning = false
  }

  async function joinAll(batch: ReadonlyMap<NodeName, Ticket>): Promise<void> {
    await Promise.all([...reach.nodes.values()].map((node) => node.requireAnswer(ANSWER_MS, signal)))
    const joiners = [...batch.keys()].filter((node) => reach.nodes.has(node) && !isJoined(node))
    const members = reach.mesh().filter((node) => reach.nodes.has(node) && !joiners.includes(node))
    // Those of an earlier batch do not know of these.
    const earlier = [...joining].filter((node) => reach.nodes.has(node) && ![...joiners, ...members].includes(node))
    for (const node of batch.keys()) joining.add(node)
    const alone = joiners.filter((node) => !reach.hasLinks(node))
    // A rehearsal takes as long as the connections. Where most nodes are new, two that cannot meet disturb few others.
    const ready = joiners.length > members.length ? joiners : await rehearse(joiners, members)
    // Do not ask `apart`: it also has nodes that are not here now.
    const failed = new Set<NodeName>()
    await forPairs(ready, [...members, ...earlier], async (a, b) => {
      const before = [a, b].map((node) => reach.nodes.get(node))
      const isLinked = await link(a, b, 'connect')
      // A node that has stopped or started again meanwhile says nothing about the other one.
      const isSame = [a, b].every((node, index) => reach.nodes.get(node) === before[index])
      if (!isLinked && isSame) failed.add(a).add(b)
    })
    await reach.settle(() => ready.every((node) => isJoined(node) || failed.has(node)), LONG_MS)
    const halfway = alone.filter((node) => failed.has(node))
    await Promise.all([...batch].map(([node, ticket]) => conclude(node, ticket, halfway)))
    for (const node of batch.keys()) joining.delete(node)
  }

  async function conclude(node: NodeName, { resolve, reject }: Ticket, halfway: readonly NodeName[]): Promise<void> {
    if (isJoined(node)) return resolve()
    const watched = reach.nodes.get(node)
    // Connected to a part of the mesh, the node would make `global` disconnect healthy ones. Undo only what was done here: in a netsplit each
    // node is connected to a part of the others. If it is connected to older nodes outside the mesh, it belongs to the other half.
    const peers = [...reach.nodes.keys()].filter((other) => reach.areLinked(node, other) && !halfway.includes(other))
    if (halfway.includes(node) && peers.length > 0 && peers.every(isJoined) && watched?.cutsOthers) {
      await watched.leave([...reach.nodes.keys()], signal).catch(() => undefined)
    }
    reject(whyOutside(node))
  }

  /**
   * Lets each joiner make a hidden connection to each member, and end it again. `global` does not notice it. So two nodes that cannot meet cost the
   * others no connection. Returns the joiners that met everybody.
   */
  async function rehearse(joiners: readonly NodeName[], members: readonly NodeName[]): Promise<NodeName[]> {
    const refused = new Set<NodeName>()
    await forPairs(joiners, members, async (a, b) => {
      if (!refused.has(a) && !(await link(a, b, 'meet'))) refused.add(a)
    })
    return joiners.filter((node) => !refused.has(node))
  }

  /** Calls `work` for each joiner with each member and each other joiner that it is not connected to. Each pair comes once. */
  async function forPairs(
    joiners: readonly NodeName[],
    members: readonly NodeName[],
    work: (a: NodeName, b: NodeName) => Promise<unknown>,
  ): Promise<void> {
    const eachJoiner = joiners.map(async (node, index) => {
      // All nodes meet the first ones first. If each began with another one, `global` would have many groups to merge, which takes twice as long.
      const others = joiners.slice(index + 1)
      const missing = [...members, ...others].filter((other) => !reach.areLinked(node, other))
      // The pairs that failed before come first: if one fails again, the others need not be tried.
      const doubt = (other: NodeName) => Number(apart.get(node)?.has(other) ?? false)
      const queue = missing.toSorted((a, b) => doubt(b) - doubt(a)).values()
      const atOnce = Math.max(1, Math.floor(DIALS_AT_ONCE / joiners.length))
      const dials = Array.from({ length: atOnce }, async () => {
        for (const other of queue) await work(node, other)
      })
      await Promise.all(dials)
    })
    await Promise.all(eachJoiner)
  }

  /** Has one of two nodes dial the other one, and if that fails the other way round. */
  async function link(a: NodeName, b: NodeName, how: 'connect' | 'meet'): Promise<boolean> {
    // `global` connects pairs too.
    if (reach.areLinked(a, b)) {
      noteApart(a, b, false)
      return true
    }
    if (how === 'connect' && reach.haveHiddenLink(a, b)) {
      // If this fails, the node does not join, and the next attempt tries again.
      await reach.nodes
        .get(a)
        ?.disconnectHidden(b, signal)
        .catch(() => undefined)
    }
    const ways = [[a, b] as const, [b, a] as const]
    for (const [from, to] of deaf.has(b) && !deaf.has(a) ? ways.toReversed() : ways) {
      const isMet =
        (await reach.nodes
          .get(from)
          ?.[how](to, signal)
          .catch(() => false)) ?? false
      if (!isMet) continue
      if (from === b) deaf.add(b)
      noteApart(a, b, false)
      return true
    }
    noteApart(a, b, true)
    return false
  }

  function noteApart(a: NodeName, b: NodeName, isApart: boolean): void {
    for (const [node, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const others = apart.get(node) ?? new Set()
      if (isApart) others.add(other)
      else others.delete(other)
      if (others.size > 0) apart.set(node, others)
      else apart.delete(node)
    }
  }

  function whyOutside(node: NodeName): RollcallError {
    const others = [...(apart.get(node) ?? [])]
    const other = others.find(isJoined) ?? others[0]
    if (other !== undefined) {
      const message = `[mesh] expected ${node} and ${other} to connect to each other, got a refusal both ways: check the route, the firewall and the cookies between them`
      return new RollcallError('pair_apart', message)
    }
    const missing = reach.mesh().filter((member) => !reach.areLinked(node, member))
    const got = reach.nodes.has(node) ? `no connection to ${missing.slice(0, 3).join(', ')}` : 'no answer'
    return new RollcallError('not_joined', `[mesh] expected ${node} to be connected to all others, got ${got}`)
  }

  return {
    isUnderWay: () => joining.size > 0,
    join(node) {
      const ticket = waiting.get(node) ?? Promise.withResolvers<void>()
      waiting.set(node, ticket)
      void run()
      return ticket.promise
    },
  }
}
