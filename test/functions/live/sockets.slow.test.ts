import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { messageOf, splitMessage } from '../../../core/protocol/live.ts'
import { createSockets } from '../../../functions/live/sockets.ts'
import { metrics } from '../../../functions/api/metrics.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { authFor } from '../../support/serve-process.ts'
import { MEMBERS, refusal, setUp } from '../registry/registry-app.ts'

const [ALL] = authFor('all').map((entry) => ({ ...entry, topologies: '*', nodes: '*' }))
const limited = (name, limits) => ({ ...ALL, ...authFor(name)[0], ...limits })
const AUTH = [
  ALL,
  limited('reader', { verbs: ['read'] }),
  limited('writer', { verbs: ['register'] }),
  limited('other', { nodes: 'other@*' }),
]
const headersOf = (token) => ({ Authorization: `Bearer ${token}`, Prefer: 'return=representation' })

function openFunction({ pushesPerSecond } = {}) {
  const clock = createManualClock()
  const sockets = createSockets((request, bindings) => app.fetch(request, bindings), clock, pushesPerSecond)
  const { app, put, log } = setUp({ sockets, auth: AUTH, now: clock.now, routes: { '/metrics': metrics } })

  async function connect({ id = '1', headers = headersOf('all') } = {}) {
    const socket = { messages: [], isClosed: false, renew, receive: (message) => sockets.receive(socket, message) }
    socket.send = (message) => socket.messages.push(splitMessage(message))
    socket.close = () => (socket.isClosed = true)
    const acceptSocket = (use) => new Response(use(socket))
    socket.response = await app.request(`${MEMBERS}/a@h/live?id=${id}`, { headers }, { acceptSocket })
    return socket

    async function renew(head = {}, body = '{"id":"1"}') {
      const { ticket } = socket.messages.findLast((each) => each.head.ticket).head
      await socket.receive(messageOf({ ticket, headers, ...head }, body))
      return socket.messages.at(-1).head.status
    }
  }

  return { app, put, clock, log, sockets, connect, change: (id) => put('b@h', { id }, headersOf('all')) }
}

describe('the upgrade', () => {
  it('needs a token that may read, and register this node', async () => {
    const { connect, sockets } = openFunction()
    const refusals = {
      unknown: 'unauthenticated',
      reader: 'verb_forbidden',
      writer: 'verb_forbidden',
      other: 'node_forbidden',
    }
    for (const [token, code] of Object.entries(refusals)) {
      const { response } = await connect({ headers: headersOf(token) })
      assert.equal((await refusal(response))[1], code)
    }
    assert.equal(sockets.count('web'), 0)
  })

  it('needs a header that no web page can send', async () => {
    const { response } = await openFunction().connect({ headers: { Authorization: 'Bearer all' } })
    assert.deepEqual(await refusal(response), [404, 'not_found'])
  })

  it('replaces the earlier socket of the same process', async () => {
    const { connect, app } = openFunction()
    const all = [await connect(), await connect(), await connect({ id: '2' })]
    assert.deepEqual(
      all.map(({ isClosed }) => isClosed),
      [true, false, false],
    )
    const text = await (await app.request('/metrics', { headers: headersOf('all') })).text()
    assert.match(text, /^rollcall_function_sockets{topology="web"} 2$/m)
  })

  it('is refused beyond 20,000 sockets', async () => {
    const { connect, sockets } = openFunction()
    for (let id = 2; id <= 20_000; id++) {
      sockets.restore({ send() {} }, { topology: 'web', node: 'b@h', id, serial: id, until: Infinity })
    }
    assert.equal((await connect()).response.status, 200)
    assert.deepEqual(await refusal((await connect({ id: '2' })).response), [429, 'too_many_requests'])
  })
})

describe('a socket', () => {
  it('is closed after a renewal that HTTP would refuse, and gets the same error', async () => {
    const { connect } = openFunction()
    const large = JSON.stringify({ id: '1', padding: 'x'.repeat(4_096) })
    const renewals = [
      [401, { headers: headersOf('unknown') }],
      [403, { headers: headersOf('other') }],
      [413, {}, large],
      // The limit counts bytes.
      [413, {}, JSON.stringify({ id: '1', padding: 'é'.repeat(2_048) })],
      [415, { headers: { ...headersOf('all'), 'Content-Type': 'text/html' } }],
      [400, { headers: { ...headersOf('all'), 'Content-Encoding': 'gzip' } }],
      [400, {}, 'rubbish'],
      // This token may renew, but must get no changes.
      [200, { headers: headersOf('writer') }],
    ]
    for (const [status, ...renewal] of renewals) {
      const socket = await connect()
      assert.deepEqual([await socket.renew(...renewal), socket.isClosed], [status, true])
    }
  })

  it('gets the same response to a renewal as HTTP', async () => {
    const { connect, put } = openFunction()
    const socket = await connect()
    const headers = { ...headersOf('all'), 'X-Request-Id': 'same' }
    await socket.renew({ headers })
    const { head, body } = socket.messages.at(-1)
    const response = await put('a@h', { id: '1' }, headers)
    assert.deepEqual([[...new Headers(head.headers)], body], [[...response.headers], await response.text()])
  })

  it('gets the response of a host that refuses a renewal before any route', async () => {
    const sockets = createSockets(() => new Response('no config', { status: 503 }))
    const messages = []
    const socket = { send: (message) => messages.push(splitMessage(message)), close: () => messages.push('closed') }
    sockets.open(socket, { topology: 'web', node: 'a@h', id: '1', baseUrl: 'http://localhost/' }, { changes: '' })
    await sockets.receive(socket, messageOf(messages[0].head))
    assert.deepEqual([messages[1].head.status, messages[1].body, messages[2]], [503, 'no config', 'closed'])
  })

  it("counts toward its token's rate limit", async () => {
    const socket = await openFunction().connect()
    let renewals = 0
    while ((await socket.renew()) === 200) renewals += socket.messages.splice(0, socket.messages.length - 1).length
    assert.deepEqual([renewals, socket.messages.at(-1).head.status], [9_999, 429])
  })

  it('is closed after a message that is not expected', async () => {
    const { connect } = openFunction()
    for (const message of [
      '',
      'hello',
      'null\n',
      '7\n',
      '{"revision":7}\n',
      '{"ticket":"wrong"}\n{}',
      new Uint8Array(9),
    ]) {
      const socket = await connect()
      await socket.receive(message)
      assert.ok(socket.isClosed, String(message))
    }
    const socket = await connect()
    assert.deepEqual([await socket.renew({ headers: { 'a b': 1 } }), socket.isClosed], [undefined, true])
  })

  it('takes a message of 64 KiB, and is closed after a longer one', async () => {
    const socket = await openFunction().connect()
    const renew = (length) => socket.receive(messageOf({ revision: 'x' }).padEnd(length))
    await renew(65_536)
    assert.equal(socket.isClosed, false)
    const other = await openFunction().connect()
    await other.receive(messageOf({ revision: 'x' }).padEnd(65_537))
    assert.equal(other.isClosed, true)
  })

  it('is closed if it confirms more than it was sent', async () => {
    const socket = await openFunction().connect()
    const states = []
    for (const revision of 'ab') states.push(await socket.receive(messageOf({ revision })).then(() => socket.isClosed))
    assert.deepEqual(states, [false, true])
  })

  it('is closed if it renews without having read the last response', async () => {
    const socket = await openFunction().connect()
    const { ticket } = socket.messages[0].head
    assert.equal(await socket.renew({ ticket }), 200)
    await socket.renew({ ticket })
    assert.deepEqual([socket.messages.length, socket.isClosed], [2, true])
  })

  it('shows its token in the log once a minute, so that a rotation does not miss it', async () => {
    const { connect, clock, log } = openFunction()
    const socket = await connect()
    for (let count = 0; count < 18; count++) await Promise.all([socket.renew(), clock.advance(10_000)])
    const lines = log.lines.filter(({ level, message }) => level === 'info' && message === 'request')
    assert.deepEqual(
      lines.map(({ fields }) => fields.token),
      ['all', 'all', 'all'],
    )
  })

  it('gets only what has changed since it was opened', async () => {
    const { connect, clock, change, put } = openFunction()
    await put('c@h', { id: '1' }, headersOf('all'))
    const socket = await connect()
    await change('1')
    await clock.advance(10)
    assert.deepEqual(JSON.parse(socket.messages[1].body).members, [{ node: 'b@h', status: 'up', id: '1' }])
  })

  it('gets changes for one ttl after its last renewal', async () => {
    const { connect, clock, change } = openFunction()
    const socket = await connect()
    for (const [ms, expected] of [
      [29_000, [2, false]],
      [1_001, [2, true]],
    ]) {
      await clock.advance(ms)
      await change(String(ms))
      await clock.advance(10)
      assert.deepEqual([socket.messages.length, socket.isClosed], expected)
    }
  })

  for (const [pushesPerSecond, pauseMs] of [
    [undefined, 50],
    [20_000, 5],
  ]) {
    it(`among 100 gets a second change after ${pauseMs} ms, at ${pushesPerSecond ?? 'the default'} pushes a second`, async () => {
      const { connect, clock, change } = openFunction({ pushesPerSecond })
      const [socket] = await Promise.all(Array.from({ length: 100 }, (_, id) => connect({ id })))
      await change('1')
      await clock.advance(1)
      await change('2')
      await clock.advance(pauseMs - 1)
      assert.equal(socket.messages.length, 2)
      await clock.advance(1)
      assert.equal(socket.messages.length, 3)
    })
  }

  it('that fails in send does not keep the change from the others', async () => {
    const { connect, clock, change } = openFunction()
    const [broken, working] = [await connect(), await connect({ id: '2' })]
    broken.send = () => assert.fail('closed')
    await change('1')
    await clock.advance(10)
    assert.deepEqual([broken.isClosed, working.messages.length], [true, 2])
  })
})

describe('a failing check', () => {
  const address = { host: '10.0.0.2', port: 3000 }

  /** The socket belongs to a service whose check fails. `renew` is for another service. */
  async function start() {
    const { connect, clock, put } = openFunction()
    // The list is complete after one TTL.
    for (let round = 0; round < 4; round++) {
      await clock.advance(10_000)
      await put('a@h', { id: '1', status: 'failing' }, headersOf('all'))
    }
    const socket = await connect()
    const pushed = () => JSON.parse(socket.messages.at(-1).body)
    const confirm = () => socket.receive(messageOf({ revision: pushed().revision }))

    async function renew(fields) {
      const response = await put('b@h', { id: '1', address, ...fields }, headersOf('all'))
      await clock.advance(10)
      return await response.json()
    }

    const isDrained = async (fields = {}) => (await renew({ status: 'leaving', draining: true, ...fields })).drained
    return { renew, pushed, confirm, isDrained }
  }

  it('is pushed at once, and so is its end', async () => {
    const { renew, pushed } = await start()
    await renew({})
    await renew({ status: 'failing' })
    assert.deepEqual(pushed().members, [{ node: 'b@h', status: 'leaving', failing: true, id: '1', address }])
    await renew({})
    assert.deepEqual(pushed().members, [{ node: 'b@h', status: 'up', id: '1', address }])
  })

  it('does not spare a drain its confirmation, whether the caller fails or the service that drains', async () => {
    const { renew, confirm, isDrained } = await start()
    await renew({ status: 'failing' })
    await confirm()
    assert.equal(await isDrained(), false)
    await confirm()
    assert.equal(await isDrained(), true)
  })

  it('of the remaining worker makes a drain wait until the callers know of it', async () => {
    const { renew, confirm, isDrained } = await start()
    await renew({ workerGroup: 'b' })
    await renew({ workerGroup: 'b', id: '2', status: 'failing' })
    await confirm()
    assert.equal(await isDrained({ workerGroup: 'b' }), false)
    await confirm()
    assert.equal(await isDrained({ workerGroup: 'b' }), true)
  })
})
