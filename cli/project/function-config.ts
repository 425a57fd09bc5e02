// Recognizes the config of a discovery function, for the commands that otherwise expect that of an agent.
import { findSelf } from '../../agent/config/node-name.ts'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { functionSourceSchemas } from '../../core/config/function-config.ts'
import { awsSources } from '../../core/sources/aws-sources.ts'

/** What to do instead of a command that needs an agent. */
export function adviseStatus(env: NodeJS.ProcessEnv): string {
  const command = env['ROLLCALL_URL']?.trim() ? 'rollcall status' : 'rollcall status --url URL, or set ROLLCALL_URL'
  return `To see whether its cluster is connected, run ${command}.`
}

// `rollcall serve` can also query PostgreSQL.
const KINDS = new Set([...Object.keys(functionSourceSchemas), ...Object.keys(awsSources), 'postgres'])

/** Whether nothing in a config file or in the environment describes an agent, and a function can query all sources. */
export function isFunctionConfig(raw: unknown, env: NodeJS.ProcessEnv): boolean {
  const { node, distribution, agent, topologies } = fieldsOf(raw)
  if ((node ?? distribution ?? agent) !== undefined || topologies === undefined) return false
  return sourceKindsOf(raw).every((kind) => KINDS.has(kind)) && findSelf({}, env) === undefined
}

/** The kinds of the sources in a config file that has not been validated. */
export function sourceKindsOf(raw: unknown): string[] {
  const topologies = Object.values(fieldsOf(fieldsOf(raw)['topologies']))
  const sources = topologies.flatMap((topology) => fieldsOf(topology)['sources'])
  return sources.flatMap((source) => Object.keys(fieldsOf(source)))
}
