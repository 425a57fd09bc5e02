import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { test } from 'node:test'
import type { SourceKind } from '../../../core/config/source-kinds.ts'
import type { Observation } from '../../../core/model/member.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { parseOptions } from '../../contract/source-contract.ts'
import { errorOf } from '../../support/observations.ts'

const MIB = 1024 * 1024
const LIST = { kind: 'EndpointSliceList', metadata: { resourceVersion: '1' }, items: [] }
const DOCUMENT = {
  topology: 'web',
  revision: 'r',
  outcome: 'complete',
  ageMs: 0,
  stale: false,
  members: [],
  sources: [],
}

const cases: [SourceKind, (url: string) => Record<string, unknown>, object, number][] = [
  ['function', (url) => ({ url }), DOCUMENT, 8 * MIB],
  ['consul', (url) => ({ url, service: 'web' }), [], 32 * MIB],
  ['rancher', (url) => ({ url }), { name: 'web', containers: [] }, 32 * MIB],
  ['http', (url) => ({ url, host: '{ip}' }), [], 32 * MIB],
  ['kubernetes', (url) => ({ server: url, namespace: 'web', service: 'app' }), LIST, 32 * MIB],
]

for (const [kind, optionsOf, document, bytes] of cases) {
  test(`${kind} reads a response of ${bytes / MIB} MiB, and refuses one with a byte more`, async (t) => {
    let size = bytes
    const reply: RequestListener = (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/json' })
      // Spaces around JSON change nothing.
      response.end(Buffer.from(JSON.stringify(document).padEnd(size)))
    }
    const { url } = await serveLoopback(t, reply)
    const config = { id: kind, kind, options: parseOptions(kind, optionsOf(url)) }
    const options = { topology: 'web', intervalMs: 0, self: 'app@10.0.0.1', log: createFakeLog() } as const
    const { signal } = new AbortController()
    const full = await (await openSource(config, options)).look(signal)
    assert.equal(full.outcome, 'complete', JSON.stringify(full))
    size++
    const over = await (await openSource(config, options)).look(signal)
    assert.equal(errorOf(over).code, 'bad_answer')
  })
}

test('http asks for no further page after 32 MiB', async (t) => {
  let asked = 0
  const { url } = await serveLoopback(t, (_request, response) => {
    response.end(Buffer.from(JSON.stringify({ all: [{ ip: `10.0.0.${++asked}` }], next: asked }).padEnd(12 * MIB)))
  })
  const options = parseOptions('http', { url, host: '{ip}', items: 'all', next: { from: 'next', query: 'page' } })
  const common = { topology: 'web', intervalMs: 0, self: 'app@10.0.0.1', log: createFakeLog() } as const
  const source = await openSource({ id: 'http', kind: 'http', options }, common)
  const observation = await source.look(new AbortController().signal)
  assert.deepEqual([observation.outcome, observation.members?.length, asked], ['partial', 3, 3])
})

test('kubernetes reads an event of 4 MiB, and ends the watch at one with a byte more', async (t) => {
  const endpoints = [{ addresses: ['10.0.0.2'], conditions: { ready: true } }]
  const object = { metadata: { name: 'app-a', resourceVersion: '2' }, addressType: 'IPv4', endpoints }
  for (const [bytes, outcome] of [
    [4 * MIB, 'complete'],
    [4 * MIB + 1, 'failed'],
  ] as const) {
    const { url } = await serveLoopback(t, (request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/json' })
      if (request.url?.includes('watch=')) {
        response.write(`${JSON.stringify({ type: 'ADDED', object }).padEnd(bytes)}\n`)
      } else {
        response.end(JSON.stringify(LIST))
      }
    })
    const options = parseOptions('kubernetes', { server: url, namespace: 'web', service: 'app' })
    const config = { id: 'kubernetes', kind: 'kubernetes', options } as const
    const log = createFakeLog()
    const source = await openSource(config, { topology: 'web', intervalMs: 5_000, self: 'app@10.0.0.1', log })
    const ended = new AbortController()
    t.after(() => ended.abort())
    let last: Observation | undefined
    for await (const observation of source.watch(ended.signal)) {
      last = observation
      // Until the event arrives, the list has no endpoint.
      if (observation.outcome !== 'complete' || observation.members.length > 0) break
    }
    assert.equal(last?.outcome, outcome)
  }
})
