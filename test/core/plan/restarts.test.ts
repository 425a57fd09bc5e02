import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Member } from '../../../core/model/member.ts'
import { type ScriptedResponse, agent, names, type SimulatedMesh } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

const MINUTE = 60_000

function leaving(node: string): Member {
  return { node, status: 'leaving' }
}

function rounds(
  mesh: SimulatedMesh,
  forMs: number,
  responses: Record<string, ScriptedResponse>,
  look: () => void = () => {},
): void {
  for (const begin = mesh.now; mesh.now - begin < forMs;) {
    mesh.round(responses)
    look()
  }
}

describe('a node that announced its leave and starts again under its name', () => {
  const others = names(5)

  /** A mesh of six nodes that a registry and DNS both list. */
  function withRegistry(): SimulatedMesh {
    const mesh = agent()
    for (const node of names(5, 2)) mesh.alive.add(node)
    rounds(mesh, 30_000, { registry: names(6), dns: names(6) })
    return mesh
  }

  test('keeps the connection that it opened itself', () => {
    const mesh = withRegistry()
    mesh.links.delete('n6@h')
    rounds(mesh, 20_000, { registry: [...others, leaving('n6@h')], dns: names(6) })
    mesh.links.add('n6@h')
    rounds(mesh, 60 * MINUTE, { registry: others, dns: names(6) }, () => assert.ok(mesh.links.has('n6@h')))
    assert.deepEqual(mesh.cuts, [])
  })

  test('keeps that connection while the source that knew of its leave gives only suspect or partial responses', () => {
    for (const answer of [[], { partial: [] }] satisfies ScriptedResponse[]) {
      const mesh = withRegistry()
      mesh.links.delete('n6@h')
      rounds(mesh, 20_000, { registry: [...others, leaving('n6@h')], dns: 'failed' })
      mesh.links.add('n6@h')
      rounds(mesh, 4 * MINUTE, { registry: answer, dns: 'failed' })
      assert.deepEqual([mesh.cuts, mesh.links.has('n6@h')], [[], true], JSON.stringify(answer))
    }
  })

  test('is disconnected after the drain if it stays connected and a source that listens hears nothing more of it', () => {
    const mesh = agent()
    for (const node of names(5, 2)) mesh.alive.add(node)
    rounds(mesh, 30_000, { gossip: { partial: names(6), listens: true } })
    mesh.round({ gossip: { partial: [...others, leaving('n6@h')], listens: true } })
    rounds(mesh, 2 * MINUTE, { gossip: { partial: others, listens: true } })
    assert.deepEqual(mesh.cuts, ['n6@h'])
  })

  test('continues with its own state file: it dials again within the drain and a round', () => {
    const mesh = withRegistry()
    rounds(mesh, 10_000, { registry: [leaving('n1@h'), ...names(5, 2)], dns: names(6) })
    mesh.links.clear()
    const begin = mesh.now
    const responses = { registry: names(5, 2), dns: names(6) }
    while (mesh.links.size < 5 && mesh.now - begin < 10 * MINUTE) mesh.round(responses)
    assert.ok(mesh.now - begin <= 75_000, `${mesh.now - begin} ms`)
  })

  test('is not dialled while the only source that could list its new start fails', () => {
    const mesh = formedMesh(6)
    mesh.round({ dns: [...others, leaving('n6@h')] })
    rounds(mesh, 30 * MINUTE, { dns: 'failed' })
    assert.deepEqual([mesh.cuts, mesh.links.has('n6@h')], [[], true])
  })
})

test('a pod that is replaced under its name does not count as brought back', () => {
  const mesh = agent()
  const pods = (life: number) => names(6).map((node): Member => ({ node, status: 'up', id: `${node} ${life}` }))
  for (const node of names(5, 2)) mesh.alive.add(node)
  rounds(mesh, 30_000, { kubernetes: pods(1) })
  for (const index of [2, 3, 4]) {
    // The connection to the node still exists when the source already omits it.
    rounds(mesh, 10_000, { kubernetes: pods(1).filter((_, each) => each !== index) })
    rounds(mesh, 10_000, { kubernetes: pods(1).map((pod, each) => (each === index ? { ...pod, id: 'next' } : pod)) })
  }
  assert.ok(!mesh.eventTypes().includes('source_doubted'))
})

describe('this node itself after its removal', () => {
  const without = names(9, 2)
  /** A node that was removed and has closed its connections. */
  function removed(): SimulatedMesh {
    const mesh = formedMesh(10)
    rounds(mesh, 70_000, { dns: without }, () => {
      if (mesh.plan.leave) mesh.links.clear()
    })
    assert.ok(mesh.plan.leave)
    return mesh
  }

  test('stays out of the mesh at an empty response, a failure and a silence', () => {
    for (const answer of [[], 'failed', 'silent'] satisfies ScriptedResponse[]) {
      const mesh = removed()
      mesh.dials.length = 0
      for (let time = 0; time < 20; time++) {
        rounds(mesh, 10_000, { dns: answer })
        rounds(mesh, 50_000, { dns: without })
      }
      assert.deepEqual([mesh.dials, mesh.plan.leave], [[], true], JSON.stringify(answer))
    }
  })

  test('comes back as soon as a source lists it', () => {
    const mesh = removed()
    mesh.round({ dns: names(10) })
    assert.deepEqual([mesh.plan.leave, mesh.links.size], [false, 9])
  })
})
