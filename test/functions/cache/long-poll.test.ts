import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ClientRequest, request } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { AnyCodeError } from '../../../core/common/error.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { serve } from '../../../functions/node.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { parseConfig } from '../../../core/config/config.ts'
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'

const MEMBERS = '/v1/topologies/web/members'

/** An app whose callers may wait. The test moves the time of its clock and its timers together. */
function setUp(t: TestContext, { policy = {}, interval = '5s' }: { policy?: object; interval?: string } = {}) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const clock = createClock()
  const scripted = createScripted(complete('s@h'))
  const ending = new AbortController()
  const app = buildApp({
    topologies: topologiesOf({ web: { interval, sources: [{ static: { nodes: [] } }, { registry: {} }], policy } }),
    auth: 'none',
    loaders: { static: async () => scripted.source },
    stores: { memory: openMemoryStore },
    longPoll: ending.signal,
    now: clock.now,
    log: createMemoryLog(),
  })

  async function etag(): Promise<string> {
    return (await app.request(MEMBERS)).headers.get('etag') ?? ''
  }

  /** Sends a request that waits. Returns once it waits; an immediate response would have arrived by then. */
  async function wait(known: string, init: RequestInit & { wait?: string } = {}) {
    const { wait: ms = '25s', ...rest } = init
    let isDone = false
    const response = Promise.resolve(
      app.request(`${MEMBERS}?wait=${ms}`, { headers: { 'if-none-match': known }, ...rest }),
    ).then((reply) => {
      isDone = true
      return reply
    })
    await settled()
    return { response, isDone: () => isDone }
  }

  async function pass(ms: number): Promise<void> {
    clock.pass(ms)
    t.mock.timers.tick(ms)
    await settled()
  }

  return { app, scripted, ending, etag, wait, pass }
}

describe('a long poll whose next query is too far away for a timer', () => {
  const topologies = {
    'without sources': { sources: ['none'] },
    'with an interval of 1000h': { interval: '1000h', sources: [{ registry: { store: 'memory' } }] },
  }
  for (const [name, web] of Object.entries(topologies)) {
    it(`sets no timer that fires at once: a topology ${name}`, async (t) => {
      const ending = new AbortController()
      const options = { auth: 'none', loaders: {}, stores: { memory: openMemoryStore }, log: createMemoryLog() }
      const app = buildApp({ ...options, topologies: topologiesOf({ web }), longPoll: ending.signal })
      const headers = { 'if-none-match': (await app.request(MEMBERS)).headers.get('etag') }
      const { mock } = t.mock.method(globalThis, 'setTimeout')
      const waiting = app.request(`${MEMBERS}?wait=25s`, { headers })
      await settled()
      ending.abort()
      assert.equal((await waiting).status, 304)
      assert.deepEqual(
        mock.calls.map(({ arguments: [, ms] }) => ms),
        [25_000, 2 ** 31 - 1],
      )
    })
  }
})

/** Resolves when all pending work that needs no time is done. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) {
    await new Promise((resolve) => {
      setImmediate(resolve)
    })
  }
}

describe('a long poll', () => {
  it('returns when a source changes, because the sources are still queried at their interval', async (t) => {
    const { scripted, etag, wait, pass } = setUp(t)
    const waiting = await wait(await etag())
    const before = scripted.asked()
    await pass(5_000)
    await pass(5_000)
    assert.deepEqual([scripted.asked(), waiting.isDone()], [before + 2, false])
    scripted.say(complete('s@h', 't@h'))
    await pass(5_000)
    const response = await waiting.response
    assert.deepEqual([response.status, response.headers.get('rollcall-age-ms')], [200, '5000'])
    await pass(60_000)
    assert.equal(scripted.asked(), before + 3, 'nobody waits, nobody asks')
  })

  it('returns when a source fails and when it recovers, but not while it keeps failing', async (t) => {
    const { scripted, etag, wait, pass } = setUp(t)
    const healthy = await wait(await etag())
    scripted.say(failing(new AnyCodeError('down', 'The source is down.')))
    await pass(5_000)
    assert.equal(healthy.isDone(), true)
    assert.equal((await (await healthy.response).json()).stale, true)

    const stale = await wait(await etag())
    await pass(5_000)
    assert.equal(stale.isDone(), false)
    scripted.say(complete('s@h'))
    await pass(5_000)
    assert.equal(stale.isDone(), true)
    assert.equal((await (await stale.response).json()).stale, false)
  })

  it('returns 304 after its time, at most 30 s, with the current age', async (t) => {
    const { etag, wait, pass } = setUp(t, { interval: 'never' })
    const known = await etag()
    const [short, long] = [await wait(known, { wait: '2s' }), await wait(known, { wait: '10h' })]
    await pass(2_000)
    const response = await short.response
    assert.deepEqual([response.status, response.headers.get('rollcall-age-ms')], [304, '2000'])
    assert.equal(long.isDone(), false)
    await pass(28_000)
    assert.equal(long.isDone(), true)
    assert.equal((await long.response).status, 304)
  })

  it('returns at once without a revision, with an old one, and if too many callers wait', async (t) => {
    const { app, etag, wait } = setUp(t, { policy: { maxMembers: 2 } })
    assert.equal((await app.request(`${MEMBERS}?wait=25s`)).status, 200)
    const known = await etag()
    assert.equal((await (await wait('W/"old"')).response).status, 200)
    const first = [await wait(known), await wait(known)]
    const third = await (await wait(known)).response
    assert.deepEqual([third.status, third.headers.get('rollcall-wait')], [304, 'no'])
    assert.deepEqual(
      first.map(({ isDone }) => isDone()),
      [false, false],
    )
  })

  it('frees its slot when the caller disconnects, and all return when the host stops', async (t) => {
    const { etag, wait, ending, scripted, pass } = setUp(t, { policy: { maxMembers: 1 } })
    const known = await etag()
    const gone = new AbortController()
    const first = await wait(known, { signal: gone.signal })
    gone.abort()
    assert.equal((await first.response).status, 304)
    const asked = scripted.asked()
    await pass(60_000)
    assert.equal(scripted.asked(), asked, 'nobody is asked for who is gone')
    const second = await wait(await etag())
    assert.equal(second.isDone(), false)
    ending.abort()
    assert.equal((await second.response).status, 304)
    const third = await (await wait(await etag())).response
    assert.equal(third.headers.get('rollcall-wait'), 'no')
  })

  it('is woken together with a thousand others, each of them once', async (t) => {
    const { app, etag, wait } = setUp(t)
    const known = await etag()
    const waiting = await Promise.all(Array.from({ length: 1_000 }, () => wait(known)))
    await app.request(`${MEMBERS}/a@h`, { method: 'PUT', body: '{"id":"1"}' })
    const responses = await Promise.all(waiting.map(({ response }) => response))
    assert.ok(responses.every(({ status }) => status === 200))
    assert.equal(new Set(responses.map(({ headers }) => headers.get('etag'))).size, 1)
  })
})

describe('a server with open long polls', () => {
  const config = parseConfig(
    { auth: 'local', topologies: { web: { sources: [{ registry: { store: 'memory' } }] } } },
    { file: 'test', env: {} },
  )

  /** Sends a request that waits. Returns once the server has received it: the server sends `100 Continue` first. */
  async function waitAt(url: string): Promise<ClientRequest> {
    const known = (await fetch(url + MEMBERS)).headers.get('etag') ?? ''
    const headers = { 'if-none-match': known, expect: '100-continue' }
    const sent = request(`${url}${MEMBERS}?wait=30s`, { headers, agent: false })
    sent.end()
    await once(sent, 'continue')
    return sent
  }

  it('ends them when it closes, and stops without a delay', async () => {
    const { url, close } = await serve({ config, log: createMemoryLog(), port: 0 })
    const sent = await waitAt(url)
    const responded = once(sent, 'response')
    await close()
    // If the request still waited, the server would cut the connection after 5 s without a response.
    const [response] = await responded
    assert.equal(response.statusCode, 304)
  })

  it('ends the wait of a caller that has disconnected', async (t) => {
    const log = createMemoryLog()
    const { url, close } = await serve({ config, log, port: 0 })
    t.after(close)
    const sent = await waitAt(url)
    const refused = once(sent, 'error')
    sent.destroy(new Error('gone'))
    await refused
    const ended = () => log.lines.some(({ message, fields }) => message === 'request' && fields['status'] === 304)
    while (!ended()) await fetch(`${url}/healthz`)
  })
})
