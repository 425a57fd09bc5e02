// `rollcall token`: prints a new token, its entry for `auth`, and the steps to put it to use. The default scopes never
// include `register`, so where they cannot work, it warns and prints the command that does.
import { existsSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { stringify } from 'yaml'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { DEPLOY_COMMANDS, projectIn, WRANGLER_FILE } from '../shared/function-project.ts'
import { newToken } from '../shared/new-token.ts'
import { ownCommand } from '../shared/own-command.ts'
import { printJson, printLines } from '../shared/print.ts'
import { describeConfigElsewhere, findCommandConfig, findOverride, readCommandConfig } from '../shared/read-config.ts'
import { shellWord } from '../shared/shell-word.ts'
import { numberSteps, type Step } from '../shared/steps.ts'

interface TokenOptions {
  config: string
  json?: boolean
  name: string
  /** `topology` and `verbs` are comma-separated lists. */
  topology?: string
  verbs?: string
  nodes?: string
}

interface Entry {
  readonly name: string
  readonly sha256: string
  readonly topologies: '*' | readonly string[]
  readonly verbs: readonly string[]
  readonly nodes?: string
}

/** What the config says about a new token. It is not validated, because it may still lack the token's hash. */
interface KnownConfig {
  /** Undefined if there is no config, or if it cannot be read. */
  readonly file?: string
  /** Why it was not read, if the user may expect that. */
  readonly problem?: string | undefined
  /** The entries of `auth`. */
  readonly entries: readonly Record<string, unknown>[]
  /** The scopes that a node needs. Undefined if the config has no topology that the token can access. */
  readonly needed?: readonly string[] | undefined
}

const NODE_SCOPES = ['read', 'plan']

/** Prints a new token, and the entry for `auth` with its hash. Does not store them. */
export async function token(options: TokenOptions): Promise<number> {
  const { json = false, name, topology, verbs, nodes } = options
  const { token: secret, sha256 } = newToken()
  const entry: Entry = {
    name,
    sha256,
    topologies: topology === undefined ? '*' : topology.split(','),
    verbs: verbs?.split(',') ?? NODE_SCOPES,
    ...(nodes !== undefined && { nodes }),
  }
  // Validate the entry as the discovery function will.
  parseFunctionConfig({ topologies: { any: { sources: [] } }, auth: [entry] }, { file: 'rollcall token', env: {} })
  const config = await readKnownConfig(options.config, entry)
  const text = [
    `token   ${secret}`,
    `sha256  ${sha256}`,
    '',
    describeScopes(entry, config),
    ...describeEntry(entry, config),
    ...numberSteps(stepsFor(config)),
  ]
  if (json) printJson({ token: secret, sha256, entry })
  else printLines(text)
  printLines(warningFor(entry, config, options), process.stderr)
  return 0
}

async function readKnownConfig(given: string, entry: Entry): Promise<KnownConfig> {
  if (!existsSync(given)) return { entries: [], problem: describeConfigElsewhere(given) }
  try {
    const file = (await findOverride(given)) ?? given
    const { topologies, auth } = fieldsOf(await readCommandConfig(file))
    const entries = Array.isArray(auth) ? auth.map(fieldsOf) : []
    return { file, entries, needed: neededScopes(fieldsOf(topologies), entry) }
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return { entries: [], problem: error.message }
  }
}

function neededScopes(all: Record<string, unknown>, { topologies }: Entry): string[] | undefined {
  const own = Object.entries(all).filter(([name]) => topologies === '*' || topologies.includes(name))
  if (own.length === 0) return undefined
  const sources = own.flatMap(([, topology]) => fieldsOf(topology)['sources'])
  return sources.some(usesRegistry) ? [...NODE_SCOPES, 'register'] : NODE_SCOPES
}

/** Whether a source is a function's registry, or an agent's registration with one. */
function usesRegistry(source: unknown): boolean {
  const kinds = fieldsOf(source)
  return 'registry' in kinds || Boolean(fieldsOf(kinds['function'])['register'])
}

/** The entry is indented as in the config, so that it can be pasted. */
function describeEntry(entry: Entry, { file, entries }: KnownConfig): string[] {
  const line = `  - ${stringify(entry, { collectionStyle: 'flow', lineWidth: 0 }).trimEnd()}`
  if (file === undefined || entries.length === 0) {
    return ['Add the hash to the config of the discovery function:', '', 'auth:', line]
  }
  if (basename(file) !== WRANGLER_FILE) return [`In ${file}, add this line to the list under auth:`, '', line]
  return [`In ${file}, add this line at the start of the "auth" list:`, '', `    ${JSON.stringify(entry)},`]
}

function stepsFor({ file, entries }: KnownConfig): Step[] {
  const host = file === undefined ? undefined : projectIn(dirname(file))?.host
  const removal =
    "If it replaces a token, wait until that one's name has left the function's log. Then delete its entry, and repeat step 1."
  return [
    host === undefined ? ['Reload or deploy the function.'] : ['Deploy the function:', `  ${DEPLOY_COMMANDS[host]}`],
    ['Give the token to its callers, usually in ROLLCALL_TOKEN. Restart nodes one at a time.'],
    entries.length > 0 ? [removal] : [],
  ]
}

function describeScopes({ verbs }: Entry, { file, needed }: KnownConfig): string {
  const general = 'A node needs the scopes read and plan, and with a registry also register.'
  if (file === undefined) return general
  if (needed === undefined) return `${file} has no topology that this token can access. ${general}`
  const missing = needed.filter((scope) => !verbs.includes(scope))
  const verdict = missing.length === 0 ? 'This token has them.' : `This token lacks ${missing.join(' and ')}.`
  return `With ${file}, a node needs the scopes ${needed.join(', ')}. ${verdict}`
}

/** Scopes that the user has chosen may be those of a monitor, so only the default ones get a warning. */
function warningFor(entry: Entry, config: KnownConfig, options: TokenOptions): string[] {
  const { file, problem, entries, needed = NODE_SCOPES } = config
  if (problem !== undefined)
    return ['', `WARNING: The name and the scopes were not compared with the config. ${problem}`]
  const lacksScopes = options.verbs === undefined && needed.some((scope) => !entry.verbs.includes(scope))
  const namesake = entries.find(({ name }) => name === entry.name)
  const faults = [
    lacksScopes && 'Nodes cannot register with this token, because it lacks the register scope.',
    namesake && `${file} already has a token named ${entry.name}, and the log could not tell the two apart.`,
  ].filter((fault) => typeof fault === 'string')
  if (faults.length === 0) return []
  // The new token is probably to replace its namesake, and must not reach further than that.
  const { topologies, nodes } = namesake ?? {}
  const flags = {
    name: unusedName(entry.name, entries),
    verbs: options.verbs ?? needed.join(),
    topology: options.topology ?? (Array.isArray(topologies) ? topologies.join() : undefined),
    nodes: options.nodes ?? (typeof nodes === 'string' ? nodes : undefined),
    config: options.config === findCommandConfig() ? undefined : options.config,
  }
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : `--${flag} ${shellWord(value)}`,
  )
  const command = [ownCommand(), 'token', ...words, ...(options.json ? ['--json'] : [])].join(' ')
  return ['', ...faults.map((fault) => `WARNING: ${fault}`), 'Run this command instead:', `  ${command}`]
}

/** Counts up from `agents` to `agents-2`, and so on. */
function unusedName(wanted: string, entries: KnownConfig['entries']): string {
  const stem = wanted.replace(/-\d+$/, '')
  let name = wanted
  for (let number = 2; entries.some((entry) => entry['name'] === name); number++) name = `${stem}-${number}`
  return name
}
