// An Elixir app with the Dockerfile of a Phoenix app, and hosts that run its release. No Docker engine is needed: the
// build stage runs in an empty directory, so the release has only what the Dockerfile copies.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { directoryWith } from '../cli/set-up.ts'
import { lendPort } from '../peers/kubernetes/pod.ts'
import { openCluster, type TestCluster } from '../support/cluster.ts'
import { nodesIn } from '../support/full-mesh.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { soon } from '../support/until.ts'
import { shell } from './cloud-account.ts'

// What `mix phx.gen.release --docker` copies and runs in its build stage, for an app without assets.
const DOCKERFILE = `COPY mix.exs mix.lock ./
RUN mix deps.get --only $MIX_ENV
RUN mkdir config
COPY config/config.exs config/prod.exs config/
RUN mix deps.compile
COPY priv priv
COPY lib lib
RUN mix compile
COPY config/runtime.exs config/
COPY rel rel
RUN mix release
`
// The app's own record of its connections.
const WATCHER = `defmodule Shop.Watcher do
  use GenServer
  def start_link(_), do: GenServer.start_link(__MODULE__, nil)
  def init(_), do: {:net_kernel.monitor_nodes(true), peers()}

  def handle_info({change, node}, _) do
    IO.puts("#{change} #{node}")
    {:noreply, peers()}
  end

  defp peers, do: IO.puts("peers [#{Node.list() |> Enum.sort() |> Enum.join(",")}]")
end
`

export async function replaceIn(file: string, pattern: RegExp, text: string): Promise<void> {
  const before = await readFile(file, 'utf8')
  assert.match(before, pattern)
  await writeFile(file, before.replace(pattern, text))
}

/** Creates the app `shop`, which knows nothing of rollcall, and returns its directory. */
export async function createApp(t: TestContext): Promise<string> {
  const app = await directoryWith(t)
  await shell('mix new . --app shop --sup && mix release.init && rm -rf _build', app)
  for (const directory of ['config', 'priv']) await mkdir(join(app, directory))
  for (const name of ['config', 'prod', 'runtime']) await writeFile(join(app, `config/${name}.exs`), 'import Config\n')
  await writeFile(join(app, 'mix.lock'), '%{}\n')
  await writeFile(join(app, 'Dockerfile'), DOCKERFILE)
  await writeFile(join(app, 'lib/shop/watcher.ex'), WATCHER)
  await replaceIn(join(app, 'lib/shop/application.ex'), /# Starts a worker.*/, 'Shop.Watcher,')
  return app
}

/** Makes the edits that `init` has printed. */
export async function editApp(app: string, printed: string): Promise<void> {
  const below = (heading: string) => linesBelow(printed, heading).join('\n')
  await replaceIn(join(app, 'mix.exs'), /# \{:dep_from_hexpm.*/, below('In mix.exs'))
  await replaceIn(join(app, 'lib/shop/application.ex'), /# \{Shop.Worker.*/, below('In application.ex'))
  await appendFile(join(app, 'rel/env.sh.eex'), below('In rel/env.sh.eex'))
  await replaceIn(join(app, 'Dockerfile'), /^(?=RUN mix deps.get)/m, `${below('In Dockerfile')}\n`)
}

/** Follows the app's Dockerfile, and returns the command of the release. */
export async function buildImage(t: TestContext, app: string): Promise<string> {
  const stage = await directoryWith(t)
  const instructions = (await readFile(join(app, 'Dockerfile'), 'utf8')).trim().split('\n')
  const commands = instructions.map((line) => {
    const [instruction, ...words] = line.split(' ')
    if (instruction === 'RUN') return words.join(' ')
    const target = words.pop()
    return `mkdir -p $(dirname ${target}) && cp -r ${words.map((path) => join(app, path)).join(' ')} ${target}`
  })
  await shell(commands.join('\n'), stage, ['MIX_ENV=prod', `MIX_HOME=${stage}/.mix`])
  return join(stage, '_build/prod/rel/shop/bin/shop')
}

/** Hosts in one network. Each can run one release at a time, and keeps the output of all of them. */
export async function openHosts(t: TestContext, count: number, family: 4 | 6 = 4) {
  const cluster = await openCluster(t, { hosts: count, family })
  return await Promise.all(Array.from({ length: count }, (_, index) => openHost(t, cluster, index + 1)))
}

function variablesFor(url: string, token: string): string[] {
  return [`ROLLCALL_URL=${url}`, `ROLLCALL_TOKEN=${token}`, 'RELEASE_COOKIE=of-this-test']
}

async function openHost(t: TestContext, cluster: TestCluster, number: number) {
  const host = cluster.machine(number)
  await cluster.epmd(number)
  const ports = new Set<number>()
  let output = ''
  let current

  async function stop(signal = 'SIGTERM'): Promise<void> {
    output += '\nstop\n'
    current?.child.kill(signal)
    await soon(`the release on ${host.address} to stop`, current?.exited)
  }

  t.after(() => stop('SIGKILL'))
  return {
    node: `shop@${host.address}`,
    address: host.address,
    enter: host.enter,
    stop,
    /** Runs a script in the directory of the running release, with its variables. */
    exec: (script: string) => shell(script, current.root, current.prefix),
    output: () => output,
    /** The nodes that the running release is connected to. Undefined until it has started. */
    peers: () =>
      output
        .slice(current.from)
        .match(/^peers \[.*\]$/gm)
        ?.map(nodesIn)
        .at(-1),
    /** The peers that the releases on this host have lost, while they were not stopping themselves. */
    lost: () => output.replaceAll(/^stop$.*?^start$/gms, '').match(/(?<=^nodedown ).*/gm) ?? [],

    async start(command: string, { url, token = '', variables = variablesFor(url, token) }): Promise<void> {
      const port = Number(new URL(url).port)
      if (!ports.has(port)) await lendPort(t, host, port)
      ports.add(port)
      const prefix = [...variables, 'ERL_FLAGS=+S 1 +sbwt none', ...host.enter]
      const child = spawn('env', [...prefix, command, 'start'])
      output += '\nstart\n'
      current = { child, prefix, root: join(command, '../..'), exited: once(child, 'close'), from: output.length }
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
    },
  }
}
