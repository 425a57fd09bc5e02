import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createWarningLimit } from '../../../../agent/distributions/controller/names/warning-limit.ts'

test('an address gets one warning a minute, and one that still applies then is not lost', () => {
  let now = 0
  const pick = createWarningLimit(() => now)
  const [first, second] = ['first', 'second'].map((message) => ({ type: 'node_ignored', host: '10.0.0.1', message }))
  const elsewhere = { type: 'node_ignored', host: '10.0.0.2', message: 'elsewhere' }
  assert.deepEqual(pick([first]), [first])
  now = 59_999
  assert.deepEqual(pick([second, elsewhere]), [elsewhere])
  now = 60_000
  assert.deepEqual(pick([second, elsewhere]), [second])
  now = 600_000
  assert.deepEqual(pick([second, elsewhere]), [])
})
