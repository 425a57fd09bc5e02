import { Argument, Command, CommanderError, Option } from 'commander'
import { readList } from '../core/model/parse-name.ts'
import { explain } from './shared/print-error.ts'
import { endAtSignal } from './shared/signal.ts'
import { findConfig } from '../agent/config/find.ts'
import { LEVEL_NAMES } from '../agent/loop/log.ts'
import { VERSION } from '../runtime/version.ts'

const EXAMPLES = `
Examples:
  rollcall init                      writes a first rollcall.yaml, and says the next command
  rollcall init worker               writes a folder for wrangler deploy; init lambda one for cdk deploy
  rollcall serve                     serves the members of the mesh over HTTP, on 127.0.0.1:8787
  rollcall look web --json           queries each source of web once
  rollcall plan --connected a@h,b@h  prints what an agent with these two links would do, and why
  rollcall once --state state.json   runs one round, for cron
  rollcall agent                     runs beside a node and keeps it in the mesh until SIGTERM
  rollcall doctor                    finds out why a node is not in its mesh
  rollcall events --json             sends what happens to another program, a line each

Exit codes:
  0    done
  1    failed; once, status: not formed
  2    wrong use, or a mistake in the config
  3    look: every source answered, and none lists a node
  130  interrupted by Ctrl-C`

// In `rollcall look | head`, the closed pipe is no error. Any other failed write, as on a full disk, is one.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
})

const PLACES = ['kubernetes', 'fly', 'local', 'worker', 'lambda'] as const
const SHELLS = ['bash', 'zsh', 'fish'] as const

/** Reads a list as people type it, also with spaces after the commas. */
function list(text: string): string {
  return readList(text).join()
}

/** Runs a command with its options and its topology, if any. Returns the exit code. */
type Run<Given> = (given: Given, topology?: string) => Promise<number>

/** Runs the command in `args`, without the program's own name. Returns the exit code. */
export async function main(args: readonly string[]): Promise<number> {
  endAtSignal()
  let exitCode = 0
  const program = createProgram((code) => {
    exitCode = code
  })
  try {
    await program.parseAsync(args, { from: 'user' })
    return exitCode
  } catch (error) {
    // Commander has already printed its own errors.
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2
    return explain(error, program.opts())
  }
}

function createProgram(exit: (code: number) => void): Command {
  const program = new Command('rollcall')
    .description(
      'Connects nodes into a mesh: queries sources for nodes, decides which ones to connect, and dials them.',
    )
    .version(VERSION, '--version', 'print the version')
    .option('--config <file>', 'the config file, YAML or JSON', 'rollcall.yaml')
    .addOption(
      new Option('--log-level <level>', 'the lowest level that is logged (default: that of the config)').choices(
        LEVEL_NAMES,
      ),
    )
    .option('--debug', 'log everything, and print the stack of an unexpected error')
    .addHelpText('after', EXAMPLES)
    .configureHelp({ showGlobalOptions: true })
    .showHelpAfterError('(rollcall --help lists the commands and their options)')
    .exitOverride()

  /** Adds a command. Its code is loaded when it runs: `agent` runs for weeks and should not keep the other commands in memory. */
  function command<Given>(usage: string, does: string, load: () => Promise<Run<Given>>): Command {
    return program
      .command(usage)
      .description(does)
      .action(async (...given: unknown[]) => {
        const self = given.at(-1) as Command
        const run = await load()
        if (program.getOptionValueSource('config') === 'default') program.setOptionValue('config', findConfig())
        exit(await run(self.optsWithGlobals() as Given, self.args[0]))
      })
  }
  const json = ['--json', 'print one JSON document and nothing else'] as const
  const state = ['--state <file>', 'the file that keeps the state between two calls'] as const

  command(
    'init',
    'write a first config for the project in this folder, and say the next command',
    async () => (await import('./init/init.ts')).init,
  ).addArgument(
    new Argument('[place]', 'where the nodes run, or the host of a function (default: what the project says)').choices(
      PLACES,
    ),
  )
  command(
    'agent',
    'keep this node in the mesh, or connect all nodes, until SIGTERM',
    async () => (await import('./commands/agent.ts')).agent,
  )
  command(
    'once',
    'run one round: query the sources, plan, dial',
    async () => (await import('./commands/once.ts')).once,
  ).option(...state)
  command(
    'look [topology]',
    'query each source once, without dialling',
    async () => (await import('./commands/look.ts')).look,
  )
    .option('--for <duration>', 'how long to listen to a source that cannot be queried', '6s')
    .option(...json)
  command(
    'plan [topology]',
    'print what a round would do, and why, changing no connection',
    async () => (await import('./commands/plan.ts')).plan,
  )
    .option(
      '--connected <nodes>',
      'the links to assume, separated by commas (default: those that stand, if they can be asked)',
      list,
    )
    .option(...state)
    .option(...json)
  command(
    'doctor',
    'check everything that keeps the nodes in their mesh, and change nothing',
    async () => (await import('./doctor/doctor.ts')).doctor,
  ).option(...json)
  command(
    'status',
    'print the peers, the sources and the last events of the running agent',
    async () => (await import('./commands/status.ts')).status,
  )
    .option('--mesh', 'print which connections are missing between all members')
    .option(...json)
  command(
    'events',
    'print each event of the running agent, until Ctrl-C',
    async () => (await import('./commands/events.ts')).events,
  ).option('--json', 'print each event as one line of JSON')
  command('leave', 'take this node out of the mesh', async () => (await import('./commands/leave.ts')).leave)
  command(
    'discover',
    'have the running agent query its sources and dial every peer now',
    async () => (await import('./commands/control.ts')).discover,
  ).option(...json)
  command(
    'pause',
    'have the running agent change no connection, and keep observing',
    async () => (await import('./commands/control.ts')).pause,
  )
  command(
    'resume',
    'have a paused agent connect and disconnect again',
    async () => (await import('./commands/control.ts')).resume,
  )
  command('serve', 'serve the members of the mesh over HTTP', async () => (await import('./commands/serve.ts')).serve)
    .option('--port <port>', 'the port to listen on', '8787')
    .option('--host <address>', 'the address to listen on', '127.0.0.1')
  command(
    'config',
    'print the config as rollcall understands it, without its secrets',
    async () => (await import('./config/config.ts')).config,
  ).option('--json', 'print what a function takes as ROLLCALL_CONFIG')
  command('schema', 'print the JSON Schema of the config', async () => (await import('./config/schema.ts')).schema)
  command(
    'token',
    'make a token for the function, and print its entry for auth',
    async () => (await import('./commands/token.ts')).token,
  )
    .option('--name <name>', 'who has the token', 'agents')
    .option('--topology <names>', 'the topologies that it opens, separated by commas (default: all)', (text) =>
      list(text) === '*' ? undefined : list(text),
    )
    .option('--verbs <verbs>', 'what it allows, separated by commas: read, plan, register (default: read,plan)', list)
    .option('--nodes <pattern>', 'the names that it may register, as app@* (default: all)')
    .option(...json)
  command('completion', 'print the completion script of a shell', async () => {
    const { completion } = await import('./commands/completion.ts')
    return (_given, shell) => completion(program, shell as (typeof SHELLS)[number])
  }).addArgument(new Argument('<shell>').choices(SHELLS))
  return program
}
