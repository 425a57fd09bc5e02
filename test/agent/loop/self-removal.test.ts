import assert from 'node:assert/strict'
import { test } from 'node:test'
import { driverOf } from '../../../agent/distributions/adapter.ts'
import { createConnectionTracker } from '../../../agent/loop/connections.ts'
import { createSelfRemoval } from '../../../agent/loop/self-removal.ts'
import { NODE_ROLE } from '../../../agent/state/role.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const MINUTE = 60_000
const [SELF, PEER] = ['a@h', 'b@h'] as const

/** Lets a node leave whose peer may connect it again within 10 s. Returns after how many minutes the node has left. */
async function leaveFor(totalMs: number, isBack: (ms: number) => boolean, areSourcesTrusted = true): Promise<number[]> {
  const clock = createManualClock()
  const distribution = createFakeMesh(SELF)
  distribution.links.add(PEER)
  const begin = clock.now()
  const left: number[] = []
  const { signal } = new AbortController()
  const emit = ({ type }: { type: string }) => void (type === 'left' && left.push((clock.now() - begin) / MINUTE))
  const driver = driverOf(distribution, NODE_ROLE)
  const options = { driver, role: NODE_ROLE, clock, signal, emit, isMember: () => true, wake() {} }
  const connections = createConnectionTracker(options)
  const selfRemoval = createSelfRemoval({ ...options, connections })
  while (clock.now() - begin < totalMs) {
    if (isBack(clock.now() - begin)) distribution.links.add(PEER)
    await connections.refresh()
    selfRemoval.ensureLeft({ mustLeave: true, forMs: MINUTE, areSourcesTrusted })
    await clock.advance(10_000)
  }
  return left
}

test('a node leaves again when a peer connects it long after it left', async () => {
  const left = await leaveFor(30 * MINUTE, (ms) => ms === 20 * MINUTE)
  assert.equal(left.length, 2)
  assert.ok((left[1] ?? 0) < 22, left.join())
})

test('a node whose source fails stays when a peer connects it long after it left', async () => {
  const left = await leaveFor(30 * MINUTE, (ms) => ms === 20 * MINUTE, false)
  assert.equal(left.length, 1)
})

test('a node whose peer always connects it again leaves less and less often', async () => {
  const left = await leaveFor(2 * 60 * MINUTE, () => true)
  const late = left.filter((minutes) => minutes > 2)
  assert.ok(late.length >= 4 && late.length <= 7, left.join())
  for (const [index, minutes] of late.slice(1).entries()) assert.ok(minutes >= 1.8 * (late[index] ?? 0), left.join())
})
