// The one end-to-end test of `npm test`. It uses Erlang nodes if Erlang is installed, and otherwise JavaScript nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STORY, startDemo } from './start-demo.ts'

test('five nodes find each other through a discovery function, and stay connected when a node or the function dies', async (t) => {
  const demo = await startDemo(t)
  const { stdout } = await demo.endsWith(0)
  assert.match(stdout, STORY)
})
