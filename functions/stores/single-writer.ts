// The lease store for SQLite storage with a single writer: a Durable Object, or a local file (sqlite.ts). It serves reads from memory, and
// commits all changes of one event-loop turn in one transaction. A registration is acknowledged only after its commit.
// While it is busy, a plain renewal writes no row: see long-rows.ts.
import {
  isClockDue,
  isDeletable,
  type Lease,
  type RegistryClock,
  type RegistryInstant,
  remainingMs,
  renewedAt,
  startClock,
} from '../../core/registry/lease.ts'
import { RollcallError } from '../../core/common/error.ts'
import { firstLine } from '../../core/common/excerpt.ts'
import { nextTurn } from '../../runtime/with-timeout.ts'
import { isPlainRenewal, leaseOf, longRowOf, type Row, type StoredClock } from './long-rows.ts'
import type { OpenStore } from './store.ts'

/**
 * The subset of a Durable Object's storage that is used here: https://developers.cloudflare.com/durable-objects/api/sqlite-storage-api/
 * sqlite.ts implements the same interface on a local file.
 */
export interface ObjectStorage {
  readonly sql: {
    exec(query: string, ...values: (string | number)[]): { toArray(): Record<string, unknown>[] }
  }
  transactionSync(write: () => void): void
  getAlarm(): Promise<number | null>
  setAlarm(time: number): Promise<void>
}

// This key cannot be a node's name, because it has no @.
const CLOCK = '#clock'
const TABLE = 'leases'
const UPSERT = ' (node, value) VALUES (?, ?) ON CONFLICT (node) DO UPDATE SET value = excluded.value'

/**
 * Creates a store in the SQLite storage of the Durable Object that owns the topology. Leases use the object's clock. The object is the only
 * one that writes them, so it reads them once and keeps them in memory too. `endOfTurn` resolves when the requests that have arrived so far
 * have made their changes.
 */
export function createObjectStore(storage: ObjectStorage, table = TABLE, endOfTurn = nextTurn): OpenStore {
  return async ({ topology, options: { ttl: ttlMs }, context: { now, log } }) => {
    const openedAt = now()
    const found = restore(storage, table)
    const leases = new Map(found?.leases.map((lease) => [lease.member.node, lease]))
    let stored = found?.stored.clock
    let clock = found?.clock ?? startClock(openedAt)
    const upsert = `INSERT INTO ${table}${UPSERT}`
    let alarmAt = -Infinity
    // A node that registers gets its response when its lease is stored, and may be listed a moment before. A key
    // without a value is deleted. Long rows are replaced, so that the next restart does not lengthen them again.
    const unwritten = new Map<string, Row | undefined>(found?.lengthened.map((node) => [node, leases.get(node)]))
    // When each long row expires.
    const longRows = new Map<string, number>()
    let writing: Promise<void> | undefined
    let hasFailed = false

    /** Stores all changes that arrive in this turn of the event loop in one transaction, which costs little more than one of them. */
    async function write(): Promise<void> {
      await endOfTurn()
      writing = undefined
      const rows = [...unwritten.values()].filter((row) => row !== undefined)
      const implied = stored && withLastWrite({ clock: stored, ttlMs }, rows)
      const isDue = isClockDue(implied, clock, ttlMs)
      hasFailed = true
      commit(storage, () => {
        if (isDue) storage.sql.exec(upsert, CLOCK, JSON.stringify({ clock, ttlMs } satisfies StoredClock))
        for (const [node, row] of unwritten) {
          if (row) storage.sql.exec(upsert, node, JSON.stringify(row))
          else remove(storage, table, node)
        }
      })
      // After an error they are still due, and the next change stores them too.
      hasFailed = false
      if (isDue) stored = clock
      unwritten.clear()
      if (alarmAt <= now()) alarmAt = await scheduleAlarm(storage, now() + sweepMs(ttlMs))
    }

    function queueRow(lease: Lease, before: Lease | undefined): void {
      const { node } = lease.member
      // An object that sleeps between renewals never gets this old, and would restore its long rows each time.
      const isBusy = now() - openedAt >= ttlMs
      if (!isBusy || !isPlainRenewal(before, lease)) {
        longRows.delete(node)
        unwritten.set(node, lease)
      } else if ((longRows.get(node) ?? -Infinity) < lease.expiresAt) {
        const row = longRowOf(lease)
        longRows.set(node, row.expiresAt)
        unwritten.set(node, row)
      }
    }

    return {
      async read() {
        const at = { clock, now: now(), ttlMs }
        const all = [...leases.values()]
        // A restart would bring these back.
        const outlived = all.filter((lease) => longRows.has(lease.member.node) && remainingMs(lease, at) <= 0)
        for (const lease of outlived) queueRow(lease, undefined)
        for (const [node, lease] of leases) {
          if (!isDeletable(lease, at)) continue
          leases.delete(node)
          unwritten.set(node, undefined)
        }
        if (outlived.length > 0) {
          await (writing ??= write()).catch((err: unknown) => log.error({ topology, err }, 'registry write failed'))
        }
        return { clock: at.clock, leases: all }
      },

      async change(node, decide) {
        const before = leases.get(node)
        const change = decide(before, clock)
        if (change.write !== undefined) {
          leases.set(node, change.write.lease)
          clock = change.write.clock
          queueRow(change.write.lease, before)
        }
        // A renewal that changes nothing has nothing to write, but the lease that it renews may not be stored yet.
        const needsClock = longRows.has(node) && isClockDue(stored, clock, ttlMs)
        // The registry takes a change that was written to mean that the store works again.
        const isRetry = hasFailed && change.write !== undefined
        if (unwritten.has(node) || needsClock || isRetry) await (writing ??= write())
        return change
      },
    }
  }
}

/** Throws `store_unavailable` with the message of SQLite, which has no data in it. */
function commit(storage: ObjectStorage, write: () => void): void {
  try {
    storage.transactionSync(write)
  } catch (cause) {
    const message = `Cannot store the lease in SQLite (${firstLine((cause as Error).message)}). See the log.`
    throw new RollcallError('store_unavailable', message, { cause })
  }
}

/** Reads a table, which it creates if needed. Undefined if nothing was stored yet. */
function restore(storage: ObjectStorage, table: string) {
  prepare(storage, table)
  const stored = readClock(storage, table)
  if (stored === undefined) return undefined
  const rows = readRows(storage, table)
  const clock = withLastWrite(stored, rows)
  return {
    stored,
    clock,
    leases: rows.map((row) => leaseOf(row, { ...stored, clock })),
    lengthened: rows.filter(({ grantedMs }) => grantedMs !== undefined).map(({ member }) => member.node),
  }
}

/**
 * Advances a stored clock to the last renewal that has a row, by up to one TTL. While each renewal has one, the clock's
 * own row is therefore written only once per TTL. Cloudflare bills each row.
 */
function withLastWrite({ clock, ttlMs }: StoredClock, leases: readonly Lease[]): RegistryClock {
  const lastWriteAt = leases
    .filter(({ left, extendedMs }) => !left && extendedMs === clock.extendedMs)
    .map(renewedAt)
    .filter((at) => at <= clock.lastWriteAt + ttlMs)
    .reduce((latest, at) => Math.max(latest, at), clock.lastWriteAt)
  return { ...clock, lastWriteAt }
}

/**
 * Deletes the leases that are no longer needed, and sets the next alarm if any is left. Returns all that have expired.
 * The object's alarm calls it.
 */
export async function sweep(storage: ObjectStorage, now: number): Promise<{ expired: Lease[]; at?: RegistryInstant }> {
  const found = restore(storage, TABLE)
  if (found === undefined) return { expired: [] }
  const { stored, clock, leases } = found
  const { ttlMs } = stored
  const at = { clock, ttlMs, now }
  const forgotten = leases.filter((lease) => isDeletable(lease, at))
  for (const { member } of forgotten) remove(storage, TABLE, member.node)
  if (forgotten.length < leases.length) await scheduleAlarm(storage, now + sweepMs(ttlMs))
  return { expired: leases.filter((lease) => remainingMs(lease, at) <= 0), at }
}

/**
 * The time between two alarms, in ms. The tombstone of a node that left lasts for two `ttl`, and is stored for one
 * more. So one alarm can delete them all, and an idle object wakes rarely.
 */
function sweepMs(ttlMs: number): number {
  return 4 * ttlMs
}

/** Sets the alarm if there is none. Returns its time. */
export async function scheduleAlarm(storage: ObjectStorage, time: number): Promise<number> {
  const set = await storage.getAlarm()
  if (set === null) await storage.setAlarm(time)
  return set ?? time
}

function prepare(storage: ObjectStorage, table: string): void {
  storage.sql.exec(`CREATE TABLE IF NOT EXISTS ${table} (node TEXT PRIMARY KEY, value TEXT CHECK (json_valid(value)))`)
}

function remove(storage: ObjectStorage, table: string, node: string): void {
  storage.sql.exec(`DELETE FROM ${table} WHERE node = ?`, node)
}

function readClock(storage: ObjectStorage, table: string): StoredClock | undefined {
  const [row] = storage.sql.exec(`SELECT value FROM ${table} WHERE node = ?`, CLOCK).toArray()
  return row && (JSON.parse(row['value'] as string) as StoredClock)
}

function readRows(storage: ObjectStorage, table: string): Row[] {
  const rows = storage.sql.exec(`SELECT value FROM ${table} WHERE node <> ?`, CLOCK).toArray()
  return rows.map(({ value }) => JSON.parse(value as string) as Row)
}
