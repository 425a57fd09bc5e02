// `npm run demo`: starts a small cluster on loopback, kills parts of it, and shows it recover. story.ts has the steps, cluster.ts manages the
// processes, and screen.ts prints.
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { durationProblem, parseDuration } from '../core/schema/duration.ts'
import { AnyCodeError, RollcallError } from '../core/common/error.ts'
import { createCluster } from './cluster.ts'
import { openScreen } from './screen.ts'
import { missing, playStory, stayLive } from './story.ts'

const HELP = `npm run demo [-- --for 20s]

Starts a discovery function and five Erlang nodes, whose Erlang client queries the function and connects them.
Kills and restarts a node, then kills the function, and asks the nodes whether they are still connected.
Without Erlang the nodes are JavaScript. Everything listens on loopback only, on free ports.

In a terminal it then runs until Ctrl-C: open the status page, and kill processes yourself. Otherwise it exits.

  --for <duration>  run for this long, with or without a terminal
  --help            print this help

Exit codes: 0 success, or Ctrl-C; 1 the cluster did not form or stay up; 2 invalid arguments.
NO_COLOR turns colours off.
`
const NAMES = ['ada', 'bob', 'cyd', 'dee', 'eve']
const TIME_IS_UP = 'the time is up'
// Without a terminal, nobody ends a story that is stuck. One that works takes seconds, also on a busy machine.
const STORY_TIMEOUT_MS = 120_000
// Node fires a timer at once if it is longer than this, some 24 days.
const MAX_TIMER_MS = 2 ** 31 - 1

process.exitCode = await main(process.argv.slice(2))

async function main(args: string[]): Promise<number> {
  try {
    const { help, forMs } = readOptions(args)
    if (help) process.stdout.write(HELP)
    else await run(forMs)
    return 0
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    process.stderr.write(`${error.message}\n`)
    return error.code === 'usage' ? 2 : 1
  }
}

/** Plays the story. In a terminal, or with `forMs`, it then watches the mesh until a signal or the end of that time. */
async function run(forMs: number | undefined): Promise<void> {
  const hasTerminal = process.stdin.isTTY && process.stdout.isTTY
  const staysLive = hasTerminal || forMs !== undefined
  const signal = createEnding(staysLive ? forMs : STORY_TIMEOUT_MS)
  const ended = once(signal, 'abort')
  const cluster = await createCluster(NAMES)
  const screen = openScreen(process.stdout)
  const stage = { cluster, names: NAMES, screen, signal }
  let hasRecovered = false

  async function play(): Promise<void> {
    try {
      await playStory(stage)
      hasRecovered = true
      if (staysLive) await stayLive(stage)
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  try {
    await Promise.race([play(), ended])
    if (hasRecovered || signal.reason !== TIME_IS_UP) return
    const gaps = missing(await cluster.listNodes()).join(', ') || 'all nodes are connected, but steps remain'
    throw new AnyCodeError('not_healed', `The time ran out before the cluster had formed and recovered: ${gaps}.`)
  } finally {
    await cluster.end()
    screen.tell('done: all demo processes have stopped')
  }
}

/** Aborts at a signal, when the time is up, or when stdout is closed. */
function createEnding(forMs: number | undefined): AbortSignal {
  const ending = new AbortController()
  function note(): void {
    // At a second signal, exit without waiting for the nodes to stop.
    if (ending.signal.aborted) process.exit(130)
    ending.abort()
  }
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, note)
  process.stdout.on('error', () => ending.abort())
  if (forMs !== undefined) setTimeout(() => ending.abort(TIME_IS_UP), Math.min(forMs, MAX_TIMER_MS)).unref()
  return ending.signal
}

function readOptions(args: string[]): { help: boolean; forMs: number | undefined } {
  try {
    const { values } = parseArgs({ args, options: { for: { type: 'string' }, help: { type: 'boolean' } } })
    const forMs = values.for === undefined ? undefined : parseDuration(values.for)
    if (values.for !== undefined && forMs === undefined) {
      throw new TypeError(`--for: ${durationProblem(values.for)}`)
    }
    return { help: values.help ?? false, forMs }
  } catch (cause) {
    throw new RollcallError('usage', `${(cause as Error).message}\n\n${HELP}`, { cause })
  }
}
