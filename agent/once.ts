import { isDown } from '../core/model/dial-errors.ts'
import { type Config, isController } from '../core/config/config.ts'
import { RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { backoffMs, systemClock } from '../runtime/clock.ts'
import type { Log } from '../runtime/log.ts'
import { createAgent } from './agent.ts'
import type { AgentPlan } from './loop/dialler.ts'
import { type AgentFailure, DISCOVER_TIMEOUT_MS, type Discovery } from './run/discover.ts'
import type { HostSeams } from './run/resources.ts'
import { peersOf } from './loop/peer-states.ts'

/** The time limit of a round on a schedule. It ends before the next minute's begins: a node accepts only one connection for each name. */
export const LONGEST_ROUND_MS = 45_000

const BACKOFF = { baseMs: 500, maxMs: 8_000, clock: systemClock }
// With less time, an attempt could end before it knows whether the name is still in use.
const MIN_ATTEMPT_MS = 5_000

/**
 * Runs an agent for one round: it queries the sources, plans and dials. Throws `not_formed` with the causes if the node is not in its mesh then,
 * or for a controller if a listed node that runs is not. A controller whose name is in use waits for it, and at its time limit ends without an error.
 */
export async function runRound(
  config: Config,
  { timeoutMs = DISCOVER_TIMEOUT_MS, ...seams }: HostSeams & { log: Log; timeoutMs?: number },
): Promise<Discovery> {
  const endsAt = Date.now() + timeoutMs
  for (let attempts = 0, leftMs = timeoutMs; ; attempts++) {
    const discovery = await attemptRound(attempts === 0 ? config : { ...config, warnings: [] }, seams, leftMs)
    const inUse = nameInUse(discovery)
    if (inUse === undefined) return discovery
    // Two rounds with one name can each get some of the groups of nodes, and would wait for each other. So a round waits without any connection.
    const delayMs = backoffMs(attempts, BACKOFF)
    leftMs = Math.floor(endsAt - Date.now() - delayMs)
    if (leftMs < MIN_ATTEMPT_MS) {
      seams.log.warn({ code: inUse.code }, `${inUse.message} This round leaves its nodes to that agent.`)
      return discovery
    }
    await systemClock.sleep(delayMs, new AbortController().signal)
  }
}

function nameInUse({ errors }: Discovery): AgentFailure | undefined {
  return errors.find(({ code }) => code === 'name_in_use')
}

async function attemptRound(config: Config, seams: HostSeams, timeoutMs: number): Promise<Discovery> {
  const agent = createAgent(config, seams)
  try {
    const discovery = await agent.discover({ timeoutMs })
    if (nameInUse(discovery) !== undefined) return discovery
    const isForAll = isController(config)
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
