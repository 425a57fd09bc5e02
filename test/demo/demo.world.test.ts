import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createClient } from '../../clients/typescript/index.ts'
import { directoryWith } from '../cli/set-up.ts'
import { runCli } from '../support/cli-process.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRun, itInFullRunOr } from '../support/suites.ts'
import { until } from '../support/until.ts'
import { program, STORY, startDemo } from './start-demo.ts'

const INVITATION = /now open (\S+) and kill -9 one of the pids/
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

describe('npm run demo', () => {
  itInFullRun('connects Erlang nodes with the client, and ends by itself without a terminal', withErlang, async (t) => {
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

  itInFullRun('exits with 1 if the nodes do not start', withErlang, async (t) => {
    const demo = await startDemo(t, { env: { ERL_AFLAGS: '-proto_dist missing' } })
    assert.match((await demo.endsWith(1)).stderr, /^ada did not start: exit code 1/)
  })

  itInFullRun(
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
    itInFullRunOr(step === 'starting 5')(
      `leaves nothing behind after Ctrl-C while ${step}…`,
      withTerminal,
      async (t) => {
        const demo = await startDemo(t, inTerminal)
        await demo.says(new RegExp(step))
        demo.interrupt()
        await demo.endsWith(0)
      },
    )
  }

  itInFullRun('keeps running after its story with --for, also without a terminal', async (t) => {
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
