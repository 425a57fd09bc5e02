import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ringNeighbours } from '../../../core/plan/partial-mesh.ts'
import { buildApp } from '../../../functions/api/app.ts'
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'

const OTHERS = ['b@h', 'c@h', 'd@h', 'e@h']

function setUp(topology: object = {}) {
  const clock = createClock()
  const scripted = createScripted(complete('a@h', ...OTHERS))
  const app = buildApp({
    topologies: topologiesOf({ web: { sources: [{ static: { nodes: [] } }], ...topology } }),
    auth: 'none',
    loaders: { static: async () => scripted.source },
    now: clock.now,
    log: createMemoryLog(),
  })
  let state: unknown

  /** Gets the plan of a@h one interval after the last, and returns the words after each keyword. */
  async function plan(connected: readonly string[], more: object = {}) {
    clock.pass(5_000)
    const response = await app.request('/v1/topologies/web/plan', {
      method: 'POST',
      headers: { accept: 'text/plain' },
      body: JSON.stringify({ self: 'a@h', connected, state, ...more }),
    })
    const lines = (await response.text()).split('\n').map((line) => line.split(' '))
    const wordsOf = (keyword: string) => lines.find(([first]) => first === keyword)?.slice(1)
    state = JSON.parse(wordsOf('state')?.join(' ') ?? '')
    return { wordsOf, peers: wordsOf('peers')?.toSorted(), state }
  }
  return { say: scripted.say.bind(scripted), plan }
}

describe('the peers of a text plan', () => {
  it('are the other members, whether connected, dialled or waiting for a dial', async () => {
    const { plan } = setUp({ policy: { dialsPerRound: 1 } })
    assert.deepEqual((await plan(['c@h', 'shell@h'])).peers, OTHERS)
  })

  it('stay while the source fails', async () => {
    const { plan, say } = setUp()
    await plan(OTHERS)
    say(failing(new Error('down')))
    assert.deepEqual((await plan(['b@h'])).peers, OTHERS)
  })

  for (const [how, connected] of Object.entries({ connected: OTHERS, unconnected: [] })) {
    it(`exclude ${how} nodes that are listed as leaving`, async () => {
      const { plan, say } = setUp()
      say(complete('a@h', 'b@h', { node: 'c@h', status: 'leaving' }))
      assert.deepEqual((await plan(connected)).peers, ['b@h'])
    })

    it(`exclude ${how} nodes whose leave notice is in force`, async () => {
      const { peers } = await setUp().plan(connected, { farewells: { 'b@h': 0, 'c@h': 3_600_000 } })
      assert.deepEqual(peers, ['c@h', 'd@h', 'e@h'])
    })

    it(`exclude ${how} nodes outside hosts that an older state remembers`, async () => {
      const { state } = await setUp().plan(connected)
      assert.deepEqual((await setUp({ hosts: ['other'] }).plan(connected, { state })).peers, [])
    })

    it(`exclude ${how} nodes that a partial mesh does not choose`, async () => {
      const nodes = [...OTHERS, ...Array.from({ length: 20 }, (_, index) => `n${index}@h`)]
      const chosen = ringNeighbours('a@h', { nodes, failed: new Set(), degree: 4 })
      const { plan, say } = setUp({ mesh: { degree: 4 } })
      say(complete('a@h', ...nodes))
      const { peers } = await plan(connected)
      assert.deepEqual(peers, [...chosen].toSorted())
    })
  }

  for (const { keyword, listed, remaining } of [
    { keyword: 'disconnect', listed: ['a@h', 'b@h', 'c@h', 'd@h'], remaining: ['b@h', 'c@h', 'd@h'] },
    { keyword: 'leave', listed: OTHERS, remaining: [] },
  ]) {
    it(`stay while a node is missing, until the plan says ${keyword}`, async () => {
      const { plan, say } = setUp({ policy: { disconnect: 'absent' } })
      let last = await plan(OTHERS)
      say(complete(...listed))
      for (let round = 0; round < 100 && last.wordsOf(keyword) === undefined; round++) {
        assert.deepEqual(last.peers, OTHERS)
        last = await plan(OTHERS)
      }
      assert.deepEqual(last.peers, remaining)
    })
  }

  it('lose a delisted node after the delay, although it stays connected by default, and the caller rests', async () => {
    const { plan, say } = setUp()
    let last = await plan(OTHERS)
    say(complete('a@h', 'b@h', 'c@h', 'd@h'))
    for (let round = 0; round < 100; round++) {
      last = await plan(OTHERS)
      assert.equal(last.wordsOf('disconnect'), undefined)
    }
    assert.deepEqual(last.peers, ['b@h', 'c@h', 'd@h'])
    assert.ok(last.wordsOf('rest'))
  })

  it('are none for a caller that is listed as leaving', async () => {
    const { plan, say } = setUp({ policy: { disconnect: 'absent', drain: '1m' } })
    say(complete({ node: 'a@h', status: 'leaving' }, ...OTHERS))
    const { peers, wordsOf } = await plan(['b@h'])
    assert.deepEqual([peers, wordsOf('leave')], [[], undefined])
  })
})

it('a text plan has minPeers and reconnect in its policy line', async () => {
  const lineOf = async (policy: object) => (await setUp({ policy }).plan([])).wordsOf('policy')
  assert.deepEqual(await lineOf({}), ['-', 'yes'])
  assert.deepEqual(await lineOf({ minPeers: 0 }), ['0', 'yes'])
  assert.deepEqual(await lineOf({ minPeers: 2, reconnect: false }), ['2', 'no'])
})
