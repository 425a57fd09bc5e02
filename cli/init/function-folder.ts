import { createHash, randomBytes } from 'node:crypto'
import type { RawConfig } from '../deploy/served.ts'
import { type FirstFiles, withArchive } from './first-files.ts'
import type { PackageArchive } from './package-archive.ts'

/** The config that a folder is made for. */
export interface GivenConfig {
  /** Undefined if the project has none. */
  readonly raw: RawConfig | undefined
  readonly file: string
  readonly env: NodeJS.ProcessEnv
}

/** The rollcall and the Node.js that run `init`. */
export interface Installation {
  readonly archive: PackageArchive
  /** Whether this Node.js runs TypeScript. wrangler and the CDK app both need one that is so new. */
  readonly runsTypeScript: boolean
}

/** The content of a directory that deploys a function. Its paths and commands are relative to that directory. */
export interface FunctionFolder extends FirstFiles {
  /** The npm packages that it needs besides rollcall. */
  readonly packages: Readonly<Record<string, string>>
}

// npx puts the commands of a directory's packages first in the PATH, so the tools there run on this Node.js.
const LOCAL_NODE_VERSION = '24.21.0'

/** The config of the project. Without one it is a first config with this registry and a new token, which only the notes have. */
export function configOrFirst({ raw, file }: GivenConfig, registry: object): { raw: RawConfig; notes: string[] } {
  if (raw !== undefined) return { raw, notes: [`The config is a copy from ${file}.`] }
  const token = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(token).digest('hex')
  return {
    raw: {
      topologies: { web: { sources: [{ registry }] } },
      auth: [{ name: 'agents', sha256, verbs: ['read', 'plan', 'register'] }],
    },
    notes: [
      'Nodes register themselves in the topology web, with this token. Keep it: the config has only its hash.',
      `  export ROLLCALL_TOKEN=${token}`,
    ],
  }
}

/** Makes the directory `name`, with a package.json that installs rollcall from the tarball beside it. */
export function packageFolder(
  name: string,
  { packages, files, notes, next }: FunctionFolder,
  { archive, runsTypeScript }: Installation,
): FirstFiles {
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
