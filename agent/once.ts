import { isDown } from '../core/model/dial-errors.ts'
import { type Config, isController } from '../core/config/config.ts'
import { RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import type { NodeName } from '../core/model/node-name.ts'
import type { Log } from '../runtime/log.ts'
import { createAgent } from './agent.ts'
import type { AgentPlan } from './loop/dialler.ts'
import type { Discovery } from './run/discover.ts'
import { peersOf } from './status/peer-states.ts'

/**
 * Runs an agent for one round: it queries the sources, plans and dials. Throws `not_formed` with the causes if the node is not in its mesh then,
 * or for a controller if a listed node that runs is not. A controller whose name is in use waits for it, and at its time limit ends without an error.
 */
export async function runRound(
  config: Config,
  { log, ...limit }: { log: Log; timeoutMs?: number },
): Promise<Discovery> {
  const agent = createAgent(config, { log })
  try {
    const discovery = await agent.discover(limit)
    const isForAll = isController(config)
    const inUse = discovery.errors.find(({ code }) => code === 'name_in_use')
    if (inUse !== undefined) {
      log.warn({ code: inUse.code }, `${inUse.message} This round leaves its nodes to that agent.`)
      return discovery
    }
    const missing = agent.missing()
    if (missing.length === 0 && isForAll) missing.push(...whoIsOutside(agent.plan(), discovery.connected))
    if (missing.length === 0) return discovery
    const expected = isForAll ? 'all nodes that run to be connected to each other' : 'this node to be in its mesh'
    throw new RollcallError('not_formed', `[once] expected ${expected}, got ${joinMessages(missing)}`)
  } finally {
    await agent.stop()
  }
}

/** Says for each node that runs why it is not connected to all others. */
function whoIsOutside(plan: AgentPlan | undefined, connected: readonly NodeName[]): string[] {
  return peersOf(plan, new Set(connected)).flatMap(({ node, state, lastError }) => {
    if (state === 'connected' || state === 'leaving' || isDown(lastError?.code)) return []
    return lastError?.message ?? `${node} is still being dialled`
  })
}
