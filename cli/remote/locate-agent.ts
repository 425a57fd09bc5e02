// Finds the running agent for a command that only talks to it. That takes no secret and no node name: a service gets
// both from variables that the operator's shell does not have.
import type { Config } from '../../core/config/config.ts'
import { controlPathOf } from '../../core/config/control-path.ts'
import { RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { findSelf } from '../../agent/config/node-name.ts'
import { parseConfigForControl } from '../../agent/config/read.ts'
import { findControl, listDefaultSockets } from './find-control.ts'
import { adviseStatus, isFunctionConfig } from '../project/function-config.ts'
import { type CommonOptions, digestOf } from '../project/load-config.ts'
import { readCommandConfig } from '../project/read-config.ts'
import { type AgentLocation, readStatus } from './running-agent.ts'

/** Reads from the config where its agent listens. Throws `usage` if that depends on a node name that is not set. */
export async function locateAgent({ config: file }: CommonOptions): Promise<AgentLocation> {
  const { env } = process
  const raw = await readCommandConfig(file)
  if (isFunctionConfig(raw, env)) {
    const fact = `${file} has no distribution, so it configures a discovery function, which has no agent.`
    throw new RollcallError('config', `${fact} ${adviseStatus(env)}`)
  }
  const config = parseConfigForControl(raw, { file, env })
  const location = { config, file, digest: digestOf(raw) }
  if (controlPathOf(config.agent) !== undefined) return location
  const node = findSelf(config, env) ?? (await findRunningNode(location))
  return { ...location, config: { ...config, node } }
}

/** The name of a default socket is a hash of the file and the node, so each of this user's agents is asked for its. */
async function findRunningNode(location: AgentLocation): Promise<NodeName | undefined> {
  const { config, file } = location

  async function nodeAt(control: string): Promise<NodeName[]> {
    const agent: Config['agent'] = { control, leaveOnExit: false }
    // An agent that has died leaves its socket behind.
    const status = await readStatus({ ...location, config: { ...config, agent } }).catch(() => undefined)
    if (status === undefined) return []
    return findControl({ ...config, node: status.self }, file) === control ? [status.self] : []
  }

  const nodes = (await Promise.all(listDefaultSockets().map(nodeAt))).flat().sort()
  if (nodes.length < 2) return nodes[0]
  throw new RollcallError('usage', `Several agents run with ${file}: ${listNames(nodes)}. Set ROLLCALL_NODE to one.`)
}
