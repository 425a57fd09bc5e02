// Reads the members document of a discovery function.
import * as z from 'zod/mini'
import { listedMemberSchema, membersDocumentSchema } from '../../core/protocol/documents.ts'
import { excerpt, firstLine } from '../../core/common/excerpt.ts'
import { type Member, mergeMembers } from '../../core/model/member.ts'
import { notADocument, parsed, type ResponseText } from './caller.ts'

// Each member is parsed alone. If a later version writes one of them in another way, the others can still be read.
const documentSchema = z.extend(membersDocumentSchema, { members: z.array(z.unknown()) })

/**
 * Returns the document, with a `warning` if an entry cannot be read. If it has only changes, `earlier` has the members
 * that they apply to. Throws `bad_answer`.
 */
export function parseDocument(response: ResponseText, earlier: readonly Member[] = []) {
  const { members: entries, ...document } = parsed(response, documentSchema)
  // `readEntries` would drop `since` and `ends`, and its advice would add 1 kB to the compressed client.
  const results = entries.map((entry) => listedMemberSchema.safeParse(entry))
  const listed = results.flatMap(({ data }) => (data as Member | undefined) ?? [])
  const names = new Set(listed.map(({ node }) => node))
  const members = mergeMembers([listed, earlier.filter(({ node }) => !names.has(node))])
  const first = results.findIndex(({ success }) => !success)
  if (first === -1) return { ...document, members }
  if (members.length === 0) throw notADocument(response, 'members')
  const count = results.filter(({ success }) => !success).length
  const { node = entries[first] } = (entries[first] ?? {}) as { node?: unknown }
  const field = firstLine(results[first]?.error?.issues[0]?.path.join('.') || 'form')
  const warning = `${count} of ${entries.length} entries are not valid members, starting with entry ${first + 1}, ${excerpt(node)}: this version of rollcall cannot read its ${field}`
  return { ...document, members, warning }
}

/** A members document that has only the changes. */
export type Push = ReturnType<typeof parseDocument>

/** Undefined if a pushed document is invalid. The next renewal gets the same changes, and reports that. */
export function parsePush(text: string): Push | undefined {
  try {
    return parseDocument({ target: 'the WebSocket', text })
  } catch {
    return undefined
  }
}
