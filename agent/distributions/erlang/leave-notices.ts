// Leave notices. Sources lag, so a node that leaves on purpose stays listed for a while, and its peers would dial it straight back in. To prevent
// that, a node that has an agent announces its intent, `stays` or `leaves`, over its existing connections.
//
// The node's agent process, registered as `rollcall_agent`, sends `{says, Node, Intent, Pid}` to the process of that name on each connected node:
// when the intent changes, and whenever a node connects. The receiver records a `leaves`, and plan() does not dial that node until it announces
// `stays`, it restarts (restarts.ts), a source newly lists it, or the notice expires (core/plan/leave-notice.ts). So if
// the node stops before the notice expires, each peer sees one `nodedown` and no `nodeup`.
//
// The agent of a single node acknowledges `leaves` with `heard`. A sidecar's node waits briefly for that before it disconnects. An acknowledgement
// that comes later means that a peer has reconnected without knowing of the leave, and knows now, so the node disconnects again. A controller only
// listens. The senders are sidecar/watcher.ts and member.ts, and controller/removals.ts for a node without an agent.
//
// Invariants:
// - A notice counts only for the node that its sender runs on.
// - Notices and acknowledgements are sent only to nodes that are connected.
// - A node that has restarted has the intent `stays`.
// - Delivery is best effort. A peer that misses a notice dials the node while a source lists it, and gets the notice on that connection.
import type { NodeName } from '../../../core/model/node-name.ts'
import { isAtom, isKind, isTuple, type Pid, type Term } from '../../../beam/etf/term.ts'

/** Whether a node means to stay in the cluster or to leave it. */
export type Intent = 'stays' | 'leaves'

/** The leave notices that an agent has received. */
export type LeaveNotices = ReturnType<typeof createLeaveNotices>

/** The registered name of a node's agent process. Its presence also tells others that the node has an agent. */
export const AGENT_PROCESS = 'rollcall_agent'

// `plan` respects a leave notice for 5 min, or for longer if `maxWait` is longer.
const KEPT_MS = 3_600_000

/** Creates an empty list of leave notices. */
export function createLeaveNotices(now: () => number) {
  const receivedAt = new Map<NodeName, number>()
  return {
    /** Records a node's intent. */
    note(this: void, node: NodeName, intent: Intent): void {
      for (const [other, at] of receivedAt) if (now() - at > KEPT_MS) receivedAt.delete(other)
      if (intent === 'leaves') receivedAt.set(node, now())
      else receivedAt.delete(node)
    },
    /** The age in ms of each node's leave notice, for `plan`. A node that has announced `stays` since then has none. */
    ages(this: void): Readonly<Record<NodeName, number>> {
      // If the clock was set back, count from now.
      for (const [node, at] of receivedAt) if (at > now()) receivedAt.set(node, now())
      return Object.fromEntries([...receivedAt].map(([node, at]) => [node, now() - at]))
    },
  }
}

/** Reads `{says, Node, Intent, Pid}` as received from `peer`. Undefined for any other term, and for a notice about another node. */
export function readNotice(message: Term, peer: NodeName): { intent: Intent; sender: Pid } | undefined {
  const [tag, node, intent, sender] = isTuple(message, 4) ? message.elements : []
  if (!isAtom(tag, 'says') || !isAtom(node, peer) || !isKind(sender, 'pid')) return undefined
  if (isAtom(intent, 'stays')) return { intent: 'stays', sender }
  return isAtom(intent, 'leaves') ? { intent: 'leaves', sender } : undefined
}
