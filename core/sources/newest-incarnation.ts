import type { Member } from '../model/member.ts'

/**
 * Leaves out the members of one answer that say that a node leaves while another start of it runs. A host may have two registrations: the
 * old one in maintenance mode, and the new one. An entry that leaves speaks for all entries with its id, because they are one start.
 */
export function newestIncarnations(members: readonly Member[]): readonly Member[] {
  const left = new Set(members.filter(({ status, id }) => status === 'leaving' && id !== undefined).map(startOf))
  const isLeaving = (member: Member) => member.status === 'leaving' || left.has(startOf(member))
  const running = new Set(members.filter((member) => !isLeaving(member)).map(({ node }) => node))
  return members.filter((member) => !isLeaving(member) || !running.has(member.node))
}

function startOf({ node, id }: Member): string {
  return JSON.stringify([node, id])
}
