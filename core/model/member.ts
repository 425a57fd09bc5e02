import type { HostPort } from '../common/host-port.ts'
import type { NodeName } from './node-name.ts'
import type { Remarks } from './notice.ts'

/** One node as a source lists it. `id` tells a restarted node from the one before with the same name. */
export interface Member {
  node: NodeName
  /** `leaving`: the node said so itself, or its platform did, for example for a terminating pod. */
  status: 'up' | 'leaving'
  id?: string
  /** Where to dial the node if its name is not enough. */
  address?: HostPort
  meta?: Record<string, string>
  /** Since when a function lists this start of the node, in ms since the Unix epoch. Absent if the function does not know. */
  since?: number
  /** When its registration ends unless the node renews it, in ms since the Unix epoch. */
  ends?: number
}

/** A node that registered, restarted or left at `at`, in ms since the Unix epoch. It says nothing about other nodes. */
export interface MemberUpdate {
  readonly at: number
  readonly member: Member
}

/** The result of one query of one source. */
export type Observation = {
  source: string
  /** When the source gave this answer, in ms since the Unix epoch. */
  at: number
  /**
   * For how long after `at` a cache may repeat this answer, in ms: the rest of a TTL, or the period of a cache. For several caches in a
   * row, their sum. Absent: each query gets a new answer.
   */
  holdsMs?: number
  /** The most members that such an answer can list: 8 for DNS, as in answers of Route 53 and Cloud Map. Absent: no such limit. */
  most?: number
  /** The members that were written since `at`, if a cache adds them to a response that it repeats. Each node has at most one entry. */
  updates?: readonly MemberUpdate[]
} & (
  | ({ outcome: 'complete'; members: Member[] } & Remarks)
  /** `listens`: the source listens for nodes on a network, so its silence about a node means nothing. */
  | ({ outcome: 'partial'; members: Member[]; reason: string; listens?: true } & Remarks)
  | { outcome: 'failed'; members?: Member[]; error: { code: string; message: string; retryAfterMs?: number } }
)

/** Makes a member that is up from a name. */
export function up(node: NodeName): Member {
  return { node, status: 'up' }
}

/** Merges lists into one, sorted by name. If several lists have a node, the first entry counts, but `leaving` wins over `up`. */
export function mergeMembers(lists: readonly (readonly Member[])[]): Member[] {
  const merged = new Map<NodeName, Member>()
  for (const member of lists.flat()) {
    const known = merged.get(member.node)
    if (known === undefined || (known.status === 'up' && member.status === 'leaving')) merged.set(member.node, member)
  }
  return [...merged.values()].sort(byName)
}

/** Compares two members by name, for sorting. The names must differ. */
export function byName(a: Member, b: Member): number {
  return a.node < b.node ? -1 : 1
}

/** Puts a member into a list that is sorted by name, in place of the one with its name. Gives a new list. */
export function withMember(members: readonly Member[], member: Member): Member[] {
  const at = placeOf(members, member.node)
  return members.toSpliced(at, members[at]?.node === member.node ? 1 : 0, member)
}

/** Finds a member in a list that is sorted by name. */
export function memberNamed(members: readonly Member[], node: NodeName): Member | undefined {
  const member = members[placeOf(members, node)]
  return member?.node === node ? member : undefined
}

/** Where a node is in a sorted list, or would be. */
function placeOf(members: readonly Member[], node: NodeName): number {
  let [from, to] = [0, members.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if ((members[middle] as Member).node < node) from = middle + 1
    else to = middle
  }
  return from
}
