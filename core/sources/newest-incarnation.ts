import type { Member } from '../model/member.ts'

/**
 * Drops the `leaving` entries of a node if the same response lists another incarnation of it as up. A host may have two registrations: the old
 * one in maintenance mode, and the new one. A `leaving` entry applies to all entries with its id, because they are one incarnation.
 */
export function newestIncarnations(members: readonly Member[]): readonly Member[] {
  const left = new Set(members.filter(({ status, id }) => status === 'leaving' && id !== undefined).map(incarnationOf))
  const isLeaving = (member: Member) => member.status === 'leaving' || left.has(incarnationOf(member))
  const running = new Set(members.filter((member) => !isLeaving(member)).map(({ node }) => node))
  return members.filter((member) => !isLeaving(member) || !running.has(member.node))
}

function incarnationOf({ node, id }: Member): string {
  return JSON.stringify([node, id])
}
