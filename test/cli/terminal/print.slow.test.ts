import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createLog } from '../../../agent/run/log.ts'
import { lineOf } from '../../../functions/http/plain-text.ts'
import { createConsoleLog } from '../../../runtime/console-log.ts'
import { html, sourceOf } from '../../../runtime/page/html.ts'
import { runCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

const TEXT = 'left\u202eright'

it('a command prints no direction mark that a source lists', async (t) => {
  const members = [{ node: 'app@10.0.0.2', address: { host: TEXT, port: 1 } }]
  const config = { topologies: { web: { sources: [{ exec: { command: ['cat', 'members.json'] } }] } } }
  const cwd = await directoryWith(t, { 'rollcall.yaml': config, 'members.json': members })
  assert.match((await runCli(['look'], { cwd })).stdout, /at left\?right port 1/)
  assert.match((await runCli(['look', '--json'], { cwd })).stdout, /"left\\u202eright"/)
})

it('a log writes no direction mark', (t) => {
  const lines: string[] = []
  const write = (line: string) => lines.push(line)
  t.mock.method(console, 'warn', write)
  for (const log of [
    createLog('warn', { isTTY: true, write }),
    createLog('warn', { write }),
    createConsoleLog('warn'),
  ]) {
    log.warn({}, TEXT)
  }
  assert.deepEqual(
    lines.map((line) => /left.*right/.exec(line)?.[0]),
    ['left?right', 'left\\u202eright', 'left\\u202eright'],
  )
})

it('a page and a response in plain text have no direction mark', () => {
  assert.equal(sourceOf(html`<pre>${`${TEXT}\n<ä>`}</pre>`), '<pre>left?right\n&#60;ä&#62;</pre>')
  assert.equal(lineOf('reason', TEXT), 'reason left?right\n')
})
