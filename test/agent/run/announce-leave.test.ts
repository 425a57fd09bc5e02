import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import type { Source } from '../../../sources/source.ts'
import { configOf, createFakeLog, createFakeMesh, listing } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

/** A source that can announce that a node leaves. The given function does it. */
function announcing(leave: NonNullable<Source<unknown>['leave']>): Source<unknown> {
  return { ...listing(() => ['a@10.0.0.1']), leave }
}

function agentOf(
  t: TestContext,
  { sources, agent = {} }: { sources: Record<string, Source<unknown>>; agent?: { leaveOnExit?: boolean } },
) {
  const clock = createManualClock()
  const log = createFakeLog()
  const mesh = createFakeMesh('a@10.0.0.1')
  const { config, loadSource } = configOf(sources, { agent })
  const made = createAgent(config, { distribution: mesh, loadSource, clock, log })
  t.after(() => made.stop())
  return { agent: made, mesh, clock, log }
}

test('a node announces through its sources that it leaves, before it disconnects', async (t) => {
  const order: string[] = []
  const source = announcing(async (_options, { self }) => void order.push(`told of ${self}`))
  const { agent, mesh, clock } = agentOf(t, { sources: { gossip: source, plain: listing(() => []) } })
  mesh.leave = async () => void order.push('left')
  const left = agent.leave()
  await clock.advance(0)
  await left
  assert.deepEqual(order, ['told of a@10.0.0.1', 'left'])
})

test('a source that hangs or fails delays a leave by at most 2 s', async (t) => {
  let ended = false
  const hanging = announcing((_options, { signal }) => {
    signal.addEventListener('abort', () => (ended = true))
    return new Promise(() => undefined)
  })
  const failing = announcing(() => Promise.reject(new Error('no route')))
  const { agent, mesh, clock, log } = agentOf(t, { sources: { hanging, failing } })
  const left = agent.leave()
  await clock.advance(1_999)
  assert.deepEqual(mesh.calls.includes('leave'), false)
  await clock.advance(1)
  await left
  assert.ok(mesh.calls.includes('leave'))
  assert.equal(ended, true)
  assert.equal(log.lines.filter((line) => line.includes('leave_not_announced')).length, 2)
})

test('a node that announces its leave has cancelled its dials', async (t) => {
  const never = () => new Promise<never>(() => undefined)
  const sources = { gossip: { ...listing(() => ['a@10.0.0.1', 'b@10.0.0.2']), leave: never } }
  const { agent, mesh, clock } = agentOf(t, { sources })
  let isAborted = false
  mesh.connect = (_node, { signal }) => {
    signal.addEventListener('abort', () => (isAborted = true))
    return never()
  }
  await agent.start()
  await clock.advance(100)
  const left = agent.leave()
  await clock.advance(0)
  assert.equal(isAborted, true)
  await clock.advance(2_000)
  await left
})

for (const leaveOnExit of [true, false]) {
  test(`an agent that stops ${leaveOnExit ? 'and leaves on exit lets' : 'does not let'} its sources announce it`, async (t) => {
    let told = 0
    const source = announcing(async () => void told++)
    const { agent, clock } = agentOf(t, { sources: { gossip: source }, agent: { leaveOnExit } })
    await agent.start()
    await clock.advance(100)
    const stopped = agent.stop()
    await clock.advance(100)
    await stopped
    assert.equal(told, leaveOnExit ? 1 : 0)
  })
}
