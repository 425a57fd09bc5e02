import type { Member } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'

/** The room of one registry: how many nodes it has, how long their list is, and who registered them. */
export interface Room {
  /** Says why a node has no room, as the rest of a sentence. Gives undefined, and counts the node, if it has. */
  take(member: Member, caller: TokenUse): string | undefined
  /** Notes that the store has the node. Until then, a count that does not find it there keeps its seat. */
  stored(node: NodeName): void
  /**
   * Begins to count all nodes again. Call the result with the members that a store has listed since. It gives those whose list can be read:
   * the longest ones are left out first.
   */
  recount(): (members: readonly Member[], by: ReadonlyMap<NodeName, string | undefined>) => Member[]
}

/** The token that registers a node. */
export interface TokenUse {
  readonly by: string | undefined
  /** The most nodes that this token may have in the registry. */
  readonly maxNodes: number | undefined
}

interface Seat {
  readonly bytes: number
  readonly by: string | undefined
  /** How many counts had begun when the store had the node. Infinity: it does not have the node yet. */
  count: number
}

// AWS Lambda sends at most 6 MB, and a client reads at most 8 MiB. The rest is for the members of other sources.
const MAX_REGISTERED_BYTES = 5_000_000
// Several instances of a function, or registrations at the same moment, may each have found the last room.
const MAX_LISTED_BYTES = 5_500_000
// Enough for a name, an id and an address. A longer registration takes no room that other nodes need for this.
const SMALL_BYTES = 256
const UTF8 = new TextEncoder()

/** Makes the room of an empty registry for `maxMembers` nodes. */
export function createRoom(maxMembers: number): Room {
  const seats = new Map<NodeName, Seat>()
  const countBy = new Map<string | undefined, number>()
  let used = 0
  let count = 0

  function put(node: NodeName, seat: Seat): void {
    const before = seats.get(node)
    if (before !== undefined) add(before, -1)
    add(seat, 1)
    seats.set(node, seat)
  }

  function add({ bytes, by }: Seat, sign: 1 | -1): void {
    used += sign * bytes
    countBy.set(by, (countBy.get(by) ?? 0) + sign)
  }

  function refusal(node: NodeName, { bytes, by }: Seat, maxNodes = Infinity): string | undefined {
    const before = seats.get(node)
    if (before === undefined && seats.size >= maxMembers) return `at most ${maxMembers} members (maxMembers)`
    if (before?.by !== by && (countBy.get(by) ?? 0) >= maxNodes)
      return `at most ${maxNodes} nodes of token ${by} (maxNodes)`
    const moreBytes = bytes - (before?.bytes ?? 0)
    if (moreBytes <= 0) return undefined
    const reserved =
      bytes > SMALL_BYTES ? Math.min((maxMembers - seats.size) * SMALL_BYTES, MAX_REGISTERED_BYTES / 2) : 0
    if (used + moreBytes + reserved <= MAX_REGISTERED_BYTES) return undefined
    return `registrations of ${MAX_REGISTERED_BYTES} bytes together: with less meta there may be room`
  }

  return {
    take(member, { by, maxNodes }) {
      const seat = { bytes: bytesOf(member), by, count: Infinity }
      const refused = refusal(member.node, seat, maxNodes)
      if (refused === undefined) put(member.node, seat)
      return refused
    },

    stored(node) {
      const seat = seats.get(node)
      if (seat !== undefined) seat.count = count
    },

    recount: () => {
      const begun = ++count
      return (members, by) => {
        // The store may have made its list before it had these nodes.
        const later = [...seats].filter(([, seat]) => seat.count >= begun)
        seats.clear()
        countBy.clear()
        used = 0
        for (const member of members) put(member.node, { bytes: bytesOf(member), by: by.get(member.node), count: 0 })
        for (const [node, seat] of later) put(node, seat)
        if (used <= MAX_LISTED_BYTES) return [...members]
        const lengthOf = ({ node }: Member) => seats.get(node)?.bytes ?? 0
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

/** The length of a member in an answer. AWS Lambda sends the whole answer as one JSON text, which escapes each quote once more. */
function bytesOf(member: Member): number {
  return UTF8.encode(JSON.stringify(JSON.stringify(member))).length
}
