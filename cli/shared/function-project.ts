// Recognizes the directories that `rollcall init worker` and `rollcall init lambda` have written, in any version, and
// finds their config. A Worker's project from before 0.5.0 has it in wrangler.toml, as the variable ROLLCALL_CONFIG.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'
import { decodeText } from '../../runtime/decode.ts'

/** Where a discovery function runs. */
export type FunctionHost = 'lambda' | 'worker'

/** A directory that deploys to one host. */
export interface FunctionProject {
  readonly directory: string
  readonly host: FunctionHost
}

/** The settings of a Worker. */
export const WRANGLER_FILE = 'wrangler.toml'

/** The command that deploys a project, in its directory. */
export const DEPLOY_COMMANDS: Readonly<Record<FunctionHost, string>> = {
  lambda: 'npx cdk deploy',
  worker: 'npx wrangler deploy',
}

const CONFIG_FILE = 'rollcall.yaml'
const OWN_FILES: Readonly<Record<FunctionHost, readonly string[]>> = {
  lambda: ['cdk.json', 'stack.ts', 'bundle.ts'],
  worker: [WRANGLER_FILE, 'worker.js', 'check.js'],
}

/** The project in this directory, if it is one. */
export function projectIn(directory: string): FunctionProject | undefined {
  const hosts = ['worker', 'lambda'] as const
  const host = hosts.find((each) => OWN_FILES[each].every((file) => existsSync(join(directory, file))))
  return host && { directory, host }
}

/** The projects in the subdirectories of the current directory, without those that were renamed to end in `.old`. */
export function findProjects(): FunctionProject[] {
  return namesHere()
    .filter((name) => !name.startsWith('.') && !name.endsWith('.old'))
    .toSorted()
    .flatMap((name) => projectIn(name) ?? [])
}

/** A service may run in a directory that it cannot list. */
function namesHere(): string[] {
  try {
    return readdirSync('.')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error
    return []
  }
}

/** The file with the config that a project deploys. Throws `config` if its settings cannot be read. */
export async function deployedConfigFile({ directory, host }: FunctionProject): Promise<string> {
  if (host === 'lambda') {
    const { config } = readCdkContext(directory)
    return join(directory, typeof config === 'string' ? config : CONFIG_FILE)
  }
  const { vars } = await readWorkerSettings(join(directory, WRANGLER_FILE))
  return join(directory, 'ROLLCALL_CONFIG' in fieldsOf(vars) ? WRANGLER_FILE : CONFIG_FILE)
}

/** The `context` in a project's cdk.json. Throws `config` if the file cannot be read. */
export function readCdkContext(directory: string): Record<string, unknown> {
  return fieldsOf(readJsonFile(join(directory, 'cdk.json'))['context'])
}

/** Reads a wrangler.toml. Throws `config` if it cannot be read. */
export async function readWorkerSettings(file: string): Promise<Record<string, unknown>> {
  const { parse, TomlError } = await import('smol-toml')
  try {
    return parse(readTextFile(file))
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    // The parser's message quotes the file, which may contain a secret.
    throw new RollcallError('config', `${file}, line ${cause.line}, column ${cause.column}: invalid TOML.`, { cause })
  }
}

/** Reads a file with a JSON object. Throws `config` if it cannot be read. */
export function readJsonFile(file: string): Record<string, unknown> {
  const value = parseJson(readTextFile(file))
  if (value === undefined) throw new RollcallError('config', `${file} is not valid JSON.`)
  return fieldsOf(value)
}

/** Reads a text file, however it is encoded. Throws `config` if it cannot be read. */
export function readTextFile(file: string): string {
  try {
    return decodeText(readFileSync(file))
  } catch (cause) {
    throw new RollcallError('config', `Cannot read ${file} (${(cause as NodeJS.ErrnoException).code}).`, { cause })
  }
}
