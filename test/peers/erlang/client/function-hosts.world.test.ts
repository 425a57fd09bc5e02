import assert from 'node:assert/strict'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { createHandler } from '../../../../functions/lambda-host.ts'
import { openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { missingReleases, joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { eventOf } from '../../aws/lambda.ts'
import { startClient } from './erlang-client.ts'

type Handler = Awaited<ReturnType<typeof createHandler>>

const A = 'a@127.0.0.1'
const B = 'b@127.0.0.1'
// Enough for a state that the client compresses.

function configOf(...sources: object[]): object {
  return { auth: 'none', log: { level: 'silent' }, topologies: { web: { interval: '1s', sources } } }
}

/** Serves a function URL. As on Lambda, an instance handles one request at a time, and more start when needed. */
async function serveLambda(t: TestContext, first: object) {
  let deployed = { config: first, idle: [] as Handler[] }
  const calls: { status: number; isGzip: boolean }[] = []

  async function invoke(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const { config, idle } = deployed
    const body = await buffer(incoming)
    const request = new Request(`https://lambda.test${incoming.url}`, {
      method: incoming.method ?? 'GET',
      headers: incoming.headers as Record<string, string>,
      ...(body.length > 0 && { body }),
    })
    const handler = idle.pop() ?? (await createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) }))
    const result = await handler((await eventOf(request, 'function-url')) as Parameters<Handler>[0])
    idle.push(handler)
    calls.push({ status: result.statusCode, isGzip: request.headers.has('content-encoding') })
    outgoing.writeHead(result.statusCode, result.headers)
    outgoing.end(Buffer.from(result.body, result.isBase64Encoded ? 'base64' : 'utf8'))
  }

  const { url } = await serveLoopback(t, (incoming, outgoing) => {
    invoke(incoming, outgoing).catch(() => outgoing.destroy())
  })
  return {
    calls,
    clientOptions: `url => "${url}", topology => web`,
    deploy(config: object) {
      deployed = { config, idle: [] }
    },
  }
}

/** Starts the nodes A and B, which have the client's code but do not run it yet. */
async function startNodes(t: TestContext, otp: string) {
  const { boot } = await openCluster(t, { otp })
  return await Promise.all([boot(A), boot(B)])
}

for (const otp of joinReleases) {
  describe(`behind a Lambda function URL, on OTP ${otp}`, { skip: missingReleases([otp]) }, () => {
    it('the client connects the members of one source while another hangs', async (t) => {
      const nodes = await startNodes(t, otp)
      const { url } = await serveLoopback(t, () => undefined)
      const lambda = await serveLambda(t, configOf({ static: { nodes: [A, B] } }, { http: { url, node: '{node}' } }))
      await Promise.all(nodes.map((node) => startClient(node, lambda.clientOptions)))
      await untilFullMesh(nodes)
      const hasFailed = async () => /"http">> => <<"failed"/.test(await nodes[0].evaluate('rollcall:status()'))
      await until('the failed source in the status', hasFailed)
    })

    it('the client connects a new member after it has begun to compress its requests', async (t) => {
      const [a, b] = await startNodes(t, otp)
      // Enough stopped nodes for a state that the client compresses.
      const stopped = Array.from({ length: 60 }, (_, index) => `stopped${index}@127.0.0.1`)
      const lambda = await serveLambda(t, configOf({ static: { nodes: [A, ...stopped] } }))
      await startClient(a, lambda.clientOptions)
      const compressed = () => lambda.calls.find(({ isGzip }) => isGzip)
      await until('a compressed request', () => compressed() !== undefined)
      assert.equal(compressed()?.status, 200)
      lambda.deploy(configOf({ static: { nodes: [A, B, ...stopped] } }))
      await untilFullMesh([a, b])
    })
  })
}
