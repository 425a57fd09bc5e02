import type { NodeName } from '../../../core/model/node-name.ts'

/** What a node says about itself to every node that it is connected to. */
export type Intent = 'stays' | 'leaves'

/** The nodes that have said that they leave. */
export interface LeaveNotices {
  /** Records the word of a node. */
  readonly note: (node: NodeName, word: Intent) => void
  /** How many ms ago each node said that it leaves, for `plan`. A node that has said since that it stays is left out. */
  readonly ages: () => Readonly<Record<NodeName, number>>
}

/** The name of the process that speaks for a node. It also shows others that the node has an agent. */
export const SPEAKER = 'rollcall_agent'

// `plan` heeds a farewell for 5 min, or for longer if `maxWait` is longer.
const KEPT_MS = 3_600_000

/** Makes an empty list of farewells. */
export function createLeaveNotices(now: () => number): LeaveNotices {
  const saidAt = new Map<NodeName, number>()
  return {
    note(node, word) {
      for (const [other, at] of saidAt) if (now() - at > KEPT_MS) saidAt.delete(other)
      if (word === 'leaves') saidAt.set(node, now())
      else saidAt.delete(node)
    },
    ages() {
      // If the clock was set back, the time begins again now.
      for (const [node, at] of saidAt) if (at > now()) saidAt.set(node, now())
      return Object.fromEntries([...saidAt].map(([node, at]) => [node, now() - at]))
    },
  }
}
