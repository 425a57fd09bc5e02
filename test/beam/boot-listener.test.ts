import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { type BootListenerOptions, listenForBootCalls } from '../../beam/boot-listener.ts'
import { dial } from '../../beam/dial.ts'
import { encodeName, flagsOf } from '../../beam/handshake-message.ts'
import { createNode } from '../../beam/node.ts'
import { describeError } from '../../core/common/error.ts'
import { systemClock } from '../../runtime/clock.ts'
import { frame } from '../support/fake-node.ts'
import { createFakeLog } from '../support/fakes.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'

const BOOT = 'boot@127.0.0.1'
const COOKIE = 'secret'

async function listen(t: TestContext, given: Partial<BootListenerOptions> = {}) {
  const ending = new AbortController()
  t.after(() => ending.abort())
  const held = new Map<string, { release: () => void; gone: AbortSignal }>()
  const failures: string[] = []
  const port = await listenForBootCalls({
    name: BOOT,
    cookies: () => [COOKIE],
    port: await freePort(),
    epmd: { port: 0, serve: false },
    challenges: new Set(),
    hold: ({ name }, gone) => new Promise((release) => held.set(name, { release, gone })),
    onFailure: (error) => failures.push(describeError(error).code),
    signal: ending.signal,
    clock: systemClock,
    log: createFakeLog(),
    ...given,
  })

  /** Resolves with the code of the error that ends the call. */
  function call(name: string, { cookie = COOKIE, hidden = false, signal = ending.signal } = {}): Promise<string> {
    const dialled = dial(BOOT, { self: createNode(name, { hidden }), cookie, port, signal, stepTimeoutMs: 180_000 })
    return dialled.then(
      () => 'connected',
      (error) => describeError(error).code,
    )
  }
  return {
    port,
    held,
    failures,
    call,
    ending,
    holds: (name: string) => until(`a call of ${name}`, () => held.has(name)),
  }
}

test('a caller waits until it is released, and never gets a connection', async (t) => {
  const { call, held, holds } = await listen(t)
  const calling = call('app@10.0.0.1')
  await holds('app@10.0.0.1')
  held.get('app@10.0.0.1')?.release()
  // To a dialler, a socket that closes before the last message looks like this.
  assert.equal(await calling, 'cookie_rejected')
})

test('the listener notices a caller that gives up, and releases all callers when it closes', async (t) => {
  const { call, held, holds, ending } = await listen(t)
  const impatient = new AbortController()
  void call('app@10.0.0.1', { signal: impatient.signal })
  const patient = call('app@10.0.0.2', { signal: new AbortController().signal })
  await Promise.all([holds('app@10.0.0.1'), holds('app@10.0.0.2')])
  impatient.abort()
  await until('the end of the call', () => held.get('app@10.0.0.1')?.gone.aborted === true)
  assert.equal(held.get('app@10.0.0.2')?.gone.aborted, false)
  ending.abort()
  assert.equal(await patient, 'cookie_rejected')
})

test('strangers are not held, and their unfinished handshakes neither lock out nor release a caller', async (t) => {
  const { port, call, held, holds, failures } = await listen(t)
  await call('app@10.0.0.1', { cookie: 'a guess' })
  await call('rem-app@10.0.0.1', { hidden: true })
  assert.deepEqual([[...held.keys()], failures], [[], ['digest_wrong']])

  void call('app@10.0.0.2')
  await holds('app@10.0.0.2')
  const greeting = frame(2, encodeName({ name: 'app@10.0.0.2', flags: flagsOf({ hidden: false }), creation: 1 }))
  for (let count = 0; count < 300; count++) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    t.after(() => socket.destroy())
    socket.write(greeting)
    await once(socket, 'data')
  }
  await until('the oldest handshakes to be dropped', () => failures.includes('crowded_out'))
  void call('app@10.0.0.3')
  await holds('app@10.0.0.3')
  assert.equal(held.get('app@10.0.0.2')?.gone.aborted, false)
})

test('without epmd, a port that is taken is an error', async (t) => {
  const port = await freePort()
  const taken = createServer().listen(port, '127.0.0.1')
  t.after(() => taken.close())
  await once(taken, 'listening')
  await assert.rejects(listen(t, { port }), { code: 'listen_failed', message: /EADDRINUSE/ })
})
