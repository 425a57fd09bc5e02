// `rollcall token`: prints a new token, its entry for `auth`, and the steps to put it to use. It cannot know who the
// token is for, so without `--verbs` it also prints the command for monitors and the one for nodes.
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { stringify } from 'yaml'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { MONITOR_SCOPES, NODE_SCOPES } from '../../core/config/scopes.ts'
import { deployCommand, isWranglerFile, projectIn } from '../project/function-project.ts'
import { newToken } from '../project/new-token.ts'
import { ownCommand } from '../terminal/own-command.ts'
import { printJson, printLines } from '../terminal/print.ts'
import { describeConfigElsewhere, findCommandConfig, findOverride, readCommandConfig } from '../project/read-config.ts'
import { shellWord } from '../terminal/shell-word.ts'
import { numberSteps, type Step } from '../terminal/steps.ts'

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
  /** Whether it has `auth: local`, which the first token replaces. @default false */
  readonly isLocal?: boolean
  /** The entries of `auth`. */
  readonly entries: readonly Record<string, unknown>[]
}

const DEFAULT_SCOPES = ['read', 'plan']

/** Prints a new token, and the entry for `auth` with its hash. Does not store them. */
export async function token(options: TokenOptions): Promise<number> {
  const { json = false, name, topology, verbs, nodes } = options
  const { token: secret, sha256 } = newToken()
  const entry: Entry = {
    name,
    sha256,
    topologies: topology === undefined ? '*' : topology.split(','),
    verbs: verbs?.split(',') ?? DEFAULT_SCOPES,
    ...(nodes !== undefined && { nodes }),
  }
  // Validate the entry as the discovery function will.
  parseFunctionConfig({ topologies: { any: { sources: [] } }, auth: [entry] }, { file: 'rollcall token', env: {} })
  const config = await readKnownConfig(options.config)
  const text = [
    `token   ${secret}`,
    `sha256  ${sha256}`,
    '',
    ...describeEntry(entry, config),
    ...numberSteps(stepsFor(config)),
  ]
  if (json) printJson({ token: secret, sha256, entry })
  else printLines(text)
  printLines(adviceFor(config, options), process.stderr)
  return 0
}

async function readKnownConfig(given: string): Promise<KnownConfig> {
  if (!existsSync(given)) return { entries: [], problem: describeConfigElsewhere(given) }
  try {
    const file = (await findOverride(given)) ?? given
    const { auth } = fieldsOf(await readCommandConfig(file))
    const entries = Array.isArray(auth) ? auth.map(fieldsOf) : []
    return { file, entries, isLocal: auth === 'local' }
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return { entries: [], problem: error.message }
  }
}

/** The entry is indented as in the config, so that it can be pasted. */
function describeEntry(entry: Entry, { file, entries, isLocal }: KnownConfig): string[] {
  const line = `  - ${stringify(entry, { collectionStyle: 'flow', lineWidth: 0 }).trimEnd()}`
  if (isLocal) return [`In ${file}, replace the line auth: local with these:`, '', 'auth:', line]
  if (file === undefined || entries.length === 0) {
    return ['Add the hash to the config of the discovery function:', '', 'auth:', line]
  }
  if (!isWranglerFile(file)) return [`In ${file}, add this line to the list under auth:`, '', line]
  return [`In ${file}, add this line at the start of the "auth" list:`, '', `    ${JSON.stringify(entry)},`]
}

function stepsFor({ file, entries }: KnownConfig): Step[] {
  const project = file === undefined ? undefined : projectIn(dirname(file))
  const deploy = project && deployCommand(project)
  const removal =
    "If it replaces a token, wait until that one's name has left the function's log. Then delete its entry, and repeat step 1."
  return [
    deploy === undefined ? ['Reload, restart or deploy the function.'] : ['Deploy the function:', `  ${deploy}`],
    ['Give the token to its callers, usually in ROLLCALL_TOKEN. Restart nodes one at a time.'],
    entries.length > 0 ? [removal] : [],
  ]
}

function adviceFor({ file, problem, entries }: KnownConfig, options: TokenOptions): string[] {
  const { name, verbs } = options
  const namesake = entries.find((entry) => entry['name'] === name)
  const warnings = [
    problem !== undefined && `WARNING: The name was not compared with the config. ${problem}`,
    namesake && `WARNING: ${file} already has a token named ${name}, and the log could not tell the two apart.`,
  ].filter((warning) => typeof warning === 'string')
  const command = (wanted: string, scopes: string) =>
    `  ${commandFor({ ...options, name: unusedName(wanted, entries), verbs: scopes }, namesake)}`
  if (verbs === undefined) {
    return [
      '',
      ...warnings,
      'Without --verbs, this token has the scopes read and plan: more than a monitor needs, and too few to register a node.',
      'For people and monitors, run this instead:',
      command('readers', MONITOR_SCOPES),
      'For nodes, run this instead:',
      command('agents', NODE_SCOPES),
    ]
  }
  if (warnings.length === 0) return []
  return ['', ...warnings, ...(namesake ? ['Run this command instead:', command(name, verbs)] : [])]
}

/** The new token is probably to replace its namesake, and must not reach further than that. */
function commandFor(options: TokenOptions, { topologies, nodes }: Record<string, unknown> = {}): string {
  const flags = {
    name: options.name,
    verbs: options.verbs,
    topology: options.topology ?? (Array.isArray(topologies) ? topologies.join() : undefined),
    nodes: options.nodes ?? (typeof nodes === 'string' ? nodes : undefined),
    config: options.config === findCommandConfig() ? undefined : options.config,
  }
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : `--${flag} ${shellWord(value)}`,
  )
  return [ownCommand(), 'token', ...words, ...(options.json ? ['--json'] : [])].join(' ')
}

/** Counts up from `agents` to `agents-2`, and so on. */
function unusedName(wanted: string, entries: KnownConfig['entries']): string {
  const stem = wanted.replace(/-\d+$/, '')
  let name = wanted
  for (let number = 2; entries.some((entry) => entry['name'] === name); number++) name = `${stem}-${number}`
  return name
}
