// Ends a leave notice when its node has restarted. The new node cannot always say so itself: it may have no agent, or
// its source may be down. So each peer compares the node's creation with the one in the pid that sent the notice.
import type { HostPort } from '../../../core/common/host-port.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Pid } from '../../../beam/etf/term.ts'
import type { PlannedMembers } from '../../state/inputs.ts'
import { createLeaveNotices, type Intent } from './leave-notices.ts'

/** The leave notices of an agent that manages a single node. */
export interface CheckedNotices {
  /** Records the intent of the sender's node. */
  readonly note: (sender: Pid, intent: Intent) => void
  /** The age in ms of each node's leave notice, for `plan`. */
  readonly ages: () => Readonly<Record<NodeName, number>>
  /** Asks the members that have left. Call it after each plan, which is at least once per polling interval. */
  readonly check: (members: PlannedMembers) => void
  /** Stops asking a node that the plan dials again: two simultaneous handshakes under one name can both fail. */
  readonly noteDial: (node: NodeName) => void
}

/** As `askCreation`. */
type AskCreation = (node: NodeName, address: HostPort | undefined) => Promise<number | undefined>

interface Leaver {
  readonly creation: number
  askedAt: number
}

// A changing cluster causes up to 50 plans a second.
const PAUSE_MS = 2_000

/** Creates an empty list of leave notices. */
export function createCheckedNotices(now: () => number, ask: AskCreation): CheckedNotices {
  const notices = createLeaveNotices(now)
  const leavers = new Map<NodeName, Leaver>()

  async function endIfRestarted(node: NodeName, leaver: Leaver, address: HostPort | undefined): Promise<void> {
    leaver.askedAt = now()
    const creation = await ask(node, address)
    if (creation === undefined || creation === leaver.creation) return
    // The new node may have sent its own notice meanwhile.
    if (leavers.get(node) === leaver) notices.note(node, 'stays')
  }

  return {
    ages: notices.ages,
    noteDial: (node) => void leavers.delete(node),

    note({ node, creation }, intent) {
      notices.note(node, intent)
      if (intent === 'leaves') leavers.set(node, { creation, askedAt: now() })
    },

    check({ known, addresses }) {
      const ages = notices.ages()
      for (const [node, leaver] of leavers) {
        // The clock may have been set back.
        const isDue = Math.abs(now() - leaver.askedAt) >= PAUSE_MS
        if (!Object.hasOwn(ages, node)) leavers.delete(node)
        else if (isDue && known.has(node)) void endIfRestarted(node, leaver, addresses.get(node))
      }
    },
  }
}
