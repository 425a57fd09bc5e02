// Builds what the clusters run. A cron job starts the command hundreds of times, and its bundle starts fastest.
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { compile, compileClient } from '../../peers/erlang/client/erlang-client.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { defaultRelease } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'

export interface Programs {
  /** The file of the `rollcall` command. */
  readonly cli: string
  /** The flags of `erl` that load the Erlang client and the recorder. */
  readonly flags: readonly string[]
  remove(): Promise<void>
}

const BUILD = join(import.meta.dirname, '../../../scripts/build.ts')

/** `false`, or what this machine lacks to run a cluster. */
export function missingForClusters(): string | false {
  return missingPrograms('erl', 'named', 'nsupdate', 'nft', 'curl') || missingNamespaces()
}

export async function buildPrograms(): Promise<Programs> {
  const { directory, flags, remove } = await compileClient(defaultRelease)
  await compile(defaultRelease, directory, join(import.meta.dirname, 'recorder.erl'))
  return { cli: process.env.BUILT_CLI ?? (await buildCli(directory)), flags, remove }
}

async function buildCli(directory: string): Promise<string> {
  await writeFile(join(directory, 'package.json'), '{ "type": "module" }')
  await promisify(execFile)(process.execPath, [BUILD, join(directory, 'dist')])
  return join(directory, 'dist/agent/cli.js')
}
