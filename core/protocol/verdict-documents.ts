// The JSON documents in which the discovery function judges its topologies: their outcomes, health and plans. They are
// apart from documents.ts, because a bundler keeps every schema of a file, and `join` needs none of these.
import * as z from 'zod/mini'
import { HEALTH_STATUSES, MEMBER_STATUSES } from '../health/health.ts'
import { memberSchema, remarksShape } from '../model/member-schema.ts'
import { errorSchema, outcomeSchema } from './documents.ts'

/** The response to `GET /v1/topologies`: names, source ids and last outcomes, but no node names. */
export const topologiesDocumentSchema = z.object({
  topologies: z.array(
    z.object({
      topology: z.string(),
      sources: z.array(z.object({ source: z.string(), outcome: z.optional(outcomeSchema) })),
    }),
  ),
})

/** The response to `GET /v1/topologies/{t}/health`. */
export type HealthDocument = z.infer<typeof healthDocumentSchema>

/** The schema of {@link HealthDocument}. core/health/health.ts describes its fields. */
export const healthDocumentSchema = z.object({
  topology: z.string(),
  /** With `?group=`: the only group that was judged. */
  group: z.optional(z.string()),
  status: z.enum(HEALTH_STATUSES),
  message: z.string(),
  reasons: z.array(
    z.object({
      code: z.string(),
      message: z.string(),
      nodes: z.array(z.string()),
      error: z.optional(z.string()),
      sides: z.optional(z.array(z.array(z.string()))),
    }),
  ),
  mesh: z.enum(['full', 'partial']),
  members: z.array(
    z.object({
      node: z.string(),
      status: z.enum(MEMBER_STATUSES),
      failing: z.optional(z.literal(true)),
      address: memberSchema.shape.address,
      report: z.optional(
        z.object({
          version: z.string(),
          connected: z.number(),
          expected: z.number(),
          ageMs: z.number(),
          outdated: z.optional(z.boolean()),
          missing: z.optional(
            z.array(z.object({ node: z.string(), code: z.optional(z.string()), unexpected: z.optional(z.boolean()) })),
          ),
          disconnects: z.optional(z.array(z.object({ reason: z.string(), count: z.number(), node: z.string() }))),
        }),
      ),
    }),
  ),
  groups: z.optional(
    z.array(z.object({ name: z.string(), status: z.enum(HEALTH_STATUSES), nodes: z.array(z.string()) })),
  ),
  expired: z.optional(z.array(z.string())),
  lost: z.optional(
    z.array(
      z.object({
        node: z.string(),
        address: memberSchema.shape.address,
        ageMs: z.number(),
        crashed: z.optional(z.literal(true)),
      }),
    ),
  ),
})

/** The response to `DELETE /v1/topologies/{t}/lost`: the nodes that are no longer lost. */
export const acknowledgedDocumentSchema = z.object({ acknowledged: z.array(z.string()) })

const address = z.object({ host: z.string(), port: z.number() })

/** The response to `POST /v1/topologies/{t}/plan`: a `Plan`. */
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
          outcome: z.optional(outcomeSchema),
          at: z.optional(z.number()),
          staleSince: z.optional(z.number()),
          members: z.number(),
          listed: z.optional(z.number()),
          doubted: z.optional(z.literal(true)),
          error: z.optional(errorSchema),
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
