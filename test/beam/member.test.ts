import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { dial } from '../../beam/dial.ts'
import { atom, binary, isAtom, type Term, tuple } from '../../beam/etf/term.ts'
import { startMember } from '../../beam/member.ts'
import { encodeName, flagsOf } from '../../beam/handshake-message.ts'
import { createNode } from '../../beam/node.ts'
import { call } from '../../beam/rpc.ts'
import { createRpcServer } from '../../beam/rpc-server.ts'
import { createFrameReader } from '../../beam/socket.ts'
import { withoutTls } from '../support/tls-servers.ts'
import { makeCertificates } from '../support/certificates.ts'
import { freePort } from '../support/free-ports.ts'
import { frame, startFake } from '../support/fake-node.ts'
import { createFakeLog } from '../support/fakes.ts'
import { isFull } from '../support/suites.ts'
import { soon } from '../support/until.ts'
import { cluster, cookie, link, two } from './members.ts'

test('members find each other by name only, and ping in both directions over one connection', async (t) => {
  const [a, b] = await two(t)
  assert.equal(await a.ping(b.name), true)
  await link(b, a.name, true)
  assert.equal(await b.ping(a.name), true)
  assert.deepEqual([a.nodes(), b.nodes()], [[b.name], [a.name]])
  assert.equal(await a.ping('nobody@127.0.0.3'), false)
})

test('a call of an unknown function ends with `undef`, in the form that its kind of caller reads', async () => {
  const server = createRpcServer()
  const called = { module: 'math', name: 'add', args: [1] }
  const place = [tuple(atom('math'), atom('add'), [1], [])]
  assert.deepEqual(await server.run(called), tuple(atom('undef'), place))
  const reference = atom('reference')
  assert.deepEqual(await server.run({ ...called, reference }), tuple(reference, atom('error'), atom('undef'), place))
})

test('a member presents a new certificate as soon as the files have it', { skip: withoutTls }, async (t) => {
  const top = await mkdtemp(join(tmpdir(), 'rollcall-member-tls-'))
  t.after(() => rm(top, { recursive: true }))
  const certificatesIn = async (name: string) => {
    await mkdir(join(top, name))
    return makeCertificates(join(top, name)).tls
  }
  const [before, renewed] = [await certificatesIn('before'), await certificatesIn('renewed')]
  const start = cluster(t)
  const server = await start('a@127.0.0.1', { tls: before })
  const [old, other] = [
    await start('b@127.0.0.2', { tls: { ...before } }),
    await start('c@127.0.0.3', { tls: renewed }),
  ]
  await old.connect(server.name)
  await assert.rejects(other.connect(server.name))
  for (const file of ['ca', 'cert', 'key'] as const) await copyFile(renewed[file], before[file])
  await other.connect(server.name)
  assert.deepEqual(server.nodes().toSorted(), [old.name, other.name])
})

test('allow restricts incoming connections by name, and does not restrict outgoing ones', async (t) => {
  const start = cluster(t)
  const [a, b, c] = [
    await start('a@127.0.0.1', { allow: ['shop-*@127.0.0.*', 'b@127.0.0.2'] }),
    await start('b@127.0.0.2'),
    await start('c@127.0.0.3'),
  ]
  const shop = await start('shop-1@127.0.0.4')
  await b.connect(a.name)
  await shop.connect(a.name)
  await assert.rejects(c.connect(a.name), { code: 'not_allowed', message: /not_allowed/ })
  await link(a, shop.name, true)
  assert.deepEqual(a.nodes().toSorted(), [b.name, shop.name])
  await a.connect(c.name)
  assert.equal(await c.ping(a.name), true, 'over the link that a made')
})

test('both sides notice the end of a connection, and the next message opens a new one', async (t) => {
  const [a, b] = await two(t)
  await a.connect(b.name)
  await link(b, a.name, true)
  const gone = link(b, a.name, false)
  a.disconnect(b.name)
  await gone
  assert.deepEqual([a.nodes(), b.nodes()], [[], []])
  assert.equal(await b.ping(a.name), true)
})

test('other nodes can call exposed functions only, and by default only erlang:nodes(connected)', async (t) => {
  const [a, b] = await two(t)
  const undefinedThere = { code: 'rpc_failed', message: /undef/ }
  assert.deepEqual(await a.rpc(b.name, 'erlang', 'nodes', [atom('connected')]), [atom(a.name)])
  await assert.rejects(a.rpc(b.name, 'erlang', 'nodes', [atom('known')]), {
    message: /only erlang:nodes\(connected\)/,
  })
  await assert.rejects(a.rpc(b.name, 'erlang', 'node', []), undefinedThere)
  await assert.rejects(a.rpc(b.name, 'math', 'add', [1, 2]), undefinedThere)
  const hide = b.expose({
    math: {
      add: (x, y) => Number(x) + Number(y),
      later: async (x) => [x ?? 0],
      nothing: () => undefined,
      fail: () => {
        throw new Error('out of numbers')
      },
      text: () => 'no term' as unknown as Term,
      odd: () => {
        throw Object.create(null)
      },
    },
  })
  assert.equal(await a.rpc(b.name, 'math', 'add', [1, 2]), 3)
  assert.deepEqual(await a.rpc(b.name, 'math', 'later', [7]), [7])
  assert.deepEqual(await a.rpc(b.name, 'math', 'nothing', []), atom('ok'))
  await assert.rejects(a.rpc(b.name, 'math', 'fail', []), { code: 'rpc_failed', message: /out of numbers/ })
  await assert.rejects(a.rpc(b.name, 'math', 'text', []), { code: 'rpc_failed', message: /expected a term/ })
  await assert.rejects(a.rpc(b.name, 'math', 'odd', []), { code: 'rpc_failed', message: /Object: null prototype/ })
  await assert.rejects(a.rpc(b.name, 'math', 'toString', []), undefinedThere)
  await assert.rejects(a.rpc(b.name, 'math', 'constructor', []), undefinedThere)
  assert.equal(await b.rpc(b.name, 'math', 'add', [1, 2]), 3, 'a node calls itself, too')
  hide()
  await assert.rejects(a.rpc(b.name, 'math', 'add', [1, 2]), undefinedThere)
})

test('a registered name receives calls, casts and messages in the order in which they were sent', async (t) => {
  const [a, b] = await two(t)
  const got: Term[] = []
  const counter = { node: b.name, name: 'counter' }
  await assert.rejects(a.call(counter, 1), { code: 'call_failed', message: /counter at b@127.0.0.2.*noproc/ })
  const release = b.register('counter', {
    call: (request, caller) => {
      assert.equal(caller.node, a.name)
      return tuple(atom('got'), [...got, request])
    },
    cast: (request) => got.push(request),
    info: (message) => got.push(message),
  })
  await a.cast(counter, 1)
  await a.send(counter, binary('two'))
  assert.deepEqual(await a.call(counter, 3), tuple(atom('got'), [1, new Uint8Array(binary('two')), 3]))
  assert.throws(() => b.register('counter', {}), { code: 'name_taken', message: /counter/ })
  release()
  await assert.rejects(a.call(counter, 1), { code: 'call_failed', message: /noproc/ })
  b.register('counter', {})()
})

test('a handler that throws, accepts no calls or never answers affects only that call', async (t) => {
  const start = cluster(t)
  const errors: unknown[] = []
  const seen = Promise.withResolvers<void>()
  const log = { ...createFakeLog(), error: (fields: object) => void (errors.push(fields) === 2 && seen.resolve()) }
  const [a, b] = [await start('a@127.0.0.1'), await start('b@127.0.0.2', { log })]
  const bad = (): never => {
    throw new Error('sick')
  }
  b.register('sick', { call: bad, cast: bad, info: bad })
  b.register('no_handler', {})
  b.register('slow', { call: () => new Promise<Term>(() => undefined) })
  await assert.rejects(a.call({ node: b.name, name: 'sick' }, 1), { code: 'call_failed', message: /sick/ })
  await assert.rejects(a.call({ node: b.name, name: 'no_handler' }, 1), {
    code: 'call_failed',
    message: /no call handler/,
  })
  await assert.rejects(a.call({ node: b.name, name: 'slow' }, 1, { timeoutMs: 20 }), { code: 'rpc_timeout' })
  b.register('late', { call: (request) => setTimeout(20, request) })
  assert.equal(await a.call({ node: b.name, name: 'late' }, 5, { timeoutMs: Infinity }), 5)
  const stop = new AbortController()
  const stopped = a.call({ node: b.name, name: 'slow' }, 1, { signal: stop.signal })
  stop.abort(new Error('enough'))
  await assert.rejects(stopped, /enough/)
  await a.cast({ node: b.name, name: 'sick' }, 1)
  await a.send({ node: b.name, name: 'sick' }, 1)
  await soon('all errors', seen.promise)
  assert.equal(errors.length, 2)
  assert.equal(await a.ping(b.name), true)
})

test('a monitor is notified once why a process is gone: it ended, never existed, or its node is unreachable', async (t) => {
  const [a, b] = await two(t)
  const reasonOf = (target: { node: string; name: string }) =>
    soon('an exit reason', new Promise<Term>((resolve) => a.monitor(target, (reason) => resolve(reason))))
  assert.deepEqual(await reasonOf({ node: b.name, name: 'job' }), atom('noproc'))
  const release = b.register('job', {})
  const ended = reasonOf({ node: b.name, name: 'job' })
  await a.ping(b.name) // behind the monitor on the same link
  release()
  assert.deepEqual(await ended, atom('normal'))
  b.register('job', {})
  const lost = reasonOf({ node: b.name, name: 'job' })
  const kept = a.monitor({ node: b.name, name: 'job' }, () => assert.fail('the monitor was taken back'))
  await a.ping(b.name)
  kept()
  b.disconnect(a.name)
  assert.deepEqual(await lost, atom('noconnection'))
  await b.stop()
  assert.deepEqual(await reasonOf({ node: b.name, name: 'job' }), atom('noconnection'))
})

test('simultaneous dials always end in one connection that both sides use', async (t) => {
  const [a, b] = await two(t)
  for (let round = 0; round < (isFull ? 200 : 40); round++) {
    await Promise.all([a.connect(b.name), b.connect(a.name)])
    await Promise.all([link(a, b.name, true), link(b, a.name, true)])
    assert.deepEqual(await Promise.all([a.ping(b.name), b.ping(a.name)]), [true, true], `round ${round}`)
    assert.deepEqual([a.nodes(), b.nodes()], [[b.name], [a.name]], `round ${round}`)
    const gone = link(b, a.name, false)
    a.disconnect(b.name)
    await gone
  }
})

test('ten members that dial each other at once become one mesh with one connection for each pair', async (t) => {
  const start = cluster(t)
  const nodes = await Promise.all(Array.from({ length: 10 }, (_, index) => start(`n${index}@127.0.1.${index + 1}`)))
  const downs: string[] = []
  for (const node of nodes) node.onLink(({ node: peer, up }) => void (up || downs.push(`${node.name} lost ${peer}`)))
  const pairs = nodes.flatMap((node) => nodes.filter((peer) => peer !== node).map(({ name }) => [node, name] as const))
  await Promise.all(pairs.map(([node, peer]) => node.connect(peer)))
  await Promise.all(pairs.map(([node, peer]) => link(node, peer, true)))
  assert.deepEqual(downs, [])
  assert.deepEqual(new Set(nodes.map((node) => node.nodes().length)), new Set([9]))
})

test('onLink says why a connection has ended', async (t) => {
  const [a, b] = await two(t)
  await a.connect(b.name)
  const changed = new Promise((resolve) => a.onLink(resolve))
  a.disconnect(b.name)
  assert.deepEqual(await soon('the change', changed), { node: b.name, up: false, reason: 'disconnect' })
})

test('a member learns the creation of a peer without connecting to it', async (t) => {
  const [a, b] = await two(t)
  assert.equal(await a.creationOf(b.name), b.creation)
  assert.deepEqual([a.nodes(), b.nodes()], [[], []])
  await b.stop()
  assert.equal(await a.creationOf(b.name), undefined)
})

test('a restarted member replaces the old connection under its name', async (t) => {
  const start = cluster(t)
  const [a, b] = [await start('a@127.0.0.1'), await start('b@127.0.0.2')]
  await a.connect(b.name)
  await b.stop()
  const again = await start('b@127.0.0.2')
  await again.connect(a.name)
  assert.equal(await a.ping(again.name), true)
  assert.deepEqual(a.nodes(), [again.name])
})

test('a member that has left refuses incoming dials until it dials a node itself', async (t) => {
  const start = cluster(t)
  const [a, b, c] = [await start('a@127.0.0.1'), await start('b@127.0.0.2'), await start('c@127.0.0.3')]
  await Promise.all([b.connect(a.name), c.connect(a.name)])
  await Promise.all([link(a, b.name, true), link(a, c.name, true)])
  a.leave()
  await Promise.all([link(b, a.name, false), link(c, a.name, false)])
  await assert.rejects(b.connect(a.name), { code: 'not_allowed', message: /not_allowed/ })
  assert.deepEqual(a.nodes(), [])
  await a.connect(b.name)
  await c.connect(a.name)
  assert.deepEqual(a.nodes(), [b.name, c.name])
})

for (const ending of ['leave', 'disconnect', 'stop']) {
  test(`a message that waits behind a large one still arrives after ${ending}`, async (t) => {
    const [a, b] = await two(t)
    const last = Promise.withResolvers<void>()
    b.register('inbox', { info: (message) => isAtom(message, 'last') && last.resolve() })
    await a.connect(b.name)
    const inbox = { node: b.name, name: 'inbox' }
    const sent = [a.send(inbox, new Uint8Array(2 * 1024 * 1024)), a.send(inbox, atom('last'))]
    await a[ending](b.name)
    await soon('the last message', Promise.all([...sent, last.promise]))
  })
}

test('a member that leaves ends its own dials', async (t) => {
  const member = await cluster(t)('a@127.0.0.1')
  const heard = Promise.withResolvers<void>()
  const fake = await startFake((socket) => socket.once('data', () => heard.resolve()))
  t.after(fake.close)
  const dialling = member.connect('b@127.0.0.2', { address: { host: '127.0.0.1', port: fake.port } })
  await soon('the name of the dialler', heard.promise)
  member.leave()
  await assert.rejects(dialling, { code: 'aborted', message: /has left/ })
  await fake.dropped
})

test('a peer that has lost its side of the connection gets a new one', async (t) => {
  const a = await cluster(t)('a@127.0.0.1')
  const peer = createNode('b@127.0.0.2')
  const first = await dial(a.name, { self: peer, cookie, port: a.port })
  const second = await dial(a.name, { self: peer, cookie, port: a.port })
  assert.deepEqual([first.replaced, second.replaced], [false, true])
  if (!first.closed.aborted) await soon('the end of the old connection', once(first.closed, 'abort'))
  assert.deepEqual(a.nodes(), [peer.name])
  assert.deepEqual(await call(second, 'nobody', 'knows', []).catch(({ code }: { code: string }) => code), 'rpc_failed')
  second.close()
})

for (const [name, status] of [
  ['aaa@127.0.0.2', 'nok'],
  ['zzz@127.0.0.2', 'ok_simultaneous'],
] as const) {
  test(`${name} that dials while it is dialled gets ${status}, as in OTP`, async (t) => {
    const member = await cluster(t)('m@127.0.0.1')
    const heard = Promise.withResolvers<void>()
    // The server accepts the connection and reads the name, but does not answer yet.
    const fake = await startFake((socket) => socket.once('data', () => heard.resolve()))
    t.after(fake.close)
    const dialling = member.connect(name, { address: { host: '127.0.0.1', port: fake.port } })
    await soon('the name of the dialler', heard.promise)
    const socket = connect({ host: '127.0.0.1', port: member.port })
    t.after(() => socket.destroy())
    socket.write(frame(2, encodeName({ flags: flagsOf({ hidden: true }), creation: 77, name })))
    const body = await createFrameReader(socket).next(2, 100)
    assert.equal(body?.toString('latin1'), `s${status}`)
    await member.stop()
    await assert.rejects(dialling)
  })
}

test('a peer without the features that OTP 25 requires is refused', async (t) => {
  const member = await cluster(t)('m@127.0.0.1')
  const socket = connect({ host: '127.0.0.1', port: member.port })
  t.after(() => socket.destroy())
  socket.write(frame(2, encodeName({ flags: 0x4n, creation: 77, name: 'old@127.0.0.2' })))
  assert.equal((await createFrameReader(socket).next(2, 100))?.toString('latin1'), 'snot_allowed')
})

test('another cookie, another name and its own name are refused with advice', async (t) => {
  const start = cluster(t)
  const [a, other] = [await start('a@127.0.0.1'), await start('b@127.0.0.2', { cookie: 'other' })]
  await assert.rejects(a.connect(other.name), { code: 'cookie_rejected', message: /same cookie/ })
  await assert.rejects(other.connect(a.name), { code: 'cookie_rejected' })
  await assert.rejects(a.connect('c@127.0.0.2'), { code: 'wrong_node', message: /b@127.0.0.2/ })
  await assert.rejects(a.connect(a.name), { code: 'own_name' })
  const closed = /c@127\.0\.0\.9.*ECONNREFUSED.*firewall/
  await assert.rejects(a.connect('c@127.0.0.9'), { code: 'port_unreachable', message: closed })
  const twin = startMember({ name: 'a@127.0.0.1', cookie, port: a.port })
  await assert.rejects(twin, { code: 'listen_failed', message: /a@127.0.0.1.*EADDRINUSE.*port is free/ })
  const elsewhere = startMember({ name: 'a@192.0.2.1', cookie, port: a.port })
  await assert.rejects(elsewhere, { code: 'listen_failed', message: /set listen/ })
})

test('a member is found at the address that its source gives, whatever its name', async (t) => {
  const start = cluster(t)
  const [a, b] = [await start('a@127.0.0.1'), await start('b@db.internal.example', { listen: '127.0.0.2' })]
  await a.connect(b.name, { address: { host: '127.0.0.2', port: b.port } })
  assert.deepEqual(a.nodes(), [b.name])
})

test('IPv6 members connect to each other', async (t) => {
  const epmd = { port: await freePort(), addresses: ['::1'] }
  const [a, b] = [
    await startMember({ name: 'a@::1', cookie, epmd }),
    await startMember({ name: 'b@::1', cookie, epmd }),
  ]
  t.after(() => Promise.all([a.stop(), b.stop()]))
  assert.equal(await a.ping(b.name), true)
  assert.equal(a.servesEpmd, true)
})
