import assert from 'node:assert/strict'
import { readdir, readlink, realpath } from 'node:fs/promises'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createClient } from '../../clients/typescript/index.ts'
import { directoryWith } from '../cli/set-up.ts'
import { type CliOptions, type Ended, runCli, startCli } from '../support/cli-process.ts'
import { missingPrograms } from '../support/programs.ts'
import { soon, until } from '../support/until.ts'

const program = [process.execPath, fileURLToPath(new URL('../../demo/demo.ts', import.meta.url))] as const
const INVITATION = /now open (\S+) and kill -9 one of the pids/
// At the end, each of five nodes has four connections.
const STORY =
  /connected after \d+ ms.*killing ada.*still connected to each other.*restarting ada.*reconnected after \d+ ms.*killing the discovery function.* reports: [^\n]*(the function|127\.0\.0\.1).*the cluster stays up([^●○]*●){20}[^●○]*done: /s
// Runs its arguments in a pseudoterminal, and types Ctrl-C there when it gets SIGINT.
const TERMINAL = `
import contextlib, os, pty, signal, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execv(sys.argv[1], sys.argv[1:])
signal.signal(signal.SIGINT, lambda *_: os.write(terminal, b'\\x03'))
with contextlib.suppress(OSError):
    while output := os.read(terminal, 4096):
        os.write(1, output)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
`
const inTerminal = { program: ['python3', '-c', TERMINAL, ...program] } as const
const withErlang = { skip: missingPrograms('erl') }
const withTerminal = { skip: missingPrograms('erl', 'python3') }

async function startDemo(t: TestContext, options: Partial<CliOptions> = {}, args: readonly string[] = []) {
  // If the test fails, the demo must get the chance to end its own processes before its directory is removed.
  t.after(async () => {
    child.kill('SIGINT')
    await ended
  })
  const cwd = await realpath(await directoryWith(t))
  const { child, says, ended } = startCli(args, { cwd, program, ...options })

  /** Waits for the end, and asserts the exit code, and that no process or file is left. */
  async function endsWith(code: number): Promise<Ended> {
    const result = await soon('the end of the demo', ended)
    assert.equal(result.code, code, result.stdout + result.stderr)
    assert.match(result.stdout, /done: all demo processes have stopped\s+$/)
    if (code === 0) assert.equal(result.stderr, '')
    assert.deepEqual(await processesIn(cwd), [])
    assert.deepEqual(await readdir(cwd), [])
    return result
  }

  return { cwd, says, endsWith, interrupt: () => child.kill('SIGINT') }
}

/** The pids of the processes with this working directory. Finds none on a system without /proc. */
async function processesIn(directory: string): Promise<string[]> {
  const pids = await readdir('/proc').catch(() => [])
  const directories = await Promise.all(pids.map((pid) => readlink(`/proc/${pid}/cwd`).catch(() => undefined)))
  return pids.filter((_, index) => directories[index] === directory)
}

describe('npm run demo', () => {
  it('connects Erlang nodes with the client, and ends by itself without a terminal', withErlang, async (t) => {
    const demo = await startDemo(t)
    const { stdout } = await demo.endsWith(0)
    assert.match(stdout, /rollcall serve.*starting 5 Erlang nodes.*rollcall:start_link.*ada had \d of 4 peers/s)
    assert.match(stdout, STORY)
    assert.doesNotMatch(stdout, INVITATION)
    assert.ok(stdout.includes(`--config ${demo.cwd}`), stdout)
    assert.ok(!stdout.includes('\x1b'))
  })

  it('does the same with JavaScript nodes where there is no Erlang', async (t) => {
    const demo = await startDemo(t, { env: { PATH: await directoryWith(t) } })
    const { stdout } = await demo.endsWith(0)
    assert.match(stdout, /erl is not in the PATH.*rollcall serve.*starting 5 JavaScript nodes/s)
    assert.match(stdout, STORY)
  })

  it('names the application that an Erlang lacks, and starts JavaScript nodes', withErlang, async (t) => {
    const demo = await startDemo(t, { env: { ERL_AFLAGS: '-eval code:del_path(inets)' } })
    await demo.says(/not installed \(inets\).*starting 5 JavaScript nodes/s)
    demo.interrupt()
    await demo.endsWith(0)
  })

  it('exits with 1 if the nodes do not start', withErlang, async (t) => {
    const demo = await startDemo(t, { env: { ERL_AFLAGS: '-proto_dist missing' } })
    assert.match((await demo.endsWith(1)).stderr, /^ada did not start: exit code 1/)
  })

  it(
    'waits for Ctrl-C in a terminal, with a status page that has the reports of the nodes',
    withTerminal,
    async (t) => {
      const demo = await startDemo(t, inTerminal)
      const [, url = ''] = await demo.says(/status page is at (\S+)\s/)
      assert.equal((await demo.says(INVITATION))[1], url)
      const client = createClient({ url, topology: 'demo' })
      await until('a connected cluster', async () => (await client.health()).status === 'connected')
      assert.match(await (await fetch(url)).text(), /<html/)
      demo.interrupt()
      await demo.endsWith(0)
    },
  )

  for (const step of ['preparing the Erlang client', 'starting the discovery function', 'starting 5']) {
    it(`leaves nothing behind after Ctrl-C while ${step}…`, withTerminal, async (t) => {
      const demo = await startDemo(t, inTerminal)
      await demo.says(new RegExp(step))
      demo.interrupt()
      await demo.endsWith(0)
    })
  }

  it('keeps running after its story with --for, also without a terminal', async (t) => {
    const demo = await startDemo(t, {}, ['--for', '1h'])
    await demo.says(INVITATION)
    demo.interrupt()
    await demo.endsWith(0)
  })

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
