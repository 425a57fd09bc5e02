// Lambda gives its init phase a whole CPU, but a call only a share: 0.29 with 512 MB of memory. So what happens only
// once, such as loading modules, compiling code and connecting, is over three times as fast in the init phase.
// https://docs.aws.amazon.com/lambda/latest/dg/configuration-memory.html
import { createHash, randomUUID } from 'node:crypto'
import { handle, type LambdaEvent } from '@hono/aws-lambda'
import { waitAtMost } from '../../../runtime/with-timeout.ts'
import { FRESH_WAIT_MS } from '../../cache/deadline.ts'
import type { Topology } from '../../api/topology.ts'
import { openMemoryStore } from '../../stores/memory.ts'
import { createEdgeApp } from '../edge-app.ts'

/**
 * Prepares for a node's registration, if a topology has a registry. It reads one registry, which loads the AWS SDK and
 * connects, and stores no lease. A slow read continues during the next invocation, like any frozen lookup.
 */
export async function warmUpRegistry(topologies: readonly Topology[]): Promise<void> {
  const [source] = topologies.flatMap(({ cache, registry }) => cache.sources.filter(({ id }) => id === registry?.id))
  if (source === undefined) return
  await Promise.all([waitAtMost(FRESH_WAIT_MS, Promise.resolve(source.due())), registerExample()])
}

/** Runs the code of a registration, in an app that is then discarded. */
async function registerExample(): Promise<void> {
  const token = randomUUID()
  const config = {
    topologies: { web: { hosts: 'any', sources: [{ registry: { store: 'memory' } }] } },
    auth: [{ name: 'example', sha256: createHash('sha256').update(token).digest('hex'), verbs: ['register'] }],
    log: { level: 'warn' },
  }
  const env = { ROLLCALL_CONFIG: JSON.stringify(config) }
  const app = createEdgeApp(env, { loaders: {}, stores: { memory: openMemoryStore } })
  const event = {
    rawPath: '/v1/topologies/web/members/a@10.0.0.1',
    headers: { authorization: `Bearer ${token}`, accept: 'text/plain' },
    body: '{"id":"1"}',
    requestContext: { domainName: 'a.test', http: { method: 'PUT' } },
  }
  await handle(app)(event as unknown as LambdaEvent)
}
