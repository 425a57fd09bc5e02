import * as z from 'zod/mini'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { parseJson } from '../../core/common/json.ts'
import type { Lease, RegistryClock } from '../../core/api/lease.ts'
import { memberSchema } from '../../core/model/member-schema.ts'
import type { StoreOptions } from './store.ts'

/** The key of a topology's clock, beside those of its nodes. It cannot be a node's name, because it has no @. */
export const CLOCK = '#clock'

const clockSchema = z.object({
  since: z.number(),
  lastWriteAt: z.number(),
  extendedMs: z.number(),
  endedBy: z.optional(z.number()),
})
const leaseSchema = z.object({
  member: z.extend(memberSchema, { id: z.string() }),
  since: z.optional(z.number()),
  ttlMs: z.number(),
  expiresAt: z.number(),
  extendedMs: z.number(),
  left: z.optional(z.literal(true)),
  by: z.optional(z.string()),
})

/** Reads the values that several instances store as JSON. */
export interface RowReader {
  /** Gives undefined for a missing or an invalid value. The next write replaces it. */
  lease(node: string, text: string | undefined): Lease | undefined
  clock(text: string | undefined): RegistryClock | undefined
}

/** Makes a reader that logs invalid values. */
export function createRowReader({ topology, context: { log } }: Pick<StoreOptions, 'topology' | 'context'>): RowReader {
  function read<Value>(node: string, text: string | undefined, schema: z.ZodMiniType<Value>): Value | undefined {
    if (text === undefined) return undefined
    const value = schema.safeParse(parseJson(text)).data
    if (value === undefined) log.warn({ topology, node, got: excerpt(text) }, 'not a lease, skipped')
    return value
  }
  return {
    lease: (node, text) => read(node, text, leaseSchema) as Lease | undefined,
    clock: (text) => read(CLOCK, text, clockSchema),
  }
}

/** Makes the error for a change that a program could not store. */
export function unavailable(program: string, cause: unknown): RollcallError {
  const message = `[registry] expected ${program} to store the lease, got an error: see the log`
  return new RollcallError('store_unavailable', message, { cause, retryAfterMs: describeError(cause).retryAfterMs })
}
