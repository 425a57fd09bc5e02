import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'
import { createPostgresSource } from '../../../sources/postgres/source.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { contextOf } from '../../support/observations.ts'

test('a PostgreSQL server that fails is dialled at every heartbeat', async (t) => {
  let dials = 0
  const server = createServer((socket) => {
    dials++
    socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const clock = createManualClock()
  const source = createPostgresSource({ clock })
  const options = source.options.parse({ url: `postgres://app@127.0.0.1:${port}/app?sslmode=disable`, channel: 'web' })
  const context = contextOf('postgres', { now: clock.now, signal: t.signal })
  const observations = source.watch(options, context)[Symbol.asyncIterator]()
  await observations.next()
  for (let heartbeat = 2; heartbeat <= 5; heartbeat++) {
    const observed = observations.next()
    await clock.advance(options.heartbeat)
    assert.equal((await observed).value.outcome, 'failed')
    assert.equal(dials, heartbeat)
  }
})
