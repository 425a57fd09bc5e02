import type { Config, TopologyConfig } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { readConfig } from '../../agent/config/read.ts'
import { createLog } from '../../agent/loop/log.ts'
import { requireSelf } from '../../agent/config/node-name.ts'

/** The options of every command that reads the config. */
export interface CommonOptions {
  config: string
  /**
   * Whether to log every line, at any level of the config.
   * @default false
   */
  debug?: boolean
  /** The lowest level that is logged. @default the level in the config */
  logLevel?: Config['log']['level']
  /**
   * Whether to print JSON instead of text.
   * @default false
   */
  json?: boolean
}

/** Reads the config, and creates a log on stderr at its level. `read` is for a command that does without a part of the config. */
export async function open(given: CommonOptions, read = readConfig): Promise<{ config: Config; log: Log }> {
  const config = await read(given.config, process.env)
  return { config, log: createLog(logLevelOf(given, config)) }
}

/** The lowest level that is logged: the flags win over the config. */
export function logLevelOf({ debug, logLevel }: CommonOptions, config: Config): Config['log']['level'] {
  return debug ? 'debug' : (logLevel ?? config.log.level)
}

/** As {@link open}, for a command that needs the name of this node: `config.node` is set. */
export async function openAsNode(given: CommonOptions): Promise<{ config: Config & { node: NodeName }; log: Log }> {
  const { config, log } = await open(given)
  const node = requireSelf(config, { file: given.config, env: process.env })
  return { config: { ...config, node, isDefaultName: config.node === undefined }, log }
}

/** As {@link openAsNode}, for a command that dials. Throws `config` if the config has no distribution. */
export async function openToDial(given: CommonOptions): ReturnType<typeof openAsNode> {
  const opened = await openAsNode(given)
  if (opened.config.distribution !== undefined) return opened
  throw configError(given.config, ['distribution'], 'expected beam or exec, got none: an agent needs a mesh to dial in')
}

/** Throws `config` if the mode is `member`: a command that ends at once would end the node and its connections too. */
export function refuseMember({ distribution }: Config, { file, command }: { file: string; command: string }): void {
  if (distribution === undefined || !('beam' in distribution) || distribution.beam.mode !== 'member') return
  const sentence = `expected sidecar for rollcall ${command}, got member: that process is the node, and its links end with it; run rollcall agent`
  throw configError(file, ['distribution', 'beam', 'mode'], sentence)
}

/** The topology with the given name, else the only one in the config, with its name. Throws `usage` if there is none, or more than one. */
export function chooseTopology({ topologies }: Config, given: string | undefined): [string, TopologyConfig] {
  const entries = Object.entries(topologies)
  const chosen = given === undefined ? entries : entries.filter(([name]) => name === given)
  const [first, ...others] = chosen
  if (first !== undefined && others.length === 0) return first
  const names = entries.map(([name]) => name).join(', ')
  const got = given === undefined ? 'none' : JSON.stringify(given)
  throw new RollcallError('usage', `[rollcall] expected the name of a topology (${names}), got ${got}`)
}
