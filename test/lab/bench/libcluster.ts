import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../support/free-ports.ts'
import { defaultRelease, environmentOf } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { NODES, untilConnected, withNodes } from './erlang-nodes.ts'
import { compareMs, type Figure, formatMs, type Skipped } from './figure.ts'

const NAME = `${NODES} nodes with Elixir and the client for Erlang, from their start to the full mesh, against libcluster (Gossip)`
const ROUNDS = 5

/**
 * Compares the start of a mesh with that of libcluster. `formOurs` forms one with the client, from nodes with the flags that it gets. The
 * variable `LIBCLUSTER` has the directory where Mix puts libcluster and its dependencies.
 */
export async function libclusterFigure(
  formOurs: (flags: readonly string[]) => Promise<void>,
): Promise<Figure | Skipped> {
  const directory = process.env.LIBCLUSTER
  if (directory === undefined) return { name: NAME, skipped: 'needs LIBCLUSTER=…/_build/prod/lib' }
  const missing = missingPrograms('erl', 'elixir')
  if (missing !== false) return { name: NAME, skipped: missing }
  const script = 'for app <- [:elixir, :logger], do: IO.puts(Application.app_dir(app, "ebin"))'
  const { stdout } = await promisify(execFile)('elixir', ['-e', script], { env: environmentOf(defaultRelease) })
  const compiled = (await readdir(directory)).map((name) => join(directory, name, 'ebin'))
  const paths = [...stdout.trim().split('\n'), ...compiled].flatMap((path) => ['-pa', path])
  // Elixir makes the input binary, and a peer reads lists.
  const elixir = [...paths, '-eval', '{ok, _} = application:ensure_all_started(logger), io:setopts([list]).']
  const { subjectMs, floorMs } = await compareMs(
    () => formOurs(elixir),
    async () => formTheirs(elixir, await freePort()),
    { rounds: ROUNDS, warmup: 1 },
  )
  return { name: NAME, subject: formatMs(subjectMs), floor: formatMs(floorMs), value: subjectMs / floorMs, unit: 'x' }
}

function formTheirs(elixir: readonly string[], port: number): Promise<void> {
  // The packets stay on this machine.
  const topology = `[{strategy, 'Elixir.Cluster.Strategy.Gossip'}, {config, [{port, ${port}}, {multicast_ttl, 0}]}]`
  const start = `{'Elixir.Cluster.Supervisor', start_link, [[[{web, ${topology}}]]]}`
  const flags = [
    ...elixir,
    '-eval',
    `{ok, _} = supervisor:start_child(kernel_safe_sup, #{id => web, start => ${start}}).`,
  ]
  return withNodes(flags, async ({ peers }) => {
    await Promise.all((await peers).map((peer) => peer.evaluate(untilConnected(NODES - 1))))
  })
}
