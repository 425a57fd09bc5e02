import assert from 'node:assert/strict'
import { test } from 'node:test'
import { emptyState, NEW_TOPOLOGY, NEW_SOURCE } from '../../../core/plan/state.ts'
import { parseState } from '../../../core/plan/state-schema.ts'

function parseTopology(source: object, topology: object = {}) {
  const web = { ...NEW_TOPOLOGY, ...topology, sources: { dns: { ...NEW_SOURCE, ...source } } }
  return parseState({ ...emptyState('a@h', 0), topologies: { web } })?.topologies.web
}

const listedOf = (listed: unknown) => parseTopology({ listed })?.sources.dns?.listed

test('a state keeps only the valid names of its list, whatever list was read before', () => {
  const table: [unknown, string[] | undefined][] = [
    [
      ['a@h', 'b@h'],
      ['a@h', 'b@h'],
    ],
    [
      ['a@h', 'c@h'],
      ['a@h', 'c@h'],
    ],
    [
      ['b@h', 'a@h'],
      ['b@h', 'a@h'],
    ],
    [
      ['a@h', 'b@h', 'c@h'],
      ['a@h', 'b@h', 'c@h'],
    ],
    [['a@h', 'constructor'], ['a@h']],
    [['a@h', ['b@h']], ['a@h']],
    [['a@0.0.0.0', null], []],
    [[], []],
    [{ 0: 'a@h', 1: 'b@h', length: 2 }, undefined],
  ]
  for (const [before] of table) {
    for (const [listed, expected] of table) {
      listedOf(before)
      assert.deepEqual(listedOf(listed), expected, JSON.stringify([before, listed]))
    }
  }
})

test('a change to a list that was read, or to its result, does not get an invalid name into the next state', () => {
  const given = ['x@h']
  listedOf(given)?.push('constructor')
  given.push('constructor')
  assert.deepEqual(listedOf(given), ['x@h'])
})

test('a state drops invalid names from its other lists and from its keys', () => {
  const leavingClocks = JSON.parse('{ "b@h": 1, "constructor": 2, "__proto__": 3 }') as object
  const topology = parseTopology({ leavingClocks }, { removed: ['b@h', 'constructor', 7] })
  assert.deepEqual([topology?.removed, topology?.sources.dns?.leavingClocks], [['b@h'], { 'b@h': 1 }])
})
