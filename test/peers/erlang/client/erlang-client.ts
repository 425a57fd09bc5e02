import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { unpackTree } from '../../../support/released-source.ts'
import { buildOnce } from '../../../support/shared-build.ts'
import { NODEDOWNS, type Peer } from '../erlang.ts'
import { environmentOf } from '../../../support/otp.ts'

/** The directory of today's modules. {@link sourcesOf} also has the released ones. */
export const SOURCES = {
  current: fileURLToPath(new URL('../../../../clients/erlang/rollcall/src/', import.meta.url)),
}

/** Stops `net_kernel` at its next dial, until it gets `continue`. */
export const HOLD_NEXT_DIAL = `sys:install(net_kernel, {fun
  (_, {in, {'$gen_call', _, {connect, _, _}}}, _) -> receive continue -> done end;
  (State, _, _) -> State
end, none})`

/** Today's client, or that of the last release. A test of the latter needs `skip: missingCommit()`. */
export type ClientVersion = 'current' | 'released'

/** The client for Erlang, compiled into `directory`. `flags` make its modules known to `erl`. */
export interface CompiledClient {
  readonly flags: readonly string[]
  readonly directory: string
  readonly remove: () => Promise<void>
}

/** The directory of a client's sources. Those of the release come from git. */
export async function sourcesOf(version: ClientVersion): Promise<string> {
  if (version === 'current') return SOURCES.current
  return await buildOnce(`client-${version}-sources`, async (directory) => {
    const path = 'clients/erlang/rollcall/src'
    unpackTree(directory, [path])
    return join(directory, path)
  })
}

/** The directory of the client's modules, compiled by an OTP release. All tests of a run share it. */
export function sharedClient(otp: string, version: ClientVersion = 'current'): Promise<string> {
  return buildOnce(`client-${version}-otp-${otp}`, async (directory) => {
    await compile(otp, directory, ...globSync(join(await sourcesOf(version), '*.erl')))
    return directory
  })
}

/** The directory of a test's own module, which is compiled once in a run. */
export function sharedModule(otp: string, file: string): Promise<string> {
  return buildOnce(`${basename(file)}-otp-${otp}`, async (directory) => {
    await compile(otp, directory, file)
    return directory
  })
}

/** A copy of the compiled client, to which a test can add modules. */
export async function compileClient(otp: string): Promise<CompiledClient> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-erlang-'))
  await cp(await sharedClient(otp), directory, { recursive: true })
  return { flags: ['-pa', directory], directory, remove: () => rm(directory, { recursive: true }) }
}

/** Compiles files with the compiler of an OTP release. A warning is an error. */
export async function compile(otp: string, directory: string, ...files: readonly string[]): Promise<void> {
  await promisify(execFile)('erlc', ['-Werror', '+debug_info', '-o', directory, ...files], { env: environmentOf(otp) })
}

/** Loads a module of the client into a node, with a part of its source replaced. */
export async function loadChanged(peer: Peer, module: string, [from, to]: readonly [string, string]): Promise<void> {
  const source = await readFile(join(SOURCES.current, `${module}.erl`), 'utf8')
  assert.ok(source.includes(from), `${module} has no ${from}`)
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-erlang-'))
  const file = join(directory, `${module}.erl`)
  await writeFile(file, source.replaceAll(from, to))
  await peer.evaluate(`{ok, Module, Code} = compile:file("${file}", [binary]), code:load_binary(Module, "", Code)`)
  await rm(directory, { recursive: true })
}

/** Starts the client on a node, in a supervisor. `options` are the entries of an Erlang map. */
export async function startClient(peer: Peer, options: string): Promise<void> {
  await peer.evaluate(`{ok, _} = supervisor:start_child(kernel_sup, rollcall:child_spec(#{${options}}))`)
}

/** The connections that all these nodes have lost since {@link COUNT_NODEDOWN} ran on them. */
export async function lossesOf(peers: readonly Peer[]): Promise<number> {
  const counts = await Promise.all(peers.map(({ evaluate }) => evaluate(NODEDOWNS)))
  return counts.reduce((sum, count) => sum + Number(count), 0)
}
