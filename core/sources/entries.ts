import { expectation, sentenceAt, valueAt } from '../schema/errors.ts'
import { excerpt } from '../common/excerpt.ts'
import { type Member, mergeMembers } from '../model/member.ts'
import { memberSchema } from '../model/member-schema.ts'
import { isNodeName } from '../model/node-name.ts'
import { newestIncarnations } from './newest-incarnation.ts'

/** The valid part of an untrusted member list. */
export interface Entries {
  /** Sorted, each name once. */
  readonly members: Member[]
  /** Why there may be more members. Absent if every entry is a member. */
  readonly warning?: string
}

/** Reads each entry on its own, so that an invalid one does not hide the others. */
export function readEntries(entries: readonly unknown[]): Entries {
  const listed = entries.map((entry) => memberSchema.safeParse(entry).data as Member | undefined)
  const members = mergeMembers([newestIncarnations(listed.filter((member) => member !== undefined))])
  const count = listed.filter((member) => member === undefined).length
  if (count === 0) return { members }
  const first = listed.indexOf(undefined)
  return {
    members,
    warning: `${count} of ${entries.length} entries are not valid members, starting with entry ${first + 1}, ${describeInvalid(entries[first])}`,
  }
}

/** Describes an invalid entry and its first invalid field. */
function describeInvalid(entry: unknown): string {
  const { node: name = entry } = (entry ?? {}) as { node?: unknown }
  if (typeof name === 'string' && !isNodeName(name)) return `${excerpt(name)}: expected a node name`
  const { error } = memberSchema.safeParse(entry, { error: expectation })
  const [{ path, message } = { path: [], message: '' }] = error?.issues ?? []
  return path.length === 0
    ? excerpt(name)
    : `${excerpt(name)}: ${sentenceAt(path, message)}, got ${excerpt(valueAt(entry, path))}`
}
