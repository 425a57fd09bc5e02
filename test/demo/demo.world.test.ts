import assert from 'node:assert/strict'
import { readdir, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runCli, startCli } from '../support/cli-process.ts'
import { missingPrograms } from '../support/programs.ts'
import { directoryWith } from '../cli/set-up.ts'

const program = [process.execPath, fileURLToPath(new URL('../../demo/demo.ts', import.meta.url))] as const
const INVITATION = 'kill -9 one of the pids'
// At the end, each of five nodes has four connections.
const STORY =
  /connected after \d+ ms.*killing ada.*still connected to each other.*restarting ada.*reconnected after \d+ ms.*killing the discovery function.*the agent logs: [^\n]*127\.0\.0\.1.*the cluster stays up([^●○]*●){20}[^●○]*done: /s

describe('npm run demo', () => {
  /** Sends Ctrl-C once the demo has printed `last`. Then every process that the output names has ended, and no temporary file is left. */
  async function playUntil(t: TestContext, last: string, env = {}) {
    // If the test fails, the demo must get the chance to end its own processes before its directory is removed.
    t.after(async () => {
      child.kill('SIGTERM')
      await ended
    })
    const cwd = await directoryWith(t)
    const { child, says, ended } = startCli([], { cwd, env, program })
    await says(new RegExp(last))
    child.kill('SIGINT')
    const { code, stdout, stderr } = await ended
    assert.deepEqual([code, stderr], [0, ''], stdout)
    assert.ok(!stdout.includes('\x1b'))
    const pids = new Set([...stdout.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid)))
    for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' }, `${pid} still runs`)
    assert.ok(stdout.includes(`--config ${cwd}`), stdout)
    assert.deepEqual(await readdir(cwd), [])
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
    const PATH = await directoryWith(t)
    await symlink(process.execPath, join(PATH, 'node'))
    const { stdout, processes } = await playUntil(t, INVITATION, { PATH })
    assert.match(stdout, /rollcall serve.*erl is not in the PATH.*starting 5 JavaScript nodes/s)
    assert.match(stdout, STORY)
    assert.equal(processes, 8, stdout)
  })

  for (const step of ['starting the discovery function', 'starting 5']) {
    it(`leaves nothing behind after Ctrl-C while ${step}…`, async (t) => {
      assert.match((await playUntil(t, step)).stdout, /done: all demo processes have stopped\n$/)
    })
  }

  it('says what was missing if the time was too short', async (t) => {
    const { code, stderr } = await runCli(['--for', '10ms'], { cwd: await directoryWith(t), program })
    assert.equal(code, 1)
    assert.match(stderr, /^The time ran out .*: ada /)
  })

  it('prints its help, and a message for wrong options', async (t) => {
    const options = { cwd: await directoryWith(t), program }
    const [help, wrong] = await Promise.all([runCli(['--help'], options), runCli(['--for', 'soon'], options)])
    assert.deepEqual([help.code, wrong.code], [0, 2])
    assert.match(help.stdout, /^npm run demo \[-- --for 20s\]/)
    assert.match(wrong.stderr, /^--for: .*"soon"/)
  })
})
