// Validates a state that comes from outside: a state file, or the body of a plan request.
import * as z from 'zod/mini'
import { nodeNameSchema, remarksShape } from '../model/member-schema.ts'
import { isNodeName, type NodeName } from '../model/node-name.ts'
import {
  dictionary,
  emptyState,
  type Missing,
  type PeerState,
  type SourceState,
  type State,
  type TopologyState,
} from './state.ts'

// The last instant that a Date can hold, in ms. No sum of such values is infinite, which JSON could not store.
const MAX_TIME = 8.64e15
const time = z.number().check(z.gte(-MAX_TIME), z.lte(MAX_TIME))
const maybeTime = z.optional(time)
const flag = z.optional(z.literal(true))
// Lets only node names through, so later schemas need not check them again. Another string could be a property of every object, such as
// `__proto__`.
const known = z.transform(withoutOldNames)
const nodes = z.array(z.string())
const times = byNode(time)

/** One schema for each field of an interface. The compiler reports a field that is missing in one of the two. */
type ShapeOf<Fields> = { [Name in keyof Required<Fields>]: z.ZodMiniType }

const missingSchema = z.object({
  namedClock: time,
  misses: time,
  missedMs: time,
  linked: flag,
} satisfies ShapeOf<Missing>)
const sourceSchema = z.object({
  at: maybeTime,
  ahead: maybeTime,
  outcome: z.optional(z.enum(['complete', 'partial', 'failed'])),
  error: z.optional(z.object({ code: z.string(), message: z.string() })),
  ...remarksShape,
  doubted: flag,
  doubtedUntilClock: maybeTime,
  answeredAt: maybeTime,
  answeredClock: maybeTime,
  statedAt: maybeTime,
  hold: z.optional(z.object({ ms: time, beforeMs: time, sinceClock: time })),
  slow: flag,
  listens: flag,
  skipped: maybeTime,
  listed: z.pipe(z.transform(listedNames), nodes),
  missing: byNode(missingSchema),
  details: byNode(
    z.object({
      id: z.optional(z.string()),
      address: z.optional(z.object({ host: z.string(), port: z.number() })),
      meant: flag,
    }),
  ),
  leavingClocks: times,
  returnedClocks: times,
} satisfies ShapeOf<SourceState>)
const topologySchema = z.object({
  clock: time,
  formed: z.boolean(),
  removed: z.pipe(known, nodes),
  removalClocks: z.array(time),
  blamelessClock: maybeTime,
  surplusClocks: z.optional(times),
  reported: z.array(z.enum(['guard', 'limit', 'self_not_listed', 'source_blocks_removal'])),
  sources: z.record(z.string(), sourceSchema),
} satisfies ShapeOf<TopologyState>)
const peerSchema = z.object({
  attempt: time,
  dialledAt: maybeTime,
  turnAt: maybeTime,
  refusedAt: maybeTime,
  renewedAt: maybeTime,
  retryAt: maybeTime,
  penalty: maybeTime,
  penaltyAt: maybeTime,
  lost: flag,
  linked: flag,
} satisfies ShapeOf<PeerState>)
/** The schema for the state of this version. */
export const stateSchema = z.object({
  version: z.literal(1),
  self: nodeNameSchema,
  at: time,
  topologies: z.record(z.string(), topologySchema),
  peers: byNode(peerSchema),
} satisfies ShapeOf<State>)

/**
 * Reads a state from a file or an HTTP body; undefined if it has another shape. A state of another version or node is accepted here; `plan`
 * discards it with an event.
 */
export function parseState(value: unknown): State | undefined {
  return parseStateWith(stateSchema, value)
}

/** Does the same as {@link parseState}, with a compiled form of {@link stateSchema}. */
export function parseStateWith(schema: typeof stateSchema, value: unknown): State | undefined {
  try {
    const { data } = schema.safeParse(value)
    if (data !== undefined) return data as State
  } catch (error) {
    // zod records each wrong entry, and exhausts the stack at about 100,000 of them.
    if (!(error instanceof RangeError)) throw error
  }
  const { version, self } = (value ?? {}) as { version?: unknown; self?: unknown }
  if (typeof version !== 'number' || typeof self !== 'string') return undefined
  // The name of the node itself may also be one that only an earlier version accepted.
  return version === 1 && isNodeName(self) ? undefined : ({ ...emptyState(self, 0), version } as unknown as State)
}

/** The schema of a record whose keys are names of nodes. */
function byNode<Value>(value: z.ZodMiniType<Value>) {
  return z.pipe(known, z.record(z.string(), value))
}

/** Drops the names that only earlier versions accepted, such as app@0.0.0.0. The rest of their state is still good. */
function withoutOldNames(given: unknown): unknown {
  const isList = Array.isArray(given)
  const names = isList ? given : Object.keys(given ?? {})
  // Nearly every state has none, and copying it would cost as much as the checks.
  if (names.every(isNodeName)) return given
  const valid = names.filter(isNodeName)
  return isList ? valid : dictionary(valid.map((name) => [name, (given as Record<string, unknown>)[name]]))
}

let lastListed: readonly NodeName[] = []

/**
 * Does the same as `withoutOldNames` for `listed`. All nodes of a cluster send the discovery function the same list, and comparing a name
 * with the last list takes a quarter of the time of validating it. The schema copies the result, so no caller can change it.
 */
function listedNames(given: unknown): unknown {
  if (!Array.isArray(given)) return given
  const isRepeated = given.length === lastListed.length && lastListed.every((name, index) => name === given[index])
  if (!isRepeated) lastListed = given.filter(isNodeName)
  return lastListed
}
