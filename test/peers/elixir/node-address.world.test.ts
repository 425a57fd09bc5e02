import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLIENT, namingScript, withHostname, workerNotes } from '../../cli/init/machines.ts'
import { PHOENIX } from '../../cli/init/projects.ts'
import { openCluster } from '../../support/cluster.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { buildRelease, ELIXIR_OTP, type ReleaseOptions } from './releases.ts'

const APP = `
  defmodule App do
    use Application

    def start(_type, _args) do
      IO.puts("started")
      Supervisor.start_link([], strategy: :one_for_one)
    end
  end`

for (const family of [4, 6] as const) {
  test(`releases with the printed line connect on hosts with only IPv${family}, whose hostname maps to loopback`, {
    skip: missingReleases([ELIXIR_OTP], 'elixir') || missingNamespaces(),
    timeout: 300_000,
  }, async (t) => {
    const envScript = namingScript(await workerNotes(t, PHOENIX))
    const release = await buildRelease(APP, [], { envScript, client: CLIENT })
    t.after(() => release.remove())
    const { network, epmd } = await openCluster(t, { hosts: 2, family })
    const machines = await Promise.all(
      network.hosts.map(async ({ enter }, index): Promise<ReleaseOptions> => {
        await epmd(index + 1)
        const options = { node: '', cookie: 'of-this-test', enter: [...enter, ...(await withHostname(t))] }
        const { lines } = release.run(options)
        await until('the app to start', () => lines.includes('started'), { hint: () => lines.join('\n') })
        return options
      }),
    )

    const [first, second] = network.hosts.map(({ address }) => `app@${address}`)
    const rpc = release.run(machines[0], ['rpc', `IO.puts("#{node()} #{Node.connect(:"${second}")}")`])
    await rpc.ended
    assert.deepEqual(rpc.lines, [`${first} true`])

    const remote = release.run(machines[1], ['remote'])
    async function hasRemoteShell(): Promise<boolean> {
      const { lines, ended } = release.run(machines[1], ['rpc', 'IO.inspect(Node.list(:hidden))'])
      await ended
      return lines.some((line) => line.includes('"rem-'))
    }
    await until('a remote shell', hasRemoteShell, { hint: () => remote.lines.join('\n') })
  })
}
