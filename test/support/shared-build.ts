// What several test files need is built once in a run: by the first process that asks, while the others wait. Nothing
// outlasts the run, so a build is never stale. A test must not change a shared build; it takes a copy for that.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { until } from './until.ts'

// Long enough for an install with an empty cache.
const PATIENCE = { timeoutMs: 900_000, intervalMs: 200 }

/** The directory of all builds. The processes that this one starts afterwards share it. */
export function shareBuilds(): string {
  if (process.env.SHARED_BUILDS === undefined) {
    const top = mkdtempSync(join(tmpdir(), 'rollcall-builds-'))
    process.once('exit', () => rmSync(top, { recursive: true, force: true }))
    process.env.SHARED_BUILDS = top
  }
  return process.env.SHARED_BUILDS
}

/** Returns the result of `build`, which must be JSON. It gets an empty directory. Its failure fails every caller. */
export async function buildOnce<T>(name: string, build: (directory: string) => Promise<T>): Promise<T> {
  const directory = join(shareBuilds(), name)
  const file = `${directory}.json`
  if (claim(directory)) {
    const outcome = await build(directory).then(
      (value) => ({ value }),
      (error) => ({ error: inspect(error) }),
    )
    writeFileSync(`${file}.new`, JSON.stringify(outcome))
    renameSync(`${file}.new`, file)
  }
  await until(`the shared build ${name}`, () => existsSync(file), PATIENCE)
  const { value, error } = JSON.parse(readFileSync(file, 'utf8'))
  if (error !== undefined) throw new Error(`The shared build ${name} failed: ${error}`)
  return value
}

function claim(directory: string): boolean {
  try {
    mkdirSync(directory)
    return true
  } catch (error) {
    if (error.code === 'EEXIST') return false
    throw error
  }
}
