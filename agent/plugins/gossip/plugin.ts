// The `gossip` source: heartbeats over UDP multicast or broadcast. `sources/shared/heartbeats.ts` explains how heartbeats become observations.
// channel.ts owns the socket, and wire.ts and libcluster.ts are the two datagram formats. Any host on the network can send a datagram, so their size
// and rate are limited, and a leave notice counts only if it is authenticated by the secret.
import { RollcallError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import {
  type Heartbeat,
  createHeartbeatTable,
  DEFAULT_GROUP,
  type GossipOptions,
  gossipOptionsSchema,
  type Stamp,
  stampAfter,
} from '../../../core/sources/gossip.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { SourceContext } from '../../../sources/source.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { followHeartbeats, expiryMsOf, type HeartbeatListener } from '../../../sources/shared/heartbeats.ts'
import type { SourcePlugin } from '../plugin.ts'
import { type ChannelOptions, openChannel } from './channel.ts'
import { createLibclusterWire } from './libcluster.ts'
import { createRollcallWire, type DropReason, type Wire } from './wire.ts'

// The datagram limit between two heartbeats: twice what 10,000 nodes send. One takes some 20 µs to decrypt, so a flood takes
// at most 0.4 s of every 5 s.
const MAX_DATAGRAMS = 20_000
// The largest datagram to read. Real ones have at most some 600 bytes, and networks fragment larger ones than this.
const MAX_BYTES = 1_400
// After this many of its own datagrams were not echoed, the source fails. One may be lost in a full queue.
const MAX_UNECHOED = 3
// How many times a node announces that it leaves. One datagram may be lost, but three are rarely lost together.
const LEAVE_DATAGRAMS = 3
const LEAVE_PAUSE_MS = 50
const REASON = 'gossip lists only nodes that send heartbeats, and a silent node may still be running'

const WARNINGS: Record<Exclude<DropReason, 'other_cluster'> | 'skewed' | 'full' | 'flood', string> = {
  plain: 'ignoring gossip without a secret: give the sender the secret',
  sealed: 'ignoring gossip with a secret, or in an unknown format: give this node the secret',
  other_secret: 'ignoring gossip with another secret: give all nodes the same secret',
  other_wire: 'ignoring gossip in the other wire format: give all nodes the same wire',
  other_version: 'ignoring gossip in another version of the protocol: run the same rollcall version on all nodes',
  undistributed: 'ignoring gossip from nonode@nohost: start it with a name (RELEASE_DISTRIBUTION=name)',
  malformed:
    'ignoring a datagram that is not gossip or has an invalid node name: another program may be using the port',
  skewed: 'ignoring gossip from a node whose clock differs by more than 5 minutes: synchronize both clocks with NTP',
  full: 'too many nodes gossip, ignoring new ones: set a secret, or give each cluster its own port',
  flood: 'too many datagrams, dropping them until the next heartbeat: find the program that floods the port',
}

/** What a source keeps from one watch to the next. */
interface GossipState {
  /** This node has announced that it leaves. From then on every heartbeat says `leaving`. */
  isLeaving: boolean
  stamp: Stamp | undefined
  /** The kinds of problems that were logged. */
  readonly logged: Set<string>
}

/** What a test may replace: the clock and the interfaces of the machine. */
export interface GossipSeams {
  clock?: Clock
  interfaces?: ChannelOptions['interfaces']
}

interface Gossip extends GossipSeams {
  options: GossipOptions
  context: SourceContext
  clock: Clock
  state: GossipState
}

/**
 * Lists the nodes that announce themselves on the local network, by UDP multicast or broadcast. This node announces itself too,
 * unless the context has `listenOnly`. The source only listens, so it never gives `complete`. A network fault is `failed`, with
 * `gossip_bind`, `gossip_interface`, `gossip_unsent` or `gossip_deaf`. The source recovers within a heartbeat after the network does.
 */
export function createGossipPlugin({ clock = systemClock, ...seams }: GossipSeams = {}): SourcePlugin<GossipOptions> {
  const state: GossipState = { isLeaving: false, stamp: undefined, logged: new Set() }
  return {
    options: gossipOptionsSchema,
    // In this time every node sends at least one heartbeat, and it arrives.
    listenMs: ({ heartbeat }) => 1.2 * heartbeat,
    watch: (options, context) => follow({ ...seams, options, context, clock, state }),
    leave: (options, context) => sendLeave({ ...seams, options, context, clock, state }),
  }
}

function follow(gossip: Gossip): AsyncGenerator<Observation> {
  const { options, context, clock } = gossip
  const open = (onChange: () => void) => createListener(gossip, onChange)
  return followHeartbeats({ context, clock, heartbeatMs: options.heartbeat, open, reason: () => REASON })
}

/** Collects the heartbeats of other nodes, and sends those of this node. */
function createListener(gossip: Gossip, onChange: () => void): HeartbeatListener {
  const { options, context, state } = gossip
  const { self, now } = context
  const isSender = self !== undefined && !context.listenOnly
  const wire = wireOf(options)
  const nodes = createHeartbeatTable({ heardMs: expiryMsOf(options.heartbeat) })
  const channel = openChannel({ ...gossip, receive })
  let [allowance, allowedAt] = [MAX_DATAGRAMS, now()]
  let unechoed = 0
  let wasReceiving = true

  function receive(datagram: Uint8Array, from: string): void {
    unechoed = 0
    // While the agent plans, this node sends no heartbeat that would renew the allowance.
    if (now() - allowedAt >= options.heartbeat) [allowance, allowedAt] = [MAX_DATAGRAMS, now()]
    if (--allowance < 0) return warnOnce('flood', from)
    try {
      read(datagram, from)
    } catch (err) {
      // Nothing from outside may end the process.
      warnOnce('malformed', from, { err })
    }
  }

  function read(datagram: Uint8Array, from: string): void {
    const decoded = datagram.length > MAX_BYTES ? { refused: 'malformed' as const } : wire.decode(datagram)
    if ('refused' in decoded) return warnOnce(decoded.refused, from)
    const { heartbeat } = decoded
    const { node } = heartbeat
    if (node === self) return channel.noteEcho(from)
    const what = nodes.note(heartbeat, now())
    if (what === 'changed') onChange()
    if (what === 'full') warnOnce(what, from, { node })
    if (what === 'skewed') warnOnce(what, from, { node, aheadMs: aheadMs(heartbeat, now()) })
  }

  /** Logs each kind of problem once, because it comes again with every heartbeat. Another cluster on the network is normal, and is not logged. */
  function warnOnce(what: keyof typeof WARNINGS | 'other_cluster', from: string, fields: object = {}): void {
    if (what === 'other_cluster' || state.logged.has(what)) return
    state.logged.add(what)
    context.log.warn({ type: 'gossip_ignored', source: context.source, code: what, from, ...fields }, WARNINGS[what])
  }

  async function send(node: NodeName): Promise<void> {
    const datagram = wire.encode(nextHeartbeat(node, gossip))
    if (datagram === undefined) return
    const isOutboundOnly = unechoed >= MAX_UNECHOED
    if (isOutboundOnly) {
      channel.close()
      await channel.refresh()
    }
    // Count the datagram before sending it, because it comes back at once.
    unechoed++
    await channel.send(datagram)
    if (isOutboundOnly) throw noEchoError(options)
  }

  return {
    async sendHeartbeat() {
      ;[allowance, allowedAt] = [MAX_DATAGRAMS, now()]
      nodes.sweep(now())
      wasReceiving = unechoed === 0
      try {
        await channel.refresh()
        if (self !== undefined && isSender) await send(self)
        return undefined
      } catch (error) {
        if (!(error instanceof RollcallError)) throw error
        if (error.code !== 'gossip_deaf') unechoed = 0
        return error
      }
    },
    isReceiving: () => wasReceiving && (isSender || nodes.members(now()).length > 0),
    members: () => nodes.members(now()),
    close: channel.close,
  }
}

/** Announces that this node leaves. */
async function sendLeave(gossip: Gossip): Promise<void> {
  const { options, context, clock, state } = gossip
  const { self, signal } = context
  state.isLeaving = true
  const wire = wireOf(options)
  if (self === undefined || wire.encode(nextHeartbeat(self, gossip)) === undefined) return
  const channel = openChannel({ ...gossip, receive: () => undefined })
  signal.addEventListener('abort', channel.close, { once: true })
  try {
    await channel.refresh()
    for (let count = 0; count < LEAVE_DATAGRAMS && !signal.aborted; count++) {
      if (count > 0) await clock.sleep(LEAVE_PAUSE_MS, signal)
      const datagram = wire.encode(nextHeartbeat(self, gossip))
      if (datagram !== undefined) await channel.send(datagram)
    }
  } finally {
    signal.removeEventListener('abort', channel.close)
    channel.close()
  }
}

function nextHeartbeat(node: NodeName, { state, context }: Gossip): Required<Heartbeat> {
  state.stamp = stampAfter(state.stamp, context.now())
  return { node, status: state.isLeaving ? 'leaving' : 'up', stamp: state.stamp }
}

function wireOf(options: GossipOptions): Wire {
  if (options.wire === 'libcluster') return createLibclusterWire(options)
  // The schema requires the secret for this format.
  return createRollcallWire({ ...options, secret: options.secret as string })
}

function aheadMs({ stamp }: Heartbeat, now: number): number {
  return (stamp?.at ?? now) - now
}

function noEchoError({ port, group, broadcast }: GossipOptions): RollcallError {
  const where = group ?? (broadcast ? 'its broadcast address' : DEFAULT_GROUP)
  const advice = `Check that the firewall allows inbound UDP port ${port}, that bind is 0.0.0.0, and that the interface supports ${broadcast ? 'broadcast' : 'multicast'}.`
  const message = `None of this node's last ${MAX_UNECHOED} gossip datagrams to ${where} came back to it. ${advice}`
  return new RollcallError('gossip_deaf', message)
}
