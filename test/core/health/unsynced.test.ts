import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findStuck } from '../../../core/health/unsynced.ts'

test('two nodes that wait for each other choose the same one to restart', () => {
  const waiting: [string, string[]][] = [
    ['a@h', ['b@h']],
    ['b@h', ['a@h']],
  ]
  assert.deepEqual(findStuck(new Map(waiting)), ['a@h'])
  assert.deepEqual(findStuck(new Map(waiting.toReversed())), ['a@h'])
})
