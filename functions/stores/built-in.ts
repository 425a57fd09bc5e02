import { openMemoryStore } from './memory.ts'
import { createSqliteStores } from './sqlite.ts'
import type { StoreOptions, Stores } from './store.ts'

/** The stores that need no optional package. `node:sqlite` is loaded on first use. */
export const builtInStores = {
  memory: async (options: StoreOptions) => openMemoryStore(options),
  sqlite: createSqliteStores().open,
} satisfies Stores
