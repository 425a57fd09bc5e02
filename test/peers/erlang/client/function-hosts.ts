// The serverless hosts of a discovery function with one registry, for the `fetch` option of a lab.
import type { TestContext } from 'node:test'
import { createTable, CREDENTIALS } from '../../aws/dynamodb-table.ts'
import { type LambdaHost, startLambda } from '../../aws/lambda.ts'
import { startMoto } from '../../aws/moto.ts'

function configOf(registry: object): { ROLLCALL_CONFIG: string } {
  return { ROLLCALL_CONFIG: JSON.stringify({ auth: 'none', topologies: { web: { sources: [{ registry }] } } }) }
}

/** Starts the Worker with its Durable Object. `registry` has further options of the source. */
export async function startWorkerd(t: TestContext, registry = {}) {
  const { startHarness } = await import('../../../contract/harness.ts')
  const harness = startHarness(configOf({ store: 'durable-object', ...registry }))
  await harness.listen()
  t.after(() => harness.close())

  async function fetch(path: string, init: RequestInit): Promise<Response> {
    const response = await harness.fetch(path, init)
    const body = await response.arrayBuffer()
    return new Response(body.byteLength > 0 ? body : null, { status: response.status, headers: [...response.headers] })
  }

  return { fetch, logs: () => harness.getLogs() }
}

/** Starts two Lambda instances that share a DynamoDB table. */
export async function startLambdaPair(t: TestContext, registry = {}): Promise<LambdaHost[]> {
  const moto = await startMoto()
  t.after(() => moto.kill())
  await createTable(moto.url, 'leases')
  const config = configOf({ store: 'dynamodb', table: 'leases', endpoint: moto.url, ...registry })
  const environment = { ...config, ...CREDENTIALS, AWS_LAMBDA_LOG_FORMAT: 'JSON' }
  const instances = [await startLambda(environment), await startLambda(environment)]
  t.after(() => Promise.all(instances.map((instance) => instance.close())))
  return instances
}
