import { byName, type Member } from '../model/member.ts'
import { isNodeName, type NodeName } from '../model/node-name.ts'

/** The difference between a response and the one before. All names are sorted. */
export interface MemberDiff {
  /** The members of the response, sorted, each name once. */
  readonly members: readonly Member[]
  readonly listed: NodeName[]
  readonly added: NodeName[]
  readonly dropped: NodeName[]
  readonly skipped: unknown[]
}

/** Compares a response with the names of the one before. An entry without a valid name is skipped, and a repeated name counts once. */
export function diffMembers(before: readonly NodeName[], response: readonly Member[]): MemberDiff {
  // Nearly every response is sorted already, and so are the names before it. Then no set is needed.
  const names = isSorted(before) ? before : [...new Set(before)].sort()
  if (isSorted(response.map((member) => member?.node))) return diffSorted(names, response)
  const isNamed = (member: Member) => isNodeName(member?.node)
  const invalid = response.filter((member) => !isNamed(member))
  const change = diffSorted(names, withoutDuplicates(response.filter(isNamed)))
  return { ...change, skipped: invalid.map((member) => member?.node) }
}

function isSorted(names: readonly unknown[]): boolean {
  let previous = ''
  for (const name of names) {
    // Compare strings only: JavaScript would convert any other value, which may throw.
    if (!(typeof name === 'string' && name > previous)) return false
    previous = name
  }
  return true
}

/** Compares two sorted lists in one pass. */
function diffSorted(before: readonly NodeName[], members: readonly Member[]): MemberDiff {
  const [listed, added, dropped, skipped]: [NodeName[], NodeName[], NodeName[], unknown[]] = [[], [], [], []]
  let at = 0
  for (const { node } of members) {
    for (let other = before[at]; other !== undefined && other < node; other = before[++at]) dropped.push(other)
    if (before[at] === node) at++
    else if (isNodeName(node)) added.push(node)
    else {
      skipped.push(node)
      continue
    }
    listed.push(node)
  }
  return { members, listed, added, dropped: [...dropped, ...before.slice(at)], skipped }
}

/**
 * Sorts the members and keeps one of each name. Of two entries with different ids, the one that is `up` is the newer node. With the same
 * id, `leaving` is the newer status.
 */
function withoutDuplicates(members: readonly Member[]): Member[] {
  const chosen = new Map<NodeName, Member>()
  for (const member of members) {
    const other = chosen.get(member.node)
    const preferred = other?.id === member.id ? 'leaving' : 'up'
    if (other === undefined || member.status === preferred) chosen.set(member.node, member)
  }
  return [...chosen.values()].sort(byName)
}
