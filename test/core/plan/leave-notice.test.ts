import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Member } from '../../../core/model/member.ts'
import { agent, names } from '../../support/rounds.ts'

const MINUTE_MS = 60_000
const ALL = names(6)
const without = (node: string) => ALL.filter((other) => other !== node)

/** A mesh of six nodes in which n6 has just sent a leave notice. It runs on, so a dial would succeed. */
function left(options: Parameters<typeof agent>[0] = {}) {
  const mesh = agent(options)
  mesh.form(ALL)
  mesh.dials.length = 0
  mesh.farewells.set('n6@h', mesh.now)
  mesh.links.delete('n6@h')
  return mesh
}

test('a plan asks to be run again when the leave notice of a node expires', () => {
  const mesh = left({ intervalMs: 60 * MINUTE_MS })
  const expiresAt = mesh.now + 5 * MINUTE_MS
  assert.equal(mesh.round(ALL, MINUTE_MS).recheckAt, expiresAt)
})

test('it is not dialled by a plan without a state either', () => {
  const mesh = left()
  mesh.state = undefined
  mesh.rounds(3, ALL)
  assert.deepEqual(mesh.dials, [])
})

test('it is dialled at once after it has said that it stays', () => {
  const mesh = left()
  mesh.rounds(3, ALL)
  mesh.farewells.clear()
  assert.deepEqual(mesh.round(ALL).connect, [{ node: 'n6@h', attempt: 1, reason: 'lost' }])
})

test('it is dialled again and again after a source lists it again, also while others are dialled first', () => {
  const mesh = left({ policy: { dialsPerRound: 1 } })
  mesh.alive.delete('n6@h')
  mesh.round(without('n6@h'))
  mesh.alive.delete('n2@h')
  mesh.links.delete('n2@h')
  mesh.rounds(12, ALL)
  assert.ok(mesh.dials.filter((node) => node === 'n6@h').length > 2, mesh.dials.join())
})

test('it is dialled when its source lists it with another id', () => {
  const listed = (id: string): Member[] => ALL.map((node) => ({ node, status: 'up', id: node === 'n6@h' ? id : 'one' }))
  const mesh = left()
  mesh.rounds(2, listed('one'))
  assert.deepEqual(mesh.dials, [])
  mesh.round(listed('two'))
  assert.deepEqual(mesh.dials, ['n6@h'])
})

test('a flapping source does not bring it back', () => {
  const mesh = agent()
  mesh.form(ALL)
  const sample = (missing: string) => ({ dns: { names: without(missing), most: 5 } })
  for (const missing of ['n2@h', 'n3@h', 'n4@h']) mesh.round(sample(missing))
  mesh.farewells.set('n6@h', mesh.now)
  mesh.links.delete('n6@h')
  mesh.dials.length = 0
  for (const missing of ['n6@h', 'n2@h', 'n6@h', 'n3@h']) mesh.round(sample(missing))
  assert.deepEqual(mesh.dials, [])
})

test('a leave notice from the future counts from now on, and one of a connected node changes nothing', () => {
  const mesh = left()
  mesh.farewells.set('n6@h', mesh.now + MINUTE_MS)
  mesh.farewells.set('n5@h', mesh.now)
  mesh.round(ALL)
  assert.deepEqual([mesh.dials, mesh.cuts, mesh.plan.hold], [[], [], []])
})

test('with reconnect false, a node that left is not dialled later either', () => {
  const mesh = left({ policy: { reconnect: false } })
  mesh.rounds(80, ALL)
  assert.deepEqual(mesh.dials, [])
})

test('many nodes that leave at once are no fault of this node: another lost connection still gets a penalty', () => {
  const mesh = left()
  for (const node of ['n4@h', 'n5@h']) {
    mesh.farewells.set(node, mesh.now)
    mesh.links.delete(node)
  }
  mesh.links.delete('n3@h')
  mesh.round(ALL)
  assert.ok((mesh.state?.peers['n3@h']?.penalty ?? 0) > 0)
  assert.equal(mesh.state?.peers['n6@h']?.penalty, undefined)
})

test('in a mesh with a degree, a node that left has no place on the rings', () => {
  const all = names(12)
  const mesh = agent({ mesh: { degree: 2 } })
  for (const node of all) if (node !== mesh.self) mesh.alive.add(node)
  mesh.rounds(4, all)
  const [gone = ''] = mesh.links
  mesh.links.delete(gone)
  mesh.farewells.set(gone, mesh.now)
  mesh.dials.length = 0
  mesh.rounds(2, all)
  assert.deepEqual([mesh.dials.includes(gone), mesh.links.size], [false, 2])
})
