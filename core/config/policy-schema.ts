import * as z from 'zod/mini'
import { durationFrom, durationSchema } from '../schema/duration.ts'
import { defaultPolicy } from '../model/policy.ts'

const count = z.int().check(z.minimum(1))
const fraction = z.number().check(z.minimum(0), z.maximum(1))
const from100ms = durationFrom('100ms')

/**
 * The schema of `policy` in a config, with the defaults. {@link Policy} explains each field. The default of
 * `disconnect` depends on other options: see default-disconnect.ts.
 */
export const policySchema = z.strictObject({
  disconnect: z.optional(z.enum(['absent', 'never'])),
  grace: z._default(durationSchema, defaultPolicy.grace),
  misses: z._default(count, defaultPolicy.misses),
  budget: z._default(fraction, defaultPolicy.budget),
  limit: z._default(fraction, defaultPolicy.limit),
  confirm: z._default(durationSchema, defaultPolicy.confirm),
  stale: z._default(durationSchema, defaultPolicy.stale),
  drain: z._default(durationSchema, defaultPolicy.drain),
  dialsPerRound: z._default(count, defaultPolicy.dialsPerRound),
  dialTimeout: z._default(from100ms, defaultPolicy.dialTimeout),
  halfLife: z._default(durationFrom('1s'), defaultPolicy.halfLife),
  maxWait: z._default(from100ms, defaultPolicy.maxWait),
  reconnect: z._default(z.boolean(), defaultPolicy.reconnect),
  minPeers: z.optional(z.int().check(z.minimum(0))),
  readiness: z._default(z.enum(['latched', 'live']), defaultPolicy.readiness),
  maxMembers: z._default(count, defaultPolicy.maxMembers),
})
