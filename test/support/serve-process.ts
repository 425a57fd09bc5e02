import { createHash } from 'node:crypto'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { startCli, temporaryDirectory } from './cli-process.ts'
import { until } from './until.ts'

/** The `auth` section for these tokens, each with all scopes and named after itself. */
export function authFor(...tokens: string[]): object[] {
  return tokens.map((name) => ({
    name,
    sha256: createHash('sha256').update(name).digest('hex'),
    verbs: ['read', 'plan', 'register'],
  }))
}

/** Starts `rollcall serve` with a config that the test can change. */
export async function startServe(t: TestContext, config: object) {
  const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
  t.after(() => directory.remove())
  const file = join(directory.path, 'rollcall.yaml')
  const running = startCli(['serve', '--port', '0'], { cwd: directory.path })
  let stderr = ''
  running.child.stderr?.on('data', (chunk: string) => (stderr += chunk))
  const [, url = ''] = await running.says(/listens on (\S+)\. /)
  const results = () => stderr.match(/^.*"type":"reload.*\n/gm) ?? []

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
    await until('the result of the reload', () => results().length > before, { intervalMs: 2, hint: () => stderr })
    return JSON.parse(results()[before] ?? '')
  }

  return { ...running, url, signal, reload }
}
