// Builds and runs a real `mix release` of a single-file application.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { environmentOf } from '../../support/otp.ts'

/** The OTP version on which the releases are built. */
export const ELIXIR_OTP = '27'

/** How to run a command of the release. */
export interface ReleaseOptions {
  readonly node: string
  readonly cookie: string
  readonly env?: Readonly<Record<string, string>>
  /** A wrapper command that runs the program on another host. */
  readonly enter?: readonly string[]
}

export interface RunningRelease {
  readonly node: string
  readonly pid: number
  /** Its output so far. */
  readonly lines: readonly string[]
  /** Resolves with its exit code. */
  readonly ended: Promise<number | null>
  /** Sends SIGTERM, as a deploy does, and waits for the end of the graceful shutdown. */
  stop(): Promise<void>
  kill(): Promise<void>
}

export interface BuiltRelease {
  /** The path of `bin/app`. */
  readonly program: string
  /** Runs `bin/app`. @default start */
  run(options: ReleaseOptions, args?: readonly string[]): RunningRelease
  /** Kills the remaining processes and deletes the files. */
  remove(): Promise<void>
}

// The client needs `crypto`. The one that .ci/otp installs finds its OpenSSL by a relative path, so a copy cannot load.
const WITH_CLIENT = '[deps: [{:rollcall, path: "rollcall"}], releases: [app: [include_erts: false]]]'

const mixWith = (settings: string) => `
  defmodule App.MixProject do
    use Mix.Project
    def project, do: [app: :app, version: "1.0.0", elixirc_paths: ["app.ex"]] ++ ${settings}
    def application, do: [mod: {App, []}, extra_applications: [:logger, :mnesia]]
  end`

interface BuildOptions {
  /** The content of `rel/env.sh.eex`. */
  readonly envScript?: string
  /** The directory of the Erlang client's `mix.exs`, if the application depends on the client. */
  readonly client?: string
  /** Further variables of the build. */
  readonly env?: Readonly<Record<string, string>>
}

/** Builds the release `app`. `source` defines the application `App`. `vmArgs` are the lines of `rel/vm.args.eex`. */
export async function buildRelease(
  source: string,
  vmArgs: readonly string[] = [],
  { envScript = '', client, env: buildEnv }: BuildOptions = {},
): Promise<BuiltRelease> {
  const cwd = await mkdtemp(join(tmpdir(), 'rollcall-release-'))
  await mkdir(join(cwd, 'rel'))
  if (client !== undefined) await cp(client, join(cwd, 'rollcall'), { recursive: true })
  const files = {
    'mix.exs': mixWith(client === undefined ? '[]' : WITH_CLIENT),
    'app.ex': source,
    'rel/vm.args.eex': `${vmArgs.join('\n')}\n`,
    'rel/env.sh.eex': envScript,
  }
  await Promise.all(Object.entries(files).map(([name, text]) => writeFile(join(cwd, name), text)))
  const common = { ...environmentOf(ELIXIR_OTP), MIX_ENV: 'prod', MIX_HOME: cwd, LANG: 'C.UTF-8' }
  await promisify(execFile)('mix', ['release', '--path', 'release'], { cwd, env: { ...common, ...buildEnv } })
  const program = join(cwd, 'release/bin/app')
  const all: RunningRelease[] = []

  return {
    program,

    run({ node, cookie, env, enter = [] }, args = ['start']) {
      // All nodes share this machine. Without -start_epmd false, one that finds no epmd would start a daemon that keeps running.
      const flags = `+S 1 +sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false ${env?.ERL_FLAGS ?? ''}`
      const own = { RELEASE_NODE: node, RELEASE_COOKIE: cookie, RELEASE_DISTRIBUTION: 'name', ...env, ERL_FLAGS: flags }
      const [first = '', ...rest] = [...enter, program, ...args]
      const child = spawn(first, rest, { cwd, env: { ...common, ...own } })
      const lines: string[] = []
      for (const output of [child.stdout, child.stderr]) createInterface(output).on('line', (line) => lines.push(line))
      const ended = once(child, 'close').then(([code]) => code as number | null)
      const running = {
        node,
        pid: child.pid ?? 0,
        lines,
        ended,
        stop: () => end(child, 'SIGTERM'),
        kill: () => end(child, 'SIGKILL'),
      }
      all.push(running)
      return running
    },

    async remove() {
      await Promise.all(all.map((running) => running.kill()))
      await rm(cwd, { recursive: true, force: true })
    },
  }
}

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill(signal)
  await exited
}
