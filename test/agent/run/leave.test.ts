import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import * as z from 'zod/mini'
import { createAgent } from '../../../agent/agent.ts'
import { up } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Source } from '../../../sources/source.ts'
import {
  configOf,
  createFakeDriver,
  createFakeLog,
  createFakeMesh,
  listing,
  type NodeBehaviour,
} from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const SELF = 'a@10.0.0.1'
const B = 'b@10.0.0.2'

/** An agent whose source lists `nodes`, after its first round. */
async function start(t: TestContext, nodes: () => readonly NodeName[], behaviour: NodeBehaviour) {
  const clock = createManualClock()
  const mesh = createFakeMesh(SELF)
  const distribution = createFakeDriver(mesh, behaviour)
  const { config, loadSource } = configOf({ s: listing(nodes) })
  const agent = createAgent(config, { log: createFakeLog(), clock, distribution, loadSource })
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  const dials = () => mesh.calls.splice(0).filter((call) => call.startsWith('connect '))
  return { agent, clock, mesh, dials }
}

test('a node that sent a leave notice is not dialled, though its source still lists it', async (t) => {
  let farewells = {}
  const { clock, mesh, dials } = await start(t, () => [SELF, B], { leaveNotices: () => farewells })
  assert.deepEqual(dials(), [`connect ${B}`])
  farewells = { [B]: 0 }
  mesh.links.clear()
  await clock.advance(60_000)
  assert.deepEqual(dials(), [])
  farewells = {}
  await clock.advance(10_000)
  assert.deepEqual(dials(), [`connect ${B}`])
})

test('a request to leave that comes before the first connection to the node counts', async (t) => {
  let life: number | undefined
  const { agent, clock, mesh } = await start(t, () => [SELF, B], { incarnation: () => life })
  const left = agent.leave()
  life = 7
  await clock.advance(30_000)
  await left
  assert.deepEqual([agent.plan()?.leave, [...mesh.links]], [true, []])
})

test('a node lets its peers connect again when a source lists it again', async (t) => {
  let listed = [SELF, B]
  const stays: boolean[] = []
  const stay = async () => void stays.push(true)
  const others = ['c@10.0.0.3', 'd@10.0.0.4', 'e@10.0.0.5']
  const { agent, clock } = await start(t, () => [...listed, ...others], { stay })
  listed = [B]
  await clock.advance(120_000)
  assert.equal(agent.plan()?.leave, true)
  stays.length = 0
  await clock.advance(10_000)
  assert.deepEqual(stays, [])
  listed = [SELF, B]
  await clock.advance(10_000)
  assert.ok(stays.length > 0)
})

test('a node that restarts after it has left is announced by its sources as a new incarnation', async (t) => {
  const clock = createManualClock()
  let life = 1
  let loads = 0
  const announced: string[] = []
  const distribution = createFakeDriver(createFakeMesh(SELF), { incarnation: () => life })
  const { config } = configOf({ s: listing(() => [SELF, B]) })
  const loadSource = async (): Promise<Source<unknown>> => {
    const start = ++loads
    return {
      options: z.unknown(),
      async *watch(_options, { signal, now }) {
        announced.push(`start ${start}`)
        yield { source: 's', at: now(), outcome: 'complete', members: [up(SELF), up(B)] }
        await clock.sleep(Infinity, signal)
        announced.push(`end ${start}`)
      },
      leave: async () => void announced.push(`leave ${start}`),
    }
  }
  const agent = createAgent(config, { log: createFakeLog(), clock, distribution, loadSource })
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  const left = agent.leave()
  await clock.advance(1_000)
  await left
  life = 2
  await clock.advance(60_000)
  assert.deepEqual(announced, ['start 1', 'leave 1', 'end 1', 'start 2'])
})
