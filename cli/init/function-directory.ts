// What `rollcall init worker` and `rollcall init lambda` share: a self-contained npm project that deploys rollcall from a tarball.
import { createHash, randomBytes } from 'node:crypto'
import { formatPath } from '../../core/schema/errors.ts'
import { withSecretVariables } from '../config/literal-secrets.ts'
import type { RawConfig } from '../deploy/function-config.ts'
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

// npx puts the commands of a directory's packages first in the PATH, so the tools there run on this Node.js.
const LOCAL_NODE_VERSION = '24.21.0'

/** The name of the Worker or the stack. A scheduled controller has a suffix, so that it does not replace the app's discovery function. */
export function nameFunction({ files, flag }: ProjectConfig, kind: DeploymentKind): DeploymentName {
  const origin = { flag, existing: findExistingName(files, kind), app: readApplication(files).name }
  return nameDeployment(origin, kind === 'scheduled' ? '-controller' : '')
}

/** The config of the project. If it has none, a starter config with this registry and a new token, which appears only in the notes. */
export function configOrStarter({ raw, file }: ProjectConfig, registry: object): { raw: RawConfig; notes: string[] } {
  if (raw !== undefined) return { raw, notes: [`The config is copied from ${file}.`] }
  const token = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(token).digest('hex')
  return {
    raw: {
      topologies: { web: { sources: [{ registry }] } },
      auth: [{ name: 'agents', sha256, verbs: ['read', 'plan', 'register'] }],
    },
    notes: [
      'Nodes register in the "web" topology with this token. Save it now: the config contains only its hash.',
      `  export ROLLCALL_TOKEN=${token}`,
    ],
  }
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
): InitOutput {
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
  return withArchive(first, name, archive)
}

/** The text of a JSON file. */
export function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}
