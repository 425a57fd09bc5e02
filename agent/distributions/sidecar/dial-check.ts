// What a sidecar checks before a dial, over a short hidden connection to the peer. If one of the two nodes has no
// connections, it probes the other's peers (join-probe.ts). Otherwise both close their stale connections.
//
// A machine that was suspended still has the connections that its peers have given up. If it notices that only after
// one peer has reconnected, its `global` reports the others as lost, and that peer passes the report on: healthy nodes
// then disconnect each other.
//
// In a full mesh, two nodes that are not connected have no peer in common. So if their peers overlap, both ping those
// first. A host resets a connection that it has closed, and the reports then reach nobody. Peers also overlap while
// `global` completes a join, and then the pings cost one round trip. If no reset arrives, and the other end says that
// it has no such connection, the node closes it. A join over a half-open one would leave `global` unsynchronized.
//
// If the peer's ping of this node's own name gets a response, another running node has that name. A dial would replace
// its connection, with the same result.
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { isPersistent } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { dial } from '../../../beam/dial.ts'
import { atom, isTuple } from '../../../beam/etf/term.ts'
import { createNode } from '../../../beam/node.ts'
import { call } from '../../../beam/rpc.ts'
import { withRingPrefix } from '../erlang/identity.ts'
import { askForLinks, namesOf } from '../erlang/peer-links.ts'
import { pingPeers } from '../erlang/ping-peers.ts'
import { requireReachableMembers } from './join-probe.ts'

/** The check before each dial of one node. */
export interface DialCheck {
  /** Rejects only with the signal's reason, `handshake_timeout`, `pair_apart` or `duplicate_name`. */
  run(own: Connection, target: Target): Promise<void>
  /** Call it when a peer is connected. */
  forget(peer: NodeName): void
}

interface Target {
  readonly peer: NodeName
  /** The peer's distribution port, which this agent has just found open. */
  readonly port: number
  /** The nodes in the plan. Any other, such as a remote shell, keeps no node out. */
  readonly members: ReadonlySet<NodeName>
  readonly signal: AbortSignal
}

/** The agent's connection to a node, and that node's peers. */
type Side = readonly [Connection, readonly NodeName[]]

// Longer than a round trip. A peer that is dead neither responds nor resets, and delays the dial by this much.
const PING_MS = 1_000
// A node that boots on a busy host is slow. A peer that is not an Erlang node may never reply.
const CALL_MS = 4_000
const MAX_REMEMBERED = 1_000

/** Creates the check for the BEAM node `self`. */
export function createDialCheck({ cookie, tls }: Pick<BeamConfig, 'cookie' | 'tls'>, self: NodeName): DialCheck {
  // Under the agent's own name, this connection would replace the one over which it asks a relay.
  const local = createNode(withRingPrefix(`rollcall-dial-${self}`))
  /** The peers that have refused this check. They log each refusal, so they are not asked again. */
  const refusing = new Set<NodeName>()

  async function check(own: Connection, { peer, port, members, signal }: Target): Promise<void> {
    const limits = { timeoutMs: CALL_MS, signal }
    const ours = namesOf(await call(own, 'erlang', 'nodes', [], limits))
    if (ours.includes(peer) || (await hasAllowList(own, signal))) return
    const other = await dial(peer, { self: local, cookie, tls, port, signal })
    try {
      const theirs = namesOf(await call(other, 'erlang', 'nodes', [], limits))
      const shared = theirs.filter((node) => node === self || ours.includes(node))
      if (shared.length === 0) return await probeIfAlone([own, ours], [other, theirs], { members, signal })
      const ping = (relay: Connection) => pingPeers(relay, shared, { timeoutMs: PING_MS, signal })
      const [ownReplies, otherReplies] = await Promise.all([ping(own), ping(other)])
      if (ours.length === 0 && otherReplies.has(self)) await refuseIfAlone(own, signal)
      const onlyToOwn = shared.filter((node) => (node === self || ownReplies.has(node)) && !otherReplies.has(node))
      const onlyToOther = shared.filter((node) => node !== self && otherReplies.has(node) && !ownReplies.has(node))
      const closed = await Promise.all([
        closeHalfOpen(own, onlyToOther, { relay: other, signal }),
        closeHalfOpen(other, onlyToOwn, { relay: own, signal }),
      ])
      if (!closed.includes(true)) return
      // What has silenced a connection may last.
      const sideOf = async (node: Connection): Promise<Side> => [
        node,
        namesOf(await call(node, 'erlang', 'nodes', [], limits)),
      ]
      await probeIfAlone(await sideOf(own), await sideOf(other), { members, signal })
    } finally {
      other.close()
    }
  }

  return {
    forget: (peer) => void refusing.delete(peer),

    async run(own, target) {
      if (refusing.has(target.peer)) return
      try {
        await check(own, target)
      } catch (error) {
        target.signal.throwIfAborted()
        const { code } = describeError(error)
        if (code === 'pair_apart' || code === 'duplicate_name') throw error
        // The node's own dial would hang too, and connect unchecked if the peer resumed meanwhile.
        if (code === 'handshake_timeout') throw error
        if (refusing.size >= MAX_REMEMBERED) refusing.clear()
        if (isPersistent(code)) refusing.add(target.peer)
      }
    },
  }
}

async function probeIfAlone(
  [own, ours]: Side,
  [other, theirs]: Side,
  { members, signal }: Pick<Target, 'members' | 'signal'>,
): Promise<void> {
  if (ours.length > 0 && theirs.length > 0) return
  const [newcomer, contact] = ours.length === 0 ? [own, other] : [other, own]
  const others = [...ours, ...theirs].filter((node) => members.has(node))
  await requireReachableMembers({ newcomer, contact, members: others }, signal)
}

/** Closes the connections to those of these silent peers that tell the relay that they have none. */
async function closeHalfOpen(
  holder: Connection,
  silent: readonly NodeName[],
  { relay, signal }: { relay: Connection; signal: AbortSignal },
): Promise<boolean> {
  const links = await askForLinks(relay, silent, { timeoutMs: PING_MS, signal })
  const halfOpen = [...links].filter(([, peers]) => !('code' in peers) && !peers.includes(holder.peer))
  for (const [node] of halfOpen) {
    await call(holder, 'erlang', 'disconnect_node', [atom(node)], { timeoutMs: CALL_MS, signal })
  }
  return halfOpen.length > 0
}

/** Reads the connections again, because the peer may have connected this very node meanwhile. */
async function refuseIfAlone(own: Connection, signal: AbortSignal): Promise<void> {
  if (namesOf(await call(own, 'erlang', 'nodes', [], { timeoutMs: CALL_MS, signal })).length > 0) return
  const fact = `Another running node named ${own.peer} is in the cluster, so this one stays out until that one stops.`
  throw new RollcallError('duplicate_name', `${fact} Give each node its own name.`)
}

/** The peers of such a node probably have one too, and would refuse and log the check. */
async function hasAllowList(own: Connection, signal: AbortSignal): Promise<boolean> {
  const result = await call(own, 'net_kernel', 'allowed', [], { timeoutMs: CALL_MS, signal })
  return isTuple(result, 2) && namesOf(result.elements[1]).length > 0
}
