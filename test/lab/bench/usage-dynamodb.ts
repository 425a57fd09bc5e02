// A proxy that logs the request units that DynamoDB would bill: node usage-dynamodb.ts ENDPOINT
// moto's own figures ignore an item's size. A write whose condition fails is billed too.
import { serve } from '@hono/node-server'
import { READ_UNIT_BYTES, type Usage, WRITE_UNIT_BYTES } from './usage-meter.ts'

type Item = Record<string, { S?: string; N?: string }>

const [endpoint] = process.argv.slice(2)

const OPERATIONS: Record<string, (input, output) => Partial<Usage>> = {
  // The condition holds the value, and so gives the item's size.
  DeleteItem: ({ Key, ExpressionAttributeValues }) => ({
    writeUnits: unitsOf([{ ...Key, value: ExpressionAttributeValues[':before'] }], WRITE_UNIT_BYTES),
  }),
  GetItem: (_, { Item = {} }) => ({ readUnits: unitsOf([Item], READ_UNIT_BYTES) }),
  PutItem: ({ Item }) => ({ writeUnits: unitsOf([Item], WRITE_UNIT_BYTES) }),
  Query: (_, { Items }) => ({ readUnits: unitsOf(Items, READ_UNIT_BYTES), lists: 1, listBytes: bytesOf(Items) }),
  TransactWriteItems: ({ TransactItems }) => ({
    writeUnits: TransactItems.reduce((sum, { Put }) => sum + 2 * unitsOf([Put.Item], WRITE_UNIT_BYTES), 0),
    transactions: 1,
  }),
}

function bytesOf(items: readonly Item[]): number {
  const attributes = items.flatMap((item) => Object.entries(item))
  return Buffer.byteLength(attributes.map(([name, { S, N }]) => name + (S ?? N)).join(''))
}

function unitsOf(items: readonly Item[], unitBytes: number): number {
  return Math.max(1, Math.ceil(bytesOf(items) / unitBytes))
}

async function forward(request: Request): Promise<Response> {
  const { headers } = request
  const [, operation] = headers.get('x-amz-target').split('.')
  const body = await request.text()
  const response = await fetch(endpoint, { method: 'POST', headers, body })
  const usage = OPERATIONS[operation](JSON.parse(body), await response.clone().json())
  console.error(JSON.stringify({ usage, at: Date.now() }))
  return response
}

serve({ fetch: forward, hostname: '127.0.0.1', port: 0 }, ({ port }) => {
  console.log(`listening on http://127.0.0.1:${port}`)
})
