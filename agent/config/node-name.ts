// Determines the agent's own node name, from the config or the environment.
import { hostname } from 'node:os'
import { type Config, isController, nameRuleOf } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { isErlangName, type NodeName, nodeName } from '../../core/model/node-name.ts'
import { unfilledIn } from '../../core/config/text/placeholders.ts'
import { describePasteError } from '../../core/config/text/invisible-characters.ts'
import { expectedName, readName } from '../../core/model/parse-name.ts'

type Environment = Record<string, string | undefined>
type AgentConfig = Pick<Config, 'node' | 'distribution'>

/**
 * The name of this node: from the config, else ROLLCALL_NODE, else RELEASE_NODE, which an Elixir or Gleam release sets. Undefined if none of
 * them is set. Throws `config` if the variable is not a node name. A controller is not a node, and has its own default name. That name is the
 * same at each start, because Erlang nodes keep every name that they have seen as an atom.
 */
export function findSelf(config: AgentConfig, env: Environment): NodeName | undefined {
  if (config.node !== undefined) return config.node
  if (isController(config)) {
    const name = nodeName('rollcall', hostname())
    return isErlangName(name) ? name : 'rollcall@localhost'
  }
  const variable = ['ROLLCALL_NODE', 'RELEASE_NODE'].find((name) => env[name])
  const raw = variable === undefined ? undefined : env[variable]
  if (raw === undefined) return undefined
  const name = readName(raw)
  if (name !== undefined && (nameRuleOf(config) !== 'erlang' || isErlangName(name))) return name
  const expected = name === undefined ? 'expected a node name like app@10.0.0.1' : expectedName(name)
  const found = unfilledIn(raw) ?? describePasteError(raw)
  const cause = found === undefined ? '' : `. There is ${found}.`
  throw new RollcallError('config', `${variable}: ${expected}, got ${JSON.stringify(raw)}${cause}`)
}

/** As {@link findSelf}, but throws `config` if no name is set. */
export function requireSelf(config: AgentConfig, { file, env }: { file: string; env: Environment }): NodeName {
  const self = findSelf(config, env)
  if (self !== undefined) return self
  const sentence = 'the name of this node is missing. Set it here, or in ROLLCALL_NODE or RELEASE_NODE.'
  throw configError(file, ['node'], sentence)
}

/** Why a controller cannot leave a cluster, and what to do instead. */
export const CONTROLLER_STAYS = 'it is not a node. Remove the node from its source, or stop the node'

/** The node whose name sources may use, for example as the default basename. Undefined for a controller. */
export function ownNode(config: AgentConfig, self: NodeName | undefined): NodeName | undefined {
  return isController(config) ? undefined : self
}
