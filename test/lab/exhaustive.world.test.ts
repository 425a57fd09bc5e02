import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore } from './exhaustive.ts'

// `node test/lab/exhaustive.ts` explores more steps.
test('no history of two steps breaks a rule, whatever a source answers and whatever is connected', () => {
  const { states, violation } = explore(['a'], 2)
  assert.equal(violation, undefined)
  assert.ok(states > 500, `${states} states`)
})

test('no history of one step breaks a rule, whatever two sources answer', () => {
  const { states, violation } = explore(['a', 'b'], 1)
  assert.equal(violation, undefined)
  assert.ok(states > 100, `${states} states`)
})
