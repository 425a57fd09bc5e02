import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { MEMBERS, refusal, setUp } from './registry-app.ts'

const SERVICE = { id: '1', connectionless: true }

/** A registry that is full with `a@h` and `b@h`, and a second instance on its store. */
async function start() {
  let shared
  const options = { policy: { maxMembers: 2 }, stores: { memory: (given) => (shared ??= openMemoryStore(given)) } }
  const made = setUp(options)
  const { app, clock, put } = made
  const other = setUp({ ...options, now: clock.now })

  async function run(seconds: number, nodes: string[]): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 10) {
      clock.pass(10_000)
      for (const node of nodes) assert.equal((await put(node, SERVICE)).status, 200)
    }
  }

  await run(60, ['a@h', 'b@h'])
  const leave = (node) => app.request(`${MEMBERS}/${node}?id=1`, { method: 'DELETE' })
  const health = async (instance = made) => await (await instance.app.request('/v1/topologies/web/health')).json()
  return { ...made, other, run, leave, health }
}

describe('a full registry', () => {
  it('has room for a node as soon as another has left, and still lists that one', async () => {
    const { put, leave, run, members, health } = await start()
    await leave('a@h')
    assert.deepEqual(await refusal(put('a@h', SERVICE)), [409, 'left'])
    assert.equal((await put('y@h', SERVICE)).status, 200)
    assert.deepEqual(await refusal(put('a@h', SERVICE)), [409, 'left'])
    await leave('b@h')
    await run(10, ['y@h', 'z@h'])
    const listed = (await members()).map(({ node, status }) => `${node} ${status}`)
    assert.deepEqual(listed, ['a@h leaving', 'b@h leaving', 'y@h up', 'z@h up'])
    assert.equal((await health()).status, 'connected')
  })

  it('plans with all running nodes, although those that have left are listed first', async () => {
    const { app, leave, run } = await start()
    for (const node of ['a@h', 'b@h']) await leave(node)
    await run(10, ['y@10.0.0.1', 'z@10.0.0.2'])
    const body = JSON.stringify({ self: 'y@10.0.0.1', connected: [] })
    const { connect } = await (await app.request('/v1/topologies/web/plan', { method: 'POST', body })).json()
    assert.deepEqual(
      connect.map(({ node }) => node),
      ['z@10.0.0.2'],
    )
  })

  it('has room for a node once a lease has expired', async () => {
    const { run, health } = await start()
    await run(40, ['a@h'])
    await run(10, ['a@h', 'z@h'])
    assert.equal((await health()).status, 'connected')
  })

  it('is degraded at every instance for as long as it refuses a node', async () => {
    const { put, run, other, members, health } = await start()
    assert.equal((await health()).status, 'connected')
    for (let round = 0; round < 10; round++) {
      assert.deepEqual(await refusal(put('c@h', SERVICE)), [503, 'registry_full'])
      assert.equal((await health()).status, 'degraded')
      await run(10, ['a@h', 'b@h'])
      const { status, reasons, message } = await health(other)
      assert.deepEqual([status, reasons[0].code], ['degraded', 'registry_full'])
      assert.match(message, /refused.* 2 members \(maxMembers\)/)
    }
    assert.equal((await members()).length, 2)
    await run(20, ['a@h', 'b@h'])
    assert.deepEqual([(await health()).status, (await health(other)).status], ['connected', 'connected'])
  })
})
