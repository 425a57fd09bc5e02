// What the benchmarks of the Erlang client share: `rollcall serve` as a process, and the two clients to compare.
import { existsSync } from 'node:fs'
import { mkdtemp, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { compile, sourcesOf } from '../../peers/erlang/client/erlang-client.ts'
import { createCluster, LOOPBACK } from '../../support/cluster.ts'
import { defaultRelease } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { missingCommit } from '../../support/released-source.ts'
import { makeRelease } from './erlang-client.ts'

export const CLI = 'dist/agent/cli.js'
// All nodes share this machine, so a scheduler that busy-waits takes CPU time from the others.
const SHARED_MACHINE = '+S 1 +sbwt none +sbwtdcpu none +sbwtdio none'.split(' ')

/** A topology with a registry at its defaults. */
export const REGISTRY = { sources: [{ registry: {} }] }

/** The checkout, and a directory for temporary files. */
export interface Place {
  readonly root: string
  readonly directory: string
}

/** Whether to skip a benchmark that runs the built command: `false`, or the reason. */
export function missingBuild({ root }: Place): string | false {
  return !existsSync(join(root, CLI)) && 'needs npm run build'
}

/** Runs `work` beside a new `rollcall serve`. `log` returns its log so far. */
export async function withServe<Result>(
  { root }: Place,
  topologies: object,
  work: (url: string, log: () => string, pid: number) => Promise<Result>,
): Promise<Result> {
  const cluster = await createCluster({ cli: join(root, CLI) })
  try {
    const { url, log, child } = await cluster.serve(LOOPBACK, { auth: 'local', topologies })
    return await work(url, log, child.pid)
  } finally {
    await cluster.close()
  }
}

/** Whether to skip a benchmark that calls {@link buildClients}: `false`, or the reason. */
export function missingClients(): string | false {
  return missingPrograms('erl') || missingCommit()
}

/** The flags with which `erl` boots a release that has the checkout's client, or the released one. */
export async function buildClients({ root, directory }: Place): Promise<{ current: string[]; released: string[] }> {
  async function build(sources: string): Promise<string[]> {
    const output = await mkdtemp(join(directory, 'client-'))
    const names = (await readdir(sources)).filter((name) => name.endsWith('.erl'))
    await compile(defaultRelease, output, ...names.map((name) => join(sources, name)))
    return [...SHARED_MACHINE, ...(await makeRelease(output))]
  }
  return {
    current: await build(join(root, 'clients/erlang/rollcall/src')),
    released: await build(await sourcesOf('released')),
  }
}
