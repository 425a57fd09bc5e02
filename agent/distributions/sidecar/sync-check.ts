// Checks that a node's `global:sync` ends: once for each start, and after a peer has returned. It can hang although all
// connections are up, as after a quick restart (erlang/otp#9112), and the node then lacks the cluster's global names.
import type { Connection } from '../../../beam/connection.ts'
import { atom } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { describeError } from '../../../core/common/error.ts'
import { describeUnsynced, SYNC_OVERDUE_MS } from '../../../core/health/unsynced.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { SYNC_FUN } from '../erlang/global-sync.ts'

/** The check of one sidecar. */
export interface SyncCheck {
  /** Starts the check if it is due, and none is running. Call it when the node has a peer. */
  start(connection: Connection): void
  /** Call it when a peer is connected. If it was connected before, another check is due. */
  noteUp(peer: NodeName): void
  /** The node, while its sync hangs. */
  readonly unsynced: () => NodeName[]
}

interface SyncCheckOptions {
  readonly members: () => ReadonlySet<NodeName>
  readonly clock: Clock
  readonly log: Log
  readonly signal: AbortSignal
}

// The node connects its other peers meanwhile. A cron job has usually ended by then, and leaves no waiting process.
const DELAY_MS = 5_000

/**
 * Syncs with those of `Members` that are connected, because it would dial the others. It skips a node that has
 * `connect_all false` or is not an Erlang node, with which a sync never ends.
 */
export const SYNC = `
  Connected = fun(Nodes) -> Nodes -- (Nodes -- nodes()) end,
  Peers = [Node || application:get_env(kernel, connect_all, true), Node <- Connected(Members)],
  Replies = erpc:multicall(Peers, application, get_env, [kernel, connect_all, true], 2000),
  WithGlobal = Connected([Node || {Node, {ok, true}} <- lists:zip(Peers, Replies)]),
  Sync = ${SYNC_FUN},
  WithGlobal =:= [] orelse Sync(node(), WithGlobal)`

/** Creates the check. It ends with `signal`. */
export function createSyncCheck({ members, clock, log, signal }: SyncCheckOptions): SyncCheck {
  let checked: Connection | undefined
  let hasPeerReturned = false
  let seen = new Set<NodeName>()
  const running = new Set<Connection>()
  const overdue = new Set<Connection>()

  async function warnUnless(ended: AbortSignal, connection: Connection): Promise<void> {
    await clock.sleep(SYNC_OVERDUE_MS, ended)
    if (ended.aborted) return
    overdue.add(connection)
    log.warn({ node: connection.peer, code: 'not_joined' }, describeUnsynced([connection.peer]))
  }

  async function check(connection: Connection): Promise<void> {
    await clock.sleep(DELAY_MS, signal)
    if (signal.aborted) return
    hasPeerReturned = false
    const ended = new AbortController()
    void warnUnless(ended.signal, connection)
    try {
      await evaluate(connection, SYNC, { Members: Array.from(members(), atom) }, { timeoutMs: Infinity, signal })
    } catch (error) {
      // The next list reports a node that is down, and its next connection is checked again.
      const { code, message } = describeError(error)
      log.debug({ code }, `cannot check global:sync: ${message}`)
    } finally {
      ended.abort()
      overdue.delete(connection)
    }
  }

  return {
    unsynced: () => Array.from(overdue, ({ peer }) => peer),

    start(connection) {
      if (running.has(connection) || (connection === checked && !hasPeerReturned)) return
      checked = connection
      running.add(connection)
      void check(connection).finally(() => running.delete(connection))
    },

    noteUp(peer) {
      hasPeerReturned ||= seen.has(peer)
      // Forgets the nodes that are not members, apart from this one, which a plan may not list yet.
      const known = members()
      seen = new Set([peer, ...[...seen].filter((node) => known.has(node))])
    },
  }
}
