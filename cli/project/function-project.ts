// Recognizes the directories that `rollcall init worker`, `init lambda` and `init serve` have written, and finds their
// config. A Worker's project may have it in wrangler's config, as ROLLCALL_CONFIG.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'
import { decodeUtf8, NOT_UTF8 } from '../../runtime/utf8.ts'

/** Where `init` can deploy a discovery function. */
export const FUNCTION_HOSTS = ['worker', 'lambda', 'serve'] as const

/** One of {@link FUNCTION_HOSTS}. */
export type FunctionHost = (typeof FUNCTION_HOSTS)[number]

/** A directory that deploys to one host. */
export interface FunctionProject {
  readonly directory: string
  readonly host: FunctionHost
}

/** The settings of a Worker, as `init` writes them. */
export const WRANGLER_FILE = 'wrangler.toml'
/** The files to which users convert them, in wrangler's order of preference. */
export const WRANGLER_FILES: readonly string[] = ['wrangler.json', 'wrangler.jsonc', WRANGLER_FILE]

/** The command that deploys a project of `init lambda`. */
export const CDK_DEPLOY = 'npx cdk deploy'
/** The field of package.json in which `init serve` writes the deployment's name. A user's own package lacks it. */
export const DEPLOYMENT_FIELD = 'rollcallDeployment'

const CONFIG_FILE = 'rollcall.yaml'

/** The project in this directory, if it is one. */
export function projectIn(directory: string): FunctionProject | undefined {
  const has = (...files: string[]) => files.every((file) => existsSync(join(directory, file)))
  if (has(wranglerFileIn(directory), 'worker.js', 'check.js')) return { directory, host: 'worker' }
  if (has('cdk.json', 'stack.ts', 'bundle.ts')) return { directory, host: 'lambda' }
  return has(CONFIG_FILE) && namesDeployment(join(directory, 'package.json')) ? { directory, host: 'serve' } : undefined
}

/** What a project deploys to. `scheduled` is a controller on Lambda. Throws `config` if cdk.json cannot be read. */
export function targetOf({ directory, host }: FunctionProject): FunctionHost | 'scheduled' {
  return host === 'lambda' && 'subnets' in readCdkContext(directory) ? 'scheduled' : host
}

/** The same for a config file, if it is a project's. */
export function hostOfConfig(file: string): FunctionHost | 'scheduled' | undefined {
  if (isWranglerFile(file)) return 'worker'
  const project = basename(file) === CONFIG_FILE ? projectIn(dirname(file)) : undefined
  return project && targetOf(project)
}

/** Any config may lie beside a package.json that is missing or belongs to another user. */
function namesDeployment(manifest: string): boolean {
  try {
    return readTextFile(manifest).includes(`"${DEPLOYMENT_FIELD}"`)
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return false
  }
}

/** The name of the file with the settings of the Worker in this directory. */
export function wranglerFileIn(directory: string): string {
  return WRANGLER_FILES.find((file) => existsSync(join(directory, file))) ?? WRANGLER_FILE
}

/** Whether a path is that of a Worker's settings. */
export function isWranglerFile(path: string): boolean {
  return WRANGLER_FILES.includes(basename(path))
}

/** Without `--config`, wrangler prefers a JSON config in a parent directory, and would act on that other Worker. */
export function wranglerCommand(command: string, file = WRANGLER_FILE): string {
  return `npx wrangler ${command} --config ${file}`
}

/** The command that deploys a project, in its directory. Undefined for a server, which the user has to restart. */
export function deployCommand({ directory, host }: FunctionProject): string | undefined {
  if (host === 'serve') return undefined
  return host === 'worker' ? wranglerCommand('deploy', wranglerFileIn(directory)) : CDK_DEPLOY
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
  if (host === 'serve') return join(directory, CONFIG_FILE)
  if (host === 'lambda') {
    const { config } = readCdkContext(directory)
    return join(directory, typeof config === 'string' ? config : CONFIG_FILE)
  }
  const settings = join(directory, wranglerFileIn(directory))
  const { vars } = await readWorkerSettings(settings)
  return 'ROLLCALL_CONFIG' in fieldsOf(vars) ? settings : join(directory, CONFIG_FILE)
}

/** The `context` in a project's cdk.json. Throws `config` if the file cannot be read. */
export function readCdkContext(directory: string): Record<string, unknown> {
  return fieldsOf(readJsonFile(join(directory, 'cdk.json'))['context'])
}

/** Reads one of {@link WRANGLER_FILES}. Throws `config` if it cannot be read. */
export async function readWorkerSettings(file: string): Promise<Record<string, unknown>> {
  return file.endsWith('.toml') ? await parseToml(file, readTextFile(file)) : readJsonFile(file, parseJsonc)
}

/** Parses the text of a TOML file. Throws `config` if it is invalid. */
export async function parseToml(file: string, text: string): Promise<Record<string, unknown>> {
  const { parse, TomlError } = await import('smol-toml')
  try {
    return parse(text)
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    // The parser's message quotes the file, which may contain a secret.
    throw new RollcallError('config', `${file}, line ${cause.line}, column ${cause.column}: invalid TOML.`, { cause })
  }
}

/** Parses JSON that may have comments and trailing commas, as wrangler allows. Undefined if it is invalid. */
export function parseJsonc(text: string): unknown {
  // Each pattern also matches whole strings and puts them back, so that nothing in a string is removed.
  const withoutComments = text.replaceAll(/("(?:[^"\\\n]|\\.)*")|\/\/.*|\/\*[^]*?\*\//g, '$1')
  return parseJson(withoutComments.replaceAll(/("(?:[^"\\\n]|\\.)*")|,(?=\s*[\]}])/g, '$1'))
}

/** Reads a file with a JSON object. Throws `config` if it cannot be read. */
export function readJsonFile(file: string, parse: (text: string) => unknown = parseJson): Record<string, unknown> {
  const value = parse(readTextFile(file))
  if (value === undefined) throw new RollcallError('config', `${file} is not valid JSON.`)
  return fieldsOf(value)
}

/** Reads a text file. Throws `config` if it cannot be read or is not UTF-8. */
export function readTextFile(file: string): string {
  const text = decodeUtf8(readBytes(file))
  if (text === undefined) throw new RollcallError('config', `${file} ${NOT_UTF8}`)
  return text
}

function readBytes(file: string): Buffer {
  try {
    return readFileSync(file)
  } catch (cause) {
    throw new RollcallError('config', `Cannot read ${file} (${(cause as NodeJS.ErrnoException).code}).`, { cause })
  }
}
