import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blocks, readDocument } from '../../support/documents.ts'
import { missingReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { COOKIE, openControlledMesh } from '../erlang/controller/controller-mesh.ts'
import { buildRelease, ELIXIR_OTP, type RunningRelease } from './releases.ts'

/** An application that joins Mnesia once, at its start. It prints every node event and its own state, on lines that begin with @. */
const appWith = (wait: string) => `
  defmodule App do
    use Application

    def start(_type, _args) do
      parent = self()
      spawn(fn -> :net_kernel.monitor_nodes(true, node_type: :all); send(parent, :watching); watch() end)
      receive do: (:watching -> IO.puts("@booted"))
      ${wait}
      {:ok, _} = :mnesia.change_config(:extra_db_nodes, Node.list())
      {:ok, _} = :pg.start_link()
      :ok = :pg.join(:all, self())
      spawn(fn -> report(nil) end)
      Supervisor.start_link([], strategy: :one_for_one)
    end

    defp watch do
      receive do: ({event, node, info} -> IO.puts("@#{event} #{info[:node_type]} #{node}"))
      watch()
    end

    defp report(last) do
      ring = Enum.reject([node() | Node.list(:connected)], &String.starts_with?("#{&1}", "remsh"))
      views = [ring, :mnesia.system_info(:running_db_nodes), Enum.map(:pg.get_members(:all), &node/1)]
      state = Enum.map_join(views, " ", &Enum.join(Enum.sort(&1), ","))
      if state != last, do: IO.puts("@state #{state}")
      Process.sleep(50)
      report(state)
    end
  end`

test('an application does not notice its controller in a rolling deploy of four releases', {
  skip: missingReleases([ELIXIR_OTP], 'elixir'),
  timeout: 900_000,
}, async (t) => {
  const [wait = assert.fail()] = blocks(await readDocument('docs/guides/boot.md'), 'elixir')
  // The guide's timeout is meant for production. A test machine may be slower.
  const release = await buildRelease(appWith(wait.replace('15_000', '150_000')))
  const mesh = await openControlledMesh({ otp: ELIXIR_OTP })
  t.after(() => Promise.all([release.remove(), mesh.end()]))
  const all: RunningRelease[] = []
  const running: RunningRelease[] = []

  /** Starts a release, and returns once its application is waiting. It is listed only afterwards, so it sees every `nodeup`. */
  async function start(): Promise<void> {
    const node = `app${all.length + 1}@127.0.0.1`
    const env = { ERL_EPMD_PORT: String(mesh.epmd.port), ERL_FLAGS: '-kernel inet_dist_use_interface {127,0,0,1}' }
    const started = release.run({ node, cookie: COOKIE, env })
    all.push(started)
    running.push(started)
    const { lines } = started
    await until(`${node} to boot`, () => lines.includes('@booted'), { hint: () => lines.join('\n') })
  }

  /** Lists the running releases, and waits until the ring, Mnesia and pg of each have exactly these. */
  async function settle(): Promise<void> {
    const names = running.map(({ node }) => node)
    await mesh.list(names)
    const wanted = `@state ${Array(3).fill(names.toSorted().join()).join(' ')}`
    const states = () => running.map(({ lines }) => lines.findLast((line) => line.startsWith('@state')))
    await until(wanted, () => states().every((state) => state === wanted), {
      hint: () => all.flatMap(({ lines }) => lines).join('\n'),
    })
  }

  await mesh.control({ name: null })
  for (let count = 0; count < 8; count++) {
    await start()
    await settle()
    const [oldest] = running.length > 4 ? running.splice(0, 1) : []
    if (oldest === undefined) continue
    await oldest.kill()
    await settle()
  }

  const count = (pattern: RegExp) => all.flatMap(({ lines }) => lines).filter((line) => pattern.test(line)).length
  // Six pairs at first, then four for each new release. Both ends see a `nodeup`, and the surviving end a `nodedown`.
  await until('the last events', () => count(/^@nodedown visible/) >= 16)
  assert.deepEqual([count(/^@nodeup visible/), count(/^@nodedown visible/)], [2 * (6 + 4 * 4), 16])
  assert.equal(count(/^@node\w+ hidden (?!remsh-rollcall@)/), 0)
  // `global` logs this when a node stops, with any kind of discovery.
  const isAboutEnd = (line: string) => /requested disconnect from node :"app[1-4]@/.test(line)
  const logged = all.flatMap(({ lines }) => lines.filter((line) => /^[^@]/.test(line) && !isAboutEnd(line)))
  assert.deepEqual(logged, [])
})
