import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_BODY_BYTES } from '../../../../functions/http/json-body.ts'
import { createWorker } from '../../../../functions/worker-host.ts'
import { systemClock } from '../../../../runtime/clock.ts'

const RESET = 'Durable Object reset because its code was updated.'
const ROLLCALL_CONFIG = JSON.stringify({
  topologies: { web: { sources: [{ registry: { store: 'durable-object' } }] } },
  auth: 'none',
})

/** Sends a request to a Worker whose first `broken` stubs fail, each `afterMs` after it has read the request. */
async function send(t, path, { init, broken = 1, afterMs = 0, flags = { retryable: true } } = {}) {
  let time = 0
  t.mock.method(Date, 'now', () => time)
  t.mock.method(systemClock, 'now', () => time)
  t.mock.method(systemClock, 'sleep', async () => {})
  const logged = []
  t.mock.method(console, 'error', (line) => logged.push(line))
  const received = []
  let stubs = 0

  function get() {
    const isBroken = ++stubs <= broken
    return {
      async fetch(request) {
        const { method, url, headers } = request
        const body = await request.text()
        received.push({ method, query: new URL(url).search, headers: Object.fromEntries(headers), body })
        if (!isBroken) return new Response()
        time += afterMs
        throw Object.assign(new Error(RESET), flags)
      },
    }
  }

  const env = { ROLLCALL_CONFIG, REGISTRY: { idFromName: () => ({}), get } }
  const request = new Request(`https://h.test/v1/topologies/web/${path}`, init)
  const { status } = await createWorker().fetch(request, env, { waitUntil() {} })
  return { status, received, log: logged.join('\n') }
}

test('a registration that a deployment interrupts is sent again whole, through a new stub', async (t) => {
  const headers = { 'content-length': '10', 'content-type': 'application/json', authorization: 'Bearer a' }
  const init = { method: 'PUT', headers, body: '{"id":"1"}' }
  const whole = { ...init, query: '' }
  assert.deepEqual(await send(t, 'members/a@h', { init }), { status: 200, received: [whole, whole], log: '' })
})

for (const [wait, afterMs, rest] of [
  ['25s', 20_000, '5000ms'],
  ['5m', 20_000, '10000ms'],
  ['25s', 25_100, '0ms'],
]) {
  test(`a long poll of ${wait} that is interrupted after ${afterMs} ms continues for ${rest}`, async (t) => {
    const { received } = await send(t, `members?status=up&wait=${wait}`, { afterMs })
    assert.equal(received[1].query, `?status=up&wait=${rest}`)
  })
}

const oversized = { method: 'PUT', body: '{}', headers: { 'content-length': String(MAX_BODY_BYTES + 1) } }
for (const [situation, options, attempts] of [
  ['the object keeps failing', { broken: Infinity }, 5],
  ['the object is overloaded', { flags: { retryable: true, overloaded: true } }, 1],
  ['the error is not retryable', { flags: {} }, 1],
  ["the caller's time is almost up", { afterMs: 4_000 }, 1],
  ['the body is too large to keep', { init: oversized }, 1],
  ['the body has no length', { init: { method: 'PUT', body: '{}' } }, 1],
] as const) {
  test(`a Worker gives up and logs Cloudflare's error if ${situation}`, async (t) => {
    const { status, received, log } = await send(t, 'members/a@h', options)
    assert.deepEqual([status, received.length], [503, attempts])
    assert.ok(log.includes(RESET))
  })
}
