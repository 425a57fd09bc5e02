import { createHash, randomBytes } from 'node:crypto'
import type { RawConfig } from '../deploy/served.ts'

/** The config that a folder is made for. */
export interface GivenConfig {
  /** Undefined if the project has none. */
  readonly raw: RawConfig | undefined
  readonly file: string
  readonly env: NodeJS.ProcessEnv
}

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

/** The files of a folder by their paths, with a package.json for rollcall and these packages. */
export function packageFolder(
  name: string,
  packages: Readonly<Record<string, string>>,
  files: Readonly<Record<string, string>>,
): Record<string, string> {
  const dependencies = { rollcall: 'github:rollcall-mesh/rollcall#install', ...packages }
  const all = { 'package.json': jsonText({ name, private: true, type: 'module', dependencies }), ...files }
  return Object.fromEntries(Object.entries(all).map(([path, text]) => [`${name}/${path}`, text]))
}

/** The text of a JSON file. */
export function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}
