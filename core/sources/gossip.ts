// The options of the `gossip` source, its heartbeat format, and the table of nodes that were recently heard. The `postgres` source uses the same
// table. Sockets and encryption are in agent/plugins/gossip/.
//
// Each node announces itself at a fixed interval. Only an authenticated heartbeat can say that a node leaves. It has a
// timestamp, which must be newer than the node's last one and within the clock tolerance. That bounds replay attacks.
import * as z from 'zod/mini'
import { durationSchema } from '../schema/duration.ts'
import { parseJson } from '../common/json.ts'
import { type Member } from '../model/member.ts'
import { nodeNameSchema, portNumber } from '../model/member-schema.ts'
import { IPV4, type NodeName, parseIpv4 } from '../model/node-name.ts'
import { has, HEARTBEAT, when, without } from '../schema/editor-rules.ts'
import { missingError, ruleError } from '../schema/errors.ts'
import { name, text } from '../schema/fields.ts'
import type { SourceDescription } from './description.ts'

/** Options of the `gossip` source after parsing; `heartbeat` in ms. */
export type GossipOptions = z.infer<typeof gossipOptionsSchema>

/**
 * The group that libcluster uses, so that both can share a network. It is in the range for documentation and local use (RFC 5771, section
 * 9.2).
 */
export const DEFAULT_GROUP = '233.252.1.32'

const address = text.check(z.refine((value) => parseIpv4(value) !== undefined, { error: 'expected an IPv4 address' }))
// A shorter interval floods the network. With a longer one, the agent would take the pause between two heartbeats for a failure.
const wrongHeartbeat = { error: 'expected a duration of 100ms to 30s' }
/** The schema of how often a node sends a heartbeat, in ms after parsing. @default 5s */
export const heartbeat = z._default(
  durationSchema.check(z.refine((ms) => ms >= 100 && ms <= 30_000, wrongHeartbeat)),
  5_000,
)
const clusterName = z
  .string()
  .check(z.regex(/^[!-~]{1,64}$/, { error: 'expected 1 to 64 printable ASCII characters without a space' }))
const NO_SECRET = 'without a secret, any host on the network can add nodes. Add secret: "${GOSSIP_SECRET}".'

/** The schema of the `gossip` source's options. */
export const gossipOptionsSchema = z
  .strictObject({
    name,
    port: z._default(portNumber, 45_892),
    group: z.optional(address),
    interface: z.optional(text),
    bind: z._default(address, '0.0.0.0'),
    ttl: z._default(z.int().check(z.minimum(0), z.maximum(255)), 1),
    broadcast: z._default(z.boolean(), false),
    secret: z.optional(text),
    cluster: z.optional(clusterName),
    heartbeat,
    wire: z._default(z.enum(['rollcall', 'libcluster']), 'rollcall'),
  })
  .check(
    z.refine(({ wire, secret }) => wire === 'libcluster' || secret !== undefined, missingError(NO_SECRET, 'secret')),
    z.refine(({ broadcast, group }) => broadcast || group === undefined || isMulticast(group), {
      path: ['group'],
      error: 'expected a multicast group, 224.0.0.0 to 239.255.255.255',
    }),
    z.refine(({ broadcast, group }) => !broadcast || group === undefined || !isMulticast(group), {
      path: ['group'],
      error: 'expected a broadcast address because broadcast is set',
    }),
    z.refine(
      ({ wire, cluster }) => wire === 'rollcall' || cluster === undefined,
      ruleError(
        "libcluster's datagrams carry no cluster name. Remove this option, and separate clusters by secret or port.",
        'cluster',
      ),
    ),
  )

/** Describes the `gossip` source for editors, the reference and the tests. */
export function describeGossip(): SourceDescription {
  const multicast = '^2(2[4-9]|3\\d)\\.'
  return {
    summary: 'The nodes that announce themselves by UDP multicast or broadcast. Replaces libcluster Gossip.',
    example: '{ secret: "${GOSSIP_SECRET}", cluster: shop }',
    options: {
      port: 'The UDP port of all nodes.',
      group: "The multicast group or broadcast address. Default: 233.252.1.32, or each interface's broadcast address.",
      interface:
        'An interface like eth0, or its IPv4 address. Default: all; loopback only if no other has an IPv4 address.',
      bind: 'The IPv4 address to bind. On Linux, only 0.0.0.0 receives multicast.',
      ttl: 'The hop limit; 1 stays on the local network.',
      broadcast: 'Broadcast instead of multicast.',
      secret:
        "A shared secret (see `rollcall token`) that encrypts datagrams, and authenticates all but libcluster's. Required, except with wire: libcluster.",
      cluster: "The cluster name. Other clusters' nodes are ignored.",
      heartbeat: 'The heartbeat interval. A new node finds all others within this time. A duration of 100ms to 30s.',
      wire: 'The datagram format.',
    },
    common: ['secret'],
    secrets: ['secret'],
    shown: ['port', 'group', 'interface', 'bind', 'cluster', 'heartbeat'],
    rule: {
      allOf: [
        when(has('broadcast', true), { properties: { group: { not: { pattern: multicast } } } }),
        when(has('broadcast', false, true), { properties: { group: { pattern: `${multicast}|\\$\\{` } } }),
        when(has('wire', 'libcluster'), without('cluster')),
        when(has('wire', 'rollcall', true), { required: ['secret'] }),
      ],
    },
    optionRules: { group: { pattern: IPV4.source }, bind: { pattern: IPV4.source }, heartbeat: HEARTBEAT },
  }
}

function isMulticast(group: string): boolean {
  const [first = 0] = parseIpv4(group) ?? []
  return first >= 224 && first < 240
}

/** The message that a node sends about itself at every interval. */
export interface Heartbeat {
  readonly node: NodeName
  readonly status: Member['status']
  /** Absent if the datagram was not authenticated: its time could come from anybody. */
  readonly stamp?: Stamp
}

/** Orders the heartbeats of one node: its clock in ms since the Unix epoch, and a count within one ms. */
export interface Stamp {
  readonly at: number
  readonly sequence: number
}

/**
 * The largest accepted difference between two clocks, in ms: 5 minutes, as in Kerberos. A recorded datagram can be replayed for that long
 * to a node that does not know its sender.
 */
export const CLOCK_TOLERANCE_MS = 300_000

/** Returns the stamp after `last`. It never goes back, unless the last one was so far ahead that no node can have accepted it. */
export function stampAfter(last: Stamp | undefined, now: number): Stamp {
  if (last === undefined || now > last.at || last.at > now + CLOCK_TOLERANCE_MS) return { at: now, sequence: 0 }
  return { at: last.at, sequence: last.sequence + 1 }
}

const instant = z.int().check(z.minimum(0))
// Fields that a later version adds are ignored.
const bodySchema = z.object({
  node: nodeNameSchema,
  cluster: z.string(),
  status: z.enum(['up', 'leaving']),
  at: instant,
  sequence: instant,
})

/** Encodes the body of one datagram as JSON. */
export function encodeHeartbeat({ node, status, stamp }: Required<Heartbeat>, cluster: string): string {
  return JSON.stringify({ node, cluster, status, ...stamp })
}

/** Parses the body of a datagram; undefined if it is not a valid one. */
export function parseHeartbeat(body: string): { heartbeat: Required<Heartbeat>; cluster: string } | undefined {
  const parsed = bodySchema.safeParse(parseJson(body))
  if (!parsed.success) return undefined
  const { node, status, cluster, at, sequence } = parsed.data
  return { heartbeat: { node, status, stamp: { at, sequence } }, cluster }
}

/** The nodes that were recently heard. Heartbeats add nodes, and silence removes them. */
export interface HeartbeatTable {
  /**
   * Records a heartbeat. `changed`: the list has changed. `known`: it has not. `old`: the heartbeat is a duplicate,
   * late or replayed. `skewed`: its stamp is too far from this clock. `full`: the limit is reached. The last three
   * record nothing.
   */
  note(heartbeat: Heartbeat, now: number): 'changed' | 'known' | 'old' | 'skewed' | 'full'
  /** Returns the nodes that were heard within `heardMs`, in the order of their first heartbeat. */
  members(now: number): Member[]
  /** Deletes entries that are not listed now and whose heartbeats are too old to be replayed. */
  sweep(now: number): void
}

interface HeardNode {
  member: Member
  stamp: Stamp | undefined
  heardAt: number
}

// Twice the default limit of members in a mesh. A flood of invented names fills about 5 MB.
const MAX_ENTRIES = 20_000
// After this time, even a stamp from the future is outside the tolerance.
const STAMP_MS = 2 * CLOCK_TOLERANCE_MS + 1

/** Creates a list that keeps a node for `heardMs` after its last heartbeat. */
export function createHeartbeatTable({
  heardMs,
  limit = MAX_ENTRIES,
}: {
  heardMs: number
  limit?: number
}): HeartbeatTable {
  const entries = new Map<NodeName, HeardNode>()
  const isListed = ({ heardAt }: HeardNode, now: number) => now - heardAt < heardMs
  return {
    note({ node, status, stamp }, now) {
      const entry = entries.get(node)
      if (stamp !== undefined && Math.abs(stamp.at - now) > CLOCK_TOLERANCE_MS) return 'skewed'
      if (entry?.stamp !== undefined && stamp !== undefined && !isLater(stamp, entry.stamp)) return 'old'
      if (entry === undefined) {
        if (entries.size >= limit) return 'full'
        entries.set(node, { member: { node, status }, stamp, heardAt: now })
        return 'changed'
      }
      const isKnown = isListed(entry, now) && entry.member.status === status
      if (entry.member.status !== status) entry.member = { node, status }
      entry.stamp = stamp
      entry.heardAt = now
      return isKnown ? 'known' : 'changed'
    },

    members(now) {
      return [...entries.values()].filter((entry) => isListed(entry, now)).map(({ member }) => member)
    },

    sweep(now) {
      for (const [node, entry] of entries) {
        const keptMs = entry.stamp === undefined ? heardMs : Math.max(heardMs, STAMP_MS)
        if (now - entry.heardAt >= keptMs) entries.delete(node)
      }
    },
  }
}

function isLater(stamp: Stamp, other: Stamp): boolean {
  return stamp.at === other.at ? stamp.sequence > other.sequence : stamp.at > other.at
}
