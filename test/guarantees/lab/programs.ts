// Builds what the clusters run. A cron job starts the command hundreds of times, and its bundle starts fastest.
import { join } from 'node:path'
import { pack } from '../../package/installed.ts'
import { missingLambda, missingStack } from '../../peers/aws/lambda.ts'
import { compile, compileClient } from '../../peers/erlang/client/erlang-client.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { defaultRelease } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { buildLambda, buildWorker, type Project, type WorkerProject } from './projects.ts'

export interface Programs {
  /** The file of the `rollcall` command. */
  readonly cli: string
  /** The flags of `erl` that load the Erlang client and the recorder. */
  readonly flags: readonly string[]
  /** Each project is built at its first use. */
  worker(): Promise<WorkerProject>
  lambda(): Promise<Project>
  remove(): Promise<void>
}

/** `false`, or what this machine lacks to run a cluster. */
export function missingForClusters(): string | false {
  return missingPrograms('erl', 'named', 'nsupdate', 'nft', 'curl') || missingNamespaces()
}

export function missingForWorkers(): string | false {
  return missingPrograms('unshare', 'dnsdist')
}

export function missingForLambda(): string | false {
  return missingPrograms('unshare', 'moto_server') || missingLambda() || missingStack()
}

export async function buildPrograms(): Promise<Programs> {
  const { directory, flags, remove } = await compileClient(defaultRelease)
  await compile(defaultRelease, directory, join(import.meta.dirname, 'recorder.erl'))
  const { cli } = await pack()
  let worker: Promise<WorkerProject> | undefined
  let lambda: Promise<Project> | undefined
  return {
    cli,
    flags,
    worker: () => (worker ??= buildWorker(cli, directory)),
    lambda: () => (lambda ??= buildLambda(cli, directory)),
    remove,
  }
}
