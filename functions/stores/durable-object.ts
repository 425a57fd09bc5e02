// The lease store for SQLite storage with a single writer: a Durable Object, or a local file (sqlite.ts). It serves reads from memory, and
// commits all changes of one event-loop turn in one transaction. A registration is acknowledged only after its commit.
import { isClockDue, isDeletable, type Lease, type RegistryClock, startClock } from '../../core/api/lease.ts'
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

/** The value in the clock's row. */
interface StoredClock {
  readonly clock: RegistryClock
  /** The alarm needs it, because it runs without a request and so without the topology's config. */
  readonly ttlMs: number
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
export function createObjectStore(storage: ObjectStorage, table = TABLE, endOfTurn = nextTimer): OpenStore {
  return async ({ options: { ttl: ttlMs }, context: { now } }) => {
    prepare(storage, table)
    const leases = new Map(readLeases(storage, table).map((lease) => [lease.member.node, lease]))
    let stored = readClock(storage, table)?.clock
    let clock = stored ? withLastWrite({ clock: stored, ttlMs }, [...leases.values()]) : startClock(now())
    const upsert = `INSERT INTO ${table}${UPSERT}`
    let alarmAt = -Infinity
    // A node that registers gets its response when its lease is stored, and may be listed a moment before. A row without a value is deleted.
    const unwritten = new Map<string, object | undefined>()
    let writing: Promise<void> | undefined

    /** Stores all changes that arrive in this turn of the event loop in one transaction, which costs little more than one of them. */
    async function write(): Promise<void> {
      await endOfTurn()
      writing = undefined
      const written = [...unwritten.keys()].flatMap((node) => leases.get(node) ?? [])
      const implied = stored && withLastWrite({ clock: stored, ttlMs }, written)
      if (isClockDue(implied, clock, ttlMs)) {
        unwritten.set(CLOCK, { clock, ttlMs } satisfies StoredClock)
        stored = clock
      }
      storage.transactionSync(() => {
        for (const [node, value] of unwritten) {
          if (value) storage.sql.exec(upsert, node, JSON.stringify(value))
          else remove(storage, table, node)
        }
      })
      // After an error they are still here, and the next change stores them too.
      unwritten.clear()
      if (alarmAt <= now()) alarmAt = await scheduleAlarm(storage, now() + sweepMs(ttlMs))
    }

    return {
      async read() {
        const at = { clock, now: now(), ttlMs }
        const all = [...leases.values()]
        for (const [node, lease] of leases) {
          if (!isDeletable(lease, at)) continue
          leases.delete(node)
          unwritten.set(node, undefined)
        }
        return { clock, leases: all }
      },

      async change(node, decide) {
        const change = decide(leases.get(node), clock)
        if (change.write !== undefined) {
          const { lease } = change.write
          leases.set(node, lease)
          unwritten.set(node, lease)
          clock = change.write.clock
        }
        // A renewal that changes nothing has nothing to write, but the lease that it renews may not be stored yet.
        if (unwritten.has(node)) await (writing ??= write())
        return change
      },
    }
  }
}

/**
 * Advances a stored clock to the last renewal, by up to one TTL. The clock's own row is therefore written only once per
 * TTL. Cloudflare bills each row, and a small cluster would write it with nearly every renewal.
 */
function withLastWrite({ clock, ttlMs }: StoredClock, leases: readonly Lease[]): RegistryClock {
  const lastWriteAt = leases
    .filter(({ left, extendedMs }) => !left && extendedMs === clock.extendedMs)
    .map((lease) => lease.expiresAt - lease.ttlMs)
    .filter((renewedAt) => renewedAt <= clock.lastWriteAt + ttlMs)
    .reduce((latest, renewedAt) => Math.max(latest, renewedAt), clock.lastWriteAt)
  return { ...clock, lastWriteAt }
}

function nextTimer(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve))
}

/** Deletes and returns expired leases, and sets the next alarm if any lease is left. The object's alarm calls it. */
export async function sweep(storage: ObjectStorage, now: number): Promise<Lease[]> {
  prepare(storage, TABLE)
  const stored = readClock(storage, TABLE)
  if (stored === undefined) return []
  const { ttlMs } = stored
  const leases = readLeases(storage, TABLE)
  const clock = withLastWrite(stored, leases)
  const forgotten = leases.filter((lease) => isDeletable(lease, { clock, ttlMs, now }))
  for (const { member } of forgotten) remove(storage, TABLE, member.node)
  if (forgotten.length < leases.length) await scheduleAlarm(storage, now + sweepMs(ttlMs))
  return forgotten
}

/**
 * The time between two alarms, in ms. The tombstone of a node that left lasts for two `ttl`, and an expired lease is stored for one more. So one
 * alarm can delete them all, and an idle object wakes rarely.
 */
function sweepMs(ttlMs: number): number {
  return 4 * ttlMs
}

/** Sets the alarm if there is none. Returns its time. */
async function scheduleAlarm(storage: ObjectStorage, time: number): Promise<number> {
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

function readLeases(storage: ObjectStorage, table: string): Lease[] {
  const rows = storage.sql.exec(`SELECT value FROM ${table} WHERE node <> ?`, CLOCK).toArray()
  return rows.map(({ value }) => JSON.parse(value as string) as Lease)
}
