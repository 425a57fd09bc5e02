// The limits of a registry: the number of nodes (`maxMembers`), the nodes per token (`maxNodes`), and the total size of
// the member list, which must fit into one response. A node that has left is still listed for a while, so it counts
// only toward the size. Each instance counts in memory, so that a registration needs no read of the store, and recounts
// whenever it lists the leases.
import type { Lease } from '../../core/registry/lease.ts'
import type { Member } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'

/** The quota of one registry: its number of nodes, the size of their list, and the token that registered each. */
export interface Quota {
  /** Counts the node and returns undefined, or returns an error message if the node would exceed a limit. */
  take(member: Member, caller: TokenUse): string | undefined
  /** Records that the store has the node or its tombstone. Until then, a recount that does not find it keeps it. */
  stored(node: NodeName, left?: true): void
  /**
   * Starts a recount. Call the result with the unexpired leases that the store has listed since. It returns the members
   * that fit into one response, and drops the largest first.
   */
  recount(): (leases: readonly Pick<Lease, 'member' | 'by' | 'left'>[]) => Member[]
}

/** The token that registers a node. */
export interface TokenUse {
  readonly by: string | undefined
  /** The maximum number of nodes for this token. */
  readonly maxNodes: number | undefined
}

interface QuotaEntry {
  readonly bytes: number
  readonly by: string | undefined
  readonly left?: true | undefined
  /** How many recounts had started when the node was stored. Infinity if it is not stored yet. */
  readonly count: number
}

/**
 * The size limit of all registrations of a topology. AWS Lambda sends at most 6 MB, and a client reads at most 8 MiB.
 * The rest is for the members of other sources.
 */
export const MAX_REGISTERED_BYTES = 5_000_000
// Several instances of a function, or registrations at the same moment, may each have used the last of the quota.
const MAX_LISTED_BYTES = 5_500_000
// Enough for a name, an id and an address. This much is reserved for each node that has yet to register.
const SMALL_BYTES = 256
const UTF8 = new TextEncoder()

/** Creates the quota of an empty registry for `limit` nodes, which a reload can change. */
export function createQuota(limit: () => number): Quota {
  const entries = new Map<NodeName, QuotaEntry>()
  const countBy = new Map<string | undefined, number>()
  let used = 0
  let running = 0
  let count = 0

  function put(node: NodeName, entry: QuotaEntry): void {
    const before = entries.get(node)
    if (before !== undefined) add(before, -1)
    add(entry, 1)
    entries.set(node, entry)
  }

  function add({ bytes, by, left }: QuotaEntry, sign: 1 | -1): void {
    used += sign * bytes
    if (left) return
    running += sign
    countBy.set(by, (countBy.get(by) ?? 0) + sign)
  }

  function refusal(node: NodeName, { bytes, by }: QuotaEntry, maxNodes = Infinity): string | undefined {
    const maxMembers = limit()
    const before = entries.get(node)
    const isNew = before === undefined || before.left
    if (isNew && running >= maxMembers) return `The registry is full: it has ${maxMembers} members (maxMembers).`
    if ((isNew || before.by !== by) && (countBy.get(by) ?? 0) >= maxNodes)
      return `Token ${by} has reached its limit of ${maxNodes} nodes (maxNodes).`
    const moreBytes = bytes - (before?.bytes ?? 0)
    if (moreBytes <= 0) return undefined
    const reserved = bytes > SMALL_BYTES ? Math.min((maxMembers - running) * SMALL_BYTES, MAX_REGISTERED_BYTES / 2) : 0
    if (used + moreBytes + reserved <= MAX_REGISTERED_BYTES) return undefined
    return `The registrations would exceed ${MAX_REGISTERED_BYTES} bytes in total. Try again with less meta.`
  }

  return {
    take(member, { by, maxNodes }) {
      const entry = { bytes: bytesOf(member), by, count: Infinity }
      const refused = refusal(member.node, entry, maxNodes)
      if (refused === undefined) put(member.node, entry)
      return refused
    },

    stored(node, left) {
      const entry = entries.get(node)
      if (entry !== undefined) put(node, { ...entry, left, count })
    },

    recount: () => {
      const begun = ++count
      return (leases) => {
        const members = leases.map(({ member }) => member)
        // The store may have made its list before it had these nodes.
        const later = [...entries].filter(([, entry]) => entry.count >= begun)
        entries.clear()
        countBy.clear()
        used = 0
        running = 0
        for (const { member, by, left } of leases) put(member.node, { bytes: bytesOf(member), by, left, count: 0 })
        for (const [node, entry] of later) put(node, entry)
        if (used <= MAX_LISTED_BYTES) return members
        const lengthOf = ({ node }: Member) => entries.get(node)?.bytes ?? 0
        let sum = 0
        const kept = new Set(
          members
            .toSorted((a, b) => lengthOf(a) - lengthOf(b))
            .filter((member) => (sum += lengthOf(member)) <= MAX_LISTED_BYTES),
        )
        return members.filter((member) => kept.has(member))
      }
    },
  }
}

/** The size of a member in a response. AWS Lambda sends the whole body as one JSON string, which escapes each quote once more. */
function bytesOf(member: Member): number {
  return UTF8.encode(JSON.stringify(JSON.stringify(member))).length
}
