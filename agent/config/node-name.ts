import { hostname } from 'node:os'
import { type Config, isController, nameRuleOf } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { isErlangName, type NodeName, nodeName } from '../../core/model/node-name.ts'
import { unfilledIn } from '../../core/config/text/placeholders.ts'
import { describeSlip } from '../../core/config/text/invisible-characters.ts'
import { expectedName, readName } from '../../core/model/parse-name.ts'

type Environment = Record<string, string | undefined>
type AgentConfig = Pick<Config, 'node' | 'distribution'>

/**
 * The name of this node: from the config, else from ROLLCALL_NODE, else from RELEASE_NODE, which an Elixir or Gleam release sets.
 * Undefined if none of them is set. Throws `config` if the variable holds no node name. A controller is no node, and has a name of its own. It is
 * the same at each start, because Erlang nodes never forget a name.
 */
export function findSelf(config: AgentConfig, env: Environment): NodeName | undefined {
  if (config.node !== undefined) return config.node
  if (isController(config)) {
    const name = nodeName('rollcall', hostname())
    return isErlangName(name) ? name : 'rollcall@localhost'
  }
  const variable = ['ROLLCALL_NODE', 'RELEASE_NODE'].find((name) => env[name])
  const written = variable === undefined ? undefined : env[variable]
  if (written === undefined) return undefined
  const name = readName(written)
  if (name !== undefined && (nameRuleOf(config) !== 'erlang' || isErlangName(name))) return name
  const expected = name === undefined ? 'expected a node name like app@10.0.0.1' : expectedName(name)
  const found = unfilledIn(written) ?? describeSlip(written)
  const cause = found === undefined ? '' : `: there is ${found}`
  throw new RollcallError('config', `[config] ${variable}: ${expected}, got ${JSON.stringify(written)}${cause}`)
}

/** As {@link findSelf}, but throws `config` if no name is set. */
export function requireSelf(config: AgentConfig, { file, env }: { file: string; env: Environment }): NodeName {
  const self = findSelf(config, env)
  if (self !== undefined) return self
  const sentence = 'expected the name of this node here, in ROLLCALL_NODE or in RELEASE_NODE, got nothing'
  throw configError(file, ['node'], sentence)
}

/** Why a controller cannot leave a mesh, and what to do instead. */
export const CONTROLLER_STAYS = 'it is no node. Take the node out of its source, or stop it'

/** The node whose name sources may use, for example for the basename of the others. A controller is none. */
export function ownNode(config: AgentConfig, self: NodeName | undefined): NodeName | undefined {
  return isController(config) ? undefined : self
}
