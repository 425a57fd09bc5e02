import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import type { Plan } from '../../../core/plan/types.ts'
import { startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { startEpmd } from '../erlang/erlang.ts'
import { freePort } from '../../support/free-ports.ts'
import { environmentOf, missingReleases } from '../../support/otp.ts'
import { isFull } from '../../support/suites.ts'
import { soon, until } from '../../support/until.ts'

// The OTP versions that each get one Elixir release, built with conda-forge's Elixir 1.19.
const withElixir = isFull ? ['27', '28', '29'] : ['27', '29']
const MIX = `
  defmodule App.MixProject do
    use Mix.Project
    def project, do: [app: :app, version: "1.0.0"]
  end`

test('each Elixir release is listed exactly once, even while an rpc command runs in one of them', {
  skip: missingReleases(withElixir, 'elixir'),
  timeout: 900_000,
}, async (t) => {
  const epmd = await startEpmd()
  const directory = await temporaryDirectory({ 'mix.exs': MIX })
  const children: ChildProcess[] = []
  t.after(async () => {
    await Promise.all(children.map(end))
    await epmd.stop()
    await directory.remove()
  })

  /** Builds a release and starts it, with a sidecar that has the same environment. */
  async function start(otp: string) {
    const path = join(directory.path, otp)
    const env = { ...environmentOf(otp), MIX_ENV: 'prod', MIX_HOME: directory.path, MIX_BUILD_PATH: `${path}-build` }
    await promisify(execFile)('mix', ['release', '--path', path], { cwd: directory.path, env })
    const release = {
      RELEASE_NODE: `otp${otp}@127.0.0.1`,
      RELEASE_COOKIE: 'release',
      RELEASE_DISTRIBUTION: 'name',
      ERL_EPMD_PORT: String(epmd.port),
      ERL_FLAGS: '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
    }
    function run(...args: string[]): ChildProcess {
      const child = spawn(join(path, 'bin/app'), args, {
        env: { ...process.env, ...release },
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      children.push(child)
      return child
    }
    run('start')
    const listen = `127.0.0.1:${await freePort()}`
    const config = {
      distribution: { beam: { cookie: '${RELEASE_COOKIE}' } },
      topologies: { web: { interval: '500ms', sources: [{ epmd: {} }] } },
      agent: { listen },
    }
    await writeFile(`${path}.json`, JSON.stringify(config))
    const agent = startCli(['agent', '--config', `${path}.json`], { cwd: directory.path, env: release })
    await agent.says(/"url":"http:/)
    return { run, plan: async () => (await (await fetch(`http://${listen}/v1/plan`)).json()) as Plan }
  }

  const apps: Awaited<ReturnType<typeof start>>[] = []
  for (const otp of withElixir) apps.push(await start(otp))
  // The sidecars respond before their releases have booted, and `rpc` does not wait.
  await until(
    'all releases to run',
    async () => (await apps[0]?.plan())?.topologies.web?.sources.epmd?.members === apps.length,
  )
  const command = apps[0]?.run('rpc', 'IO.puts("runs"); Process.sleep(:infinity)')
  assert.ok(command?.stdout)
  await soon('the command to run', once(command.stdout, 'data'), 180_000)
  const since = Date.now()
  for (const { plan } of apps) {
    await until('each release to be a member once', async () => {
      const { connect, hold, topologies } = await plan()
      const { members, at = 0 } = topologies.web?.sources.epmd ?? {}
      return at > since && members === apps.length && connect.length + hold.length === 0
    })
  }
})

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill('SIGKILL')
  await exited
}
