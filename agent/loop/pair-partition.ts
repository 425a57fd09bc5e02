import type { ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { backoffMs, type Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import type { DialFailure } from './dialler.ts'
import type { UnreachableReport, PairProbe } from '../distributions/distribution.ts'
import type { AgentEvent } from './events.ts'

/** What this node and the rest of the mesh need to know of each other. */
export interface ApartOptions {
  self: NodeName
  pairs: PairProbe | undefined
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  /** Called when this node is to leave, or may come back. */
  wake: () => void
}

/**
 * Keeps one of two nodes out of the mesh while they cannot connect to each other. `global` would take their failed dials for lost connections, and
 * disconnect healthy nodes again and again.
 */
export interface Apart {
  /** Whether this node stays out. */
  readonly isOut: () => boolean
  /** Why it stays out, one sentence for each peer. */
  reasons(): string[]
  /** Why a dial of the peer fails, if this is known to be a pair apart. */
  readonly causeOf: (peer: NodeName) => ErrorInfo | undefined
  /** Looks at the dials that fail now. `members` are all that the sources list, and `links` the connected nodes. */
  review(failures: ReadonlyMap<NodeName, DialFailure>, members: Iterable<NodeName>, links: ReadonlySet<NodeName>): void
}

type DatedComplaint = UnreachableReport & { readonly at: number }

// These say nothing about the network: the peer does not run, has left, or was connected for a moment.
const NOT_APART = new Set(['not_registered', 'leaving', 'connection_lost'])
// Two agents that start together know of each other's trouble within a second. Later, a pair may meet again at any time, and waits as for a dial.
const LOOK = { baseMs: 250, maxMs: 10_000 }
const LOOK_TIMEOUT_MS = 40_000
// For two looks. While `global` disconnects nodes, a witness is connected to one of the two at most, and often to none.
const COMPLAINT_MS = 2 * LOOK.maxMs
// An older complaint keeps a node out, but takes none out: the peer may have stopped since.
const FRESH_MS = 1_000
const TRIES = 3
// Where more peers fail, this node is the cause.
const MAX_ASKED = 5

/**
 * Whether the first of two nodes that are apart stays out: the one that is apart from more members, and of two with the same number the one whose name
 * sorts last. So both come to the same result.
 */
function staysOut(own: UnreachableReport, other: UnreachableReport): boolean {
  if (other.isOut) return false
  return own.apart.length === other.apart.length ? own.node > other.node : own.apart.length > other.apart.length
}

/** Creates the watch over the pairs of one node. */
export function createApart({ self, pairs, clock, signal, emit, wake }: ApartOptions): Apart {
  /** The members that this node cannot connect to. */
  let failing = new Set<NodeName>()
  let members: readonly NodeName[] = []
  /** The peers that are known to be apart from this node, with the error that names both. */
  let causes = new Map<NodeName, ErrorInfo>()
  let isOut = false
  let isLooking = false
  /** Since when no member is connected. */
  let aloneSince: number | undefined = -Infinity
  /** The last complaint of each member that names this node. */
  const complaints = new Map<NodeName, DatedComplaint>()
  /** Ends the wait for the next look. */
  let news = new AbortController()

  const ownComplaint = (): UnreachableReport => ({ node: self, apart: [...failing], isOut })

  function note(complaint: UnreachableReport): void {
    const { node, apart } = complaint
    if (apart.includes(self) && members.includes(node)) complaints.set(node, { ...complaint, at: clock.now() })
    else complaints.delete(node)
  }

  function complaintOf(peer: NodeName): DatedComplaint | undefined {
    for (const [node, { at }] of complaints) if (Math.abs(clock.now() - at) > COMPLAINT_MS) complaints.delete(node)
    return complaints.get(peer)
  }

  /** The last dial may be older than the repair of the network, and a bad network fails some dials only. */
  async function canStillMeet(peer: NodeName, own: AbortSignal): Promise<boolean> {
    for (let left = TRIES; left > 0; left--) if (await pairs?.canMeet(peer, own)) return true
    return false
  }

  async function look(own: AbortSignal): Promise<void> {
    if (pairs === undefined) return
    // A node that is out makes no other dials. It skips a peer that was asked and is silent: that one may be dead, and its dial would delay the return.
    const mayKeepOut = (peer: NodeName, place: number) => causes.has(peer) || place >= MAX_ASKED
    const meet = async (peer: NodeName) => (await pairs.canMeet(peer, own)) && failing.delete(peer)
    if (isOut) await Promise.all([...failing].filter(mayKeepOut).map(meet))
    const complaint = ownComplaint()
    const freshSince = clock.now() - FRESH_MS
    // A node that connects to nobody disturbs nobody. Its first complaint would name one peer only, and could take that healthy one out.
    const isAlone = !isOut && aloneSince !== undefined && clock.now() - aloneSince > COMPLAINT_MS
    const witnesses = isAlone ? [] : members.filter((node) => !failing.has(node))
    const peers = complaint.apart.slice(0, MAX_ASKED)
    for (const answer of await pairs.exchange(complaint, { peers, witnesses, signal: own })) note(answer)
    const found: typeof causes = new Map()
    /** The peers for which this node stays out. */
    const staying = new Set<NodeName>()
    const judge = async (peer: NodeName) => {
      // A peer that is dead, or has no agent, does not complain.
      const other = complaintOf(peer)
      if (other === undefined) return
      const isLast = staysOut(complaint, other)
      if (isLast && !isOut && (other.at < freshSince || (await canStillMeet(peer, own)))) return
      found.set(peer, { code: 'pair_apart', message: describe(peer, isLast ? self : peer) })
      if (isLast) staying.add(peer)
    }
    await Promise.all(complaint.apart.map(judge))
    // A plan may have connected some of them meanwhile.
    const mustLeave = [...staying].some((peer) => failing.has(peer))
    for (const node of found.keys()) if (!failing.has(node)) found.delete(node)
    for (const [node, cause] of found) if (!causes.has(node)) emit({ type: 'dial_failed', node, ...cause })
    causes = found
    if (mustLeave === isOut) return
    isOut = mustLeave
    wake()
  }

  function describe(peer: NodeName, outside: NodeName): string {
    const cause = pairs?.causeOf?.(peer) ?? 'Check the route, the firewall and the cookies between them.'
    return `[mesh] ${self} and ${peer} cannot connect to each other, so ${outside} stays out of the mesh until they can. ${cause}`
  }

  async function run(): Promise<void> {
    isLooking = true
    for (let looks = 0; !signal.aborted; looks++) {
      const isOver = failing.size === 0
      news = new AbortController()
      // An agent that cannot find out leaves everything as it is.
      await withTimeout({ ms: LOOK_TIMEOUT_MS, signal, clock }, look).catch(() => undefined)
      if (isOver) break
      await clock.sleep(backoffMs(looks, { ...LOOK, clock }), news.signal)
    }
    isLooking = false
  }

  signal.addEventListener('abort', () => news.abort(), { once: true })
  pairs?.listen((complaint) => {
    note(complaint)
    if (!isOut && failing.has(complaint.node) && staysOut(ownComplaint(), complaint)) news.abort()
  })

  return {
    isOut: () => isOut,

    reasons: () => (isOut ? Array.from(causes.values(), ({ message }) => message) : []),
    causeOf: (peer) => causes.get(peer),

    review(failures, listed, links) {
      if (pairs === undefined) return
      members = [...listed].filter((node) => node !== self)
      aloneSince = members.some((node) => links.has(node)) ? undefined : (aloneSince ?? clock.now())
      if (!isOut) {
        failing = new Set([...failures].flatMap(([node, { code }]) => (NOT_APART.has(code) ? [] : [node])))
      }
      for (const node of failing) if (!members.includes(node)) failing.delete(node)
      if (failing.size > 0 && !isLooking) void run()
    },
  }
}
