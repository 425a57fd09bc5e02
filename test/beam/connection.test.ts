import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import type { Connection } from '../../beam/connection.ts'
import { decodeFrom, encode } from '../../beam/etf/codec.ts'
import { atom, isTuple, type Pid, type Ref, type Term, tuple } from '../../beam/etf/term.ts'
import { dial } from '../../beam/dial.ts'
import { createNode } from '../../beam/node.ts'
import { type Signal } from '../../beam/channel.ts'
import { call, evaluateLinked } from '../../beam/rpc.ts'
import { acceptAs, frame, startFake } from '../support/fake-node.ts'
import { soon } from '../support/until.ts'

const PEER = 'b@127.0.0.1'
const self = createNode('js@127.0.0.1')
const theirs: Pid = { type: 'pid', node: PEER, id: 9, serial: 0, creation: 77 }
const nobody: Pid = { type: 'pid', node: self.name, id: 99_999_999, serial: 0, creation: self.creation }
const ref: Ref = { type: 'ref', node: PEER, creation: 77, words: [1, 2, 3] }

function message(control: Term, payload?: Term): Buffer {
  const parts = [Buffer.from([112]), encode(control), ...(payload === undefined ? [] : [encode(payload)])]
  return frame(4, Buffer.concat(parts))
}

async function connected(
  t: TestContext,
  { flags, ...options }: { flags?: bigint; tickTimeMs?: number; maxFrameBytes?: number } = {},
) {
  const got: Term[][] = []
  let wake = () => {}
  const { promise, resolve } = Promise.withResolvers<Socket>()
  let handshake = 2
  const read = (body: Buffer) => {
    if (handshake-- > 0) return
    if (body.length === 0) got.push([])
    else {
      const control = decodeFrom(body, 1)
      const payload = control.next < body.length ? [decodeFrom(body, control.next).term] : []
      got.push([control.term, ...payload])
    }
    wake()
  }
  const fake = await startFake(acceptAs(PEER, 'secret', resolve, { flags, read }))
  t.after(fake.close)
  const connection = await dial(PEER, { self, cookie: 'secret', port: fake.port, ...options })
  t.after(() => connection.close())
  const socket = await promise
  /** The next control message and payload that the peer gets. A tick is an empty list. */
  async function next(): Promise<Term[]> {
    while (got.length === 0) await soon('a message', new Promise<void>((resolve) => (wake = resolve)))
    return got.shift() ?? []
  }
  return {
    connection,
    /** The peer's end. */
    socket,
    dropped: fake.dropped,
    next,
    /** Has the peer send an unlink, and asserts that its acknowledgement is the next message. So all earlier ones were handled without a response. */
    roundTrip: async () => {
      socket.write(message(tuple(35, 1, theirs, nobody)))
      assert.deepEqual(await next(), [tuple(36, 1, nobody, theirs)])
    },
  }
}

async function endOf(connection: Connection): Promise<unknown> {
  if (!connection.closed.aborted) await soon('the end of the connection', once(connection.closed, 'abort'))
  return connection.closed.reason
}

test('a message reaches its mailbox, whether it arrives whole, in parts or with others', async (t) => {
  const { connection, socket } = await connected(t)
  const got: Signal[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  const mailbox = connection.open((signal) => {
    got.push(signal)
    if (got.length === 4) resolve()
  })
  const bytes = message(tuple(22, theirs, mailbox.pid), atom('hello'))
  for (const byte of bytes) socket.write(Buffer.from([byte]))
  socket.write(Buffer.concat([bytes, message(tuple(2, atom(''), mailbox.pid), 7), frame(4, Buffer.alloc(0)), bytes]))
  await promise
  assert.deepEqual(
    got.map((signal) => signal.type === 'message' && signal.term),
    [atom('hello'), atom('hello'), 7, atom('hello')],
  )
})

test('data that was sent just before this node closes the connection still arrives in order', async (t) => {
  const { connection, next, dropped } = await connected(t)
  connection.send([2, atom(''), theirs], 1)
  connection.send([2, atom(''), theirs], 2)
  connection.close()
  assert.deepEqual(
    [await next(), await next()],
    [1, 2].map((sent) => [tuple(2, atom(''), theirs), sent]),
  )
  await dropped
})

test('messages to an unknown process, another creation or a closed mailbox are dropped', async (t) => {
  const { connection, socket, roundTrip } = await connected(t)
  const mailbox = connection.open(() => assert.fail('it was closed'))
  mailbox.close()
  socket.write(message(tuple(22, theirs, nobody), 1))
  socket.write(message(tuple(22, theirs, mailbox.pid), 1))
  socket.write(message(tuple(22, theirs, { ...mailbox.pid, creation: 5 }), 1))
  socket.write(message(tuple(6, theirs, atom(''), atom('rex')), tuple(theirs, atom('features_request'))))
  await roundTrip()
})

test('a monitor, a link and a spawn without a target get the same responses as from a real node', async (t) => {
  const { socket, next } = await connected(t)
  socket.write(message(tuple(19, theirs, atom('logger'), ref)))
  assert.deepEqual(await next(), [tuple(28, atom('logger'), theirs, ref), atom('noproc')])
  socket.write(message(tuple(19, theirs, nobody, ref)))
  assert.deepEqual(await next(), [tuple(28, nobody, theirs, ref), atom('noproc')])
  socket.write(message(tuple(1, theirs, nobody)))
  assert.deepEqual(await next(), [tuple(24, nobody, theirs), atom('noproc')])
  const start = tuple(atom('erpc'), atom('execute_call'), 4)
  socket.write(message(tuple(29, ref, theirs, theirs, start, [atom('monitor')]), []))
  assert.deepEqual(await next(), [tuple(31, ref, theirs, 0, atom('notsup'))])
})

test('a process that monitors a mailbox is notified of its end, unless it has stopped monitoring', async (t) => {
  const { connection, socket, next, roundTrip } = await connected(t)
  const [kept, other] = [connection.open(() => {}), connection.open(() => {})]
  socket.write(message(tuple(19, theirs, other.pid, ref)))
  socket.write(message(tuple(20, theirs, other.pid, ref)))
  socket.write(message(tuple(19, theirs, kept.pid, ref)))
  await roundTrip()
  other.close()
  kept.close()
  assert.deepEqual(await next(), [tuple(28, kept.pid, theirs, ref), atom('normal')])
})

test('a process that is linked to two mailboxes is notified of the end of each, and each mailbox of the end of the connection', async (t) => {
  const { connection, socket, next, roundTrip } = await connected(t)
  const ends: string[] = []
  const open = (name: string) => self.open((signal) => void (signal.type === 'exit' && ends.push(name)))
  const [one, two, three] = [open('one'), open('two'), open('three')]
  for (const { pid } of [one, two, three]) socket.write(message(tuple(1, theirs, pid)))
  await roundTrip()
  one.close(atom('done'))
  assert.deepEqual(await next(), [tuple(24, one.pid, theirs), atom('done')])
  connection.close()
  assert.deepEqual(ends, ['two', 'three'])
  two.close()
  three.close()
})

test('the response to a ping has its improper tag unchanged', async (t) => {
  const { socket, next } = await connected(t)
  const tag: Term = { type: 'improper', elements: [atom('alias')], tail: ref }
  socket.write(message(tuple(19, theirs, atom('net_kernel'), ref)))
  const request = tuple(atom('is_auth'), atom(PEER))
  socket.write(
    message(tuple(6, theirs, atom(''), atom('net_kernel')), tuple(atom('$gen_call'), tuple(theirs, tag), request)),
  )
  const [control, response] = await next()
  // The reply goes to an alias, so a ping that timed out leaves no message in the caller's mailbox.
  assert.ok(isTuple(control, 3))
  assert.deepEqual([control.elements[0], control.elements[2], response], [33, ref, tuple(tag, atom('yes'))])
})

test('a peer that has ALTACT_SIG_SEND gets its reply that way, because OTP 30 has no ALIAS_SEND', async (t) => {
  const { socket, next } = await connected(t, { flags: 0x2507df7fbdn })
  const tag: Term = { type: 'improper', elements: [atom('alias')], tail: ref }
  const ping = tuple(atom('$gen_call'), tuple(theirs, tag), tuple(atom('is_auth'), atom(PEER)))
  socket.write(message(tuple(6, theirs, atom(''), atom('net_kernel')), ping))
  const [control, response] = await next()
  assert.deepEqual([control.elements.toSpliced(2, 1), response], [[37, 4, ref], tuple(tag, atom('yes'))])
})

test('a peer that kills net_kernel is notified, and its next ping is answered', async (t) => {
  const { socket, next } = await connected(t)
  const request = tuple(atom('$gen_call'), tuple(theirs, ref), tuple(atom('is_auth'), atom(PEER)))
  const ping = () => socket.write(message(tuple(6, theirs, atom(''), atom('net_kernel')), request))
  const killed = { ...nobody, id: 1 } // the first process of a node
  socket.write(message(tuple(19, theirs, killed, ref)))
  socket.write(message(tuple(8, theirs, killed, atom('kill'))))
  ping()
  assert.deepEqual(await next(), [tuple(28, killed, theirs, ref), atom('killed')])
  assert.deepEqual((await next())[1], tuple(ref, atom('yes')))
})

test('a tick is answered if nothing was written since the last one', async (t) => {
  const { connection, socket, next, roundTrip } = await connected(t)
  const tick = frame(4, Buffer.alloc(0))
  socket.write(tick)
  assert.deepEqual(await next(), [])
  connection.send([4])
  assert.deepEqual(await next(), [tuple(4)])
  socket.write(tick)
  await roundTrip()
})

test('an idle connection ticks by itself, and ends when the peer is silent for its tick time', async (t) => {
  const { connection, next, dropped } = await connected(t, { tickTimeMs: 80 })
  assert.deepEqual(await next(), [])
  assert.deepEqual(await next(), [])
  assert.equal(((await endOf(connection)) as { code: string }).code, 'peer_silent')
  await dropped
})

for (const [what, bytes, code] of [
  // If its length is accepted, the type of the next frame is wrong.
  ['a frame beyond 64 MiB', frame(4, Buffer.alloc(64 * 1024 * 1024 + 1)), 'frame_too_large'],
  ['a frame of another type', frame(4, Buffer.from([131, 68, 0])), 'protocol_violated'],
  ['a frame that is no term', frame(4, Buffer.from([112, 131, 255, 255])), 'protocol_violated'],
  ['a term cut short', frame(4, Buffer.from([112, 131, 104, 200, 97])), 'protocol_violated'],
  ['a control message that is no tuple', message(atom('x')), 'protocol_violated'],
  ['a list nested 100,000 deep', frame(4, Buffer.alloc(500_000, Buffer.from([108, 0, 0, 0, 1]))), 'protocol_violated'],
] as const) {
  test(`${what} ends only its own connection, with ${code}`, async (t) => {
    const bystander = await connected(t)
    const { connection, socket, dropped } = await connected(t)
    const asking = call(connection, 'erlang', 'node', [])
    socket.write(bytes)
    await assert.rejects(asking, { code })
    assert.equal(((await endOf(connection)) as { code: string }).code, code)
    await dropped
    await bystander.roundTrip()
  })
}

test('control messages of unexpected shapes change nothing', async (t) => {
  const { socket, next } = await connected(t)
  for (let op = 0; op < 40; op++) {
    socket.write(message(tuple(op)))
    socket.write(message(tuple(op, [], [], [], [])))
  }
  socket.write(message(tuple()))
  socket.write(message(tuple(35, 4_711, theirs, nobody)))
  for (;;) {
    const [control] = await next()
    if (JSON.stringify(control) === JSON.stringify(tuple(36, 4_711, nobody, theirs))) break
  }
})

test('a call ends with its connection, its signal or its timeout, and later calls fail at once', async (t) => {
  const { connection, socket } = await connected(t)
  const stop = new AbortController()
  const reason = new Error('enough')
  const aborted = call(connection, 'erlang', 'node', [], { signal: stop.signal })
  stop.abort(reason)
  await assert.rejects(aborted, reason)
  await assert.rejects(call(connection, 'erlang', 'node', [], { timeoutMs: 20 }), { code: 'rpc_timeout' })
  const lost = call(connection, 'erlang', 'node', [])
  socket.end()
  await assert.rejects(lost, { code: 'connection_lost' })
  await assert.rejects(call(connection, 'erlang', 'node', []), { code: 'connection_lost' })
})

test('code for the peer is parsed and run there, and what its process sends comes back', async (t) => {
  const { connection, socket, next, roundTrip } = await connected(t)
  const got: Signal[] = []
  const running = evaluateLinked(connection, 'ok.', (signal) => void got.push(signal))
  const code = Uint8Array.of(1, 2, 3)
  const [parsing, parseArgs] = await next()
  assert.ok(isTuple(parsing) && Array.isArray(parseArgs))
  const [, parseRequest, parser] = parsing.elements as [Term, Ref, Pid]
  socket.write(message(tuple(31, parseRequest, parser, 2, theirs)))
  socket.write(message(tuple(28, theirs, parser, parseRequest), tuple(parseArgs[0] as Term, atom('return'), code)))

  const [control, args] = await next()
  assert.ok(isTuple(control) && Array.isArray(args))
  const [, request, from, , target, options] = control.elements as [Term, Ref, Pid, Term, Term, Term]
  assert.deepEqual([target, options], [tuple(atom('erl_eval'), atom('expr'), 5), [atom('link')]])
  assert.deepEqual(args[1], [tuple(atom('Bindings'), [tuple(atom('Agent'), from)]), tuple(atom('Code'), code)])
  socket.write(message(tuple(31, request, from, 1, theirs)))
  await soon('the start of the process', running)
  socket.write(message(tuple(22, theirs, from), atom('news')))
  await roundTrip()
  assert.deepEqual(got, [{ type: 'message', term: atom('news') }])
})

test('a call with an invalid term fails alone', async (t) => {
  const { connection } = await connected(t)
  const asking = call(connection, 'erlang', 'abs', [Number.NaN])
  await assert.rejects(asking, { code: 'etf' })
  assert.equal(connection.closed.aborted, false)
})

test('a connection that this node has closed says so, also if it is closed twice', async (t) => {
  const { connection, dropped } = await connected(t)
  connection.close()
  connection.close()
  await assert.rejects(call(connection, 'erlang', 'node', []), { code: 'connection_closed' })
  await dropped
})
