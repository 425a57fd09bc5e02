import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findSelf } from '../../../agent/config/node-name.ts'

test('the name of this node may have the quotes that docker run --env-file keeps', () => {
  for (const variable of ['ROLLCALL_NODE', 'RELEASE_NODE']) {
    assert.equal(findSelf({}, { [variable]: '"app@10.0.0.1"' }), 'app@10.0.0.1')
  }
})

test('a variable with a port in the name of this node is rejected for an Erlang node, and accepted for any other', () => {
  const env = { RELEASE_NODE: 'app@10.0.0.1:4000' }
  assert.throws(() => findSelf({ distribution: { beam: { mode: 'sidecar', cookie: 'c' } } }, env), {
    code: 'config',
    message: 'RELEASE_NODE: expected a host without a port, got "app@10.0.0.1:4000"',
  })
  const exec = { connect: ['true'], disconnect: ['true'], list: ['true'] }
  assert.equal(findSelf({ distribution: { exec } }, env), env.RELEASE_NODE)
})

test('a paste error in such a variable is named', () => {
  const names = {
    'an unfilled template': '<%= @release.name %>@10.0.0.1',
    'a non-ASCII dash before the 1': 'app@web‑1',
    'a non-ASCII character (U+0430) before the p': 'аpp@box',
  }
  for (const [cause, name] of Object.entries(names)) {
    assert.throws(
      () => findSelf({}, { RELEASE_NODE: name }),
      ({ message }: Error) => message.endsWith(`. There is ${cause}.`),
      cause,
    )
  }
})
