// How losses reach the store and the health. Two instances share the store, and each verdict is also asked of one that
// has just started. test/core/registry/losses.test.ts has the rules for a successor.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { MEMBERS, setUp } from '../registry/registry-app.ts'

const TOPOLOGY = '/v1/topologies/web'
const MINUTE = 60

/** Starts these services, and lets them run until the registry is no longer new. */
async function startCluster(names: string, options = {}) {
  let shared
  const calls = { writes: 0, error: undefined }

  async function open(given) {
    const store = await (shared ??= openMemoryStore(given))
    async function change(node, decide) {
      if (calls.error && !running.has(node[0])) throw calls.error
      const result = await store.change(node, decide)
      if (result.write && !running.has(node[0])) calls.writes++
      return result
    }
    return { ...store, change }
  }

  const stores = { memory: open }
  const first = setUp({ stores, ...options })
  const { clock } = first
  const newInstance = () => setUp({ stores, now: clock.now, ...options })
  const instances = [first, newInstance()]
  const running = new Map()
  let starts = 0
  const renew = (name, { put } = first) => put(`${name}@h`, running.get(name))

  async function run(seconds: number): Promise<void> {
    for (let round = 0; round < seconds / 10; round++) {
      clock.pass(10_000)
      for (const name of running.keys()) await renew(name, instances[round % 2])
    }
  }

  async function start(all: string, extra = {}): Promise<void> {
    clock.pass(1)
    for (const name of all) {
      running.set(name, { id: `start-${starts++}`, connectionless: true, ...extra })
      await renew(name)
    }
  }

  function kill(all: string): void {
    for (const name of all) running.delete(name)
  }

  async function leave(name: string, id = running.get(name).id): Promise<void> {
    await first.app.request(`${MEMBERS}/${name}@h?id=${id}`, { method: 'DELETE' })
    running.delete(name)
  }

  /** The status and the expired nodes, on which all instances must agree once they have read the store. */
  async function verdict(): Promise<string> {
    clock.pass(5_000)
    const verdicts = new Set<string>()
    for (const { app } of [...instances, newInstance()]) {
      const { status, expired = [] } = await (await app.request(`${TOPOLOGY}/health`)).json()
      verdicts.add([status, ...expired.map((node) => node[0])].join(' '))
    }
    return [...verdicts].join(', or ')
  }

  const acknowledge = async () => await (await first.app.request(`${TOPOLOGY}/lost`, { method: 'DELETE' })).json()
  const stored = async () => (await (await shared).read()).leases
  await start(names)
  await run(MINUTE)
  return { ...first, run, start, kill, leave, verdict, acknowledge, stored, calls, newInstance }
}

describe('a loss', () => {
  it('does not take a successor whose check fails for one that has left', async () => {
    const { kill, start, run, verdict, stored } = await startCluster('ab')
    kill('b')
    await run(MINUTE)
    await start('c', { status: 'failing' })
    assert.doesNotMatch(await verdict(), / b/)
    assert.equal((await stored()).find(({ lost }) => lost).replacedBy, undefined)
  })

  it('ends at once at the instance that registers the successor', async () => {
    const { app, kill, start, run } = await startCluster('ab')
    kill('b')
    await run(MINUTE)
    assert.equal((await app.request(`${TOPOLOGY}/health`)).status, 424)
    await start('x')
    assert.equal((await app.request(`${TOPOLOGY}/health`)).status, 200)
  })

  it('does not begin again when the successor leaves, which then replaces no other', async () => {
    const { kill, leave, start, run, verdict } = await startCluster('abc')
    kill('bc')
    await run(MINUTE)
    await start('x')
    const before = await verdict()
    await leave('x')
    for (const seconds of [10, 20, 5 * MINUTE]) {
      await run(seconds)
      assert.equal(await verdict(), before)
    }
  })

  it('ends when the node leaves late, but not with the id of another start', async () => {
    const { kill, leave, run, verdict, members } = await startCluster('ab')
    kill('b')
    await run(MINUTE)
    await leave('b', 'other')
    assert.equal(await verdict(), 'degraded b')
    await leave('b', 'start-1')
    assert.equal((await members()).length, 1)
    assert.equal(await verdict(), 'connected')
  })

  it('ends when it is acknowledged, with the losses that its node had ended', async () => {
    const { kill, start, run, verdict, acknowledge, log } = await startCluster('abc')
    kill('b')
    await start('x')
    await run(MINUTE)
    kill('cx')
    await run(MINUTE)
    assert.deepEqual(await acknowledge(), { acknowledged: ['c@h', 'x@h'] })
    assert.equal(log.lines.filter(({ fields }) => fields.type === 'node_acknowledged').length, 2)
    await run(5 * MINUTE)
    assert.equal(await verdict(), 'connected')
    assert.deepEqual(await acknowledge(), { acknowledged: [] })
  })

  it('of a whole cluster is known to a new instance, once another has waited for a ttl', async () => {
    const { app, kill, run, verdict } = await startCluster('ab')
    kill('ab')
    await run(70)
    const { status, message, lost } = await (await app.request(`${TOPOLOGY}/health`)).json()
    assert.match(message, /The leases of all registered nodes have expired\.$/)
    assert.deepEqual([status, lost.map(({ node }) => node)], ['unknown', ['a@h', 'b@h']])
    await run(30)
    assert.equal(await verdict(), 'degraded a b')
  })

  it('outlasts an outage, which makes no other node a loss or a successor', async () => {
    const { clock, kill, run, verdict } = await startCluster('abc')
    kill('c')
    await run(MINUTE)
    clock.pass(600_000)
    assert.equal(await verdict(), 'degraded c')
    await run(MINUTE)
    assert.equal(await verdict(), 'degraded c')
  })

  it('is written once, without its meta, and no new instance logs it again', async () => {
    const { kill, start, run, stored, calls, newInstance } = await startCluster('a')
    await start('b', { meta: { zone: 'a' }, address: { host: '10.0.0.2', port: 80 } })
    kill('b')
    await run(10 * MINUTE)
    assert.equal(calls.writes, 1)
    const { member } = (await stored()).find(({ lost }) => lost)
    assert.equal(member.meta, undefined)
    const { app, log } = newInstance()
    const { lost } = await (await app.request(`${TOPOLOGY}/health`)).json()
    assert.deepEqual(lost, [{ node: 'b@h', address: { host: '10.0.0.2', port: 80 }, ageMs: 600_000 }])
    assert.doesNotMatch(JSON.stringify(log.lines), /node_expired/)
  })

  it('counts although the store cannot record it, and is recorded later', async () => {
    const { kill, run, verdict, stored, calls, log } = await startCluster('ab')
    calls.error = new Error('read-only')
    kill('b')
    await run(MINUTE)
    assert.equal(await verdict(), 'degraded b')
    assert.ok(log.lines.some(({ level, message }) => level === 'warn' && message.includes('cannot store a lost')))
    calls.error = undefined
    await run(10)
    assert.ok((await stored()).some(({ lost }) => lost))
  })
})
