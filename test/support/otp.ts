import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { missingPrograms } from './programs.ts'
import { isFull } from './suites.ts'

// Where .ci/otp installs the releases, each in a directory with its number.
const FOLDER = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'rollcall-otp')

// An idle BEAM scheduler spins before it sleeps. On a busy machine, that wastes CPU time and slows every boot.
// Every node that inherits this process's environment gets the flags, including `mix` and releases.
process.env.ERL_ZFLAGS ??= '+sbwt none +sbwtdcpu none +sbwtdio none'

/** The release of the `erl` that is first in PATH. */
function ownRelease(): string {
  if (missingPrograms('erl') !== false) return 'unknown'
  const erl = realpathSync(execFileSync('sh', ['-c', 'command -v erl'], { encoding: 'utf8' }).trim())
  const [, release = 'unknown'] = readFileSync(join(erl, '../../releases/start_erl.data'), 'utf8').trim().split(' ')
  return release
}

const own = ownRelease()

/** The release of the nodes in a test that does not choose one: the one in PATH, or the one in the variable `OTP`. */
export const defaultRelease = process.env.OTP ?? own

const OTHERS = isFull ? ['27', '28', '29'] : ['29']

/**
 * The OTP releases for a test of what differs between them: the one in PATH, which is the oldest on Debian 12, and the newest. The full run
 * has all of `.ci/otp`. With `OTP=28` it is only that one.
 */
export const releases: readonly string[] =
  process.env.OTP === undefined ? [...new Set([own, ...OTHERS])].sort() : [process.env.OTP]

/**
 * The releases for the details of how nodes join and leave. The usual run has only the newest, because the nodes of
 * test/guarantees/ run on the one in PATH.
 */
export const joinReleases: readonly string[] = isFull ? releases : releases.slice(-1)

/**
 * Whether to skip a test that needs these releases and programs, as {@link missingPrograms}. With `PEERS=required` the test runs without
 * a missing release, and fails by its own name.
 */
export function missingReleases(otp: readonly string[], ...programs: string[]): string | false {
  const missing = otp.filter((release) => release !== own && !existsSync(pathOf(release)))
  if (missing.length === 0 || process.env.PEERS === 'required') return missingPrograms('erl', ...programs)
  return `needs OTP ${missing.join(', ')}: .ci/otp`
}

/** The environment in which `erl` and `elixir` are those of this release. */
export function environmentOf(release: string): NodeJS.ProcessEnv {
  if (release === own) return process.env
  const path = pathOf(release)
  if (!existsSync(path)) throw new Error(`expected OTP ${release} in ${path}, got nothing there: run .ci/otp`)
  return { ...process.env, PATH: `${path}${delimiter}${process.env.PATH}` }
}

/** Where Dialyzer's PLT of a release is kept, because it takes a minute to build. */
export function pltOf(release: string): string {
  return join(FOLDER, release, 'dialyzer.plt')
}

function pathOf(release: string): string {
  return join(FOLDER, release, 'path')
}
