import { execFile } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { parseConfig } from '../../../core/config/config.ts'
import { serve } from '../../../functions/node.ts'
import { type Peer, startErl } from '../../peers/erlang/erlang.ts'
import { compileClient } from '../../peers/erlang/client/erlang-client.ts'
import { defaultRelease, environmentOf } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { clientStart, NODES, untilConnected, withNodes } from './erlang-nodes.ts'
import { compareMs, elapsedMs, type Figure, formatMs, median, type Skipped } from './figure.ts'
import { libclusterFigure } from './libcluster.ts'

const NAME = `${NODES} Erlang nodes with the client for Erlang`
const ROUNDS = 5
// Long enough for the last plans and for the processes to hibernate.
const SETTLE_MS = 3_000
const silent = { debug() {}, info() {}, warn() {}, error() {} }

/** The client for Erlang: until all nodes are connected, until a further one is, and its memory. */
export async function clientFigures(): Promise<(Figure | Skipped)[]> {
  const missing = missingPrograms('erl')
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  const { flags, directory, remove } = await compileClient(defaultRelease)
  try {
    const release = await makeRelease(directory)
    return [
      await startFigure('a release', { flags: release, bare: release }),
      await startFigure('erl, which loads modules on demand', { flags, bare: [] }),
      await libclusterFigure((elixir) => formFromStart([...elixir, ...flags])),
      ...(await runningFigures(flags)),
    ]
  } finally {
    await remove()
  }
}

/** Measures nodes with these flags until all are connected. The baseline is the start of nodes with the flags `bare`, without the client. */
async function startFigure(
  kind: string,
  { flags, bare }: { flags: readonly string[]; bare: readonly string[] },
): Promise<Figure> {
  const { subjectMs, floorMs } = await compareMs(
    () => formFromStart(flags),
    () => withNodes(bare, async () => undefined),
    { rounds: ROUNDS, warmup: 1 },
  )
  return {
    name: `${NAME}, from their start to the full mesh, in ${kind}`,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs / floorMs,
    unit: 'x',
    aim: { atMost: 1.2 },
  }
}

/** Makes the boot script of a release with the client in this directory. With its flags, a node loads all modules at boot, as in production. */
export async function makeRelease(directory: string): Promise<readonly string[]> {
  const make = `
    Modules = [list_to_atom(filename:basename(File, ".beam")) || File <- filelib:wildcard("*.beam")],
    Keys = [{description, ""}, {vsn, "1"}, {modules, Modules}, {registered, []}, {applications, [kernel, stdlib, inets, ssl]}],
    ok = file:write_file("rollcall.app", io_lib:format("~p.", [{application, rollcall, Keys}])),
    Version = fun(Name) -> _ = application:load(Name), {ok, Text} = application:get_key(Name, vsn), {Name, Text} end,
    Names = [kernel, stdlib, crypto, asn1, public_key, ssl, inets, rollcall],
    Release = {release, {"bench", "1"}, {erts, erlang:system_info(version)}, [Version(Name) || Name <- Names]},
    ok = file:write_file("bench.rel", io_lib:format("~p.", [Release])),
    {ok, _, _} = systools:make_script("bench", [local, silent, no_warn_sasl]), halt().`
  await promisify(execFile)('erl', ['-noshell', '-pa', directory, '-eval', make], {
    cwd: directory,
    env: environmentOf(defaultRelease),
  })
  return ['-mode', 'embedded', '-boot', `${directory}/bench`]
}

/** Runs `work` beside a new function with an empty registry. */
async function withFunction(work: (options: string) => Promise<void>): Promise<void> {
  const raw = { auth: 'local', topologies: { web: { sources: [{ registry: { store: 'memory' } }] } } }
  const { url, close } = await serve({ config: parseConfig(raw, { file: 'bench', env: {} }), log: silent, port: 0 })
  await work(`url => "${url}", topology => web, register => true`)
  await close()
}

function formFromStart(flags: readonly string[]): Promise<void> {
  return withFunction(async (options) => {
    const start = `${clientStart(`${options}, join_timeout => 0`)}.`
    await withNodes([...flags, '-eval', start], async ({ peers }) => {
      await Promise.all((await peers).map((peer) => peer.evaluate(untilConnected(NODES - 1))))
    })
  })
}

/** The figures of nodes that run already and have loaded the modules. */
async function runningFigures(flags: readonly string[]): Promise<Figure[]> {
  const formed: number[] = []
  const joined: number[] = []
  const bare: number[] = []
  const bytes: number[] = []
  await withNodes(flags, async ({ names, epmd, peers }) => {
    const nodes = await peers
    const last = await startErl({ name: 'last@127.0.0.1', cookie: 'bench', epmdPort: epmd.port, flags })
    const all = [...nodes, last]
    const connect = `[net_kernel:connect_node(Node) || Node <- [${names.map((name) => `'${name}'`).join()}]]`
    try {
      for (const { evaluate } of all) await evaluate('application:ensure_all_started(ssl)')
      const memory = async () => median(await Promise.all(nodes.map(memoryOf)))
      const full = (peer: Peer, count: number) => peer.evaluate(untilConnected(count))
      for (let round = -1; round < ROUNDS; round++) {
        const bareMs = await elapsedMs(() => Promise.all(nodes.map(({ evaluate }) => evaluate(connect))))
        const before = await memory()
        await Promise.all(nodes.map(({ evaluate }) => evaluate('global:disconnect()')))
        await withFunction(async (options) => {
          const join = async (peer: Peer, count: number) => {
            // These figures end with the last connection, not with the sync of `global`.
            await peer.evaluate(clientStart(`${options}, join_timeout => 0`))
            await full(peer, count)
          }
          const formedMs = await elapsedMs(() => Promise.all(nodes.map((peer) => join(peer, NODES - 1))))
          const joinedMs = await elapsedMs(() => join(last, NODES))
          // The first round loads the modules.
          if (round === -1) {
            await setTimeout(SETTLE_MS)
            bytes.push((await memory()) - before)
          } else {
            bare.push(bareMs)
            formed.push(formedMs)
            joined.push(joinedMs)
          }
          for (const { evaluate } of all) {
            await evaluate('supervisor:terminate_child(kernel_sup, rollcall)')
            await evaluate('{supervisor:delete_child(kernel_sup, rollcall), global:disconnect()}')
          }
        })
      }
    } finally {
      await last.kill()
    }
  })
  const floor = formatMs(median(bare))
  const figure = (name: string, ms: number, atMost: number): Figure => {
    return { name, subject: formatMs(ms), floor, value: ms, unit: 'ms', aim: { atMost } }
  }
  const [grown = Number.NaN] = bytes
  return [
    figure(`${NAME}, from the start of the clients`, median(formed), 60),
    figure('a further node joins them', median(joined), 30),
    {
      name: 'memory of the client for Erlang, beside ssl',
      subject: `${(grown / 1e6).toFixed(2)} MB`,
      floor: '',
      value: grown / 1e6,
      unit: 'MB',
      aim: { atMost: 1 },
    },
  ]
}

/** The memory of a node in bytes, after a garbage collection of every process. */
async function memoryOf({ evaluate }: Peer): Promise<number> {
  return Number(await evaluate('begin [garbage_collect(Pid) || Pid <- processes()], erlang:memory(total) end'))
}
