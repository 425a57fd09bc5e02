import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { explainStep, type FailedStep } from '../erlang/preflight.ts'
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
  /** For each node, those that it cannot connect to, with the cause. Both have an entry. */
  const apart = new Map<NodeName, Map<NodeName, string>>()
  /** The nodes that others cannot dial, and that can dial others, for example through a firewall. */
  const outboundOnly = new Set<NodeName>()
  /** The nodes whose join has not ended. */
  const joining = new Set<NodeName>()
  let isRunning = false

  const isJoined = (node: NodeName) => reach.mesh().includes(node)

  async function run(): Promise<void> {
    if (isRunning) return
    isRunning = true
    while (waiting.size > 0 && !signal.aborted) {
      // At the start of a mesh all nodes are reached at about the same time. Those that come later would need a preflight.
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
    // A preflight takes as long as the connections. Where most nodes are new, two that cannot meet disturb few others.
    const ready = joiners.length > members.length ? joiners : await preflightAll(joiners, members)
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

  /** Checks that each joiner can connect to each member, so that a broken pair costs the others no connection. Returns the joiners that can. */
  async function preflightAll(joiners: readonly NodeName[], members: readonly NodeName[]): Promise<NodeName[]> {
    const refused = new Set<NodeName>()
    await forPairs(joiners, members, async (a, b) => {
      if (!refused.has(a) && !(await link(a, b, 'preflight'))) refused.add(a)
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
  async function link(a: NodeName, b: NodeName, how: 'connect' | 'preflight'): Promise<boolean> {
    // `global` connects pairs too.
    if (reach.areLinked(a, b)) {
      noteApart(a, b, undefined)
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
    const causes = new Map<FailedStep, string>()
    for (const [from, to] of outboundOnly.has(b) && !outboundOnly.has(a) ? ways.toReversed() : ways) {
      // A node that does not answer, or has just stopped, gives no cause.
      const step = await attempt(from, to, how).catch(() => 'dial' as const)
      if (step === undefined) {
        if (from === b) outboundOnly.add(b)
        noteApart(a, b, undefined)
        return true
      }
      if (!causes.has(step)) causes.set(step, explainStep(step, from, to))
    }
    noteApart(a, b, [...causes.values()].join(' '))
    return false
  }

  /** Resolves with the step at which the dial or its preflight fails, or with undefined. */
  async function attempt(from: NodeName, to: NodeName, how: 'connect' | 'preflight'): Promise<FailedStep | undefined> {
    if (how === 'connect') return (await reach.nodes.get(from)?.connect(to, signal)) ? undefined : 'dial'
    const rules = await reach.nodes.get(to)?.handshakeRules(from, signal)
    const dialler = reach.nodes.get(from)
    return rules === undefined || dialler === undefined ? 'dial' : await dialler.preflight({ node: to, rules }, signal)
  }

  /** Records why two nodes cannot connect to each other, or without a cause that they can. */
  function noteApart(a: NodeName, b: NodeName, cause: string | undefined): void {
    for (const [node, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const others = apart.get(node) ?? new Map<NodeName, string>()
      if (cause === undefined) others.delete(other)
      else others.set(other, cause)
      if (others.size > 0) apart.set(node, others)
      else apart.delete(node)
    }
  }

  function whyOutside(node: NodeName): RollcallError {
    const pairs = [...(apart.get(node) ?? [])]
    const pair = pairs.find(([other]) => isJoined(other)) ?? pairs[0]
    if (pair !== undefined) {
      const [other, cause] = pair
      const message = `[mesh] ${node} and ${other} cannot connect to each other. ${cause}`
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
