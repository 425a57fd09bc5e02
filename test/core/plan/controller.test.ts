import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { agent, names } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

const CONTROLLER = 'rollcall@h'

describe('for a controller, a mesh', () => {
  const isFormed = (listed: string[], alive: string[]) => {
    const mesh = agent({ isController: true })
    for (const node of alive) mesh.alive.add(node)
    mesh.rounds(3, listed)
    return mesh.plan.topologies.web?.formed
  }

  test('is formed when two nodes are connected, or the only one that is listed', () => {
    assert.equal(isFormed(names(3), names(2)), true)
    assert.equal(isFormed(names(1), names(1)), true)
  })

  test('is not formed with one node of several, or with none', () => {
    assert.equal(isFormed(names(3), names(1)), false)
    assert.equal(isFormed(names(1), []), false)
    assert.equal(isFormed([], []), false)
  })
})

test('a controller does not expect its own name in a list, and skips it there', () => {
  const mesh = formedMesh(3, { isController: true })
  assert.ok(!mesh.eventTypes().includes('self_not_listed'))
  mesh.alive.add(CONTROLLER)
  mesh.rounds(3, [...names(3), CONTROLLER])
  assert.deepEqual(new Set(mesh.dials), new Set(names(3)))
  assert.ok(mesh.eventTypes().includes('members_skipped'))
})

test('a controller does not count itself: it removes one of three nodes after confirm, and never three of five', () => {
  const small = formedMesh(3, { isController: true })
  small.rounds(59, names(2))
  assert.deepEqual(small.cuts, [])
  small.rounds(5, names(2))
  assert.deepEqual(small.cuts, ['n3@h'])

  const large = formedMesh(5, { isController: true })
  large.rounds(500, names(2))
  assert.deepEqual(large.cuts, [])
})
