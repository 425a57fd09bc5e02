// Loads the config for a command. Each loader requires only what its commands need: the node's name, or a distribution.
import type { Config, TopologyConfig } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { hash64 } from '../../core/common/hash.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { parseWholeConfig } from '../../agent/config/read.ts'
import { createLog } from '../../agent/run/log.ts'
import { requireSelf } from '../../agent/config/node-name.ts'
import { readCommandConfig } from './read-config.ts'

/** The options of every command that reads the config. */
export interface CommonOptions {
  config: string
  /**
   * Whether to log everything, whatever level the config sets.
   * @default false
   */
  debug?: boolean
  /** The minimum log level. @default the level in the config */
  logLevel?: Config['log']['level']
  /**
   * Whether to print JSON instead of text.
   * @default false
   */
  json?: boolean
}

/** A config file as a command has read it. */
export interface LoadedConfig<Parsed extends Config = Config> {
  readonly config: Parsed
  /** On stderr, at the config's level. */
  readonly log: Log
  /** See {@link digestOf}. */
  readonly digest: string
}

/** Reads the config. `parse` is for a command that needs only part of it. */
export async function loadConfig(options: CommonOptions, parse = parseWholeConfig): Promise<LoadedConfig> {
  const raw = await readCommandConfig(options.config)
  const config = parse(raw, { file: options.config, env: process.env })
  return { config, log: createLog(logLevelOf(options, config)), digest: digestOf(raw) }
}

/** Identifies the values in a config file. Comments, layout and the values of variables do not change it. */
export function digestOf(raw: unknown): string {
  return hash64(JSON.stringify([raw]))
}

/** The minimum log level. The flags override the config. */
export function logLevelOf({ debug, logLevel }: CommonOptions, config: Config): Config['log']['level'] {
  return debug ? 'debug' : (logLevel ?? config.log.level)
}

/** Like {@link loadConfig}, for a command that needs the name of this node: `config.node` is set. */
export async function loadNodeConfig(options: CommonOptions): Promise<LoadedConfig<Config & { node: NodeName }>> {
  const { config, ...rest } = await loadConfig(options)
  const node = requireSelf(config, { file: options.config, env: process.env })
  return { ...rest, config: { ...config, node, isDefaultName: config.node === undefined } }
}

/** Like {@link loadNodeConfig}, for a command that dials. Throws `config` if the config has no distribution. */
export async function loadAgentConfig(options: CommonOptions): ReturnType<typeof loadNodeConfig> {
  const opened = await loadNodeConfig(options)
  if (opened.config.distribution !== undefined) return opened
  throw missingDistributionError(options.config)
}

/** The error for a config that has no `distribution`, which says how to connect nodes. */
export function missingDistributionError(file: string): RollcallError {
  const example = 'distribution: { beam: { mode: controller, cookie: "${RELEASE_COOKIE}" } }'
  return configError(file, ['distribution'], `missing section. For Erlang or Elixir nodes add: ${example}`)
}

/** Throws `config` if the mode is `member`: that process is the node, so a short-lived command would take its connections with it. */
export function refuseMember({ distribution }: Config, { file, command }: { file: string; command: string }): void {
  if (distribution === undefined || !('beam' in distribution) || distribution.beam.mode !== 'member') return
  const sentence = `cannot run rollcall ${command} in member mode, where the process is the node and its connections close when it exits. Run rollcall agent.`
  throw configError(file, ['distribution', 'beam', 'mode'], sentence)
}

/** Returns the named topology, or the only one if no name is given. Throws `usage` if the name is unknown, or is needed and missing. */
export function chooseTopology({ topologies }: Config, name: string | undefined): [string, TopologyConfig] {
  const entries = Object.entries(topologies)
  const chosen = name === undefined ? entries : entries.filter(([key]) => key === name)
  const [first, ...others] = chosen
  if (first !== undefined && others.length === 0) return first
  const names = Object.keys(topologies).join(', ')
  const problem = name === undefined ? 'Missing topology name' : `Unknown topology ${JSON.stringify(name)}`
  throw new RollcallError('usage', `${problem}. Pass one of: ${names}.`)
}
