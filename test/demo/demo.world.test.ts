import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { readdir, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryDirectory } from '../support/cli-process.ts'
import { missingPrograms } from '../support/programs.ts'
import { soon } from '../support/until.ts'

const DEMO = fileURLToPath(new URL('../../demo/demo.ts', import.meta.url))
const INVITATION = 'kill -9 one of the pids'
// At the end, each of five nodes has four connections.
const STORY =
  /connected after \d+ ms.*killing ada.*still connected to each other.*restarting ada.*reconnected after \d+ ms.*killing the discovery function.*the agent logs: [^\n]*127\.0\.0\.1.*the cluster stays up([^●○]*●){20}[^●○]*done: /s
// Only a limit for a demo that hangs.
const PATIENCE_MS = 120_000

describe('npm run demo', () => {
  const running = new Set<ChildProcess>()
  after(() => running.forEach((child) => child.kill('SIGTERM')))

  function start(args: readonly string[], env = process.env) {
    const child = spawn(process.execPath, [DEMO, ...args], { stdio: ['ignore', 'pipe', 'pipe'], env })
    running.add(child)
    const said = { stdout: '', stderr: '' }
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream].setEncoding('utf8').on('data', (chunk: string) => (said[stream] += chunk))
    }
    const ended = new Promise<typeof said & { code: number | null }>((resolve, reject) => {
      child.on('error', reject)
      child.on('close', (code) => {
        running.delete(child)
        resolve({ code, ...said })
      })
    })
    /** Resolves when the demo has printed the text, or has ended. */
    function says(text: string): Promise<unknown> {
      const { promise, resolve } = Promise.withResolvers<void>()
      child.stdout.on('data', () => said.stdout.includes(text) && resolve())
      return soon(`"${text}" from the demo`, Promise.race([promise, ended]), PATIENCE_MS)
    }
    return { child, says, ended }
  }

  /** Sends Ctrl-C once the demo has printed `last`. Then every process that the output names has ended, and no temporary file is left. */
  async function playUntil(t: TestContext, last: string, env: NodeJS.ProcessEnv = {}) {
    const directory = await temporaryDirectory()
    t.after(() => directory.remove())
    const { child, says, ended } = start([], { ...process.env, TMPDIR: directory.path, ...env })
    await says(last)
    child.kill('SIGINT')
    const { code, stdout, stderr } = await soon('the end of the demo', ended, PATIENCE_MS)
    assert.deepEqual([code, stderr], [0, ''], stdout)
    assert.ok(!stdout.includes('\x1b'))
    const pids = new Set([...stdout.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid)))
    for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' }, `${pid} still runs`)
    assert.ok(stdout.includes(`--config ${directory.path}`), stdout)
    assert.deepEqual(await readdir(directory.path), [])
    return { stdout, processes: pids.size }
  }

  it('connects Erlang nodes with a controller that queries the function, and they outlive a node and the function', {
    skip: missingPrograms('erl'),
  }, async (t) => {
    const { stdout, processes } = await playUntil(t, INVITATION)
    assert.match(stdout, /rollcall serve.*starting 5 plain Erlang nodes[^●]*starting a controller, .*: rollcall agent/s)
    assert.match(stdout, STORY)
    // The function twice, five nodes, one of them again, and the agent.
    assert.equal(processes, 9, stdout)
  })

  it('does the same with JavaScript nodes where there is no Erlang', async (t) => {
    const directory = await temporaryDirectory()
    t.after(() => directory.remove())
    await symlink(process.execPath, join(directory.path, 'node'))
    const { stdout, processes } = await playUntil(t, INVITATION, { PATH: directory.path })
    assert.match(stdout, /rollcall serve.*erl is not in the PATH.*starting 5 JavaScript nodes/s)
    assert.match(stdout, STORY)
    assert.equal(processes, 8, stdout)
  })

  for (const step of ['starting the discovery function', 'starting 5']) {
    it(`leaves nothing behind after Ctrl-C while ${step}…`, async (t) => {
      assert.match((await playUntil(t, step)).stdout, /done: all demo processes have stopped\n$/)
    })
  }

  it('says what was missing if the time was too short', async () => {
    const { code, stderr } = await start(['--for', '10ms']).ended
    assert.equal(code, 1)
    assert.match(stderr, /^The time ran out .*: ada /)
  })

  it('prints its help, and a message for wrong options', async () => {
    const [help, wrong] = await Promise.all([start(['--help']).ended, start(['--for', 'soon']).ended])
    assert.deepEqual([help.code, wrong.code], [0, 2])
    assert.match(help.stdout, /^npm run demo \[-- --for 20s\]/)
    assert.match(wrong.stderr, /^--for: .*"soon"/)
  })
})
