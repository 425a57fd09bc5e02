import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

/** Runs a program that has the writer as `stderr`. Its stdout has the size of each write to the real stderr. */
function run(program: string): { writes: number[]; stderr: string } {
  const start = `
    import { batchedStderr } from './cli/terminal/batched-stderr.ts'
    const write = process.stderr.write.bind(process.stderr)
    process.stderr.write = (text) => { console.log(Buffer.byteLength(text)); return write(text) }
    const stderr = batchedStderr()`
  const flags = ['--input-type=module', '--eval', `${start}\n${program}`]
  const cwd = new URL('../../..', import.meta.url)
  const { stdout, stderr } = spawnSync(process.execPath, flags, { cwd, encoding: 'utf8' })
  return { writes: stdout.trim().split('\n').map(Number), stderr }
}

test('the lines of one turn are one write, which does not wait for the exit', () => {
  const { writes, stderr } = run(`
    stderr.write('a\\n'); stderr.write('b\\n')
    await new Promise(setImmediate)
    stderr.write('c\\n')
    await new Promise(setImmediate)
    process.kill(process.pid, 'SIGKILL')`)
  assert.deepEqual([writes, stderr], [[4, 2], 'a\nb\nc\n'])
})

test('a write has at most 4,096 bytes unless one line is longer, and no line is split', () => {
  const lines = [1_024, 1_024, 1, 3_000, 1].map((length) => 'é'.repeat(length))
  const { writes, stderr } = run(`for (const line of ${JSON.stringify(lines)}) stderr.write(line)`)
  assert.deepEqual([writes, stderr], [[4_096, 2, 6_000, 2], lines.join('')])
})

for (const end of ['process.exit(130)', 'throw new Error()']) {
  test(`no line is lost when the process ends with ${end}`, () => {
    assert.match(run(`stderr.write('the last line\\n'); ${end}`).stderr, /^the last line$/m)
  })
}
