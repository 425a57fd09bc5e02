// Real releases migrate from a polling loop to the Erlang client in a rolling deploy, as docs/guides/migrating.md says.
// No source lists the old build, and it has no client, yet it must not be taken for a guest.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { COOKIE, openCluster } from '../../support/cluster.ts'
import { type Host, missingNamespaces } from '../../support/namespaces.ts'
import { missingReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { SOURCES } from '../erlang/client/erlang-client.ts'
import { printed, stateOf } from './client-app.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from './releases.ts'

const FUNCTION_HOST = 5
// A dial outlasts the firewall's delay also on a busy machine. A guest's probe still ends after 2.5 s.
const VM_ARGS = ['-kernel net_setuptime 60']
const CLIENT = `
  {:rollcall, url: System.get_env("ROLLCALL_URL"), topology: "web", register: true, join_timeout: 150_000},`

/** An application that dials the nodes in PEERS again and again, and prints its peers and each lost connection. */
const appWith = (client: string) => `
  defmodule App do
    use Application

    def start(_type, _args) do
      :proc_lib.start_link(App, :report, [])
      Supervisor.start_link([${client} {Task, &poll/0}], strategy: :one_for_one, max_restarts: 0)
    end

    def report do
      :proc_lib.init_ack(:net_kernel.monitor_nodes(true))
      report_changes()
    end

    defp report_changes do
      IO.puts("@mesh #{Enum.join(Enum.sort([node() | Node.list()]), ",")}")
      receive do: ({event, node} -> IO.puts("@#{event} #{node}"))
      report_changes()
    end

    defp poll do
      for name <- String.split(System.get_env("PEERS")), do: Node.connect(String.to_atom(name))
      Process.sleep(1000)
      poll()
    end
  end`

/** The nftables rules of a host that drops the packets of `newcomer` for 3.5 s from the first one. */
const admitLate = (newcomer: Host) => `
  table ip late_${newcomer.address.replaceAll('.', '_')} {
    set seen { type ipv4_addr; flags dynamic; }
    set waiting { type ipv4_addr; flags dynamic, timeout; }
    chain input {
      type filter hook input priority 0;
      ip saddr ${newcomer.address} ip saddr != @seen add @waiting { ip saddr timeout 3500ms } add @seen { ip saddr }
      ip saddr @waiting drop
    }
  }`

interface StartOptions {
  readonly basename: string
  readonly host: number
  /** The nodes that its polling loop dials. */
  readonly peers?: readonly RunningRelease[]
  readonly args?: readonly string[]
}

const namesOf = (nodes: readonly RunningRelease[]) => nodes.map(({ node }) => node).toSorted()

async function untilMesh(nodes: readonly RunningRelease[]): Promise<void> {
  const mesh = namesOf(nodes).join()
  await until(`the mesh ${mesh}`, () => nodes.every((each) => stateOf(each, 'mesh') === mesh), {
    hint: () => nodes.flatMap(({ node, lines }) => [node, ...lines]).join('\n'),
  })
}

describe('a migration from a polling loop to the client', {
  skip: missingReleases([ELIXIR_OTP], 'curl', 'nft') || missingNamespaces(),
  concurrency: 3,
}, () => {
  let oldBuild: BuiltRelease
  let newBuild: BuiltRelease

  before(async () => {
    const client = join(SOURCES.current, '..')
    ;[oldBuild, newBuild] = await Promise.all([
      buildRelease(appWith(''), VM_ARGS),
      buildRelease(appWith(CLIENT), VM_ARGS, { client }),
    ])
  })
  after(() => Promise.all([oldBuild?.remove(), newBuild?.remove()]))

  async function setUp(t: TestContext) {
    const cluster = await openCluster(t, { hosts: FUNCTION_HOST, otp: ELIXIR_OTP })
    const url = cluster.urlOf(FUNCTION_HOST)
    await cluster.serve(FUNCTION_HOST, {
      auth: 'none',
      topologies: { web: { sources: [{ registry: { ttl: '9s' } }] } },
    })

    async function start(build: BuiltRelease, { basename, host, peers = [], args }: StartOptions) {
      await cluster.epmd(host)
      const node = `${basename}@${cluster.address(host)}`
      const env = { ROLLCALL_URL: url, PEERS: namesOf(peers).join(' ') }
      const running = build.run({ node, cookie: COOKIE, enter: cluster.enter(host), env }, args)
      t.after(() => running.kill())
      return running
    }

    /** While the list is partial, the client takes no node for a guest. */
    async function untilListIsComplete(): Promise<void> {
      const read = () => cluster.get(FUNCTION_HOST, `${url}/v1/topologies/web/members`)
      await until('a complete list', async () => (await read()).body.includes('"complete"'), { intervalMs: 500 })
    }

    return { cluster, start, untilListIsComplete }
  }

  for (const [title, oldName, newName] of [
    ['one basename', 'shop', 'shop'],
    ['a basename for each build', 'shop-1', 'shop-2'],
  ] as const) {
    it(`disconnects no running node if a firewall admits each new node late, with ${title}`, async (t) => {
      const { cluster, start, untilListIsComplete } = await setUp(t)
      const first = await start(oldBuild, { basename: oldName, host: 1 })
      const second = await start(oldBuild, { basename: oldName, host: 2, peers: [first] })
      const running = [first, second]
      await untilMesh(running)

      for (const host of [3, 4]) {
        for (let other = 1; other < host; other++) {
          const { code } = await cluster.run(other, 'nft', admitLate(cluster.machine(host))).ended
          assert.equal(code, 0)
        }
        running.push(await start(newBuild, { basename: newName, host, peers: running }))
        await untilMesh(running)
        await untilListIsComplete()
      }
      assert.deepEqual(
        running.flatMap((each) => printed(each, 'nodedown')),
        [],
      )

      const replaced = running.splice(0, 2)
      await Promise.all(replaced.map((each) => each.stop()))
      await untilMesh(running)
      for (const each of running)
        assert.deepEqual([...new Set(printed(each, 'nodedown'))].toSorted(), namesOf(replaced))
    })
  }

  it('still takes a visible command of the same release for a guest', async (t) => {
    const { cluster, start, untilListIsComplete } = await setUp(t)
    const member = await start(newBuild, { basename: 'shop', host: 1 })
    await untilMesh([member])
    // `eval` boots the same script as `remote` and `rpc`, and unlike them can be visible.
    const script = `
      {:ok, _} = Node.start(String.to_atom(System.get_env("RELEASE_NODE")))
      true = Node.connect(String.to_atom(System.get_env("PEERS")))
      :global.sync()
      IO.puts("synced")
      Process.sleep(:infinity)`
    const command = await start(oldBuild, { basename: 'task', host: 2, peers: [member], args: ['eval', script] })
    await until('the command', () => command.lines.includes('synced'), { hint: () => command.lines.join('\n') })
    await untilListIsComplete()

    cluster.split([2], [3])
    const added = await start(newBuild, { basename: 'shop', host: 3 })
    await untilMesh([member, added])
    assert.deepEqual(printed(member, 'nodedown'), [command.node])
  })
})
