import * as z from 'zod/mini'
import { memberSchema, remarksShape } from '../model/member-schema.ts'

/** The answer to `GET /v1/topologies/{t}/members`. Ages are in ms. */
export type MembersDocument = z.infer<typeof membersDocumentSchema>

const error = z.object({ code: z.string(), message: z.string() })
const outcome = z.enum(['complete', 'partial', 'failed'])

/** A member as a function lists it, and the answer to `GET` of one member. */
export const listedMemberSchema = z.extend(memberSchema, {
  since: z.optional(z.number()),
  ends: z.optional(z.number()),
})

/** The schema of {@link MembersDocument}. */
export const membersDocumentSchema = z.object({
  topology: z.string(),
  /** Equal for equal members and source outcomes, on every host; see `revisionOf`. */
  revision: z.string(),
  /** `complete`: every answer is complete. `failed`: no source answers now. `partial`: anything else. */
  outcome,
  /** The age of the oldest answer in the document: the largest `ageMs` of the sources that have answered. */
  ageMs: z.number(),
  /** A source is failing, and its last answer is used instead. */
  stale: z.boolean(),
  members: z.array(listedMemberSchema),
  /**
   * `ageMs`: how long ago the last answer was requested, also for a failed source; for a source that never answered, how long ago it
   * failed. `holdsMs`: for how long after that this function may repeat the answer. `most`: the most members that such an answer can list.
   */
  sources: z.array(
    z.object({
      source: z.string(),
      outcome,
      ageMs: z.number(),
      holdsMs: z.optional(z.number()),
      most: z.optional(z.number()),
      error: z.optional(error),
      ...remarksShape,
    }),
  ),
})

/** The answer to `PUT` and `DELETE` of a member. With `Prefer: return=representation` it also has the fields of the members document. */
export const registeredDocumentSchema = z.object({
  /** The length of the lease in ms. Renew it after every third of that time. */
  ttlMs: z.number(),
  revision: z.string(),
})

/** The answer to `GET /v1/topologies`: names, source ids and last outcomes, but no node names. */
export const topologiesDocumentSchema = z.object({
  topologies: z.array(
    z.object({
      topology: z.string(),
      sources: z.array(z.object({ source: z.string(), outcome: z.optional(outcome) })),
    }),
  ),
})

const address = z.object({ host: z.string(), port: z.number() })

/** The answer to `POST /v1/topologies/{t}/plan`: a `Plan`. */
export const planDocumentSchema = z.object({
  connect: z.array(
    z.object({
      node: z.string(),
      address: z.optional(address),
      attempt: z.number(),
      reason: z.enum(['new', 'lost', 'retry']),
    }),
  ),
  disconnect: z.array(z.object({ node: z.string(), reason: z.enum(['leaving', 'absent', 'not_chosen']) })),
  hold: z.array(z.object({ node: z.string(), reason: z.string(), until: z.optional(z.number()) })),
  leave: z.boolean(),
  topologies: z.record(
    z.string(),
    z.object({
      formed: z.boolean(),
      guard: z.optional(
        z.object({
          absent: z.number(),
          members: z.number(),
          until: z.number(),
          limited: z.optional(z.literal(true)),
        }),
      ),
      sources: z.record(
        z.string(),
        z.object({
          outcome: z.optional(outcome),
          at: z.optional(z.number()),
          staleSince: z.optional(z.number()),
          members: z.number(),
          listed: z.optional(z.number()),
          doubted: z.optional(z.literal(true)),
          error: z.optional(error),
          ...remarksShape,
        }),
      ),
    }),
  ),
  events: z.array(
    z.object({
      type: z.string(),
      topology: z.optional(z.string()),
      source: z.optional(z.string()),
      node: z.optional(z.string()),
      message: z.string(),
    }),
  ),
  /** Send this back unchanged with the next request. */
  state: z.looseObject({ version: z.number(), self: z.string() }),
  recheckAt: z.number(),
})

/** Problem details of RFC 9457. `code` is stable. */
export const problemSchema = z.object({
  type: z.string(),
  title: z.string(),
  status: z.number(),
  code: z.string(),
  detail: z.string(),
})
