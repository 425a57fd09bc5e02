import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeMesh } from '../../../cli/commands/describe-mesh.ts'
import type { NodeReport } from '../../../agent/loop/survey.ts'

function meshOf(nodes: readonly NodeReport[], missingConnections = 0) {
  return { at: 0, by: 'a@h', missingConnections, nodes }
}

test('a mesh is a matrix with a sentence for each node that misses a connection or did not answer', () => {
  const error = { code: 'rpc_timeout', message: 'no answer within 3 s' }
  const rows = [
    { node: 'a@h', missing: [] },
    { node: 'long@h', missing: ['z@h'] },
    { node: 'x@h', error },
    { node: 'z@h', missing: ['long@h'] },
  ]
  assert.deepEqual(describeMesh(meshOf(rows, 1)), [
    '1 node does not answer. 1 connection is missing between the other 3 members',
    '          1 2 3 4',
    '1  a@h    · ● ● ●',
    '2  long@h ● · ● ○',
    '3  x@h    ? ? · ?',
    '4  z@h    ● ○ ● ·',
    'long@h  is not connected to z@h',
    'x@h  no answer within 3 s',
    'z@h  is not connected to long@h',
  ])
})

test('above 50 nodes only what is missing is shown, and at most ten names of each node', () => {
  const names = Array.from({ length: 150 }, (_, index) => `n${index}@h`)
  const whole = names.map((node) => ({ node, missing: [] }))
  assert.deepEqual(describeMesh(meshOf(whole)), ['All 150 members are connected to each other'])
  const [, ...rest] = whole
  const alone = [{ node: 'n0@h', missing: names.slice(1) }, ...rest]
  assert.deepEqual(describeMesh(meshOf(alone, 149)), [
    '1 node is connected to no other. The other 149 members are connected to each other',
    `n0@h  is not connected to ${names.slice(1, 11).join(', ')} and 139 more`,
  ])
})

test('a node that is down is one fault, and one that only the asking member misses is a missing connection', () => {
  const far = { node: 'c@h', error: { code: 'not_connected', message: 'no connection' } }
  const linesOf = (missing: string[]) =>
    describeMesh(meshOf([{ node: 'a@h', missing: ['c@h'] }, { node: 'b@h', missing }, far], 1 + missing.length))
  assert.deepEqual(linesOf(['c@h']).toSpliced(1, 4), [
    '1 node does not answer. The other 2 members are connected to each other',
    'c@h  no connection',
  ])
  assert.equal(linesOf([])[0], '1 connection is missing between 3 members')
})

test('a mesh of no node, of one, and of two of which one is down has a sentence of its own', () => {
  const down = { node: 'b@h', error: { code: 'not_connected', message: '' } }
  const meshes = [[], [{ node: 'a@h', missing: [] }], [{ node: 'a@h', missing: ['b@h'] }, down]]
  assert.deepEqual(
    meshes.map((rows) => describeMesh(meshOf(rows))[0]),
    ['No source lists a node', 'The mesh has one member', '1 node does not answer'],
  )
})
