// Builds what the clusters run. A cron job starts the command hundreds of times, and its bundle starts fastest.
import { join } from 'node:path'
import { pack } from '../../package/installed.ts'
import { missingLambda, missingStack } from '../../peers/aws/lambda.ts'
import { sharedClient, sharedModule } from '../../peers/erlang/client/erlang-client.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { defaultRelease } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { buildOnce } from '../../support/shared-build.ts'
import { buildLambda, buildWorker, type Project, type WorkerProject } from './projects.ts'

export interface Programs {
  /** The file of the `rollcall` command. */
  readonly cli: string
  /** The flags of `erl` that load the recorder. */
  readonly flags: readonly string[]
  /** Each project is built at its first use. */
  worker(): Promise<WorkerProject>
  lambda(): Promise<Project>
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
  const { cli } = await pack()
  const flags = ['-pa', await sharedModule(defaultRelease, join(import.meta.dirname, 'recorder.erl'))]
  // Otherwise a benchmark would time the compiler with the first node.
  await sharedClient(defaultRelease)
  return {
    cli,
    flags,
    worker: () => buildOnce('worker', (directory) => buildWorker(cli, directory)),
    lambda: () => buildOnce('lambda', (directory) => buildLambda(cli, directory)),
  }
}
