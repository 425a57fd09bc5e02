import { builtInStores } from './built-in.ts'
import { openDynamodbStore } from './dynamodb.ts'
import { openPostgresStore } from './postgres.ts'
import type { StoreOptions, Stores } from './store.ts'

/** The stores that Node supports. `node:sqlite` and the clients of DynamoDB and PostgreSQL are loaded on first use. */
export const stores = {
  ...builtInStores,
  dynamodb: async (options: StoreOptions) => await openDynamodbStore(options),
  postgres: openPostgresStore,
} satisfies Stores
