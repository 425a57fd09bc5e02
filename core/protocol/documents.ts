// The JSON documents with which the discovery function lists and registers members. The server, its OpenAPI description
// and the clients share these schemas, so they cannot drift apart. verdict-documents.ts has the other routes' schemas.
import * as z from 'zod/mini'
import { memberSchema, remarksShape } from '../model/member-schema.ts'

/** The response to `GET /v1/topologies/{t}/members`. Ages are in ms. */
export type MembersDocument = z.infer<typeof membersDocumentSchema>

/** The schema of an error in a document. */
export const errorSchema = z.object({ code: z.string(), message: z.string() })

/** The schema of a lookup's outcome. */
export const outcomeSchema = z.enum(['complete', 'partial', 'failed'])

/** A member as the discovery function lists it. Also the response to `GET` of one member. */
export const listedMemberSchema = z.extend(memberSchema, {
  failing: z.optional(z.literal(true)),
  crashed: z.optional(z.literal(true)),
  since: z.optional(z.number()),
  ends: z.optional(z.number()),
})

/** The schema of {@link MembersDocument}. */
export const membersDocumentSchema = z.object({
  topology: z.string(),
  /** The same on every host for the same members and source outcomes; see `revisionOf`. */
  revision: z.string(),
  /** `complete`: every source's response is complete. `failed`: every source is failing. `partial`: anything else. */
  outcome: outcomeSchema,
  /** The age of the oldest response in the document: the largest `ageMs` of the sources that have responded. */
  ageMs: z.number(),
  /** A source is failing, and its last response is used instead. */
  stale: z.boolean(),
  members: z.array(listedMemberSchema),
  /** The hosts that the topology allows, while a member is outside them. Do not dial such a member. */
  hosts: z.optional(z.array(z.string())),
  /**
   * `ageMs`: how long ago the last response was requested, also for a failing source; for a source that has never responded, how long ago it
   * failed. `holdsMs`: how long after that this function may serve the response from its cache. `most`: the maximum number of members in such a
   * response.
   */
  sources: z.array(
    z.object({
      source: z.string(),
      /** Such as `registry`. Absent if it is the same as `source`. */
      kind: z.optional(z.string()),
      outcome: outcomeSchema,
      ageMs: z.number(),
      holdsMs: z.optional(z.number()),
      most: z.optional(z.number()),
      error: z.optional(errorSchema),
      ...remarksShape,
    }),
  ),
})

/** The response to `PUT` and `DELETE` of a member. With `Prefer: return=representation` it also has the fields of the members document. */
export const registeredDocumentSchema = z.object({
  /** The lease TTL in ms. Renew the lease every third of that time. */
  ttlMs: z.number(),
  revision: z.string(),
  /** For a registration with `draining`: whether the node may stop, because no member still calls it. */
  drained: z.optional(z.boolean()),
  /** Set if `members` has only the entries that have changed since this revision, which the request has named. */
  since: z.optional(z.string()),
  /** With `since`: the names that are no longer listed. */
  gone: z.optional(z.array(z.string())),
  /** Set if another running node has this name. core/health/claimants.ts describes its fields. */
  duplicate: z.optional(z.object({ lasting: z.boolean(), pauseMs: z.number() })),
})

/** Problem details of RFC 9457. `code` is stable. */
export const problemSchema = z.object({
  type: z.string(),
  title: z.string(),
  status: z.number(),
  code: z.string(),
  detail: z.string(),
})
