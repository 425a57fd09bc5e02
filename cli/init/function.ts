// `init lambda` and `init worker`: picks the config, calls the host's generator, and adds the steps for the nodes.
import { existsSync } from 'node:fs'
import { readRawConfig } from '../../agent/config/read.ts'
import { functionWarnings } from '../config/function-warnings.ts'
import { type RawConfig, requireMap } from '../deploy/function-config.ts'
import { clientSteps } from './client-steps.ts'
import type { HostOutput } from './function-directory.ts'
import { lambdaFiles } from './lambda.ts'
import { CONFIG, type InitOutput } from './output.ts'
import type { InitContext } from './platform.ts'
import { readProject } from './project/project.ts'
import { openProject } from './project/project-files.ts'
import { readRelease } from './project/release.ts'
import { section, skippedNotes } from './report.ts'
import { configWithSources, type FunctionHost, SOURCE_FLAG, strategyNotes } from './source-flag.ts'
import { strategyNamed } from './strategies/table.ts'
import { workerFiles } from './worker.ts'

interface FunctionContext extends InitContext {
  /** The config file. The default one need not exist. */
  readonly file: string
  /** The values of `--source`, which replace the config file. */
  readonly sources?: readonly string[] | undefined
}

const GENERATORS = { lambda: lambdaFiles, worker: workerFiles }

/** Generates the directory that deploys to a host. Throws `config` or `usage` if the config cannot work there. */
export async function generateFunctionFiles(host: FunctionHost, context: FunctionContext): Promise<InitOutput> {
  const { file, sources, env, flag } = context
  const files = openProject(context.directory)
  const project = await readProject(files, (module) => strategyNamed(module)?.library)
  const config =
    sources === undefined
      ? { raw: await readConfigFile(file), file }
      : { raw: configWithSources(sources, { host, app: flag ?? project.name }), file: SOURCE_FLAG }
  const installation = { archive: await context.pack(), runsTypeScript: Boolean(process.features.typescript) }
  const generated = GENERATORS[host]({ ...config, env, flag, files }, installation)
  const { directory, served, ...deployment } = generated
  const unused = existsSync(file) ? [`${file} is not used, because of ${SOURCE_FLAG}.`] : []
  // An --app that the user did not give would override the name of an existing deployment.
  const alternatives = sources === undefined ? strategyNotes(project.clusterings, { host, app: flag }) : unused
  const notes = [
    ...(alternatives.length === 0 ? [] : [...alternatives, '']),
    ...skippedNotes(files),
    ...deployment.notes,
    ...section('Warnings:', warningsOf(generated, config.file)),
  ]
  if (served === undefined) return { ...deployment, notes }
  const client = clientSteps({ directory, served, project, release: readRelease(files, project) })
  return {
    ...deployment,
    ...client,
    files: { ...deployment.files, ...client.files },
    notes: [...notes, '', ...client.notes],
    next: [...deployment.next, ...client.next],
  }
}

/** The host's own warnings, and those of `rollcall config --json`, most of which a deployed function does not log. */
function warningsOf({ served, warnings = [] }: HostOutput, file: string): string[] {
  const general = served === undefined ? [] : functionWarnings(served, served, file)
  return [...new Set([...warnings, ...general.map(({ message }) => message)])]
}

async function readConfigFile(file: string): Promise<RawConfig | undefined> {
  // A file that the user has named must exist.
  return file === CONFIG && !existsSync(file) ? undefined : requireMap(await readRawConfig(file), file)
}
