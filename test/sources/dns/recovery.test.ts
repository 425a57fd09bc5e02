import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { decode, encode } from 'dns-packet'
import type { Observation } from '../../../core/model/member.ts'
import { dnsSource } from '../../../sources/dns/source.ts'
import { createLookup, poll } from '../../../sources/shared/poll.ts'
import type { SourceContext } from '../../../sources/source.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { contextOf, errorOf, nodesOf } from '../../support/observations.ts'

const INTERVAL_MS = 5_000
const SERVFAIL = 2

/** Polls the `dns` source on a manual clock. `transports` stand in for the server. */
function follow(t: TestContext, server: string, transports: Partial<SourceContext>) {
  const clock = createManualClock()
  const options = dnsSource.options.parse({ query: 'app.test.', basename: 'app', types: ['A'], server })
  const context = contextOf('dns', { now: clock.now, ...transports })
  const look = createLookup(dnsSource, { options, context, clock, timeoutMs: Infinity })
  const observations: Observation[] = []

  async function read(): Promise<void> {
    const polling = poll(look, { intervalMs: INTERVAL_MS, signal: t.signal, clock })
    for await (const observation of polling) observations.push(observation)
  }

  void read()
  return { clock, observations }
}

test('a node is listed within one interval after a long DNS outage', async (t) => {
  let isDown = true
  const { clock, observations } = follow(t, 'udp://127.0.0.1:53', {
    async exchange(_server, packet) {
      const { id, questions } = decode(Buffer.from(packet))
      const head = { type: 'response', id, questions } as const
      if (isDown) return encode({ ...head, flags: SERVFAIL })
      return encode({ ...head, answers: [{ type: 'A', name: 'app.test', ttl: 5, data: '10.0.0.2' }] })
    },
  })
  await clock.advance(100_000)
  assert.equal(errorOf(observations.at(-1)).code, 'dns_servfail')
  isDown = false
  await clock.advance(INTERVAL_MS)
  assert.deepEqual(nodesOf(observations.at(-1)), ['app@10.0.0.2'])
})

test('a failing DNS-over-HTTPS server is queried less often only if it throttles', async (t) => {
  async function lookupsWith(status: number): Promise<number> {
    const fetch = async () => new Response(null, { status })
    const { clock, observations } = follow(t, 'https://dns.test/dns-query', { fetch })
    await clock.advance(4 * INTERVAL_MS)
    return observations.length
  }
  assert.equal(await lookupsWith(503), 5)
  assert.equal(await lookupsWith(429), 2)
})
