import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { decode, encode } from 'dns-packet'
import { assembleAgent } from '../../agent/agent.ts'
import { parseConfig } from '../../core/config/config.ts'
import { dnsSource } from '../../sources/dns/source.ts'
import { createFakeController, createFakeDriver, createFakeLog, createFakeMesh } from '../support/fakes.ts'
import { createManualClock } from '../support/manual-clock.ts'

const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.5']

/** Starts a controller whose `dns` source has a query for each TTL. Only the first name has addresses that change. */
async function control(
  t: TestContext,
  { ttls, topology = {}, mode = 'controller' }: { ttls: number[]; topology?: object; mode?: string },
) {
  const clock = createManualClock()
  const zone = { addresses: ADDRESSES, lookups: 0 }
  async function exchange(_server: string, packet: Uint8Array): Promise<Uint8Array> {
    const { id, questions } = decode(Buffer.from(packet))
    const [{ name }] = questions
    const index = Number(/\d+/.exec(name))
    if (index === 0) zone.lookups++
    const answers = (index === 0 ? zone.addresses : ['10.0.0.1']).map((data) => ({
      type: 'A',
      name,
      ttl: ttls[index],
      data,
    }))
    return encode({ type: 'response', id, questions, answers })
  }
  const dns = { query: ttls.map((_, index) => `q${index}.test.`), basename: 'app', server: 'udp://127.0.0.1:53' }
  const raw = {
    node: 'self@10.0.0.9',
    distribution: { beam: { mode, cookie: 'c' } },
    topologies: { web: { sources: [{ dns }], ...topology } },
  }
  const distribution = createFakeMesh(raw.node)
  const { agent } = assembleAgent(parseConfig(raw, { file: 'rollcall.yaml', env: {} }), {
    clock,
    driver: mode === 'controller' ? createFakeController(distribution) : createFakeDriver(distribution),
    log: createFakeLog(),
    loadSource: async () => ({
      ...dnsSource,
      look: (options, context) => dnsSource.look(options, { ...context, exchange }),
    }),
  })
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  return { clock, zone, distribution }
}

for (const [given, lookups, title] of [
  [{ ttls: [2] }, 5, 'a controller queries DNS when the TTL ends'],
  [{ ttls: [0] }, 20, 'a controller queries DNS at most twice a second'],
  [{ ttls: [60] }, 2, 'a controller queries DNS at least at the default interval'],
  [{ ttls: [60, 2] }, 5, 'the shortest TTL of a lookup decides when a controller queries DNS'],
  [{ ttls: [0], topology: { interval: '5s' } }, 2, 'an interval in the config holds whatever the TTL is'],
  [{ ttls: [0], mode: 'sidecar' }, 2, 'a sidecar queries DNS at its interval whatever the TTL is'],
] as const) {
  test(title, async (t) => {
    const { clock, zone } = await control(t, given)
    await clock.advance(10_000)
    assert.equal(zone.lookups - 1, lookups)
  })
}

test('with faster lookups, a missing node still stays for three default intervals', async (t) => {
  const { clock, zone, distribution } = await control(t, {
    ttls: [0],
    topology: { policy: { disconnect: 'absent', grace: '1s' } },
  })
  zone.addresses = ADDRESSES.slice(0, -1)
  await clock.advance(15_000)
  assert.equal((await distribution.list()).length, 5)
  await clock.advance(2_000)
  assert.equal((await distribution.list()).length, 4)
})
