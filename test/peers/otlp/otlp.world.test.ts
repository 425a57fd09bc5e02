import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { missingPrograms } from '../../support/programs.ts'
import { serveProxy } from '../../support/proxy-server.ts'

// Reads a request with the definitions of OpenTelemetry itself, and prints it as JSON.
const READER = `
import sys
from google.protobuf.json_format import MessageToJson
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
print(MessageToJson(ExportMetricsServiceRequest.FromString(sys.stdin.buffer.read())))`

const CONFIG = JSON.stringify({
  node: 'one@127.0.0.1',
  distribution: { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } },
  topologies: { web: { sources: [{ static: { nodes: ['one@127.0.0.1'] } }] } },
})

interface Metric {
  readonly name: string
  readonly gauge?: { dataPoints: { asDouble: number }[] }
  readonly sum?: { aggregationTemporality: string }
}

interface Received {
  readonly resourceMetrics: {
    readonly resource: { readonly attributes: { key: string; value: { stringValue: string } }[] }
    readonly scopeMetrics: { readonly metrics: Metric[] }[]
  }[]
}

test('rollcall agent sends its metrics to an OpenTelemetry collector, and says when that fails', {
  skip: missingPrograms('opentelemetry-proto'),
  timeout: 60_000,
}, async (t) => {
  const received = Promise.withResolvers<{ path: string | undefined; token: string | undefined; body: Uint8Array }>()
  let [isFormed, accepts] = [false, false]
  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request)
    // A collector that is not ready yet must not end the agent.
    response.writeHead(accepts ? 200 : 400).end()
    if (accepts) received.resolve({ path: request.url, token: request.headers['x-token'] as string, body })
    // The first request after the mesh has formed may still have older metrics, so it is refused too.
    accepts = isFormed
  }
  const collector = createServer((request, response) => void respond(request, response)).listen(0, '127.0.0.1')
  await once(collector, 'listening')
  const directory = await temporaryDirectory({ 'rollcall.yaml': CONFIG })
  t.after(async () => {
    collector.close()
    collector.closeAllConnections()
    await directory.remove()
  })
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_EXPORTER_OTLP_HEADERS: 'x-token=hidden',
    OTEL_RESOURCE_ATTRIBUTES: 'deployment.environment.name=test',
    OTEL_METRIC_EXPORT_INTERVAL: '500',
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: 'delta',
  }
  const agent = startCli(['agent'], { cwd: directory.path, env })
  await agent.says(/web is formed/)
  isFormed = true
  await agent.says(/OTLP export failed/)
  const { path, token, body } = await received.promise
  await agent.says(/OTLP export works again/)
  agent.child.kill('SIGTERM')
  assert.equal((await agent.ended).code, 0)
  assert.deepEqual([path, token], ['/v1/metrics', 'hidden'])

  const { resourceMetrics } = JSON.parse(
    execFileSync('python3', ['-c', READER], { input: body, encoding: 'utf8' }),
  ) as Received
  const [{ resource, scopeMetrics } = assert.fail('no metrics')] = resourceMetrics
  const about = Object.fromEntries(resource.attributes.map(({ key, value }) => [key, value.stringValue]))
  assert.deepEqual(about, {
    'service.name': 'rollcall',
    'service.instance.id': 'one@127.0.0.1',
    'deployment.environment.name': 'test',
  })
  const metrics = new Map(scopeMetrics[0]?.metrics.map((metric) => [metric.name, metric]))
  assert.equal(metrics.get('rollcall_formed')?.gauge?.dataPoints[0]?.asDouble, 1)
  assert.equal(metrics.get('rollcall_events_total')?.sum?.aggregationTemporality, 'AGGREGATION_TEMPORALITY_DELTA')
})

test('a failed export names the proxy that it went through, without its password', { timeout: 60_000 }, async (t) => {
  const proxy = await serveProxy(t, { handle: (_request, response) => void response.writeHead(403).end() })
  const directory = await temporaryDirectory({ 'rollcall.yaml': CONFIG })
  t.after(() => directory.remove())
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: 'http://collector.test:4318',
    OTEL_METRIC_EXPORT_INTERVAL: '500',
    HTTP_PROXY: `http://me:correct-horse@${proxy.host}`,
  }
  const [line] = await startCli(['agent'], { cwd: directory.path, env }).says(/OTLP export failed.*\n/)
  assert.ok(line.includes(`through the proxy ${proxy.host} (HTTP_PROXY)`) && !line.includes('correct-horse'), line)
  assert.match(String(proxy.requests[0]), /^POST http:\/\/collector\.test:4318\/v1\/metrics/)
})
