import { isDown, isLasting } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { Member } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isOverdue, withTimeout } from '../../../runtime/with-timeout.ts'
import type { WatchedNode } from './watched-node.ts'
import { areLinked, wholeMesh } from './largest-mesh.ts'

/** Opens the hidden connection to a node. */
export type Watch = (
  node: NodeName,
  options: {
    readonly address: Member['address']
    readonly signal: AbortSignal
    readonly onChange: () => void
    readonly onEnd: () => void
  },
) => Promise<WatchedNode>

/** The nodes that the controller wants to reach, and what they say about their connections. */
export interface Reach {
  /** The nodes with a hidden connection. The one that was reached first comes first. */
  readonly nodes: ReadonlyMap<NodeName, WatchedNode>
  /**
   * Reaches a node, and keeps the connection until `forget`. If the node is down, it is tried again and again: see `awake`. Rejects with the error of
   * this attempt.
   */
  open(node: NodeName, options: { address?: Member['address']; signal: AbortSignal }): Promise<WatchedNode>
  /** Whether a hidden connection is being opened. */
  isOpening(): boolean
  /** Ends the hidden connection, and the attempts to open one. */
  forget(node: NodeName): void
  /** Forgets the nodes outside the mesh that nobody has asked for in 10 min. */
  forgetUnwanted(): void
  /** The nodes that are all connected to each other. */
  mesh(): readonly NodeName[]
  areLinked(a: NodeName, b: NodeName): boolean
  /**
   * Whether two visible nodes have a hidden connection to each other, as an interrupted preflight can leave it. It is not part of the mesh, and OTP
   * makes no visible connection while it lasts. A node that runs with `-hidden` has only hidden connections, so those count.
   */
  haveHiddenLink(a: NodeName, b: NodeName): boolean
  /** Whether a node is connected to any other one that the controller wants to reach. */
  hasLinks(node: NodeName): boolean
  /** Whether the controller has reached all wanted nodes that a node is connected to. */
  seesPeersOf(node: NodeName): boolean
  /** The nodes that were down at the last `open`, and that answer now. */
  readonly awake: ReadonlySet<NodeName>
  /** Why the mesh is not known: no node answers, and nothing says that they are down. */
  trouble(): { code: string; message: string } | undefined
  /** Waits until `isDone`, or until nothing has changed for `quietMs`, and at most for `maxMs`. */
  settle(isDone: () => boolean, quietMs: number, maxMs?: number): Promise<void>
}

const REFUSED_MS = 300_000
// A node that starts again should be back within half a second. After some minutes nobody waits for it.
const OFTEN = { everyMs: 250, forMs: 120_000 }
const SELDOM_MS = 5_000
// With so many nodes that are down, each attempt costs this much time more.
const SHARE_MS = 5
const ATTEMPT_MS = 2_000
// The plan dials a node that it wants at least every 5 min.
const UNWANTED_MS = 600_000

const TOGETHER_MS = 10

/** Creates the reach of one controller. `onChange` is called after each change. */
export function createReach({
  watch,
  clock,
  signal,
  onChange,
}: {
  watch: Watch
  clock: Clock
  signal: AbortSignal
  onChange: () => void
}): Reach {
  const nodes = new Map<NodeName, WatchedNode>()
  const views = new Map<NodeName, Pick<WatchedNode['links'], 'has'>>()
  const opening = new Map<NodeName, Promise<WatchedNode>>()
  const wanted = new Map<NodeName, { address: Member['address']; askedAt: number }>()
  const awaited = new Set<NodeName>()
  const awake = new Set<NodeName>()
  /** The nodes whose host said that they do not run. */
  const down = new Set<NodeName>()
  /** The mesh, until something changes. */
  let current: readonly NodeName[] | undefined
  let last: readonly NodeName[] = []
  let changedAt = clock.now()
  /** Wakes those that wait for a change. */
  let news: AbortController | undefined

  function note(): void {
    current = undefined
    changedAt = clock.now()
    news?.abort()
    news = undefined
    onChange()
  }

  function mesh(): readonly NodeName[] {
    if (current !== undefined) return current
    // If no node answers, this machine has probably lost its network. The mesh stands without it.
    last = nodes.size > 0 ? wholeMesh(views, wanted.keys()) : last.filter((node) => wanted.has(node) && !down.has(node))
    return (current = last)
  }

  function haveHiddenLink(a: NodeName, b: NodeName): boolean {
    return nodes.get(a)?.hiddenLinks.has(b) === true && nodes.get(b)?.hiddenLinks.has(a) === true
  }

  async function reach(node: NodeName, own: AbortSignal): Promise<WatchedNode> {
    try {
      const { address } = wanted.get(node) ?? {}
      const onEnd = () => {
        nodes.delete(node)
        views.delete(node)
        const known = wanted.get(node)
        if (known !== undefined) wanted.set(node, { ...known, askedAt: clock.now() })
        note()
        void awaitNode(node)
      }
      const found = await watch(node, { address, signal: own, onChange: note, onEnd })
      nodes.set(node, found)
      views.set(node, { has: (peer) => found.links.has(peer) && !haveHiddenLink(node, peer) })
      down.delete(node)
      note()
      return found
    } catch (error) {
      if (isRefusal(error) && !down.has(node)) {
        down.add(node)
        note()
      }
      if (isOverdue(own)) throw new RollcallError('timeout', `[mesh] expected an answer from ${node}, got none in time`)
      throw error
    } finally {
      opening.delete(node)
    }
  }

  function openOnce(node: NodeName, own: AbortSignal): Promise<WatchedNode> {
    const attempt = opening.get(node) ?? reach(node, own)
    opening.set(node, attempt)
    return attempt
  }

  function isWanted(node: NodeName): boolean {
    return clock.now() - (wanted.get(node)?.askedAt ?? -Infinity) < UNWANTED_MS
  }

  /** Tries to reach a node that is down, until it answers or nobody wants it any more. */
  async function awaitNode(node: NodeName): Promise<void> {
    if (awaited.has(node)) return
    awaited.add(node)
    const startedAt = clock.now()
    // The plan does not dial a member of the mesh, even if this agent has lost the network for long.
    while ((isWanted(node) || mesh().includes(node)) && !nodes.has(node) && !signal.aborted) {
      try {
        await withTimeout({ ms: ATTEMPT_MS, signal, clock }, (own) => openOnce(node, own))
        awake.add(node)
        onChange()
      } catch (error) {
        const oftenMs = clock.now() - startedAt < OFTEN.forMs ? OFTEN.everyMs : SELDOM_MS
        // Somebody must change a config first, and each attempt writes to the log of the node.
        const { code } = describeError(error)
        const everyMs = isLasting(code) || code === 'rpc_failed' ? REFUSED_MS : oftenMs
        await clock.sleep(Math.max(everyMs, SHARE_MS * awaited.size), signal)
      }
    }
    awaited.delete(node)
  }

  function forget(node: NodeName): void {
    wanted.delete(node)
    awake.delete(node)
    current = undefined
    nodes.get(node)?.close()
  }

  return {
    nodes,
    awake,
    mesh,
    forget,
    haveHiddenLink,
    isOpening: () => opening.size > 0,
    areLinked: (a, b) => areLinked(views, a, b),
    seesPeersOf: (node) => [...(nodes.get(node)?.links ?? [])].every((peer) => !wanted.has(peer) || nodes.has(peer)),
    hasLinks: (node) =>
      [...(nodes.get(node)?.links ?? [])].some((other) => wanted.has(other) && !haveHiddenLink(node, other)),

    async open(node, { address, signal: own }) {
      wanted.set(node, { address, askedAt: clock.now() })
      awake.delete(node)
      const known = nodes.get(node)
      if (known !== undefined) return known
      try {
        return await openOnce(node, own)
      } catch (error) {
        const { code } = describeError(error)
        if (isDown(code) || code === 'timeout') void awaitNode(node)
        throw error
      }
    },

    forgetUnwanted() {
      const members = new Set(mesh())
      for (const node of wanted.keys()) if (!members.has(node) && !isWanted(node)) forget(node)
    },

    trouble() {
      if (nodes.size > 0 || mesh().length === 0) return undefined
      const message = `[mesh] expected an answer from one of ${mesh().length} nodes, got none: has this machine lost its network? No node counts as down until one answers`
      return { code: 'no_node_answers', message }
    },

    async settle(isDone, quietMs, maxMs = Infinity) {
      const endsAt = clock.now() + maxMs
      while (!isDone() && !signal.aborted) {
        const leftMs = Math.min(changedAt + quietMs, endsAt) - clock.now()
        if (leftMs <= 0) return
        news ??= new AbortController()
        await clock.sleep(leftMs, news.signal)
        // Where many nodes connect, each pair is a change. One look at the mesh is enough for all that come together.
        await clock.sleep(TOGETHER_MS, signal)
      }
    },
  }
}

/** Whether the host itself said that the node does not run: then the network between them works. */
function isRefusal(error: unknown): boolean {
  if (!(error instanceof RollcallError)) return false
  return error.code === 'not_registered' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
