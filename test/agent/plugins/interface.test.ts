// What a plugin can have besides `look` and `watch`, and what its context offers.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as oldestZod from 'zod-oldest/mini'
import { createAgent } from '../../../agent/index.ts'
import { adaptPlugin } from '../../../agent/plugins/adapter.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { currentPlugin } from '../../../agent/plugins/scope.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { up } from '../../../core/model/member.ts'
import { noticesOf } from '../../../core/model/notice.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { createFakeLog, createFakeMesh } from '../../support/fakes.ts'
import { lend } from '../../support/lent-plugin.ts'
import { flooding, serveLoopback } from '../../support/loopback.ts'
import { errorOf, nodesOf } from '../../support/observations.ts'
import { HANG_MS, soon } from '../../support/until.ts'

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2']
const { signal } = new AbortController()
const look = () => [A, B]

function configOf(plugin, options = {}) {
  const raw = { node: A, topologies: { web: { sources: [{ [lend(plugin)]: { name: 'mine', ...options } }] } } }
  return parseConfig(raw, { file: 'rollcall.yaml', env: { PORT: '80' } })
}

async function open(plugin, options = {}, more = {}) {
  const log = createFakeLog()
  const [config] = configOf(plugin, options).topologies.web.sources
  return { log, ...(await openSource(config, { topology: 'web', intervalMs: 5_000, self: A, log, ...more })) }
}

describe("a plugin's leave", () => {
  async function leaveWith(t, plugin) {
    const [log, distribution] = [createFakeLog(), createFakeMesh(A)]
    const agent = createAgent(configOf(plugin, { room: 'web' }), { distribution, log })
    t.after(() => agent.stop())
    assert.deepEqual((await agent.discover()).connected, [B])
    await agent.leave()
    assert.deepEqual(await distribution.list(), [])
    return log
  }

  it('is called when the node leaves, on the plugin and with its options and context', async (t) => {
    const plugin = {
      calls: [],
      look,
      leave({ room }, { self, request }) {
        this.calls.push([room, self, typeof request])
      },
    }
    await leaveWith(t, plugin)
    assert.deepEqual(plugin.calls, [['web', A, 'function']])
  })

  it('is logged if it fails, and the node leaves anyway', async (t) => {
    const { lines } = await leaveWith(t, { look, leave: () => Promise.reject(new Error('no such room')) })
    assert.match(lines.join('\n'), /no such room/)
  })

  it('is called although the plugin has an unhandled error that no lookup has reported yet', async () => {
    let [scope, hasLeft] = [undefined, false]
    const source = await open(() => {
      scope = currentPlugin()
      return { look, leave: () => (hasLeft = true) }
    })
    scope.fail(new Error('a timer failed'))
    await source.leave(signal)
    assert.ok(hasLeft)
  })

  it('is followed by a new instance when the node restarts, or by the old one if the factory fails', async () => {
    let count = 0
    const source = await open(() => {
      const node = `app@10.0.0.${++count}`
      if (count === 3) throw new Error('no pool')
      return { look: () => [node], leave() {} }
    })
    for (let restarts = 0; restarts < 2; restarts++) {
      await source.restart()
      assert.deepEqual(nodesOf(await source.look(signal)), [B])
    }
    assert.match(source.log.lines.join('\n'), /cannot reload/)
  })
})

it("a plugin's periodMs lets its watch be silent for three periods", async () => {
  const [usual, slow] = [await open({ look }), await open({ look, periodMs: 65_000 })]
  assert.equal(slow.silenceMs - usual.silenceMs, 3 * 60_000)
})

it("a plugin's listenMs makes a single lookup take the last result within that time", async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const heard = Promise.withResolvers()
  const plugin = {
    listenMs: ({ heartbeat }) => 2 * heartbeat,
    async *watch(_options, { signal }) {
      yield [A]
      yield [A, B]
      heard.resolve()
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
  }
  const lookup = (await open(plugin, { heartbeat: 50 })).look(signal)
  await Promise.race([heard.promise, lookup])
  t.mock.timers.tick(100)
  assert.deepEqual(nodesOf(await lookup), [A, B])
})

describe('a plugin is refused, with the name of the property, if it has', () => {
  const members = [
    { leave: 'Goodbye' },
    { leave: null },
    { periodMs: '5s' },
    { periodMs: Infinity },
    { periodMs: () => 5 },
    { listenMs: 200 },
    { listenMs: () => 'soon' },
    { listenMs: (socket) => socket.timeout.ms },
  ]
  for (const member of members) {
    const [[name, value]] = Object.entries(member)
    it(`${name}: ${String(value)}`, async () => {
      await assert.rejects(open({ ...member, look }), { code: 'config', message: new RegExp(`plugin's ${name} `) })
    })
  }
})

describe("the request of a plugin's context", () => {
  async function lookUp(t, handle, options = {}, read = (response) => response.json()) {
    const { url } = await serveLoopback(t, handle)
    const given = { timeoutMs: HANG_MS, ...options }
    const source = await open({ look: async (_, { request }) => read(await request(`${url}/nodes?v=7`, given)) })
    return await source.look(signal)
  }

  it('sends a method, headers and a body, and takes any 2xx status', async (t) => {
    const echo = (request, response) => {
      request.pipe(response.writeHead(request.method === 'PUT' && request.headers['x-zone'] === 'a' ? 201 : 400))
    }
    const options = { method: 'PUT', headers: { 'X-Zone': 'a' }, body: JSON.stringify([A]) }
    assert.deepEqual(nodesOf(await lookUp(t, echo, options)), [A])
  })

  it('gives the whole of a long text', async (t) => {
    const nodes = Array.from({ length: 9_000 }, (_, index) => `app${index}@10.0.0.1`)
    const observation = await lookUp(
      t,
      (_, response) => response.end(nodes.join('\n')),
      {},
      ({ text }) => text.split('\n'),
    )
    assert.equal(observation.members.length, nodes.length)
  })

  it("fails with the status, the server's message, the advice and Retry-After, and without token or query", async (t) => {
    const refuse = ({ headers }, response) => {
      response
        .writeHead(429, { 'Retry-After': '20' })
        .end(JSON.stringify({ message: `slow down, ${headers.authorization}` }))
    }
    const options = { headers: { Authorization: 'Bearer xq7Tz91LmPw4' }, advice: { 429: 'Raise interval.' } }
    const { code, message, retryAfterMs } = errorOf(await lookUp(t, refuse, options))
    assert.deepEqual([code, retryAfterMs], ['http_429', 20_000])
    assert.match(message, /\/nodes returned HTTP 429 "?slow down.*Raise interval/)
    assert.doesNotMatch(message, /xq7Tz91LmPw4/)
  })

  it('hides its token in an error of the plugin too, also with a fetch of its own', async (t) => {
    const options = { headers: { Authorization: 'Bearer xq7Tz91LmPw4' }, fetch }
    const echo = ({ headers }, response) => response.end(JSON.stringify([headers.authorization]))
    const { message } = errorOf(await lookUp(t, echo, options, ({ text }) => assert.fail(`unexpected ${text}`)))
    assert.match(message, /unexpected/)
    assert.doesNotMatch(message, /xq7Tz91LmPw4/)
  })

  it('stops reading after 8 MiB, or after maxBytes', async (t) => {
    assert.match(errorOf(await lookUp(t, flooding('['))).message, /exceeds 8388608 bytes/)
    assert.match(errorOf(await lookUp(t, flooding('['), { maxBytes: 100 })).message, /exceeds 100 bytes/)
  })

  it('fails for a body that is not JSON', async (t) => {
    assert.equal(errorOf(await lookUp(t, (_, response) => response.end('<html>'))).code, 'bad_answer')
  })

  it('gives up after 10 s', async (t) => {
    const { url, asked } = await serveLoopback(t, () => undefined)
    const clock = createManualClock()
    const load = async () => adaptPlugin({ look: (_, { request }) => request(url) }, { clock })
    const lookup = (await open({ look }, {}, { load })).look(signal)
    await asked
    await clock.advance(10_000)
    assert.match(errorOf(await soon('the timeout', lookup)).message, /Timed out after 10000 ms/)
  })
})

describe('an error in the code of a plugin', () => {
  const broken = { look: () => [].first.node }

  it("is the plugin's failure if a user wrote it", async () => {
    assert.equal(errorOf(await (await open(broken)).look(signal)).code, 'source_threw')
  })

  it("is rollcall's own if it is built in, and no plugin's scope contains it", async () => {
    const load = async () => adaptPlugin({ look: () => (currentPlugin() === undefined ? broken.look() : []) })
    assert.equal(errorOf(await (await open({ look }, {}, { load })).look(signal)).code, 'internal')
  })

  it('keeps the wait of a RollcallError from another copy of rollcall', async () => {
    const error = Object.assign(new Error('Slow down.'), { name: 'RollcallError', code: 'busy', retryAfterMs: 9_000 })
    const { code, retryAfterMs } = errorOf(await (await open({ look: () => Promise.reject(error) })).look(signal))
    assert.deepEqual([code, retryAfterMs], ['busy', 9_000])
  })
})

describe("a plugin's notices", () => {
  const slow = { kind: 'warning', code: 'slow', message: 'The inventory is slow.' }

  async function observe(fields) {
    const observation = { source: 'mine', at: 1, outcome: 'complete', members: [up(A)], ...fields }
    const source = await open({ look: () => observation })
    return await source.look(signal)
  }

  it('are kept, and give the observation its reason and code', async () => {
    const empty = { kind: 'empty', code: 'no_such_group', message: 'The inventory has no group named web.' }
    const { notices, reason, code } = await observe({ members: [], notices: [empty] })
    assert.deepEqual({ notices, reason, code }, { notices: [empty], reason: empty.message, code: 'no_such_group' })
  })

  it('include its reason, once', async () => {
    const failedPage = { kind: 'partial', message: 'Page 2 failed.' }
    for (const given of [[slow], [failedPage, slow]]) {
      const { notices } = await observe({ outcome: 'partial', reason: failedPage.message, notices: given })
      assert.deepEqual(notices, [failedPage, slow])
    }
  })

  it('do not hide its reason if there are none', async () => {
    const observation = await observe({ reason: slow.message, code: slow.code, notices: [] })
    assert.deepEqual(noticesOf(observation, 1), [slow])
  })

  it('are kept beside the notice of a skipped entry', async () => {
    const { outcome, notices } = await observe({ members: [up(A), 5], notices: [slow] })
    assert.equal(outcome, 'partial')
    assert.deepEqual(
      notices.map(({ kind }) => kind),
      ['warning', 'partial'],
    )
  })

  it('fail the lookup if they are invalid', async () => {
    for (const notices of [['maintenance'], [{ ...slow, kind: 'error' }], 5]) {
      const { code, message } = errorOf(await observe({ notices }))
      assert.equal(code, 'bad_observation')
      assert.match(message, /invalid notices/)
    }
  })
})

it("a plugin's options may be a schema of another version of zod", async () => {
  const plugin = {
    options: oldestZod.object({ port: oldestZod.number() }),
    look: ({ port }) => [`app@10.0.0.${port + 1}`],
  }
  assert.deepEqual(nodesOf(await (await open(plugin, { port: '${PORT}' })).look(signal)), ['app@10.0.0.81'])
  await assert.rejects(open(plugin, { port: 'http' }), { code: 'config', message: /port: expected a number/ })
})

it('a plugin emits an event of sources by logging its type, once', async (t) => {
  const plugin = {
    look(_options, { log, source }) {
      log.warn({ type: 'watch_refused', source }, 'polling instead')
      return [A]
    },
  }
  const agent = createAgent(configOf(plugin), { distribution: createFakeMesh(A), log: createFakeLog() })
  t.after(() => agent.stop())
  const sources = []
  agent.on('watch_refused', ({ source }) => sources.push(source))
  await agent.discover()
  assert.deepEqual(sources, ['mine'])
})
