import { createHash } from 'node:crypto'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type CliOptions, type Running, startCli, temporaryDirectory } from './cli-process.ts'
import { until } from './until.ts'

/** The `auth` section for these tokens, each with all scopes and named after itself. */
export function authFor(...tokens: string[]): object[] {
  return tokens.map((name) => ({
    name,
    sha256: createHash('sha256').update(name).digest('hex'),
    verbs: ['read', 'plan', 'register'],
  }))
}

/** The port of `rollcall serve` on a host of its own. */
export const SERVE_PORT = 8787

interface Launch {
  /** Where the config is written. A registry's database is beside it. */
  readonly file: string
  /** The address of a host of its own. By default it listens on a free port of the loopback. */
  readonly address?: string
  /** Starts `rollcall` with these arguments. */
  readonly start: (args: string[]) => Running
}

/** Starts `rollcall serve` on the loopback until the test ends. A cluster's `serve` starts it on one of its hosts. */
export async function startServe(t: Pick<TestContext, 'after'>, config: object, options: Omit<CliOptions, 'cwd'> = {}) {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const start = (args: string[]) => startCli(args, { ...options, cwd: directory.path })
  return await launchServe(config, { file: join(directory.path, 'rollcall.yaml'), start })
}

/** Starts `rollcall serve` with a config that the test can change, and waits until it listens. */
export async function launchServe(config: object, { file, address, start }: Launch) {
  await writeFile(file, JSON.stringify(config))
  const running = start(['serve', '--config', file, ...(address ? ['--host', address] : ['--port', '0'])])
  const [, url = ''] = await running.says(/listens on (\S+)\. /)
  const results = () => running.log().match(/^.*"type":"reload.*\n/gm) ?? []

  /** Replaces the config, and sends SIGHUP. */
  async function signal(next: object | string): Promise<void> {
    await writeFile(`${file}.new`, typeof next === 'string' ? next : JSON.stringify(next))
    await rename(`${file}.new`, file)
    // `child.kill` would expect the process to end.
    process.kill(running.child.pid as number, 'SIGHUP')
  }

  /** Like `signal`, and returns the log line with the result. */
  async function reload(next: object | string): Promise<Record<string, string>> {
    const before = results().length
    await signal(next)
    await until('the result of the reload', () => results().length > before, { intervalMs: 2, hint: running.log })
    return JSON.parse(results()[before] ?? '')
  }

  return { ...running, url, signal, reload }
}
