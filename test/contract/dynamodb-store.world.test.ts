import { openDynamodbStore } from '../../functions/stores/dynamodb.ts'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeStore } from './store-contract.ts'
import { createFunction, createInstance, FEW_MEMBERS } from './store-instance.ts'

describeStore({
  name: 'DynamoDB',
  skip: missingPrograms('moto_server'),
  survives: true,
  maxMembers: FEW_MEMBERS,
  async start() {
    Object.assign(process.env, CREDENTIALS)
    const moto = await startMoto()
    await createTable(moto.url, 'leases')
    const registry = { store: 'dynamodb', table: 'leases', endpoint: moto.url }
    const stores = { dynamodb: openDynamodbStore }
    return {
      open: async (topology) => createInstance(registry, stores, topology),
      serve: (topology) => createFunction(registry, stores, topology, FEW_MEMBERS),
      // The leases are in the table only, so a new instance is as good as a restart.
      restart: async () => {},
      close: () => moto.kill(),
    }
  },
})
