// What a program passes in may throw, hang or be of the wrong kind. An unhandled rejection fails these tests.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createClient, join } from '../../../clients/typescript/index.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { OPTIONS, openServices } from './services.ts'

const hang = () => new Promise(() => {})
const everyLevel = (method) => ({ debug: method, info: method, warn: method, error: method })

function fail() {
  throw new Error('broken')
}

function captureConsole(t) {
  const { mock } = t.mock.method(console, 'warn', () => {})
  return () => mock.calls.map((call) => call.arguments[1])
}

describe('a service with a faulty logger', () => {
  for (const [fault, log, notice] of [
    ['throws', everyLevel(fail), /failed in warn\(\)/],
    ['is a Proxy whose every method throws', new Proxy({}, { get: () => fail }), /failed in warn\(\)/],
    ['rejects', everyLevel(async () => fail()), /failed in warn\(\)/],
  ] as const) {
    it(`survives an outage, and says once that it uses the console, if the logger ${fault}`, async (t) => {
      const printed = captureConsole(t)
      const world = openServices(t)
      const service = await world.start(1, { log })
      world.outage = () => Promise.reject(new TypeError('fetch failed'))
      await world.clock.advance(30_000)
      world.outage = undefined
      await world.startAll(2)
      assert.deepEqual(service.ports(), [2])
      const [first, ...rest] = printed()
      assert.match(first, notice)
      assert.match(rest.join('\n'), /^cannot register this node: .*\nnode registered again$/)
    })
  }

  for (const [fault, log, message] of [
    ['is a function', () => {}, /log option lacks debug\(\), info\(\), warn\(\), error\(\)/],
    ['is false', false, /log option lacks debug/],
    ['lacks a method', { ...createMemoryLog(), info: undefined }, /log option lacks info\(\)\./],
  ] as const) {
    it(`does not start if the logger ${fault}`, async (t) => {
      const world = openServices(t)
      await assert.rejects(world.start(1, { log }), { code: 'config', message })
      assert.deepEqual((await world.client.members()).members, [])
    })
  }

  it('takes null as no logger', async (t) => {
    const printed = captureConsole(t)
    await join({ topology: 'web', address: {}, log: null })
    assert.deepEqual(printed(), ['no url is set, so this service runs alone'])
  })
})

describe('a service', () => {
  const faults = {
    hangs: [hang, /Timed out/],
    throws: [fail, /broken/],
    'rejects without a reason': [() => Promise.reject(), /undefined/],
    'rejects with a string': [() => Promise.reject('no route'), /no route/],
    'rejects with an object that has no prototype': [() => Promise.reject(Object.create(null)), /an empty map/],
  }
  for (const option of ['readToken', 'fetch']) {
    for (const [fault, [faulty, message]] of Object.entries(faults)) {
      it(`reports it and keeps its lease if one call of ${option} ${fault}`, async (t) => {
        const world = openServices(t)
        const working = t.mock.fn(option === 'fetch' ? world.fetch : async () => 'token')
        const service = await world.start(1, { [option]: working })
        const [observer] = await world.startAll(2)
        working.mock.mockImplementationOnce(faulty)
        for (let seconds = 0; seconds < 60; seconds += 2) {
          await world.clock.advance(2_000)
          assert.equal((await world.client.members()).members.length, 2)
        }
        assert.deepEqual([observer.removed, service.cluster.error], [[], undefined])
        assert.match(service.log.lines[0].message, message)
      })
    }
  }

  it('sends its leave notice while an earlier readToken hangs', async (t) => {
    const world = openServices(t)
    const readToken = t.mock.fn(async () => 'token')
    const { cluster, requests } = await world.start(1, { readToken })
    readToken.mock.mockImplementationOnce(hang)
    await world.clock.advance(12_000)
    await cluster.leave()
    assert.deepEqual(requests, ['PUT', 'DELETE'])
  })

  it('does not start with a clock that lacks a method, even without a url', async () => {
    const clock = { now: Date.now, sleep: hang }
    const refusal = { code: 'config', message: /clock option lacks random\(\)/ }
    await assert.rejects(join({ topology: 'web', address: null, clock }), refusal)
    assert.throws(() => createClient({ ...OPTIONS, clock }), refusal)
  })
})

describe('createClient', () => {
  it('waits twice its timeout for readToken, and then rejects', async (t) => {
    const { clock, fetch } = openServices(t)
    const readToken = t.mock.fn(hang, () => clock.sleep(9_999, new AbortController().signal), { times: 1 })
    const client = createClient({ ...OPTIONS, clock, fetch, readToken, retries: 0 })
    await Promise.all([client.members(), clock.advance(9_999)])
    const rejected = assert.rejects(client.members(), { code: 'timeout', message: /10000 ms waiting for readToken/ })
    await Promise.all([rejected, clock.advance(10_000)])
  })

  it('can be aborted while readToken hangs', async () => {
    const [aborting, reason] = [new AbortController(), new Error('stopping')]
    const listing = createClient({ ...OPTIONS, readToken: hang }).members({ signal: aborting.signal })
    aborting.abort(reason)
    await assert.rejects(listing, reason)
  })
})
