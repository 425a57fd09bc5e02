import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeMesh } from '../../../cli/commands/describe-mesh.ts'
import type { NodeReport } from '../../../agent/run/survey.ts'

function meshOf(nodes: readonly NodeReport[], missingConnections = 0) {
  return { at: 0, by: 'a@h', missingConnections, nodes }
}

test('a mesh is a matrix with a sentence for each node that misses a connection or did not respond', () => {
  const error = { code: 'rpc_timeout', message: 'no response within 3 s' }
  const rows = [
    { node: 'a@h', missing: [] },
    { node: 'long@h', missing: ['z@h'] },
    { node: 'x@h', error },
    { node: 'z@h', missing: ['long@h'] },
  ]
  const [summary = '', ...lines] = describeMesh(meshOf(rows, 1))
  assert.match(summary, /^1 node .*\b1 connection is missing.*\b3\b/)
  assert.deepEqual(lines, [
    '          1 2 3 4',
    '1  a@h    · ● ● ●',
    '2  long@h ● · ● ○',
    '3  x@h    ? ? · ?',
    '4  z@h    ● ○ ● ·',
    'long@h  is not connected to z@h',
    'x@h  no response within 3 s',
    'z@h  is not connected to long@h',
  ])
})

test('above 50 nodes only what is missing is shown, and at most ten names of each node', () => {
  const names = Array.from({ length: 150 }, (_, index) => `n${index}@h`)
  const whole = names.map((node) => ({ node, missing: [] }))
  assert.match(describeMesh(meshOf(whole)).join('\n'), /^All 150 \w+ are connected.*$/)
  const [, ...rest] = whole
  const alone = [{ node: 'n0@h', missing: names.slice(1) }, ...rest]
  const [summary = '', ...lines] = describeMesh(meshOf(alone, 149))
  assert.match(summary, /^1 node .*\b149 \w+ are connected/)
  assert.deepEqual(lines, [`n0@h  is not connected to ${names.slice(1, 11).join(', ')} and 139 more`])
})

test('a node that is down is one fault, and one that only the asking member misses is a missing connection', () => {
  const far = { node: 'c@h', error: { code: 'not_connected', message: 'no connection' } }
  const linesOf = (missing: string[]) =>
    describeMesh(meshOf([{ node: 'a@h', missing: ['c@h'] }, { node: 'b@h', missing }, far], 1 + missing.length))
  const [summary = '', ...lines] = linesOf(['c@h']).toSpliced(1, 4)
  assert.match(summary, /^1 node .*\b2 \w+ are connected/)
  assert.deepEqual(lines, ['c@h  no connection'])
  assert.match(linesOf([])[0] ?? '', /^1 connection is missing.*\b3\b/)
})

test('the summary covers an empty cluster, a single node, and two nodes with one down', () => {
  const down = { node: 'b@h', error: { code: 'not_connected', message: '' } }
  const meshes = [[], [{ node: 'a@h', missing: [] }], [{ node: 'a@h', missing: ['b@h'] }, down]]
  const [empty = '', single = '', oneDown = ''] = meshes.map((rows) => describeMesh(meshOf(rows))[0])
  assert.match(empty, /^No source lists/)
  assert.match(single, /\bone (member|node)/)
  assert.match(oneDown, /^1 node [^.]*not (answer|respond)\w*$/)
})
