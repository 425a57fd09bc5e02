import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Observation } from '../../../../core/model/member.ts'
import { type Host, withResolvConf } from '../../../support/namespaces.ts'
import { cases } from './cases.ts'
import { nameserversOf } from './odd-nameserver.ts'

const GO = new URL('./lookup.go', import.meta.url).pathname
const ROLLCALL = new URL('./lookup.ts', import.meta.url).pathname
const run = promisify(execFile)

// glibc waits forever for a TCP server that does not respond.
const HANGS_MS = 10_000

// Looks up one name after the other, as libcluster does it. Only a distributed node reads resolv.conf by itself.
const INET_RES = `
  LookUp = fun LookUp([File, Type, Name | Others]) ->
      ok = inet_db:set_resolv_conf(File),
      Found = case inet_res:getbyname(Name, list_to_atom(Type)) of
        {ok, HostEntry} -> [inet:ntoa(Address) || Address <- element(6, HostEntry)];
        {error, _} -> []
      end,
      io:format("~s~n", [lists:join(" ", Found)]),
      LookUp(Others);
    LookUp([]) -> halt()
  end,
  LookUp(init:get_plain_arguments()).`

/** The resolvers that look up each name, in the order of the table. */
export const RESOLVERS = ['glibc', 'Go', 'OTP', 'rollcall'] as const

/** What each resolver finds for each case, as the cells of a table. */
export async function lookUpAll(host: Host): Promise<Record<(typeof RESOLVERS)[number], string[]>> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-resolvers-'))
  const [program = '', ...entering] = host.enter
  const linesOf = async (...args: string[]) => (await run(program, [...entering, ...args])).stdout.trimEnd().split('\n')

  /** Writes a resolv.conf for each case. Each resolver has nameservers of its own, so that its questions can be told apart. */
  async function confsFor(resolver: (typeof RESOLVERS)[number]): Promise<string[]> {
    return await Promise.all(
      cases.map(async (each, index) => {
        const file = join(directory, `${resolver}-${index}.conf`)
        const servers = nameserversOf(each, index, RESOLVERS.indexOf(resolver))
        await writeFile(file, [each.conf, ...servers.map((address) => `nameserver ${address}`), ''].join('\n'))
        return file
      }),
    )
  }

  /** Runs a program for each case. */
  async function byProgram(resolver: 'glibc' | 'Go', argsFor: (family: 4 | 6) => string[]): Promise<string[]> {
    const cells: string[] = []
    for (const [index, file] of (await confsFor(resolver)).entries()) {
      const { family = 4, query = '' } = cases[index] ?? {}
      const [entered, ...args] = [...withResolvConf(host.enter, file), ...argsFor(family), query]
      cells.push(await addressesBy(entered, args))
    }
    return cells
  }

  async function byOtp(): Promise<string[]> {
    const files = await confsFor('OTP')
    const jobs = cases.flatMap(({ family, query }, index) => [files[index] ?? '', family === 6 ? 'aaaa' : 'a', query])
    // The log would go to stdout too, for example about a line of resolv.conf.
    const quiet = ['-kernel', 'logger_level', 'none']
    const lines = await linesOf('erl', '-noinput', ...quiet, '-eval', INET_RES, '-extra', ...jobs)
    return cases.map((_, index) => listOf((lines[index] ?? '').split(' ')))
  }

  async function byRollcall(): Promise<string[]> {
    const lines = await linesOf(process.execPath, ROLLCALL, ...(await confsFor('rollcall')))
    return lines.map((line) => describe(JSON.parse(line)))
  }

  try {
    const goProgram = join(directory, 'lookup')
    await run('go', ['build', '-o', goProgram, GO], { cwd: directory, env: { ...process.env, CGO_ENABLED: '0' } })
    const [glibc, Go, OTP, rollcall] = await Promise.all([
      byProgram('glibc', (family) => ['getent', `ahostsv${family}`]),
      byProgram('Go', (family) => [goProgram, `ip${family}`]),
      byOtp(),
      byRollcall(),
    ])
    return { glibc, Go, OTP, rollcall }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

async function addressesBy(program: string, args: readonly string[]): Promise<string> {
  try {
    const { stdout } = await run(program, args, { timeout: HANGS_MS, killSignal: 'SIGKILL' })
    return listOf(stdout.split('\n').flatMap((line) => line.split(' ', 1)))
  } catch (error) {
    const { code, killed } = error as { code: unknown; killed: boolean }
    if (killed) return 'hangs'
    // A resolver that finds nothing ends with an exit code.
    if (typeof code === 'number') return 'none'
    throw error
  }
}

function describe(observation: Observation): string {
  if (observation.outcome === 'failed') return `fails: ${observation.error.code}`
  const { outcome, members, code } = observation
  const found = listOf(members.map(({ node }) => node.replace('app@', '')))
  if (outcome === 'partial') return `partial: ${found}`
  return code === undefined ? found : `${found}: ${code}`
}

function listOf(addresses: readonly string[]): string {
  const found = [...new Set(addresses)].filter((address) => address !== '')
  return found.length > 3 ? `${found.length} addresses` : found.toSorted().join(' ') || 'none'
}
