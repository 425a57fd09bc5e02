import assert from 'node:assert/strict'
import { readdir, readFile, readlink, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { type Ended, startCli } from '../support/cli-process.ts'
import { createDirectory } from '../support/directory.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeInFullRun } from '../support/suites.ts'
import { until } from '../support/until.ts'

const program = [process.execPath, join(import.meta.dirname, 'screenshot.ts')] as const
// The picture counts towards the size budget of the package.
const MAX_BYTES = 60_000

/** Runs the script in an empty directory, which also gets its temporary files. */
async function startScript(t: TestContext, env: Record<string, string> = {}) {
  t.after(async () => {
    child.kill('SIGINT')
    await ended
  })
  const cwd = await realpath(await createDirectory(t))
  const HOME = await createDirectory(t)
  const { child, says, ended } = startCli(['page.webp'], { cwd, program, env: { HOME, ...env } })

  /** Waits for the end, and asserts the exit code, that no process is left, and that only these files are. */
  async function endsWith(code: number, files: readonly string[]): Promise<Ended> {
    const result = await ended
    assert.equal(result.code, code, result.stdout + result.stderr)
    await until("the end of the script's processes", async () => !(await workingDirectories()).includes(cwd))
    assert.deepEqual(await readdir(cwd), files)
    return result
  }

  return { cwd, child, says, endsWith }
}

async function workingDirectories(): Promise<string[]> {
  const pids = await readdir('/proc')
  return await Promise.all(pids.map((pid) => readlink(`/proc/${pid}/cwd`).catch(() => '')))
}

describeInFullRun('npm run screenshot', { skip: missingPrograms('erl', 'chromium') }, () => {
  it('saves a small WebP of the status page once a node is out with a wrong cookie', async (t) => {
    const script = await startScript(t)
    const { stdout } = await script.endsWith(0, ['page.webp'])
    assert.match(stdout, /degraded: eve@127\.0\.0\.1 .*cookie_rejected/)
    const image = await readFile(join(script.cwd, 'page.webp'))
    assert.equal(image.toString('latin1', 8, 12), 'WEBP')
    assert.ok(image.length < MAX_BYTES, `${image.length} bytes`)
  })

  it('exits with 1 and leaves nothing behind if the nodes do not start', async (t) => {
    const script = await startScript(t, { ERL_AFLAGS: '-proto_dist missing' })
    assert.match((await script.endsWith(1, [])).stderr, /The node \w+ stopped: exit code 1/)
  })

  it('leaves nothing behind after Ctrl-C', async (t) => {
    const script = await startScript(t)
    await script.says(/Opening the status page/)
    script.child.kill('SIGINT')
    await script.endsWith(130, [])
  })
})
