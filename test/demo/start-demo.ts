import assert from 'node:assert/strict'
import { readdir, readlink, realpath } from 'node:fs/promises'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { directoryWith } from '../cli/set-up.ts'
import { type CliOptions, type Ended, startCli } from '../support/cli-process.ts'
import { soon } from '../support/until.ts'

export const program = [process.execPath, fileURLToPath(new URL('../../demo/demo.ts', import.meta.url))] as const
// At the end, each of five nodes has four connections.
export const STORY =
  /connected after \d+ ms.*killing ada.*still connected to each other.*restarting ada.*reconnected after \d+ ms.*killing the discovery function.* reports: [^\n]*(the function|127\.0\.0\.1).*the cluster stays up([^●○]*●){20}[^●○]*done: /s

/** Starts `npm run demo` in an empty directory. */
export async function startDemo(t: TestContext, options: Partial<CliOptions> = {}, args: readonly string[] = []) {
  // If the test fails, the demo must get the chance to end its own processes before its directory is removed.
  t.after(async () => {
    child.kill('SIGINT')
    await ended
  })
  const cwd = await realpath(await directoryWith(t))
  const { child, says, ended } = startCli(args, { cwd, program, ...options })

  /** Waits for the end, and asserts the exit code, and that no process or file is left. */
  async function endsWith(code: number): Promise<Ended> {
    const result = await soon('the end of the demo', ended)
    assert.equal(result.code, code, result.stdout + result.stderr)
    assert.match(result.stdout, /done: all demo processes have stopped\s+$/)
    if (code === 0) assert.equal(result.stderr, '')
    assert.deepEqual(await processesIn(cwd), [])
    assert.deepEqual(await readdir(cwd), [])
    return result
  }

  return { cwd, says, endsWith, interrupt: () => child.kill('SIGINT') }
}

/** The pids of the processes with this working directory. Finds none on a system without /proc. */
async function processesIn(directory: string): Promise<string[]> {
  const pids = await readdir('/proc').catch(() => [])
  const directories = await Promise.all(pids.map((pid) => readlink(`/proc/${pid}/cwd`).catch(() => undefined)))
  return pids.filter((_, index) => directories[index] === directory)
}
