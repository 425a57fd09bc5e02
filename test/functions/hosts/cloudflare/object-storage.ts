import { DatabaseSync } from 'node:sqlite'
import type { ObjectStorage } from '../../../../functions/stores/single-writer.ts'

/** The storage of a Durable Object, with a real SQLite. The object's alarm is a time that the test reads and clears. */
export function createStorage(): ObjectStorage & { alarm: number | null } {
  const database = new DatabaseSync(':memory:')
  return {
    alarm: null,
    sql: {
      exec: (query, ...values) => {
        const rows = database.prepare(query).all(...values)
        return { toArray: () => rows }
      },
    },
    transactionSync: (write) => write(),
    async getAlarm() {
      return this.alarm
    },
    async setAlarm(time) {
      this.alarm = time
    },
  }
}
