import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { soon } from './until.ts'

/** The file of the `rollcall` command. The steps `slow` and `world` of test/run.ts use the bundle. */
export const CLI = process.env.BUILT_CLI ?? fileURLToPath(new URL('../../cli/main.ts', import.meta.url))

// A test with a process that does not end, or does not say what it should, fails after this time. Without a limit it would only hang.
const [END_MS, WORD_MS] = [60_000, 100_000]

const { PATH, NODE_COMPILE_CACHE } = process.env
/** The running commands, each with its working directory. */
const running = new Map<ChildProcess, string>()
const directories = new Set<string>()

/** The result of a run of the real command line. */
export interface Ended {
  code: number | null
  signal: NodeJS.Signals | null
  stdout: string
  stderr: string
}

export interface Running {
  child: ChildProcess
  ended: Promise<Ended>
  /** Resolves when `pattern` appears on stdout or stderr. Rejects if the process ends first. */
  says: (pattern: RegExp) => Promise<RegExpExecArray>
  /** Its stderr so far. */
  log: () => string
  /** Sends SIGKILL, and waits for its end. */
  kill: () => Promise<Ended>
}

export interface CliOptions {
  cwd: string
  env?: Record<string, string>
  /**
   * The program that runs the command line.
   * @default Node.js with {@link CLI}
   */
  program?: readonly [string, ...string[]]
}

// These signals do not ask a process to end.
const KEEP_RUNNING = new Set<unknown>(['SIGHUP', 'SIGUSR2', 'SIGSTOP', 'SIGCONT'])

/** Starts the command line in `cwd`. Of rollcall's variables, its environment has only those in `env`. */
export function startCli(
  args: readonly string[],
  { cwd, env = {}, program: [program, ...first] = [process.execPath, CLI] }: CliOptions,
): Running {
  const child = spawn(program, [...first, ...args], {
    cwd,
    // Its control socket is among the temporary files, and goes with the directory of the suite.
    env: { PATH, NODE_COMPILE_CACHE, HOME: cwd, TMPDIR: cwd, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  running.set(child, cwd)
  child.on('close', () => running.delete(child))
  const kill = child.kill.bind(child)
  child.kill = (signal) => {
    if (!KEEP_RUNNING.has(signal)) setTimeout(() => kill('SIGKILL'), END_MS).unref()
    return kill(signal)
  }
  const text = { stdout: '', stderr: '' }
  const ended = new Promise<Ended>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code, signal) => resolve({ code, signal, ...text }))
  })
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (chunk: string) => (text[stream] += chunk))
  }
  function says(pattern: RegExp): Promise<RegExpExecArray> {
    const said = new Promise<RegExpExecArray>((resolve, reject) => {
      const search = () => {
        const found = pattern.exec(text.stdout) ?? pattern.exec(text.stderr)
        if (found !== null) resolve(found)
      }
      child.stdout.on('data', search)
      child.stderr.on('data', search)
      search()
      ended.then(() => reject(new Error(`ended without ${pattern}: ${text.stdout}${text.stderr}`)), reject)
    })
    return soon(`${pattern} from rollcall ${args.join(' ')}`, said, WORD_MS)
  }
  return {
    child,
    ended,
    says,
    log: () => text.stderr,
    kill() {
      kill('SIGKILL')
      return ended
    },
  }
}

/** Runs the command line and waits for its end. */
export function runCli(...given: Parameters<typeof startCli>): Promise<Ended> {
  return startCli(...given).ended
}

/** Creates a directory with these files for a suite. Call `remove` in `after`: it also ends the processes that a failed test left running. */
export async function temporaryDirectory(
  files: Record<string, string> = {},
  parent = tmpdir(),
): Promise<{ path: string; remove(): Promise<void> }> {
  const path = await mkdtemp(join(parent, 'rollcall-cli-'))
  for (const [name, text] of Object.entries(files)) await writeFile(join(path, name), text)
  directories.add(path)
  async function remove(): Promise<void> {
    directories.delete(path)
    for (const [child, cwd] of running) {
      // While there are other directories, a command elsewhere may belong to a test that still runs.
      if (`${cwd}/`.startsWith(`${path}/`) || directories.size === 0) child.kill('SIGKILL')
    }
    await rm(path, { recursive: true, force: true })
  }
  return { path, remove }
}
