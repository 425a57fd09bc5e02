import type * as Dynamodb from '../bundle-stubs/dynamodb-client.ts'
import { explainMissing } from './missing.ts'

/** Loads the client of DynamoDB. Rejects with `no_package`. */
export function loadDynamodb(): Promise<typeof Dynamodb> {
  return import('@aws-sdk/client-dynamodb').catch(explainMissing('@aws-sdk/client-dynamodb'))
}
