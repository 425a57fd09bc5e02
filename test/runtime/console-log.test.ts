import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { it } from 'node:test'

const PROGRAM = `
  import { createConsoleLog } from './runtime/console-log.ts'
  const { error } = console
  console.error = (...given) => { console.info('error called'); error(...given) }
  const cause = new TypeError('the reason', { cause: new Error('its own reason') })
  createConsoleLog('warn').info({}, 'below the level')
  createConsoleLog('warn').error({ id: 7, err: new Error('a failure', { cause }) }, 'a request failed')`

it('the log of a function has the causes of an error, and gives the host its level', () => {
  const cwd = new URL('../..', import.meta.url)
  const flags = ['--input-type=module', '--eval', PROGRAM]
  const { stdout, stderr } = spawnSync(process.execPath, flags, { cwd, encoding: 'utf8' })
  assert.equal(stdout, 'error called\n')
  const { err, time, ...line } = JSON.parse(stderr) as { err: string; time: string }
  assert.equal(new Date(time).toISOString(), time)
  assert.deepEqual(line, { severity: 'error', level: 'error', message: 'a request failed', id: 7 })
  const errors = err.split('\n').filter((text) => !text.startsWith('    at '))
  assert.deepEqual(errors, ['Error: a failure', 'caused by TypeError: the reason', 'caused by Error: its own reason'])
})
