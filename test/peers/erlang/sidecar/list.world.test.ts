import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { createIdentity } from '../../../../agent/distributions/erlang/identity.ts'
import { createSidecarConnection } from '../../../../agent/distributions/sidecar/connection.ts'
import { createManualClock, type ManualClock } from '../../../support/manual-clock.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { soon, until } from '../../../support/until.ts'
import { startEpmd, startErl } from '../erlang.ts'

const cookie = 'list'
const SELF = 'a@127.0.0.1'
const PEER = 'b@127.0.0.1'

/** Starts two unconnected nodes, and a sidecar's connection to the first. */
async function setUp(t, clock: ManualClock) {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const [node, peer] = await Promise.all([SELF, PEER].map((name) => startErl({ name, cookie, epmdPort: epmd.port })))
  t.after(() => Promise.all([node.kill(), peer.kill()]))
  const log = createMemoryLog()
  const up = Promise.withResolvers()
  const sidecar = createSidecarConnection({
    self: SELF,
    identity: createIdentity(['agent@127.0.0.1'], log),
    dial: { cookie, epmd: { port: epmd.port } },
    log,
    clock,
    onUp: up.resolve,
    onIntent() {},
  })
  t.after(() => sidecar.close())
  await sidecar.connection()
  async function connect() {
    await node.evaluate(`true = net_kernel:connect_node('${PEER}'), global:sync()`)
    await soon('the report of the connection', up.promise)
  }
  const disconnect = () => node.evaluate(`true = erlang:disconnect_node('${PEER}')`)
  return { sidecar, connect, disconnect }
}

suite("A sidecar's list of connections", { skip: missingPrograms('erl') }, () => {
  test('does not wait for a peer that has connected after the node made the list', async (t) => {
    const clock = { ...createManualClock(), sleep: () => assert.fail('the list waits') }
    const { sidecar, connect } = await setUp(t, clock)
    const connected = await sidecar.listReported(async () => {
      await connect()
      return []
    })
    assert.deepEqual(connected, [])
  })

  test('waits for the reason if it lacks a peer that was connected', async (t) => {
    const clock = createManualClock()
    const { sidecar, connect, disconnect } = await setUp(t, clock)
    await connect()
    const listing = sidecar.listReported(() => Promise.resolve([]))
    await until('the list to wait', () => clock.sleeping() === 1)
    await disconnect()
    const connected = await soon('the list', listing)
    assert.deepEqual([...sidecar.drops.take(connected)], [[PEER, { reason: 'disconnect' }]])
  })
})
