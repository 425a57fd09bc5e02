// What a sidecar checks before a dial, over a short hidden connection to the peer. First the stale connections of both
// nodes and of their peers are closed. Then, if one of the two has no connections, it probes the other's peers
// (join-probe.ts).
//
// A machine that was suspended still has the connections that its peers have given up. If it notices that only after
// one peer has reconnected, its `global` reports the others as lost, and that peer passes the report on: healthy nodes
// then disconnect each other.
//
// So both nodes ping their peers. A host resets a connection that it has closed, and the reports then reach nobody. The
// stale connections that remain are closed by their holders (half-open.ts).
//
// If the peer's ping of this node's own name gets a response, another running node has that name. A dial would replace
// its connection, with the same result.
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { isPersistent } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { dial } from '../../../beam/dial.ts'
import { isTuple } from '../../../beam/etf/term.ts'
import { createNode } from '../../../beam/node.ts'
import { call } from '../../../beam/rpc.ts'
import { withRingPrefix } from '../erlang/identity.ts'
import { namesOf } from '../erlang/peer-links.ts'
import { pingPeers } from '../erlang/ping-peers.ts'
import { closeHalfOpen } from './half-open.ts'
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
    const ours = await peersOf(own, signal)
    if (ours.includes(peer) || (await hasAllowList(own, signal))) return
    const other = await dial(peer, { self: local, cookie, tls, port, signal })
    try {
      const theirs = await peersOf(other, signal)
      const ping = { timeoutMs: PING_MS, signal }
      const [ownReplies, otherReplies] = await Promise.all([pingPeers(own, ours, ping), pingPeers(other, theirs, ping)])
      if (ours.length === 0 && otherReplies.has(self)) await refuseIfAlone(own, signal)
      const groups = [
        { relay: own, peers: [...ownReplies] },
        { relay: other, peers: [...otherReplies] },
      ]
      await closeHalfOpen(groups, ping)
      await probeIfAlone(own, other, { members, signal })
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

async function peersOf(node: Connection, signal: AbortSignal): Promise<NodeName[]> {
  return namesOf(await call(node, 'erlang', 'nodes', [], { timeoutMs: CALL_MS, signal }))
}

/** Reads the connections again, because a node may just have lost its last one, for a reason that still holds. */
async function probeIfAlone(
  own: Connection,
  other: Connection,
  { members, signal }: Pick<Target, 'members' | 'signal'>,
): Promise<void> {
  const [ours, theirs] = await Promise.all([peersOf(own, signal), peersOf(other, signal)])
  if (ours.length > 0 && theirs.length > 0) return
  const [newcomer, contact] = ours.length === 0 ? [own, other] : [other, own]
  const others = [...ours, ...theirs].filter((node) => members.has(node))
  await requireReachableMembers({ newcomer, contact, members: others }, signal)
}

/** Reads the connections again, because the peer may have connected this very node meanwhile. */
async function refuseIfAlone(own: Connection, signal: AbortSignal): Promise<void> {
  if ((await peersOf(own, signal)).length > 0) return
  const fact = `Another running node named ${own.peer} is in the cluster, so this one stays out until that one stops.`
  throw new RollcallError('duplicate_name', `${fact} Give each node its own name.`)
}

/** The peers of such a node probably have one too, and would refuse and log the check. */
async function hasAllowList(own: Connection, signal: AbortSignal): Promise<boolean> {
  const result = await call(own, 'net_kernel', 'allowed', [], { timeoutMs: CALL_MS, signal })
  return isTuple(result, 2) && namesOf(result.elements[1]).length > 0
}
