import { openPostgresStore } from '../../functions/stores/postgres.ts'
import { startPostgres } from '../peers/postgres/postgres.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeStore } from './store-contract.ts'
import { createFunction, createInstance } from './store-instance.ts'

describeStore({
  name: 'PostgreSQL',
  skip: missingPrograms('postgres'),
  survives: true,
  async start() {
    const server = await startPostgres()
    const registry = { store: 'postgres', url: server.url }
    const stores = { postgres: openPostgresStore }
    return {
      open: async (topology) => createInstance(registry, stores, topology),
      serve: (topology) => createFunction(registry, stores, topology),
      async restart() {
        await server.kill()
        await server.start()
      },
      close: () => server.remove(),
    }
  },
})
