import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createLeaseKeeper } from '../../../clients/typescript/lease.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { createMemoryLog } from '../../support/scripted.ts'

const self = 'app@127.0.1.1'

/** Registers, finds another holder, and announces twice more. Returns the status of each request, and the warning. */
async function beReplaced(respond) {
  const statuses = []
  async function register({ status = 'up' }) {
    statuses.push(status)
    return status === 'replaced' ? respond() : { ttlMs: 30_000 }
  }
  const keeper = createLeaseKeeper({
    client: { register },
    source: 'function',
    self,
    address: () => undefined,
    clock: systemClock,
    log: createMemoryLog(),
    id: () => 'own',
    report: () => ({ version: '1', connected: 0 }),
  })
  const { signal } = new AbortController()
  await keeper.announce(signal)
  keeper.checkHolder({ members: [{ node: self, status: 'up', id: 'other' }], asked: { earliest: Infinity } })
  await keeper.announce(signal)
  await keeper.announce(signal)
  return [statuses, keeper.notice()?.code]
}

it('a replaced agent keeps reporting that it runs, and does not claim the lease', async () => {
  const result = await beReplaced(() => ({ ttlMs: 30_000, duplicate: { lasting: false, pauseMs: 0 } }))
  assert.deepEqual(result, [['up', 'replaced', 'replaced'], 'duplicate_name'])
})

it('a replaced agent keeps reporting after a report has failed', async () => {
  const result = await beReplaced(() => Promise.reject(new RollcallError('unreachable', 'No route.')))
  assert.deepEqual(result, [['up', 'replaced', 'replaced'], undefined])
})

it('a replaced agent claims the lease once it is free, also if the clock was set back', async () => {
  let now = 1_700_000_000_000
  const keeper = createLeaseKeeper({
    client: { register: async () => ({ ttlMs: 30_000 }) },
    source: 'function',
    self,
    address: () => undefined,
    clock: { ...systemClock, now: () => now },
    log: createMemoryLog(),
    id: () => 'own',
  })
  const { signal } = new AbortController()
  await keeper.announce(signal)
  keeper.checkHolder({ members: [{ node: self, status: 'up', id: 'other' }], asked: { earliest: now } })
  assert.equal(await keeper.announce(signal), undefined)

  now -= 3_600_000
  for (let lookups = 0; lookups < 2; lookups++) {
    keeper.checkHolder({ members: [], asked: { earliest: now - 100 } })
    now += 5_000
  }
  assert.deepEqual(await keeper.announce(signal), { ttlMs: 30_000 })
})
