import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { MeshShape } from '../../../core/model/mesh-shape.ts'
import type { Member } from '../../../core/model/member.ts'
import { ringNeighbours } from '../../../core/plan/partial-mesh.ts'
import { agent, names } from '../../support/rounds.ts'

const NOBODY: ReadonlySet<string> = new Set()

describe('mesh: { to }', () => {
  const tiers: Member[] = [
    { node: 'api-1@h', status: 'up' },
    { node: 'web-1@h', status: 'up' },
    { node: 'db-1@h', status: 'up', meta: { role: 'db', zone: 'a' } },
    { node: 'db-2@h', status: 'up', meta: { role: 'db', zone: 'b' } },
  ]
  const dialled = (mesh: MeshShape) => {
    const web = agent({ self: 'web-1@h', mesh })
    for (const { node } of tiers) web.alive.add(node)
    web.rounds(3, { dns: tiers })
    return web
  }

  test('connects to the names and the meta that match, and says of the others that they are not chosen', () => {
    const web = dialled({ to: ['api-*@*', { role: 'db', zone: '*' }] })
    assert.deepEqual([...web.links].sort(), ['api-1@h', 'db-1@h', 'db-2@h'])
    assert.deepEqual(dialled({ to: [{ role: '*' }] }).links, new Set(['db-1@h', 'db-2@h']))
    const one = dialled({ to: [{ role: 'db', zone: 'a' }] })
    assert.deepEqual([...one.links], ['db-1@h'])
    assert.deepEqual(one.plan.hold, [
      { node: 'api-1@h', reason: 'not_chosen' },
      { node: 'db-2@h', reason: 'not_chosen' },
    ])
    assert.equal(one.plan.topologies.web?.formed, true)
  })

  test('keeps the connection of a node that has chosen this one, and removes it when the sources omit it', () => {
    const web = dialled({ to: ['api-*@*'] })
    web.links.add('db-1@h').add('db-2@h')
    web.rounds(100, { dns: tiers })
    assert.deepEqual([web.cuts, web.links.size], [[], 3])
    web.rounds(100, { dns: tiers.slice(0, 3) })
    assert.deepEqual(web.cuts, ['db-2@h'])
  })

  test('follows a change of meta', () => {
    const web = dialled({ to: [{ role: 'db' }] })
    web.rounds(3, {
      dns: tiers.map((member) => ({ ...member, meta: { role: member.node.startsWith('api') ? 'db' : 'x' } })),
    })
    assert.ok(web.links.has('api-1@h'))
    assert.ok(web.plan.state.peers['db-1@h'] === undefined)
  })
})

describe('mesh: { degree }', () => {
  const all = names(300)
  const neighbours = (self: string, failed = NOBODY, nodes = all) => ringNeighbours(self, { nodes, failed, degree: 8 })

  function connectedToNeighbours() {
    const mesh = agent({ mesh: { degree: 8 } })
    for (const node of all) mesh.alive.add(node)
    mesh.rounds(4, { dns: all })
    return mesh
  }

  test('gives every node eight neighbours or a few less, which choose it too', () => {
    for (const node of all) {
      const own = neighbours(node)
      assert.ok(own.size >= 5 && own.size <= 8 && !own.has(node), `${own.size}`)
      for (const other of own) assert.ok(neighbours(other).has(node))
    }
  })

  test('adds the next node where one has failed, and dials the failed one again', () => {
    const before = neighbours('n1@h')
    const [failed = ''] = before
    const after = neighbours('n1@h', new Set([failed]))
    assert.ok([...before].every((node) => after.has(node)))
    assert.ok(after.size > before.size && after.size <= before.size + 2)
    assert.deepEqual(neighbours('n1@h', new Set(all)), new Set(all.filter((node) => node !== 'n1@h')))
  })

  test('connects a node to its neighbours only, and to others when some of them die', () => {
    const mesh = connectedToNeighbours()
    const first = [...mesh.links]
    assert.deepEqual(new Set(first), neighbours('n1@h'))
    assert.equal(mesh.plan.hold.filter(({ reason }) => reason === 'not_chosen').length, 299 - first.length)
    const dead = first.slice(0, 3)
    for (const node of dead) {
      mesh.alive.delete(node)
      mesh.links.delete(node)
    }
    mesh.rounds(4, { dns: all })
    assert.ok(mesh.links.size >= first.length - 1, `${mesh.links.size}`)
    for (const node of dead) mesh.alive.add(node)
    mesh.rounds(10, { dns: all })
    for (const node of first) assert.ok(mesh.links.has(node), 'a healed neighbour is connected again')
  })

  test('waits for the dials to its neighbours before it dials others', () => {
    const mesh = agent({ mesh: { degree: 8 } })
    mesh.round({ dns: all })
    assert.deepEqual(new Set(mesh.dials), neighbours('n1@h'))
    assert.deepEqual(mesh.round({ dns: 'silent' }, 100).connect, [])
  })

  test('has the next node for a neighbour that leaves', () => {
    const mesh = connectedToNeighbours()
    const [leaving = ''] = mesh.links
    mesh.rounds(4, { dns: all.map((node) => ({ node, status: node === leaving ? 'leaving' : 'up' })) })
    mesh.links.delete(leaving)
    assert.deepEqual(
      mesh.links,
      neighbours(
        'n1@h',
        NOBODY,
        all.filter((node) => node !== leaving),
      ),
    )
  })

  test('ends connections that neither node has chosen, a quarter of what is too many in each interval', () => {
    const mesh = connectedToNeighbours()
    const chosen = new Set(mesh.links)
    const strangers = all.filter((node) => node !== 'n1@h' && !chosen.has(node)).slice(0, 22 - chosen.size)
    for (const node of strangers) mesh.links.add(node)
    const counts: number[] = []
    for (let round = 0; round < 6; round++) {
      const { disconnect } = mesh.round({ dns: all })
      assert.ok(disconnect.every(({ reason }) => reason === 'not_chosen'))
      assert.deepEqual(mesh.round({ dns: 'silent' }, 1_000).disconnect, [])
      counts.push(mesh.links.size)
    }
    assert.deepEqual(counts, [19, 17, 15, 14, 13, 12])
    mesh.rounds(20, { dns: all })
    assert.deepEqual([mesh.links.size, [...chosen].every((node) => mesh.links.has(node))], [12, true])
  })

  test('keeps a connection that comes back after it was ended: the other node has chosen it', () => {
    const mesh = connectedToNeighbours()
    const [one = '', ...others] = all.filter((node) => node !== 'n1@h' && !mesh.links.has(node)).slice(0, 12)
    for (const node of others) mesh.links.add(node)
    for (let round = 0; round < 50; round++) {
      mesh.links.add(one)
      mesh.round({ dns: all })
    }
    assert.ok(mesh.cuts.filter((node) => node === one).length <= 1, mesh.cuts.join())
  })
})
