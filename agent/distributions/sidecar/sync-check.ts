// Checks that a node's `global:sync` ends: once for each start, and after a peer has returned. It can hang although all
// connections are up, as after a quick restart (erlang/otp#9112), and the node then lacks the cluster's global names.
// While a check runs, it also releases a stale lock, which is the one cause that a disconnect is known to end.
import type { Connection } from '../../../beam/connection.ts'
import { atom } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { describeError } from '../../../core/common/error.ts'
import { describeUnsynced, SYNC_OVERDUE_MS } from '../../../core/health/unsynced.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { SYNC_FUN } from '../erlang/global-sync.ts'
import { EXPLAIN_EVERY_MS, explainHangingSync, type HangingSync } from '../erlang/hanging-sync.ts'
import { releaseStaleLocks } from './stale-lock.ts'

/** The check of one sidecar. */
export interface SyncCheck {
  /** Starts the check if it is due, and none is running. Call it when the node has a peer. */
  start(connection: Connection): void
  /** Call it when a peer is connected. If it was connected before, another check is due. */
  noteUp(peer: NodeName): void
  /** Undefined unless the sync is overdue. */
  hang(): HangingSync | undefined
}

/** One check, from its delay to the end of its sync. */
interface Run {
  readonly connection: Connection
  readonly ended: AbortSignal
  hang?: HangingSync
}

interface SyncCheckOptions {
  readonly members: () => ReadonlySet<NodeName>
  readonly mayRepair: () => boolean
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
export function createSyncCheck({ members, mayRepair, clock, log, signal }: SyncCheckOptions): SyncCheck {
  let latest: Run | undefined
  let hasPeerReturned = false
  let seen = new Set<NodeName>()

  async function reportWhileOverdue(run: Run): Promise<void> {
    const { connection, ended } = run
    let warning: string | undefined
    await clock.sleep(SYNC_OVERDUE_MS, ended)
    while (!ended.aborted) {
      run.hang = await explainHangingSync(connection, ended)
      if (ended.aborted) return
      const message = describeUnsynced(run.hang.stuck)
      if (message !== warning) log.warn({ node: connection.peer, code: 'not_joined' }, message)
      warning = message
      await clock.sleep(EXPLAIN_EVERY_MS, ended)
    }
  }

  async function check(run: Run): Promise<void> {
    await clock.sleep(DELAY_MS, signal)
    if (signal.aborted) return
    hasPeerReturned = false
    void reportWhileOverdue(run)
    try {
      await evaluate(run.connection, SYNC, { Members: Array.from(members(), atom) }, { timeoutMs: Infinity, signal })
    } catch (error) {
      // The next list reports a node that is down, and its next connection is checked again.
      const { code, message } = describeError(error)
      log.debug({ code }, `cannot check global:sync: ${message}`)
    }
  }

  return {
    hang: () => (latest?.ended.aborted ? undefined : latest?.hang),

    start(connection) {
      if (latest?.connection === connection && !(latest.ended.aborted && hasPeerReturned)) return
      const ending = new AbortController()
      latest = { connection, ended: ending.signal }
      void check(latest).finally(() => ending.abort())
      void releaseStaleLocks(connection, { mayRepair, clock, log, signal: ending.signal })
    },

    noteUp(peer) {
      hasPeerReturned ||= seen.has(peer)
      // Forgets the nodes that are not members, apart from this one, which a plan may not list yet.
      const known = members()
      seen = new Set([peer, ...[...seen].filter((node) => known.has(node))])
    },
  }
}
