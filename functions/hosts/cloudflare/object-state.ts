// The saved state (cache/saved-state.ts) of a Durable Object, in a table beside its leases.
import type { Log } from '../../../runtime/log.ts'
import type { SavedState } from '../../cache/saved-state.ts'
import type { ObjectStorage } from '../../stores/single-writer.ts'

interface Row {
  readonly value: unknown
  readonly until: number
  /** Rows of another format are ignored. */
  readonly version: string
}

// The release that introduced this format. The rows outlast an upgrade, in case a source is down just then.
const FORMAT = '0.5.0'
// Without a rowid the key needs no index, which would double the billed rows.
const CREATE = 'CREATE TABLE IF NOT EXISTS saved (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID'
const UPSERT = 'INSERT INTO saved (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value'

/** Reads the whole table. If the storage fails, the state is kept in memory, so that no request fails for it. */
export function openObjectState({ sql }: ObjectStorage, log: Log): SavedState {
  const rows = new Map<string, Row>()
  const isCurrent = ({ until, version }: Row) => Date.now() <= until && version === FORMAT

  function withStorage(work: () => void): void {
    try {
      work()
    } catch (err) {
      log.warn({ err }, "cannot use the Durable Object's storage for its cache and reports")
    }
  }

  function deleteOutdated(): void {
    for (const [key, row] of rows) {
      if (isCurrent(row)) continue
      rows.delete(key)
      sql.exec('DELETE FROM saved WHERE key = ?', key)
    }
  }

  withStorage(() => {
    sql.exec(CREATE)
    for (const { key, value } of sql.exec('SELECT key, value FROM saved').toArray()) {
      rows.set(key as string, JSON.parse(value as string) as Row)
    }
  })

  return {
    get(key) {
      const row = rows.get(key)
      return row && isCurrent(row) ? row.value : undefined
    },

    entries() {
      const current = [...rows].filter(([, row]) => isCurrent(row) && row.value !== undefined)
      return current.map(([key, row]) => [key, row.value])
    },

    set(key, value, keepMs) {
      const row = { value, until: Date.now() + keepMs, version: FORMAT }
      rows.set(key, row)
      withStorage(() => {
        sql.exec(UPSERT, key, JSON.stringify(row))
        deleteOutdated()
      })
    },
  }
}
