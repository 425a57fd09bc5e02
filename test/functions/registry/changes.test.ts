import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { createClient } from '../../../clients/typescript/index.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { openServices } from '../../clients/typescript/services.ts'
import { isFull } from '../../support/suites.ts'
import { MEMBERS, setUp } from './registry-app.ts'

const PREFER = { Prefer: 'return=representation' }
const OPTIONS = { url: 'http://function.test', topology: 'web', retries: 0 }
const namesOf = ({ members }) => members.map(({ node }) => node)

function openRegistry() {
  const registry = setUp()
  const renew = async (node, query = '') => await (await registry.put(node + query, { id: '1' }, PREFER)).json()
  return { ...registry, renew }
}

describe('a renewal with its revision', () => {
  it('gets the entries that have changed since, and the names that have gone', async () => {
    const { renew, app, clock } = openRegistry()
    for (const node of ['dead@h', 'leaving@h', 'steady@h']) await renew(node)
    const { revision } = await renew('a@h')
    for (let round = 0; round < 3; round++) {
      clock.pass(10_000)
      for (const node of ['a@h', 'leaving@h', 'steady@h']) await renew(node)
    }
    await renew('new@h')
    await app.request(`${MEMBERS}/leaving@h?id=1`, { method: 'DELETE' })
    const changes = await renew('a@h', `?since=${revision}`)
    assert.deepEqual([changes.since, namesOf(changes), changes.gone], [revision, ['leaving@h', 'new@h'], ['dead@h']])
    const atRest = await renew('a@h', `?since=${changes.revision}`)
    assert.deepEqual([atRest.members, atRest.gone, atRest.revision], [[], [], changes.revision])
  })

  it('gets the whole list if the revision is unknown, or forgotten', async () => {
    const { renew, put } = openRegistry()
    const { revision } = await renew('a@h')
    for (let count = 0; count < 1_001; count++) await put('b@h', { id: '1', meta: { count: `${count}` } }, PREFER)
    for (const since of [revision, 'rubbish', '']) {
      const whole = await renew('a@h', `?since=${since}`)
      assert.deepEqual([whole.since, namesOf(whole)], [undefined, ['a@h', 'b@h']])
    }
  })

  it('gives the client the whole list, whichever of two instances responds', async () => {
    const step = fc.record({
      node: fc.constantFrom('a@h', 'b@h', 'c@h', 'd@h'),
      id: fc.constantFrom('1', '2'),
      instance: fc.nat(1),
      leaves: fc.boolean(),
      afterMs: fc.constantFrom(0, 6_000, 14_000),
    })
    const property = fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 40 }), async (steps) => {
      let store
      const stores = { memory: (options) => (store ??= openMemoryStore(options)) }
      const instances = [setUp({ stores }), setUp({ stores })]
      const clients = instances.map(({ app }) => createClient({ ...OPTIONS, fetch: app.request }))
      let since
      for (const { node, id, instance, leaves, afterMs } of steps) {
        for (const { clock } of instances) clock.pass(afterMs)
        const request = { method: leaves ? 'DELETE' : 'PUT', body: JSON.stringify({ id }) }
        await instances[1 - instance].app.request(`${MEMBERS}/${node}?id=${id}`, request)
        since = (await clients[instance].register({ node: 'own@h', id: '1' }, { members: true, since })).listing
        assert.deepEqual(since.members, await instances[instance].members())
      }
    })
    await fc.assert(property, { numRuns: isFull ? 15 : 4, seed: 1 })
  })

  it('is refused by the client if the changes are to another revision', async () => {
    const { renew } = openRegistry()
    const since = await renew('a@h')
    const headers = { 'Preference-Applied': 'return=representation' }
    const client = createClient({ ...OPTIONS, fetch: async () => Response.json({ ...since, since: 'x' }, { headers }) })
    await assert.rejects(client.register({ node: 'a@h', id: '1' }, { members: true, since }), { code: 'bad_answer' })
  })
})

describe('the renewals of join', () => {
  /** Passes each response through `edit`, which gets its text. */
  function intercept(world, edit) {
    world.outage = async (url, init) => {
      const response = await world.fetch(url, init)
      return new Response(edit(await response.text()), response)
    }
  }

  it('get a response at rest that does not grow with the cluster', async (t) => {
    const world = openServices(t)
    const services = await world.startAll(...Array.from({ length: 50 }, (_, index) => index + 1))
    const sizes = []
    intercept(world, (text) => sizes.push(text.length) && text)
    await world.clock.advance(12_000)
    assert.deepEqual([sizes.length, Math.max(...sizes) < 400], [50, true])
    for (const { cluster } of services) assert.equal(cluster.peers.length, 49)
  })

  it('get an entry again that could not be read', async (t) => {
    const world = openServices(t)
    const [first] = await world.startAll(1)
    await world.start(2)
    intercept(world, (text) => text.replace('"port":2', '"port":"two"'))
    await world.clock.advance(12_000)
    assert.deepEqual([first.ports(), first.cluster.error], [[], undefined])
    world.outage = undefined
    await world.clock.advance(12_000)
    assert.deepEqual(first.ports(), [2])
  })

  it('do not take what the program has changed in a peer for a restart', async (t) => {
    const world = openServices(t)
    const [first] = await world.startAll(1, 2)
    first.cluster.peers[0].meta.load = 'high'
    await world.clock.advance(30_000)
    assert.deepEqual(first.removed, [])
  })
})
