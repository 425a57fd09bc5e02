import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { systemClock, yieldToLoop } from '../../runtime/clock.ts'
import { lookUpPort, registeredNames } from '../../beam/epmd/client.ts'
import { type EpmdServer, serveEpmd } from '../../beam/epmd/server.ts'
import { type EpmdRegistrationOptions, register } from '../../beam/epmd/registration.ts'
import { freePort } from '../support/free-ports.ts'
import { createFakeLog } from '../support/fakes.ts'
import { createManualClock, type ManualClock } from '../support/manual-clock.ts'
import { startFake } from '../support/fake-node.ts'
import { soon } from '../support/until.ts'

const host = '127.0.0.1'
const OK = Buffer.from('760000000007', 'hex')
const TAKEN = Buffer.from('760100000063', 'hex')

function options(epmdPort: number, changes: Partial<EpmdRegistrationOptions> = {}): EpmdRegistrationOptions {
  return {
    basename: 'a',
    port: 4_000,
    hidden: true,
    epmd: { host, port: epmdPort, addresses: [] },
    signal: new AbortController().signal,
    clock: systemClock,
    log: createFakeLog(),
    ...changes,
  }
}

async function start(t: TestContext, epmdPort: number, changes: Partial<EpmdRegistrationOptions> = {}) {
  const registration = await register(options(epmdPort, changes))
  t.after(() => registration.close())
  return registration
}

async function serve(t: TestContext, port = 0): Promise<EpmdServer> {
  const server = await serveEpmd({ port, addresses: [], log: createFakeLog() })
  t.after(() => server.close())
  return server
}

/** An epmd that gives each connection to the test once its request has arrived. The test answers. */
async function startScripted(t: TestContext) {
  const arrived: Socket[] = []
  let wake = () => {}
  let seen = 0
  const fake = await startFake((socket) => {
    socket.once('data', () => {
      seen++
      arrived.push(socket)
      wake()
    })
  })
  t.after(fake.close)
  return {
    port: fake.port,
    seen: () => seen,
    async next() {
      while (arrived.length === 0) await soon('a request', new Promise<void>((resolve) => (wake = resolve)))
      return arrived.shift() as Socket
    },
  }
}

/** Waits until `condition` holds, while the sockets work. */
async function turnsUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await yieldToLoop()
}

/** Moves `clock` whenever a sleep is pending, so that the time does not run ahead of the sockets. */
async function sleepFor(clock: ManualClock, ms: number): Promise<void> {
  await turnsUntil(() => clock.sleeping() > 0)
  await clock.advance(ms)
}

test('a running epmd is used, and the name is free again afterwards', async (t) => {
  const epmd = await serve(t)
  const registration = await start(t, epmd.port)
  assert.equal(registration.serving, false)
  assert.equal(await lookUpPort('a', { host, port: epmd.port }), 4_000)
  await registration.close()
  await assert.rejects(lookUpPort('a', { host, port: epmd.port }), { code: 'not_registered' })
})

test('a node registers with the same bytes as in OTP, hidden or not', async (t) => {
  for (const [hidden, type] of [
    [true, '48'],
    [false, '4d'],
  ] as const) {
    const asked: Buffer[] = []
    const epmd = await startFake((socket) => {
      socket.on('data', (chunk) => {
        asked.push(chunk)
        socket.write(OK)
      })
    })
    t.after(epmd.close)
    await start(t, epmd.port, { basename: 'abc', port: 0x1234, hidden })
    assert.deepEqual(asked, [Buffer.from(`0010781234${type}000006000500036162630000`, 'hex')])
  }
})

test('if no epmd listens on the port, this process serves one until it ends', async (t) => {
  const port = await freePort()
  const told: boolean[] = []
  const registration = await start(t, port, { onServing: (serving) => told.push(serving) })
  assert.equal(registration.serving, true)
  assert.equal(await lookUpPort('a', { host, port }), 4_000)
  await registration.close()
  assert.equal(registration.serving, false)
  assert.deepEqual(told, [true, false])
  await assert.rejects(lookUpPort('a', { host, port }), { code: 'epmd_unreachable' })
})

test('of 200 members that find no epmd at the same time, exactly one serves it, and all are registered', async (t) => {
  const port = await freePort()
  // The time does not move, so a member that is too late to serve epmd must not wait.
  const clock = createManualClock()
  const all = await Promise.all(
    Array.from({ length: 200 }, (_, index) => start(t, port, { basename: `n${index}`, port: 1_000 + index, clock })),
  )
  assert.equal(all.filter(({ serving }) => serving).length, 1)
  const names = await registeredNames({ host, port })
  assert.deepEqual(new Set(names.map(({ name }) => name)), new Set(all.map((_, index) => `n${index}`)))
})

test('when the serving member ends, another one serves, and all others register again', async (t) => {
  const port = await freePort()
  let serving = 0
  const all = await Promise.all(
    Array.from({ length: 20 }, (_, index) =>
      start(t, port, { basename: `n${index}`, onServing: (now) => (serving += now ? 1 : -1) }),
    ),
  )
  const owner = all.findIndex((registration) => registration.serving)
  await all[owner]?.close()
  const expected = new Set(all.map((_, index) => `n${index}`).filter((_, index) => index !== owner))
  const names = async () => (await registeredNames({ host, port }).catch(() => [])).map(({ name }) => name)
  while ((await names()).length < expected.size);
  assert.deepEqual(new Set(await names()), expected)
  assert.equal(serving, 1)
})

test('a taken name makes the first registration fail, and leaves nothing open', async (t) => {
  const epmd = await serve(t)
  await start(t, epmd.port)
  // The time does not move, so there is no retry.
  const second = register(options(epmd.port, { clock: createManualClock() }))
  await assert.rejects(second, { code: 'name_taken', message: /another name/ })
  assert.deepEqual(await registeredNames({ host, port: epmd.port }), [{ name: 'a', port: 4_000 }])
})

test('a lost registration is repeated within 100 ms, then about every 2 s, and each new error is logged once', async (t) => {
  const clock = createManualClock({ random: () => 0.5 })
  const log = createFakeLog()
  const epmd = await startScripted(t)
  const registering = start(t, epmd.port, { clock, log })
  const held = await epmd.next()
  held.write(OK)
  await registering
  held.destroy()
  await sleepFor(clock, 49)
  assert.equal(epmd.seen(), 1)
  await clock.advance(1)
  for (const response of [TAKEN, TAKEN, Buffer.from('garbled'), Buffer.alloc(0)]) {
    const before = epmd.seen()
    ;(await epmd.next()).end(response)
    await sleepFor(clock, 1_799)
    assert.equal(epmd.seen(), before)
    await clock.advance(1)
  }
  const again = await epmd.next()
  again.write(OK)
  await turnsUntil(() => log.lines.some((line) => line.includes('registration_recovered')))
  const lines = log.lines.map((line) => line.replace(/: .*/s, ''))
  assert.deepEqual(lines, [
    'info  epmd connection closed, registering again',
    'warn registration_failed cannot register a with epmd, retrying',
    'warn registration_failed cannot register a with epmd, retrying',
    'warn registration_failed cannot register a with epmd, retrying',
    'info registration_recovered registered with epmd again',
  ])
})

test('an epmd that ends each new registration is not queried more often', async (t) => {
  const clock = createManualClock()
  const log = createFakeLog()
  const epmd = await startScripted(t)
  const registering = start(t, epmd.port, { clock, log })
  let connection = await epmd.next()
  connection.write(OK)
  await registering
  for (let count = 1; count < 5; count++) {
    connection.destroy()
    await sleepFor(clock, count === 1 ? 99 : 1_999)
    assert.equal(epmd.seen(), count)
    await clock.advance(1)
    connection = await epmd.next()
    connection.write(OK)
    await turnsUntil(() => log.lines.filter((line) => line.includes('registration_recovered')).length === count)
  }
})

test('the first registration is tried for 2 s if an epmd stops at the same time', async (t) => {
  const clock = createManualClock()
  const epmd = await startScripted(t)
  const startedAt = clock.now()
  let isOver = false
  const over = assert
    .rejects(register(options(epmd.port, { clock })), { code: 'epmd_closed', message: /own machine/ })
    .finally(() => (isOver = true))
  for (let count = 1; count <= 21; count++) {
    ;(await epmd.next()).destroy()
    await turnsUntil(() => isOver || clock.sleeping() > 0)
    await clock.advance(100)
  }
  await over
  assert.equal(clock.now() - startedAt, 2_100)
  assert.equal(epmd.seen(), 21)
})

test('an epmd on another host that refuses is epmd_unreachable, and is not served here', async () => {
  const port = await freePort()
  // The kernel treats this address as loopback, but it is not one of the usual notations.
  const epmd = { host: '::ffff:127.0.0.1', port }
  await assert.rejects(register(options(port, { epmd })), { code: 'epmd_unreachable', message: /ECONNREFUSED/ })
  await assert.rejects(lookUpPort('a', { host, port }), { code: 'epmd_unreachable' })
})

test('an address that cannot be served is epmd_bind at once', async () => {
  const port = await freePort()
  const epmd = { host, port, addresses: ['here'] }
  await assert.rejects(register(options(port, { epmd, clock: createManualClock() })), { code: 'epmd_bind' })
})

test('the signal ends the registration in each state: waiting for a response, registered, and trying again', async (t) => {
  const clock = createManualClock()
  const reason = new Error('enough')
  const epmd = await startScripted(t)
  const waiting = new AbortController()
  const never = register(options(epmd.port, { signal: waiting.signal, clock }))
  const unresponded = await epmd.next()
  waiting.abort(reason)
  await assert.rejects(never, reason)
  await (unresponded.closed || once(unresponded, 'close'))

  const held = new AbortController()
  const registering = register(options(epmd.port, { signal: held.signal, clock }))
  const connection = await epmd.next()
  connection.write(OK)
  const registration = await registering
  held.abort(reason)
  await (connection.closed || once(connection, 'close'))
  await registration.close()

  const trying = new AbortController()
  const losing = register(options(epmd.port, { signal: trying.signal, clock }))
  const lost = await epmd.next()
  lost.write(OK)
  const lonely = await losing
  lost.destroy()
  await turnsUntil(() => clock.sleeping() > 0)
  trying.abort(reason)
  await lonely.close()
  assert.equal(clock.sleeping(), 0)
  assert.equal(epmd.seen(), 3)
})

test('the signal also stops the epmd that this process serves', async () => {
  const port = await freePort()
  const stop = new AbortController()
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  const onServing = (serving: boolean) => void (serving || resolve())
  await register(options(port, { signal: stop.signal, onServing }))
  stop.abort()
  await ended
  await assert.rejects(lookUpPort('a', { host, port }), { code: 'epmd_unreachable' })
  await assert.rejects(register(options(port, { signal: stop.signal })), { name: 'AbortError' })
})
