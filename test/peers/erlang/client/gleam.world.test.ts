import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { createClient } from '../../../../clients/typescript/client.ts'
import { COOKIE, createCluster, LOOPBACK, type TestCluster } from '../../../support/cluster.ts'
import { blocks, readDocument } from '../../../support/documents.ts'
import { environmentOf, missingReleases, joinReleases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { soon, until } from '../../../support/until.ts'
import type { Epmd } from '../erlang.ts'
import { startClient } from './erlang-client.ts'
import { writeFiles, writeLibraries } from './gleam-libraries.ts'

const CLIENT = join(import.meta.dirname, '../../../../clients/erlang/rollcall')
const TOKEN = 'token-of-the-gleam-node'
// Killing gleam would leave its node running. This ends the node when stdin closes, also if the test is killed.
const HALT_AT_EOF = `-eval 'spawn(fun() -> io:get_line(""), halt() end)'`
// Without this, a node that fails at its start could halt before it has written its log.
const SYNC_LOG = `-kernel logger '[{handler, default, logger_std_h, #{config => #{sync_mode_qlen => 0}}}]'`
const CONFIG = {
  auth: [
    { name: 'nodes', sha256: createHash('sha256').update(TOKEN).digest('hex'), verbs: ['read', 'plan', 'register'] },
  ],
  topologies: { web: { interval: '500ms', sources: [{ registry: { store: 'memory' } }] } },
}
const MANIFEST = `name = "app"
version = "1.0.0"

[dependencies]
libraries = { path = "../libraries" }
rollcall = { path = ${JSON.stringify(CLIENT)} }
`

/** The example prints nothing, so this adds a line that shows when its supervisor has started. */
function withMarker(main: string): string {
  const idle = '  process.sleep_forever()'
  assert.ok(main.includes(idle))
  return `${main.replace(idle, `  print("supervisor started\\n")\n${idle}`)}
@external(erlang, "io", "put_chars")
fn print(text: String) -> a
`
}

function flagsOf(node: string): string {
  return `-name ${node} -setcookie ${COOKIE} -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}`
}

for (const otp of joinReleases) {
  const skip = missingReleases([otp], 'gleam')
  describe(`the README's Gleam example on OTP ${otp}`, { skip, timeout: 600_000 }, () => {
    let cluster: TestCluster
    let epmd: Epmd
    let project = ''
    let url = ''

    before(async () => {
      cluster = await createCluster({ otp })
      epmd = await cluster.epmd()
      project = join(cluster.directory, 'app')
      const [child = '', main = ''] = blocks(await readDocument('clients/erlang/README.md'), 'gleam')
      await writeLibraries(join(cluster.directory, 'libraries'))
      await writeFiles(project, {
        'gleam.toml': MANIFEST,
        'src/cluster.gleam': child,
        'src/app.gleam': withMarker(main),
      })
      await promisify(execFile)('gleam', ['build', '--warnings-as-errors'], inProject())
      url = (await cluster.serve(LOOPBACK, CONFIG)).url
    })

    after(() => cluster?.close())

    function inProject(variables: NodeJS.ProcessEnv = {}) {
      const { PATH } = environmentOf(otp)
      return { cwd: project, env: { PATH, HOME: cluster.directory, ERL_EPMD_PORT: String(epmd.port), ...variables } }
    }

    function gleamRun(t: TestContext, variables: NodeJS.ProcessEnv = {}) {
      const child = spawn('gleam', ['run'], inProject({ ...variables, ERL_AFLAGS: HALT_AT_EOF }))
      let output = ''
      let hasEnded = false
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
      const exitCode = once(child, 'close').then(() => {
        hasEnded = true
        return child.exitCode
      })
      t.after(async () => {
        child.stdin.destroy()
        await soon('gleam run to end', exitCode)
      })
      async function says(pattern: RegExp): Promise<void> {
        await until(`${pattern} from gleam run`, () => hasEnded || pattern.test(output), { hint: () => output })
        assert.match(output, pattern)
      }
      return { says, exitCode, output: () => output }
    }

    it('is formatted as gleam formats it', async () => {
      await promisify(execFile)('gleam', ['format', '--check', 'src'], inProject())
    })

    it('starts under plain gleam run', async (t) => {
      await gleamRun(t).says(/supervisor started/)
    })

    itInFullRun('starts with a URL but without distribution', async (t) => {
      const app = gleamRun(t, { ROLLCALL_URL: url, ROLLCALL_TOKEN: TOKEN })
      await app.says(/supervisor started/)
      await app.says(/not distributed/)
    })

    it('fails with an invalid option, and names it without showing the token', async (t) => {
      const app = gleamRun(t, { ROLLCALL_URL: 'no-url', ROLLCALL_TOKEN: TOKEN, ERL_FLAGS: SYNC_LOG })
      assert.equal(await soon('gleam run to fail', app.exitCode), 1)
      assert.match(app.output(), /Invalid option url/)
      assert.ok(!app.output().includes(TOKEN), app.output())
    })

    itInFullRun('starts without the token, and logs that the function refuses it', async (t) => {
      const app = gleamRun(t, { ROLLCALL_URL: url, ERL_FLAGS: flagsOf('stranger@127.0.0.1') })
      await app.says(/supervisor started/)
      await app.says(/unauthenticated/)
    })

    it('joins another node with the token, as a child that its supervisor restarts', async (t) => {
      const flags = ['-pa', join(project, 'build/dev/erlang/rollcall/ebin')]
      const other = await cluster.boot('other@127.0.0.1', { client: 'none', flags })
      t.after(() => other.kill())
      await startClient(other, `url => "${url}", token => "${TOKEN}", topology => web, register => true`)

      const node = 'gleam@127.0.0.1'
      const app = gleamRun(t, { ROLLCALL_URL: url, ROLLCALL_TOKEN: TOKEN, ERL_FLAGS: flagsOf(node) })
      const holds = (expression: string) =>
        until(expression, async () => (await other.evaluate(expression)) === 'true', { hint: app.output })
      await app.says(/supervisor started/)
      await holds(`nodes() =:= ['${node}']`)
      await holds(`maps:get(formed, erpc:call('${node}', rollcall, status, []))`)

      const client = `erpc:call('${node}', erlang, whereis, [rollcall_agent])`
      await other.evaluate(`Old = ${client}, persistent_term:put(old, Old), gen_server:stop(Old)`)
      await holds(`New = ${client}, is_pid(New) andalso New =/= persistent_term:get(old)`)
    })

    it('notifies its peers and deregisters on SIGTERM, although no application owns its supervisor', async (t) => {
      const peer = await cluster.boot('peer@127.0.0.1', { client: 'none' })
      t.after(() => peer.kill())
      const node = 'stopping@127.0.0.1'
      const app = gleamRun(t, { ROLLCALL_URL: url, ROLLCALL_TOKEN: TOKEN, ERL_FLAGS: flagsOf(node) })
      const client = createClient({ url, topology: 'web', token: TOKEN })
      const listedAs = async () => (await client.members()).members.find((member) => member.node === node)?.status
      await until('the registration', async () => (await listedAs()) === 'up')

      const record = 'receive {node_stopping, Client} -> persistent_term:put(notified, true), Client ! heard end'
      await peer.evaluate(`register(rollcall_agent, spawn(fun() -> ${record} end))`)
      process.kill(Number(await peer.evaluate(`list_to_integer(erpc:call('${node}', os, getpid, []))`)), 'SIGTERM')
      assert.equal(await soon('gleam run to end', app.exitCode), 0)
      assert.equal(await listedAs(), 'leaving')
      assert.equal(await peer.evaluate('persistent_term:get(notified, false)'), 'true')
    })
  })
}
