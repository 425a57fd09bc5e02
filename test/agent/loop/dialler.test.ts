import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createDialler } from '../../../agent/loop/dialler.ts'
import { driverOf } from '../../../agent/distributions/adapter.ts'
import { NODE_ROLE } from '../../../agent/state/role.ts'
import type { Distribution } from '../../../agent/distributions/distribution.ts'
import type { Plan } from '../../../core/plan/types.ts'
import { emptyState } from '../../../core/plan/state.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [SELF, B] = ['a@10.0.0.1', 'b@10.0.0.2'] as const

function planOf(now: number): Plan {
  const nothing = { connect: [], disconnect: [], hold: [], events: [], leave: false, topologies: {} }
  return { ...nothing, recheckAt: now + 1, state: emptyState(SELF, now) }
}

/** A dialler, with the test's clock and mesh. */
function setUp(t: TestContext, behaviour: Partial<Distribution> = {}) {
  const clock = createManualClock()
  const mesh = createFakeMesh(SELF, behaviour)
  const ended = new AbortController()
  t.after(() => ended.abort())
  const quiet = () => undefined
  const given = {
    driver: driverOf(mesh, NODE_ROLE),
    role: NODE_ROLE,
    clock,
    signal: ended.signal,
    dialTimeoutMs: 7_000,
    emit: quiet,
    wake: quiet,
  }
  return { clock, mesh, dialler: createDialler(given) }
}

test('a peer whose dial is in progress is not dialled again, whatever the next plan says', async (t) => {
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>()
  const { clock, mesh, dialler } = setUp(t, { connect: () => finished })
  const plan: Plan = { ...planOf(clock.now()), connect: [{ node: B, attempt: 1, reason: 'new' }] }
  dialler.apply(plan, new Set())
  dialler.apply(plan, new Set())
  await clock.advance(1)
  assert.deepEqual(mesh.calls, [`connect ${B}`])
  finish()
  await clock.advance(1)
  dialler.apply(plan, new Set())
  await clock.advance(1)
  assert.equal(mesh.calls.length, 2, 'the next dial begins when the first one has ended')
})

test('a disconnect that failed is due again after 5 s, also if no plan comes by then', async (t) => {
  const { clock, dialler } = setUp(t, { disconnect: () => Promise.reject(new Error('refused')) })
  const apply = () =>
    dialler.apply({ ...planOf(clock.now()), disconnect: [{ node: B, reason: 'absent' }] }, new Set([B]))
  assert.equal(apply(), Infinity)
  await clock.advance(1)
  assert.equal(apply() - clock.now(), 5_000 - 1)
})

test('a dial that succeeded without a connection counts as one failure, however many plans follow', async (t) => {
  const { clock, dialler } = setUp(t)
  dialler.apply({ ...planOf(clock.now()), connect: [{ node: B, attempt: 1, reason: 'new' }] }, new Set())
  await clock.advance(1)
  const waiting = { ...planOf(clock.now()), hold: [{ node: B, reason: 'backoff' as const }] }
  for (let plans = 0; plans < 3; plans++) dialler.apply(waiting, new Set())
  const { code, attempt } = dialler.failures().get(B)?.error ?? {}
  assert.deepEqual([code, attempt], ['connection_lost', 1])
})
