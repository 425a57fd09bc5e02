import assert from 'node:assert/strict'
import { test } from 'node:test'
import { settingsNeedingRestart } from '../../../agent/config/restart.ts'
import { parseConfig } from '../../../core/config/config.ts'

function configWith({ beam = {}, topology = {}, ...rest } = {}) {
  const topologies = { web: { sources: ['none'], ...topology } }
  return parseConfig({ node: 'a@h', distribution: { beam: { cookie: 'one', ...beam } }, topologies, ...rest })
}

test('each changed setting that needs a restart is named, and no other', () => {
  const named = (changes: object) => settingsNeedingRestart(configWith(), configWith(changes))
  assert.deepEqual(named({ topology: { interval: '1s' }, agent: { leaveOnExit: true }, log: { level: 'warn' } }), [])
  assert.deepEqual(named({ node: 'b@h', agent: { state: 'state.json' } }), ['node', 'agent.state'])
  assert.deepEqual(named({ beam: { cookie: 'two', port: 9000 } }), [
    'distribution.beam.cookie',
    'distribution.beam.port',
  ])
  assert.deepEqual(named({ topology: { mesh: { degree: 8 } } }), ['mesh'])
})
