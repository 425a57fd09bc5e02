import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { test } from 'node:test'
import { freePort } from '../support/free-ports.ts'
import { text } from 'node:stream/consumers'

test('a real agent dials, logs JSON lines, and leaves nothing open when it stops', async (t) => {
  const directory = await mkdtemp('/tmp/rollcall-agent-')
  t.after(() => rm(directory, { recursive: true }))
  const program = new URL('whole-agent.ts', import.meta.url).pathname
  const child = spawn(process.execPath, [program, directory, String(await freePort())], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  t.after(() => child.kill('SIGKILL'))
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')])

  assert.equal(code, 0, stderr)
  const { status, open } = JSON.parse(stdout) as { status: number; open: string[] }
  assert.equal(status, 200)
  // Pipes are the program's own stdout and stderr.
  assert.deepEqual(
    open.filter((kind) => kind !== 'PipeWrap'),
    [],
  )
  const lines = stderr
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { level: number; type: string; node?: string })
  assert.ok(
    lines.some(({ type, node }) => type === 'nodeup' && node === 'b@10.0.0.2'),
    stderr,
  )
  const state = JSON.parse(await readFile(`${directory}/state.json`, 'utf8'))
  assert.deepEqual(state.topologies.web.sources.exec.listed, ['b@10.0.0.2'])
})
