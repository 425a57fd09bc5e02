// What `rollcall init worker` and `rollcall init lambda` share: a self-contained npm project that deploys rollcall from a tarball.
import { createHash, randomBytes } from 'node:crypto'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { formatPath } from '../../core/schema/errors.ts'
import { withSecretVariables } from '../config/literal-secrets.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import { toFlowYaml } from './config-text.ts'
import { type DeploymentKind, type DeploymentName, findExistingName, nameDeployment } from './deployment-name.ts'
import { type InitOutput, withArchive } from './output.ts'
import type { PackageArchive } from './package-archive.ts'
import { readApplication } from './project/application.ts'
import type { ProjectFiles } from './project/project-files.ts'
import { secretNotes } from './report.ts'

/** The config that the directory is generated from. */
export interface ProjectConfig {
  /** Undefined if the project has none. */
  readonly raw: RawConfig | undefined
  readonly file: string
  readonly env: NodeJS.ProcessEnv
  readonly files: ProjectFiles
  /** The value of `--app`. */
  readonly flag?: string | undefined
}

/** The rollcall and the Node.js that run `init`. */
export interface Installation {
  readonly archive: PackageArchive
  /** Whether this Node.js runs TypeScript. wrangler and the CDK app both need a version that does. */
  readonly runsTypeScript: boolean
}

/** The content of a directory that deploys a function. Its paths and commands are relative to that directory. */
interface FunctionDirectory extends InitOutput {
  /** The npm packages that it needs besides rollcall. */
  readonly packages: Readonly<Record<string, string>>
}

/** What the generator for a host returns. */
export interface HostOutput extends InitOutput {
  readonly directory: string
  /** The validated config of the discovery function. Absent for a scheduled controller. */
  readonly served?: RawConfig
  /** What cannot work on this host. @default none */
  readonly warnings?: readonly string[]
}

/** The part of the manual about `alert` and `?strict`. */
export const ALERT_GUIDE = 'docs/reference/monitoring.md#a-dead-cluster'

// npx puts the commands of a directory's packages first in the PATH, so the tools there run on this Node.js.
const LOCAL_NODE_VERSION = '24.21.0'

/** The name of the Worker or the stack. A scheduled controller has a suffix, so that it does not replace the app's discovery function. */
export function nameFunction({ files, flag }: ProjectConfig, kind: DeploymentKind): DeploymentName {
  const origin = { flag, existing: findExistingName(files, kind), app: readApplication(files).name }
  return nameDeployment(origin, kind === 'scheduled' ? '-controller' : '')
}

/**
 * The config of the project, or else one with a registry, and with what a host needs beyond `rollcall serve`. A
 * registry without a store gets the options in `store`. A config without `auth` gets a new token, which appears only in
 * the notes.
 */
export function configForHost({ raw: given, file }: ProjectConfig, store: object): { raw: RawConfig; notes: string[] } {
  const raw = structuredClone(given) ?? { topologies: { web: { sources: [{ registry: store }] } } }
  const notes = [given === undefined ? 'Nodes register in the "web" topology.' : `The config comes from ${file}.`]
  const registries = Object.values(fieldsOf(raw['topologies']))
    .flatMap((topology) => fieldsOf(topology)['sources'])
    .map(fieldsOf)
    .filter((source) => typeof source['registry'] === 'object')
  for (const source of registries) {
    const options = fieldsOf(source['registry'])
    if ('store' in options || 'file' in options) continue
    source['registry'] = { ...store, ...options }
    notes.push(`The registry gets this host's store: ${toFlowYaml(source['registry'])}.`)
  }
  if (raw['auth'] !== undefined) return { raw, notes }
  const token = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(token).digest('hex')
  const verbs = ['read', 'plan', ...(registries.length > 0 ? ['register'] : [])]
  return {
    raw: { ...raw, auth: [{ name: 'agents', sha256, verbs }] },
    notes: [
      ...notes,
      'This is the token for the nodes. Save it now: the config contains only its hash.',
      `  export ROLLCALL_TOKEN=${token}`,
    ],
  }
}

/** The name and the options of each topology that has a registry. The config need not be valid. */
export function topologiesWithRegistry(raw: RawConfig): [string, RawConfig][] {
  return Object.entries(fieldsOf(raw['topologies']))
    .map(([name, topology]): [string, RawConfig] => [name, fieldsOf(topology)])
    .filter(([, { sources }]) => [sources].flat().some((source) => 'registry' in fieldsOf(source)))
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
  { packages, files, notes, next }: FunctionDirectory,
  { archive, runsTypeScript }: Installation,
): HostOutput {
  const dependencies = { rollcall: `file:${archive.file}`, ...packages }
  const needs = runsTypeScript
    ? { engines: { node: '>=22.18' }, dependencies }
    : { dependencies: { ...dependencies, node: LOCAL_NODE_VERSION }, allowScripts: { node: true } }
  const all = {
    'package.json': jsonText({ name, private: true, type: 'module', ...needs }),
    ...files,
    // Many projects ignore *.tgz, and this directory cannot be installed without it.
    '.gitignore': `${files['.gitignore'] ?? ''}!rollcall-*.tgz\n`,
  }
  const nodeNote = `The deployment tools need Node.js 22.18 or later, so npm install also puts Node.js ${LOCAL_NODE_VERSION} into ${name}.`
  const first = {
    files: Object.fromEntries(Object.entries(all).map(([path, text]) => [`${name}/${path}`, text])),
    notes: runsTypeScript ? notes : [...notes, nodeNote],
    next: [`cd ${name}`, 'npm install', ...next],
  }
  return { ...withArchive(first, name, archive), directory: name }
}

/** The text of a JSON file. */
export function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}
