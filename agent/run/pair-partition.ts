// Unreachable pairs: two running nodes that can both reach the rest of the cluster, but not each other.
//
// `global` takes each of their failed dials for a lost connection, and disconnects healthy nodes again and again. That stops only when one of the
// two stays out of the cluster. Their sidecars agree on which one as follows (a controller decides alone, in distributions/controller):
//
// 1. A node whose dials fail sends those peers an *unreachability report*: the members that it cannot connect to, and whether it is already out.
//    The report travels through a *relay*, a third node that is connected to the peer, and the peer's agent replies with its own report.
// 2. If the two reports name each other, both agents apply `staysOut` to them and get the same result.
// 3. The node that has to stay out probes the peer three more times, and then leaves the cluster (state/leave.ts).
// 4. It keeps probing and exchanging reports, with backoff. It rejoins when it can reach the peer, when the relays find
//    that the peer has stopped, or when the peer's last report is 20 s old.
//
// Invariants:
// - A node goes out only on a fresh report from the peer itself. A peer that is dead, or has no agent, sends none and takes no node out.
// - A node never stays out for a peer that reports being out already.
// - A node that is connected to no member sends no report through a relay, unless it is out or lost its connections within the last 20 s.
// - A check that fails or times out leaves the node where it is, in or out.
//
// This is not consensus: reports can be stale, and until one gets through, `global` still disconnects healthy nodes.
import type { ErrorInfo } from '../../core/common/error.ts'
import { traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import { backoffMs } from '../../core/common/backoff.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import type { FailedDial } from '../state/facts.ts'
import type { PairVerdict } from '../state/inputs.ts'
import type { UnreachableReport, PairProbe } from '../distributions/driver.ts'
import type { AgentEvent } from '../state/event-types.ts'

/** What {@link createPairPartition} needs from the agent. */
export interface PairPartitionOptions {
  self: NodeName
  /** Undefined if the distribution cannot probe. The node then never stays out. */
  pairs: PairProbe | undefined
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  /** Called after each check. */
  onVerdict: (verdict: PairVerdict) => void
}

/** This node's side of the protocol for unreachable pairs. */
export interface PairPartition {
  /** Takes the dials that are failing, and starts the checks if there are any. `members` are all known nodes, and `links` the connected ones. */
  review(failures: ReadonlyMap<NodeName, FailedDial>, members: Iterable<NodeName>, links: ReadonlySet<NodeName>): void
}

type DatedReport = UnreachableReport & { readonly at: number }

// Two agents that start together exchange their reports within a second. After that the network may recover at any time, so back off as for a dial.
const CHECK_BACKOFF = { baseMs: 250, maxMs: 10_000 }
// A node that is out needs one more check and its dials after this wait, and a check can take several seconds.
const OUT_BACKOFF = { ...CHECK_BACKOFF, maxMs: 5_000 }
const CHECK_TIMEOUT_MS = 40_000
// A report outlasts two checks, because one exchange can fail: while `global` is disconnecting nodes, a relay is connected to at most one of the
// pair, and often to neither.
const REPORT_TTL_MS = 2 * CHECK_BACKOFF.maxMs
// An older report keeps a node out, but takes none out: the peer may have stopped since.
const FRESH_MS = 1_000
const PROBE_ATTEMPTS = 3
// Reports go to at most this many peers. If more are failing, this node is the cause.
const MAX_ASKED = 5

/**
 * Whether the first node of an unreachable pair stays out. It is the one that cannot reach more members or, in a tie, the one whose name sorts last.
 * Both sides therefore get the same result.
 */
function staysOut(own: UnreachableReport, other: UnreachableReport): boolean {
  if (other.isOut) return false
  return own.apart.length === other.apart.length ? own.node > other.node : own.apart.length > other.apart.length
}

/** Creates the protocol state of one node, and starts listening for its peers' reports. */
export function createPairPartition({
  self,
  pairs,
  clock,
  signal,
  emit,
  onVerdict,
}: PairPartitionOptions): PairPartition {
  /** The members that this node cannot connect to. */
  let failing = new Set<NodeName>()
  let members: readonly NodeName[] = []
  /** The peers that are known to form an unreachable pair with this node, each with the error that names both. */
  let causes = new Map<NodeName, ErrorInfo>()
  let isOut = false
  let isChecking = false
  /** Since when no member is connected. */
  let aloneSince: number | undefined = -Infinity
  /** The last report of each member, if it names this node. */
  const reports = new Map<NodeName, DatedReport>()
  /** Ends the wait for the next check. */
  let wakeUp = new AbortController()

  const ownReport = (): UnreachableReport => ({ node: self, apart: [...failing], isOut })

  function record(report: UnreachableReport): void {
    const { node, apart } = report
    if (apart.includes(self) && members.includes(node)) reports.set(node, { ...report, at: clock.now() })
    else reports.delete(node)
  }

  function reportOf(peer: NodeName): DatedReport | undefined {
    for (const [node, { at }] of reports) if (Math.abs(clock.now() - at) > REPORT_TTL_MS) reports.delete(node)
    return reports.get(peer)
  }

  /** Probes a few times: the network may have recovered since the last dial, and a lossy one fails only some dials. */
  async function isReachable(peer: NodeName, childSignal: AbortSignal): Promise<boolean> {
    for (let left = PROBE_ATTEMPTS; left > 0; left--) if (await pairs?.canMeet(peer, childSignal)) return true
    return false
  }

  /** Exchanges reports with the failing peers, and decides whether this node stays out. */
  async function check(childSignal: AbortSignal): Promise<void> {
    if (pairs === undefined) return
    // A node that is out makes no dials, so it probes. It skips a peer that was asked and sent no report: that peer may be dead, and waiting for the
    // probe would delay the rejoin.
    const mayKeepOut = (peer: NodeName, index: number) => causes.has(peer) || index >= MAX_ASKED
    const probe = async (peer: NodeName) => {
      if (await pairs.canMeet(peer, childSignal)) failing.delete(peer)
    }
    if (isOut) await Promise.all([...failing].filter(mayKeepOut).map(probe))
    const own = ownReport()
    const freshSince = clock.now() - FRESH_MS
    // A node without connections disturbs no other. Its first report would name only one peer, and could take that healthy peer out.
    const isAlone = !isOut && aloneSince !== undefined && clock.now() - aloneSince > REPORT_TTL_MS
    const relays = isAlone ? [] : members.filter((node) => !failing.has(node))
    const peers = own.apart.slice(0, MAX_ASKED)
    for (const reply of await pairs.exchange(own, { peers, witnesses: relays, signal: childSignal })) record(reply)
    const found: typeof causes = new Map()
    /** The peers for which this node stays out. */
    const outFor = new Set<NodeName>()
    const decide = async (peer: NodeName) => {
      const other = reportOf(peer)
      if (other === undefined) return
      const selfStaysOut = staysOut(own, other)
      if (selfStaysOut && !isOut && (other.at < freshSince || (await isReachable(peer, childSignal)))) return
      found.set(peer, { code: 'pair_apart', message: describe(peer, selfStaysOut ? self : peer) })
      if (selfStaysOut) outFor.add(peer)
    }
    await Promise.all(own.apart.map(decide))
    // A plan may have connected some of them meanwhile.
    const mustLeave = [...outFor].some((peer) => failing.has(peer))
    for (const node of found.keys()) if (!failing.has(node)) found.delete(node)
    for (const [node, cause] of found) if (!causes.has(node)) emit({ type: 'dial_failed', node, ...cause })
    causes = found
    isOut = mustLeave
    onVerdict({ isOut, causes })
  }

  function describe(peer: NodeName, outside: NodeName): string {
    const cause = pairs?.causeOf?.(peer) ?? 'Check the route, the firewall and the cookies between them.'
    return `${self} and ${peer} cannot connect to each other, so ${outside} stays out of the cluster until they can. ${cause}`
  }

  /** Checks until no dial is failing, and once more after that, which withdraws this node's report. */
  async function runChecks(): Promise<void> {
    isChecking = true
    for (let checks = 0; !signal.aborted; checks++) {
      const isLast = failing.size === 0
      wakeUp = new AbortController()
      // An agent that cannot find out leaves everything as it is.
      await withTimeout({ ms: CHECK_TIMEOUT_MS, signal, clock }, check).catch(() => undefined)
      if (isLast) break
      const backoff = isOut ? OUT_BACKOFF : CHECK_BACKOFF
      await clock.sleep(backoffMs(checks, { ...backoff, clock }), wakeUp.signal)
    }
    isChecking = false
  }

  signal.addEventListener('abort', () => wakeUp.abort(), { once: true })
  pairs?.listen((report) => {
    record(report)
    if (!isOut && failing.has(report.node) && staysOut(ownReport(), report)) wakeUp.abort()
  })

  return {
    review(failures, listed, links) {
      if (pairs === undefined) return
      members = [...listed].filter((node) => node !== self)
      aloneSince = members.some((node) => links.has(node)) ? undefined : (aloneSince ?? clock.now())
      if (!isOut) {
        const related = [...failures].filter(([, { error }]) => !traitsOf(error.code).isUnrelatedToNetwork)
        failing = new Set(related.map(([node]) => node))
      }
      for (const node of failing) if (!members.includes(node)) failing.delete(node)
      if (failing.size > 0 && !isChecking) void runChecks()
    },
  }
}
