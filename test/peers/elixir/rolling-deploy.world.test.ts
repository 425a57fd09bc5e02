import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { temporaryFolder } from '../../support/cli-process.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { environmentOf, missingReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { COOKIE, openControlledMesh } from '../erlang/controller/controller-mesh.ts'

const OTP = '27'
const MIX = `
  defmodule App.MixProject do
    use Mix.Project
    def project, do: [app: :app, version: "1.0.0", elixirc_paths: ["app.ex"]]
    def application, do: [mod: {App, []}, extra_applications: [:logger, :mnesia]]
  end`

/** An application that joins Mnesia once, at its start. Its lines begin with @: each event of any node, and its state. */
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

interface Release {
  readonly node: string
  readonly child: ChildProcess
  readonly lines: string[]
}

test('an application does not notice its controller in a rolling deploy of four releases', {
  skip: missingReleases([OTP], 'elixir'),
  timeout: 900_000,
}, async (t) => {
  const [wait = assert.fail()] = blocks(await readDocument('docs/controller.md'), 'elixir')
  // The limit of the guide is for production. This machine may be slower.
  const folder = await temporaryFolder({ 'mix.exs': MIX, 'app.ex': appWith(wait.replace('15_000', '150_000')) })
  const mesh = await openControlledMesh({ otp: OTP })
  const all: Release[] = []
  t.after(async () => {
    await Promise.all(all.map(stop))
    await mesh.end()
    await folder.remove()
  })
  const env = { ...environmentOf(OTP), MIX_ENV: 'prod', MIX_HOME: folder.path, LANG: 'C.UTF-8' }
  await promisify(execFile)('mix', ['release', '--path', 'release'], { cwd: folder.path, env })
  const running: Release[] = []

  /** Starts a release, and lists it when its application waits. So the application sees each of its connections being made. */
  async function start(): Promise<void> {
    const node = `app${all.length + 1}@127.0.0.1`
    const release = {
      RELEASE_NODE: node,
      RELEASE_COOKIE: COOKIE,
      RELEASE_DISTRIBUTION: 'name',
      ERL_EPMD_PORT: String(mesh.epmd.port),
      ERL_FLAGS: '+S 1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
    }
    const child = spawn(join(folder.path, 'release/bin/app'), ['start'], {
      cwd: folder.path,
      env: { ...env, ...release },
    })
    const lines: string[] = []
    for (const output of [child.stdout, child.stderr]) createInterface(output).on('line', (line) => lines.push(line))
    all.push({ node, child, lines })
    running.push({ node, child, lines })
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
    await stop(oldest)
    await settle()
  }

  const count = (pattern: RegExp) => all.flatMap(({ lines }) => lines).filter((line) => pattern.test(line)).length
  // Six pairs at first, then four for each new release. Both ends see a connection being made, and the end that stays sees its loss.
  await until('the last events', () => count(/^@nodedown visible/) >= 16)
  assert.deepEqual([count(/^@nodeup visible/), count(/^@nodedown visible/)], [2 * (6 + 4 * 4), 16])
  assert.equal(count(/^@node\w+ hidden (?!remsh-rollcall@)/), 0)
  // `global` logs this about a node that ends, with any kind of discovery.
  const isAboutEnd = (line: string) => /requested disconnect from node :"app[1-4]@/.test(line)
  const logged = all.flatMap(({ lines }) => lines.filter((line) => /^[^@]/.test(line) && !isAboutEnd(line)))
  assert.deepEqual(logged, [])
})

async function stop({ child }: Release): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill('SIGKILL')
  await exited
}
