import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MEMBERS, refusal, setUp } from './registry-app.ts'

const NODE = 'service-3000@10.0.0.1'

/** A worker's id starts with the letter of its group. */
function start() {
  const { app, clock, log, put, members } = setUp({ interval: '1s' })
  const renew = (id, fields = {}) => put(NODE, { id, workerGroup: id[0], connectionless: true, ...fields })
  const leave = (id) => app.request(`${MEMBERS}/${NODE}?id=${id}`, { method: 'DELETE' })
  const listed = async () => (await members()).map(({ id, status }) => `${id} ${status}`).join()

  /** Each of the workers renews every 10 s. */
  async function run(ids, seconds) {
    for (let rounds = seconds / 10; rounds > 0; rounds--) {
      for (const id of ids) {
        clock.pass(10_000 / ids.length)
        assert.equal((await renew(id)).status, 200)
      }
    }
  }

  async function verdict() {
    const { status, reasons } = await (await app.request('/v1/topologies/web/health')).json()
    return [status, ...reasons.map(({ code }) => code)].join()
  }

  return { clock, log, put, members, renew, leave, listed, run, verdict }
}

describe('the workers of one service', () => {
  it('are one healthy member, which stays the same while they are replaced', async () => {
    const { log, renew, leave, listed, run, verdict } = start()
    await run(['a1', 'a2', 'a3', 'a4'], 90)
    for (const number of [1, 2, 3, 4]) {
      await leave(`a${number}`)
      assert.equal(await listed(), 'a up')
      await renew(`a${number + 4}`)
    }
    assert.equal(await verdict(), 'connected')
    const history = log.lines.filter(({ fields }) => fields.type?.startsWith('node_'))
    assert.equal(history.map(({ fields }) => fields.type).join(), 'node_registered')
  })

  it('leave with the last one, refuse its late renewal, and come back with a new one', async () => {
    const { renew, leave, listed, run } = start()
    await run(['a1', 'a2'], 10)
    for (const id of ['a1', 'a1', 'a2', 'a2']) assert.equal((await leave(id)).status, 200)
    for (const id of ['a1', 'a2']) assert.deepEqual(await refusal(renew(id)), [409, 'left'])
    assert.equal(await listed(), 'a leaving')
    await renew('a3')
    assert.equal(await listed(), 'a up')
  })

  it('are leaving only once none is up', async () => {
    const { renew, leave, listed, run } = start()
    await run(['a1', 'a2'], 10)
    await renew('a1', { status: 'leaving' })
    assert.equal(await listed(), 'a up')
    await leave('a2')
    assert.equal(await listed(), 'a leaving')
  })

  it('do not wait for one that has missed a TTL, which brings the service back if it was only frozen', async () => {
    const { renew, leave, listed, run } = start()
    await run(['a1', 'a2'], 10)
    await run(['a2'], 30)
    await leave('a2')
    assert.equal(await listed(), 'a leaving')
    await renew('a1')
    assert.equal(await listed(), 'a up')
  })

  it('stay listed if one leaves right after an outage', async () => {
    const { clock, leave, listed, run } = start()
    await run(['a1', 'a2'], 40)
    clock.pass(28_000)
    await leave('a2')
    assert.equal(await listed(), 'a up')
  })

  it('have the meta of the newest one', async () => {
    const { members, renew, leave } = start()
    const versions = []
    for (const id of ['a1', 'a2', 'a1', 'a2', 'a1']) {
      await renew(id, { meta: { version: id } })
      versions.push((await members())[0].meta.version)
    }
    assert.deepEqual(versions, ['a1', 'a2', 'a2', 'a2', 'a2'])
    await leave('a2')
    await renew('a1', { meta: { version: 'a1' } })
    assert.equal((await members())[0].meta.version, 'a1')
  })

  it('are a duplicate of those on another machine, until either group has left', async () => {
    for (const [gone, staying] of ['ab', 'ba']) {
      const { leave, listed, run, verdict } = start()
      await run(['a1', 'b1', 'a2', 'b2'], 90)
      assert.equal(await verdict(), 'degraded,duplicate_name')
      await leave(`${gone}1`)
      assert.equal(await verdict(), 'degraded,duplicate_name')
      await leave(`${gone}2`)
      assert.equal(await listed(), `${staying} up`)
      await run([`${staying}1`], 10)
      assert.equal(await verdict(), 'connected')
    }
  })

  it('are a duplicate of a single process with their name', async () => {
    const { put, run, verdict } = start()
    for (let round = 0; round < 9; round++) {
      await run(['a1', 'a2'], 10)
      await put(NODE, { id: 'single', connectionless: true })
    }
    assert.equal(await verdict(), 'degraded,duplicate_name')
  })

  it('are remembered up to 256', async () => {
    const { renew, leave } = start()
    for (let number = 0; number <= 256; number++) await renew(`a${number}`)
    assert.deepEqual(await refusal(leave('a0')), [409, 'replaced'])
    assert.equal((await leave('a1')).status, 200)
  })
})
