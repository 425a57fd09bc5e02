// What `rollcall init worker`, `init lambda` and `init serve` share: a self-contained npm project that installs
// rollcall from a tarball.
import { formatPath } from '../../core/schema/errors.ts'
import { withSecretVariables } from '../deploy/literal-secrets.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import type { FunctionHost } from '../project/function-project.ts'
import type { Step } from '../terminal/steps.ts'
import {
  type DeploymentKind,
  type DeploymentName,
  findExistingName,
  nameDeployment,
  requireOwnName,
} from './deployment-name.ts'
import { topologiesWithRegistry } from './function-config.ts'
import { serviceName } from './javascript-steps.ts'
import { type InitOutput, withArchive } from './output.ts'
import type { PackageArchive } from './package-archive.ts'
import { readApplication } from './project/application.ts'
import type { ProjectFiles } from './project/project-files.ts'
import { secretNotes } from './report.ts'

/** The config that the directory is generated from. */
export interface ProjectConfig {
  readonly raw: RawConfig
  readonly file: string
  readonly env: NodeJS.ProcessEnv
  readonly files: ProjectFiles
  /** The value of `--app`. */
  readonly flag?: string | undefined
  /** Where to write. @default see {@link mainDirectory} */
  readonly directory?: string
}

/** The content of a directory that deploys a function. Its paths and commands are relative to that directory. */
interface FunctionDirectory extends InitOutput {
  /** The npm packages that it needs besides rollcall. */
  readonly packages: Readonly<Record<string, string>>
  /** Further fields of its package.json. */
  readonly manifest?: object
}

/** What the generator for a host returns. */
export interface HostOutput extends InitOutput {
  readonly directory: string
  /** The validated config of the discovery function. Absent for a scheduled controller. */
  readonly served?: RawConfig
  /** The warnings about the config. @default none */
  readonly warnings?: readonly string[]
  /** The step that shows the new tokens. @default none */
  readonly tokens?: Step
}

/** The part of the manual about `alert` and uptime monitors. */
const ALERT_GUIDE = 'docs/reference/monitoring.md#a-dead-cluster'

/** The directory of an app's first deployment on a host. */
export function mainDirectory(host: FunctionHost): string {
  return `rollcall-${host}`
}

/** The name of the Worker or the stack. A scheduled controller has a suffix, so that it does not replace the app's discovery function. */
export function nameFunction(
  { files, flag }: Pick<ProjectConfig, 'files' | 'flag'>,
  kind: DeploymentKind,
): DeploymentName {
  const app = readApplication(files).name ?? serviceName(files)
  const origin = { flag, existing: findExistingName(files, kind), app }
  // A server is in no account, so its name only tells the app's environments apart.
  if (kind !== 'serve') requireOwnName(origin)
  return nameDeployment(origin, kind === 'scheduled' ? '-controller' : '')
}

/**
 * Replaces the literal secrets in the part of a config that is deployed. `env` has their values, for checking the result. `notes` and `next` tell
 * the user which variables to set.
 */
export function withoutLiteralSecrets(written: RawConfig, { file, env }: ProjectConfig) {
  const { raw, variables } = withSecretVariables(written)
  return {
    raw,
    env: { ...env, ...Object.fromEntries(variables.map(({ name, value }) => [name, value])) },
    notes: secretNotes(variables.map(({ name, path }) => `${name}: ${formatPath(path)} in ${file}`)),
    next: [...new Set(variables.map(({ name }) => `export ${name}=...`))],
  }
}

/** Makes the directory `name`, with a package.json that installs rollcall from the tarball beside it. */
export function packageDirectory(
  name: string,
  { packages, manifest, files, notes, next }: FunctionDirectory,
  archive: PackageArchive,
): HostOutput {
  const dependencies = { rollcall: `file:${archive.file}`, ...packages }
  const engines = { node: '>=26' }
  const all = {
    'package.json': jsonText({ name, private: true, type: 'module', ...manifest, engines, dependencies }),
    ...files,
    // Many projects ignore *.tgz, and this directory cannot be installed without it.
    '.gitignore': `${files['.gitignore'] ?? ''}!rollcall-*.tgz\n`,
  }
  const first = {
    files: Object.fromEntries(Object.entries(all).map(([path, text]) => [`${name}/${path}`, text])),
    notes,
    next: [`cd ${name}`, 'npm install', ...next],
  }
  return { ...withArchive(first, name, archive), directory: name }
}

/** Says when to turn off the alert that a registry has by default. A Worker has no such alert. */
export function alertNotes(raw: RawConfig): string[] {
  const withDefault = topologiesWithRegistry(raw).filter(([, { alert }]) => alert === undefined)
  return withDefault.flatMap(([topology]) => [
    `With Prometheus or on Lambda, the topology ${topology} alerts after 5 minutes without a connected cluster: ${ALERT_GUIDE}.`,
    'If its nodes send no health reports, as with cron.sh or a controller, set alert: false in it.',
  ])
}

/** Says how to monitor each topology with a registry. */
export function monitorNotes(raw: RawConfig): string[] {
  return topologiesWithRegistry(raw).map(([topology]) => {
    const path = `/v1/topologies/${encodeURIComponent(topology)}/health`
    return `To notice dead nodes, point an uptime monitor at ${path}: ${ALERT_GUIDE}.`
  })
}

/** The text of a JSON file. */
export function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}
