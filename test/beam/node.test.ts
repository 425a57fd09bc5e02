import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Channel, Signal } from '../../beam/channel.ts'
import { atom, type Pid, type Ref, type Term, tuple } from '../../beam/etf/term.ts'
import { createNode } from '../../beam/node.ts'
import { call } from '../../beam/rpc.ts'
import type { RollcallError } from '../../core/common/error.ts'

const PEER = 'b@127.0.0.1'
const theirs: Pid = { type: 'pid', node: PEER, id: 9, serial: 0, creation: 77 }
const ref: Ref = { type: 'ref', node: PEER, creation: 77, words: [1, 2, 3] }
const [TOKEN, REASON] = [[], atom('why')]

/** A node with a channel to a peer that only notes what it gets. */
function connect() {
  const self = createNode('js@127.0.0.1')
  const sent: Term[][] = []
  const channel: Channel = {
    peer: PEER,
    self,
    closed: new AbortController().signal,
    send: (control, payload) => void sent.push(payload === undefined ? [...control] : [...control, payload]),
    open: (receive) => self.open(receive, channel),
    onEnd: () => () => undefined,
  }
  const receive = (control: Term[], payload: Term = atom('undefined')) => self.receive(control, payload, channel)
  return { self, channel, sent, receive }
}

/** Each message for a process, by its number in the protocol: without its number, and what the process gets. */
function forms(to: Pid): [op: number, rest: Term[], payload: Term | undefined, signal: Signal['type']][] {
  return [
    [2, [atom(''), to], REASON, 'message'],
    [12, [atom(''), to, TOKEN], REASON, 'message'],
    [22, [theirs, to], REASON, 'message'],
    [23, [theirs, to, TOKEN], REASON, 'message'],
    [3, [theirs, to, REASON], undefined, 'exit'],
    [13, [theirs, to, TOKEN, REASON], undefined, 'exit'],
    [24, [theirs, to], REASON, 'exit'],
    [25, [theirs, to, TOKEN], REASON, 'exit'],
    [8, [theirs, to, REASON], undefined, 'exit'],
    [18, [theirs, to, TOKEN, REASON], undefined, 'exit'],
    [26, [theirs, to], REASON, 'exit'],
    [27, [theirs, to, TOKEN], REASON, 'exit'],
    [21, [theirs, to, ref, REASON], undefined, 'down'],
    [28, [theirs, to, ref], REASON, 'down'],
    [31, [ref, to, 0, REASON], undefined, 'spawned'],
    [32, [ref, to, 0, REASON, TOKEN], undefined, 'spawned'],
  ]
}

test('a call gets 15 seconds unless the caller gives another time', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let code: unknown
  const asked = call(connect().channel, 'erlang', 'node', []).catch((error: RollcallError) => (code = error.code))
  t.mock.timers.tick(14_999)
  await turn()
  assert.equal(code, undefined)
  t.mock.timers.tick(1)
  await asked
  assert.equal(code, 'rpc_timeout')
})

test('the first word of a reference has 18 bits, and no reference occurs twice', () => {
  const { self } = connect()
  const refs = Array.from({ length: 2 ** 18 + 2 }, () => self.createRef().words)
  assert.ok(refs.every(([low = -1]) => low >= 0 && low < 2 ** 18))
  assert.equal(new Set(refs.map((words) => words.join())).size, refs.length)
})

test('a process gets each kind of message, in all forms of the protocol', () => {
  const { self, receive } = connect()
  const got: Signal[] = []
  const { pid } = self.open((signal) => void got.push(signal))
  for (const [op, rest, payload, type] of forms(pid)) {
    receive([op, ...rest], payload)
    const wanted = type === 'exit' ? { type, from: theirs, term: REASON } : { type, term: REASON }
    assert.deepEqual(got.splice(0), [wanted], `message ${op}`)
  }
})

test('exit(Pid, kill) ends a process, but a linked process that was killed does not', () => {
  for (const [number] of forms(theirs).filter(([, , , type]) => type === 'exit')) {
    const { self, receive } = connect()
    const got: string[] = []
    const { pid } = self.open(({ type }) => void got.push(type))
    const [op, rest, payload] = forms(pid).find(([op]) => op === number) ?? assert.fail()
    const killing = rest.map((term) => (term === REASON ? atom('kill') : term))
    receive([op, ...killing], payload && atom('kill'))
    assert.deepEqual(got, [[8, 18, 26, 27].includes(op) ? 'closed' : 'exit'], `message ${op}`)
  }
})

test('a spawned function is reported unless the peer wants no reply, and its end goes to its monitor and its link', async () => {
  const { self, sent, receive } = connect()
  self.expose({ m: { f: () => 1 } })
  const call = async (name: string, ...options: Term[]) => {
    receive([29, ref, theirs, theirs, tuple(atom('m'), atom(name), 0), options], [])
    // The function ends in a later turn.
    await new Promise(setImmediate)
    return sent.splice(0).map(([op, , , flags]) => (op === 31 ? [op, flags] : [op]))
  }
  const quiet = tuple(atom('reply'), atom('no'))
  assert.deepEqual(await call('f'), [[31, 0]])
  assert.deepEqual(await call('f', quiet, atom('monitor')), [[28]])
  assert.deepEqual(await call('f', atom('monitor')), [[31, 2], [28]])
  assert.deepEqual(await call('f', atom('link')), [[31, 1], [24]])
  // A caller that is traced adds a token.
  receive([30, ref, theirs, theirs, tuple(atom('m'), atom('f'), 0), [], TOKEN], [])
  assert.deepEqual(
    sent.splice(0).map(([op]) => op),
    [31],
  )
  assert.deepEqual(await call('f', atom('link'), tuple(atom('monitor'), [])), [[31, 3], [28], [24]])
})

test('a call that is not a function call is refused, unless the peer wants no reply', () => {
  const { sent, receive } = connect()
  for (const options of [[], [tuple(atom('reply'), atom('no')), atom('monitor')]]) {
    receive([29, ref, theirs, theirs, atom('f'), options], [])
  }
  assert.deepEqual(sent, [[31, ref, theirs, 0, atom('notsup')]])
})

test('what has ended does not count towards the limit of a peer', () => {
  const { self, receive } = connect()
  const lasting = self.open(() => undefined)
  for (let count = 0; count < 100_001; count++) {
    const brief = self.open(() => undefined)
    receive([19, theirs, brief.pid, ref])
    brief.close()
    receive([19, theirs, lasting.pid, ref])
    receive([20, theirs, lasting.pid, ref])
  }
})
