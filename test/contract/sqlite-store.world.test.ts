import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSqliteStores } from '../../functions/stores/sqlite.ts'
import type { OpenStore, StoreOptions } from '../../functions/stores/store.ts'
import { describeStore } from './store-contract.ts'
import { createFunction, createInstance } from './store-instance.ts'

describeStore({
  name: 'SQLite',
  survives: true,
  async start() {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-sqlite-'))
    const stores = createSqliteStores(directory)
    // One process uses the file, so all its instances have one store.
    const opened = new Map<string, ReturnType<OpenStore>>()
    const sqlite = (options: StoreOptions) => {
      const store = opened.get(options.topology) ?? stores.open(options)
      opened.set(options.topology, store)
      return store
    }
    return {
      open: async (topology) => createInstance({ store: 'sqlite' }, { sqlite }, topology),
      serve: (topology) => createFunction({ store: 'sqlite' }, { sqlite }, topology),
      async restart() {
        stores.close()
        opened.clear()
      },
      async close() {
        stores.close()
        await rm(directory, { recursive: true })
      },
    }
  },
})
