// Every global:disconnect/0 on a sidecar's own node. Several can follow each other between two rounds of the loop, so
// the limit of state/reconnects.ts is applied here too.
//
// The count is also kept in the node, as a persistent term, so that it outlasts a cron job and ends with the node. A
// job cannot tell when the node was reconnected, so for it any time since the last job counts.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom } from '../../../beam/etf/term.ts'
import { call } from '../../../beam/rpc.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { LeaveCause } from '../../state/inputs.ts'
import {
  afterConnect,
  afterDisconnect,
  describeUndone,
  MAX_RECONNECTS,
  mustStay,
  NO_RECONNECTS,
} from '../../state/reconnects.ts'
import { namesOf } from '../erlang/peer-links.ts'
import type { SidecarConnection } from './connection.ts'

const COUNT_KEY = atom('rollcall_disconnects')

async function storedCount(connection: Connection, signal?: AbortSignal): Promise<number> {
  return Number(await call(connection, 'persistent_term', 'get', [COUNT_KEY, 0], { signal }))
}

/** Throws `eviction_undone` if a peer's own cron job lets it stay. Between two runs, no agent is there to object. */
export async function refuseIfStaying(connection: Connection, signal: AbortSignal): Promise<void> {
  if ((await storedCount(connection, signal)) < MAX_RECONNECTS) return
  throw new RollcallError('eviction_undone', describeUndone(connection.peer))
}

/** Creates the disconnects of one sidecar. */
export function createOwnDisconnects(sidecar: SidecarConnection, clock: Clock) {
  let reconnects = NO_RECONNECTS
  let cause: LeaveCause | 'none' | undefined
  /** The connection over which the count was last read. */
  let restoredOn: Connection | undefined
  let queue: Promise<unknown> = Promise.resolve()

  const peersOf = async (connection: Connection) => namesOf(await call(connection, 'erlang', 'nodes', []))
  const store = (connection: Connection, count: number) =>
    call(connection, 'persistent_term', 'put', [COUNT_KEY, count])

  function noteUp(node: NodeName): void {
    if (!mustStay(reconnects)) reconnects = afterConnect(reconnects, node, clock.now())
  }

  /** Runs one step at a time, so that each sees the count of the last. */
  function enqueue<Result>(step: (connection: Connection) => Promise<Result>): Promise<Result> {
    const result = queue.then(sidecar.connection).then(step)
    queue = Promise.allSettled([result])
    return result
  }

  async function reset(connection: Connection): Promise<void> {
    reconnects = NO_RECONNECTS
    await call(connection, 'persistent_term', 'erase', [COUNT_KEY])
  }

  async function restore(connection: Connection): Promise<void> {
    if (connection === restoredOn) return
    const peers = await peersOf(connection)
    if (peers.length === 0) await reset(connection)
    const count = await storedCount(connection)
    reconnects = { ...NO_RECONNECTS, count, peers }
    restoredOn = connection
  }

  async function disconnect(connection: Connection): Promise<NodeName[]> {
    for (const node of await peersOf(connection)) noteUp(node)
    if (cause === 'none') return []
    if (cause !== 'pair' && mustStay(reconnects)) {
      await sidecar.refuseEvictions()
      throw new RollcallError('eviction_undone', describeUndone(connection.peer))
    }
    const closed = namesOf(await call(connection, 'global', 'disconnect', []))
    if (closed.length === 0 || cause === 'pair') return closed
    reconnects = afterDisconnect(reconnects, closed, clock.now())
    await store(connection, reconnects.count + 1)
    // A peer can be back before the call has returned.
    for (const node of await peersOf(connection)) noteUp(node)
    return closed
  }

  return {
    /** Takes any new connection. Only `disconnect` can tell a new peer from a hidden node. */
    noteUp(node: NodeName): void {
      if (reconnects.peers.includes(node)) noteUp(node)
    },

    /** Resolves with the nodes that were connected. Rejects with `eviction_undone` if the node must stay. */
    disconnect: () => enqueue(disconnect),

    /** Call it at the start of each leave. */
    async begin(next: LeaveCause): Promise<void> {
      cause = next
      if (next === 'command') await enqueue(reset)
      await enqueue(restore)
    },

    /** Call it whenever the node belongs to its cluster. */
    async end(): Promise<void> {
      if (cause === 'none') return
      cause = 'none'
      await enqueue(reset)
    },
  }
}
