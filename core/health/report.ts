// What a node tells the discovery function about its own connections. A report has no durations, so it says the same
// while the cluster stays the same. The function dates it by its own clock, and learns how long a peer has been missing
// by comparing successive reports.
import * as z from 'zod/mini'
import { nodeNameSchema } from '../model/member-schema.ts'
import type { NodeName } from '../model/node-name.ts'

/** How many missing peers a report names. The counts cover the others. */
export const MAX_MISSING = 10
/** How many reasons for disconnects a report has. A node counts further ones as `other`. */
export const MAX_DISCONNECT_REASONS = 10
/** While its report is news, a node sends it this often, in ms. So does the Erlang client. */
export const REPORT_INTERVAL_MS = 5_000

/** How many characters of a version or an error code are kept. */
export const MAX_TEXT_LENGTH = 64
// No request takes longer. A report that seems later than this is from a clock that was set back.
const MAX_LATE_MS = 60_000
// The length of an atom.
const MAX_NAME_LENGTH = 255
/** The reasons for a disconnect that are kept as they are. A reason becomes the label of a metric. */
export const SHORT_ATOM = /^[a-z][a-z0-9_]{0,39}$/

/** An expected peer that a node is not connected to. */
export interface MissingPeer {
  readonly node: NodeName
  /** The error code of the last dial. Absent until one has failed. */
  readonly code?: string | undefined
  /** No deploy explains it: the peer runs and cannot be connected, or it was lost without a leave notice. */
  readonly unexpected?: boolean | undefined
  /** For a held join: the two nodes that cannot connect to each other. This peer need not be one of them. */
  readonly pair?: readonly NodeName[] | undefined
}

/** How many of a node's connections to peers have ended for one reason, since its client or agent started. */
export interface DisconnectCount {
  /** OTP's `nodedown_reason`. It is `other` for a term that is not a short atom, and `unknown` if there is none. */
  readonly reason: string
  readonly count: number
  /** The last of these peers. No source need list it, so its name is not validated. */
  readonly node: string
}

/** A node's report on its connections. */
export interface HealthReport {
  /** The version of the node's client or agent. */
  readonly version: string
  /** When the node sent it, in ms since the Unix epoch. It only puts the reports of one node in order. */
  readonly sentAt?: number | undefined
  /** How many of its expected peers it is connected to. */
  readonly connected: number
  /** How many peers it should be connected to. Absent before its first plan, when it can only count connections. */
  readonly expected?: number | undefined
  /** Up to 10 of the others. The unexpected ones come first. */
  readonly missing?: readonly MissingPeer[] | undefined
  /** The connected peer whose name sorts first. It shows which side of a split the node is on. */
  readonly firstPeer?: NodeName | undefined
  /** The node expects only some of the members, because its mesh is partial. */
  readonly partial?: boolean | undefined
  /** The node's `global:sync` hangs. */
  readonly unsynced?: boolean | undefined
  /** Up to 10 peers that `global` has not synced with, although no node is silent. */
  readonly unsyncedWith?: readonly NodeName[] | undefined
  /** Up to 10 nodes that this sync waits for. They respond neither to the node nor to one of its peers. */
  readonly silent?: readonly NodeName[] | undefined
  /** Up to 10 connected peers that the sources no longer list, although they have not left. */
  readonly delisted?: readonly NodeName[] | undefined
  /** With `groupBy`: up to 10 other basenames among the nodes that it is visibly connected to, sorted. */
  readonly otherGroups?: readonly string[] | undefined
  /** Up to 10 reasons, the latest first. Empty if there was no disconnect, and absent if the node does not say. */
  readonly disconnects?: readonly DisconnectCount[] | undefined
}

/** A report as the function keeps it, in plain JSON. Times are in ms since the Unix epoch. */
export interface StoredReport extends HealthReport {
  readonly expected: number
  /** `since` is the time of the first report that named the peer in this way. */
  readonly missing: readonly (MissingPeer & { readonly since: number })[]
  readonly at: number
  /** Since when the node has reported these counts, and the same about its sync. */
  readonly since: number
}

const count = z.int().check(z.minimum(0))

/** The schema of a {@link MissingPeer}. */
export const missingPeerSchema = z.object({
  node: nodeNameSchema,
  code: z.optional(z.string()),
  unexpected: z.optional(z.boolean()),
  pair: z.optional(z.array(nodeNameSchema).check(z.length(2))),
})

/** The schema of a {@link HealthReport}. */
export const reportSchema = z.object({
  version: z.string(),
  sentAt: z.optional(z.number()),
  connected: count,
  expected: z.optional(count),
  missing: z.optional(z.array(missingPeerSchema)),
  firstPeer: z.optional(nodeNameSchema),
  partial: z.optional(z.boolean()),
  unsynced: z.optional(z.boolean()),
  unsyncedWith: z.optional(z.array(nodeNameSchema)),
  silent: z.optional(z.array(nodeNameSchema)),
  delisted: z.optional(z.array(nodeNameSchema)),
  otherGroups: z.optional(z.array(z.string())),
  disconnects: z.optional(z.array(z.object({ reason: z.string(), count, node: z.string() }))),
})

/** Validates an untrusted report, and truncates what is too long. Returns undefined if it is malformed. */
export function parseReport(given: unknown): HealthReport | undefined {
  const fields = (given ?? {}) as Record<string, unknown>
  const { version, missing: all = [], unsyncedWith, silent, delisted, otherGroups, disconnects } = fields
  // Only a map has a version. Spreading a string or a list would copy each of its millions of elements.
  if (version === undefined || !Array.isArray(all)) return undefined
  const { data } = reportSchema.safeParse({
    ...(given as object),
    missing: all.slice(0, MAX_MISSING),
    ...(Array.isArray(unsyncedWith) && { unsyncedWith: unsyncedWith.slice(0, MAX_MISSING) }),
    ...(Array.isArray(silent) && { silent: silent.slice(0, MAX_MISSING) }),
    ...(Array.isArray(delisted) && { delisted: delisted.slice(0, MAX_MISSING) }),
    ...(Array.isArray(otherGroups) && { otherGroups: otherGroups.slice(0, MAX_MISSING) }),
    ...(Array.isArray(disconnects) && { disconnects: disconnects.slice(0, MAX_DISCONNECT_REASONS) }),
  })
  if (!data) return undefined
  const { connected, expected = connected, missing = [] } = data
  if (connected + missing.length > expected) return undefined
  data.missing = missing.map((peer) => ({ ...peer, code: peer.code && plain(peer.code) }))
  data.otherGroups &&= data.otherGroups.map((name) => plain(name, MAX_NAME_LENGTH))
  data.disconnects &&= data.disconnects.map(plainDisconnect)
  data.version = plain(data.version)
  return data
}

function plainDisconnect(given: DisconnectCount): DisconnectCount {
  return {
    ...given,
    reason: SHORT_ATOM.test(given.reason) ? given.reason : 'other',
    node: plain(given.node, MAX_NAME_LENGTH),
  }
}

function plain(text: string, maxLength = MAX_TEXT_LENGTH): string {
  return text.slice(0, maxLength).replace(/[^ -~]/g, '?')
}

/** Gives an untrusted report that lacks `sentAt` the time at which its request arrived. */
export function withSentAt(given: unknown, arrivedAt: number): unknown {
  // Only a map has a version.
  return (given as HealthReport | undefined)?.version === undefined
    ? given
    : { sentAt: arrivedAt, ...(given as object) }
}

/** Whether a report was sent before one that has already been received. Requests can overtake each other. */
export function isLate(sentAt: number | undefined, lastSentAt: number | undefined): boolean {
  return sentAt !== undefined && lastSentAt !== undefined && sentAt < lastSentAt && lastSentAt - sentAt < MAX_LATE_MS
}

/** Returns what to keep after a report. `before` is the node's previous one, unless that is too old to count. */
export function receiveReport(given: HealthReport, before: StoredReport | undefined, now: number): StoredReport {
  const { connected, expected = connected, missing = [] } = given
  if (before !== undefined && isLate(given.sentAt, before.sentAt)) return before
  // Each cron job begins with a bare count. It must not erase what the last job found missing.
  if (given.expected === undefined && before?.connected === connected && before.expected > connected) return before
  const peers = missing.map((peer) => {
    const earlier = before?.missing.find(({ node }) => node === peer.node)
    const isNew = earlier === undefined || (peer.unexpected && !earlier.unexpected)
    return { ...peer, since: isNew ? now : Math.min(now, earlier.since) }
  })
  const isSteady = before?.connected === connected && before.expected === expected && before.unsynced === given.unsynced
  // The clock may have been set back.
  const since = isSteady ? Math.min(now, before.since) : now
  return { ...given, expected, missing: peers, at: now, since }
}

/** Whether two reports say the same, and show no fault that must last. The second then adds only its time. */
export function isAtRest(first: HealthReport | undefined, second: HealthReport): boolean {
  return (
    first !== undefined &&
    [first, second].every(({ connected, expected = connected, unsynced }) => expected === connected && !unsynced) &&
    JSON.stringify(first.disconnects ?? []) === JSON.stringify(second.disconnects ?? []) &&
    String(first.delisted ?? []) === String(second.delisted ?? []) &&
    String(first.otherGroups ?? []) === String(second.otherGroups ?? []) &&
    (['version', 'connected', 'firstPeer', 'partial'] as const).every((field) => first[field] === second[field])
  )
}
