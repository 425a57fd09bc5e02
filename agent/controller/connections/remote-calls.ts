// Turns a new hidden connection into a node's handle: it starts the watcher, and implements each call.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { call, showTerm } from '../../../beam/rpc.ts'
import { adoptTickTime } from '../../../beam/tick-time.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { explainHangingSync } from '../../distributions/erlang/hanging-sync.ts'
import { leaveMesh, refuseIfHasAgent, refuseIfStopping } from '../../distributions/erlang/leave-mesh.ts'
import { askForLinks, namesOf } from '../../distributions/erlang/peer-links.ts'
import { failedStepOf, rulesOf, termOfRules } from '../../distributions/erlang/preflight.ts'
import type { NodeHandle } from '../node-handle.ts'
import { closeStaleIn, listRegistered } from './relayed-calls.ts'
import { pingPeers } from '../../distributions/erlang/ping-peers.ts'
import { startWatcher, type WatcherListeners } from './watcher-process.ts'

/** The controller's listeners for one node. */
export interface WatchListeners extends WatcherListeners {
  /** Called when the hidden connection has ended. */
  readonly onEnd: () => void
}

interface WatchOptions extends WatchListeners, Pick<NodeHandle, 'isRegistered'> {
  readonly clock: Clock
  readonly signal: AbortSignal
}

// net_kernel:connect_node/1 gives up after 7 s.
const CONNECT_TIMEOUT_MS = 10_000
// A healthy node responds within milliseconds. One that hangs would keep newcomers out.
const RESPONSE_TIMEOUT_MS = 2_000

/**
 * Starts the watcher in the node of a new connection. Resolves when the node has listed its connections. Rejects with `rpc_failed` if it is not an
 * Erlang node, and closes the connection then.
 */
export async function watchNode(connection: Connection, options: WatchOptions): Promise<NodeHandle> {
  const { clock, signal, onChange, onHeartbeat, onEnd, isRegistered } = options
  const node = connection.peer
  const [, watcher] = await Promise.all([
    adoptTickTime(connection, { signal }),
    startWatcher(connection, { signal, onChange, onHeartbeat }),
  ]).catch((cause: unknown) => {
    connection.close()
    throw explainFirstCall(node, cause)
  })
  connection.closed.throwIfAborted()
  connection.onEnd(onEnd)

  const limitsOf = (callSignal: AbortSignal) => ({ timeoutMs: CONNECT_TIMEOUT_MS, signal: callSignal })
  const ask = (request: Term, timeoutMs: number, callSignal?: AbortSignal) =>
    callServer(connection, watcher.pid, request, { timeoutMs, signal: callSignal })
  const handshakeRules: NodeHandle['handshakeRules'] = async (peer, callSignal) =>
    rulesOf(await ask(tuple(atom('rules'), atom(peer)), CONNECT_TIMEOUT_MS, callSignal))
  let isListed = false

  return {
    links: watcher.links,
    isHidden: watcher.isHidden,
    wasJoined: watcher.wasJoined,
    creation: connection.creation,
    preventsPartitions: watcher.preventsPartitions,
    get isOwned() {
      return watcher.isOwned()
    },
    get isStopping() {
      return watcher.isStopping()
    },
    async connect(peer, callSignal) {
      return isAtom(await call(connection, 'net_kernel', 'connect_node', [atom(peer)], limitsOf(callSignal)), 'true')
    },
    handshakeRules,
    cookieHash: async (callSignal) => (await handshakeRules(connection.self.name, callSignal)).cookieHash,
    async preflight({ node: peer, rules }, callSignal) {
      return failedStepOf(
        await ask(tuple(atom('preflight'), [atom(peer), termOfRules(rules)]), CONNECT_TIMEOUT_MS, callSignal),
      )
    },
    async disconnectHidden(peer, callSignal) {
      await ask(tuple(atom('disconnect_hidden'), atom(peer)), CONNECT_TIMEOUT_MS, callSignal)
    },
    async leave(members, callSignal, { syncMs, unlessStopping } = {}) {
      if (unlessStopping) await refuseIfStopping(connection, callSignal)
      await refuseIfHasAgent(connection, callSignal)
      await leaveMesh(connection, members, { clock, signal: callSignal, syncMs })
    },
    async announce(intent, callSignal) {
      return isAtom(await ask(tuple(atom('announce'), atom(intent)), CONNECT_TIMEOUT_MS, callSignal), 'true')
    },
    refresh: async (timeoutMs) => void (await ask(atom('ping'), timeoutMs)),
    askPeers: (peers, limits) => askForLinks(connection, peers, limits),
    pingPeers: (peers, timeoutMs, callSignal) => pingPeers(connection, peers, { timeoutMs, signal: callSignal }),
    async closeStale(peer, callSignal) {
      await call(connection, 'erlang', 'disconnect_node', [atom(peer)], limitsOf(callSignal))
    },
    closeStaleIn: (other, callSignal) =>
      closeStaleIn(connection, other, { timeoutMs: RESPONSE_TIMEOUT_MS, signal: callSignal }),
    listRegistered: (host, callSignal) =>
      listRegistered(connection, host, { timeoutMs: RESPONSE_TIMEOUT_MS, signal: callSignal }),
    async requireResponse(callSignal) {
      // The request of net_adm:ping/1. A node whose net_kernel is blocked accepts no connection.
      const ping = tuple(atom('is_auth'), atom(connection.self.name))
      const kernel = callServer(connection, { node, name: 'net_kernel' }, ping, {
        timeoutMs: RESPONSE_TIMEOUT_MS,
        signal: callSignal,
      })
      await Promise.all([kernel, ask(atom('ping'), RESPONSE_TIMEOUT_MS, callSignal)]).catch(() => connection.close())
    },
    setListed(next) {
      if (next !== isListed) watcher.send(tuple(atom('listed'), atom(String(next))))
      isListed = next
    },
    isListedElsewhere: async (callSignal) =>
      isAtom(await ask(atom('is_listed_elsewhere'), CONNECT_TIMEOUT_MS, callSignal), 'true'),
    async syncGlobal({ caller, members, required }, callSignal) {
      const args = [atom(caller.name), caller.creation, members.map(atom), required.map(atom)]
      const result = await ask(tuple(atom('sync_global'), args), Infinity, callSignal)
      if (Array.isArray(result)) return new Set(namesOf(result))
      throw new RollcallError('rpc_failed', `global:sync on ${caller.name} failed with ${showTerm(result)}.`)
    },
    findStuck: async (callSignal) => (await explainHangingSync(connection, callSignal)).stuck,
    markJoined: async () => void (await ask(atom('joined'), RESPONSE_TIMEOUT_MS)),
    noteBootJoin: () => watcher.send(atom('joined_at_boot')),
    sendHeartbeat: () => watcher.send(atom('heartbeat')),
    isRegistered,
    close: () => connection.close(),
  }
}

/** A JavaScript node accepts the handshake but fails the first call, so that failure gets its own message. */
function explainFirstCall(node: NodeName, cause: unknown): unknown {
  if (!(cause instanceof RollcallError) || cause.code !== 'rpc_failed') return cause
  const message = `${node} is not an Erlang node. A JavaScript node connects to the others by itself, and this one has not yet. Check its agent's log.`
  return new RollcallError('rpc_failed', message, { cause })
}
