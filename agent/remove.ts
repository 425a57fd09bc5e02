// `rollcall remove`: an operator's word replaces the removal delay and mass-removal protection, but never the sources.
// A node that one of them lists would be connected again at once. controller/removals.ts does the disconnect.
import { AnyCodeError, RollcallError } from '../core/common/error.ts'
import { listNames } from '../core/common/excerpt.ts'
import { whyNotDialable } from '../core/model/allowlist.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { withDeadline } from '../runtime/with-timeout.ts'
import { type AgentLoop, requireResumed } from './loop.ts'
import { deliver } from './run/watch.ts'
import { isMember } from './state/members.ts'
import type { AgentState } from './state/state.ts'

// Long enough for a source's default timeout, and for a scan of its addresses.
const LOOKUP_MS = 15_000
// A list of connections ends within this time.
const PLAN_MS = 10_000

/** Disconnects a node that no source lists, and forgets it. Rejects with the cause if the node stays. */
export async function removeOnCommand(node: NodeName, loop: AgentLoop): Promise<void> {
  const { running, log } = loop
  const { runner } = running
  const { state } = runner
  const { driver, sources } = await loop.open()
  if (driver.kind !== 'cluster') {
    const advice = `Run rollcall leave on the host of ${node}.`
    throw new RollcallError('usage', `Only a controller removes other nodes. ${advice}`)
  }
  requireResumed(state)
  requireKnownConnections(state)
  const wasMember = isMember(state.planState, node)
  // The operator may have delisted the node a moment ago.
  await withDeadline(
    (signal) => Promise.all(sources.map(async (source) => await deliver(runner, source, await source.look(signal)))),
    { ...running, ms: LOOKUP_MS, expected: 'the sources to respond' },
  )
  requireKnownConnections(state)
  requireDelisted(node, state)
  if (!isMember(state.planState, node) && !isUnlistedPeer(node, loop)) {
    if (wasMember || state.connections.report?.departed?.includes(node)) return
    throw new RollcallError('not_connected', `${node} is not in the cluster. rollcall status lists the nodes.`)
  }
  await driver.remove(node)
  log.info({ node }, 'node removed by rollcall remove')
  runner.post({ type: 'changed' })
  const forgotten = () => runner.until(() => !isMember(state.planState, node))
  await withDeadline(forgotten, { ...running, ms: PLAN_MS, expected: `a plan without ${node}` })
}

function requireKnownConnections({ connections, planError }: Readonly<AgentState>): void {
  const error = connections.fault?.error ?? planError
  if (error !== undefined) throw new AnyCodeError(error.code, error.message)
}

function requireDelisted(node: NodeName, { planState }: Readonly<AgentState>): void {
  const sources = Object.values(planState?.topologies ?? {}).flatMap((topology) => Object.entries(topology.sources))
  const listing = sources.filter(([, { listed, outcome }]) => outcome !== 'failed' && listed.includes(node))
  if (listing.length > 0) {
    const names = `${listNames(listing.map(([id]) => id))} ${listing.length === 1 ? 'source' : 'sources'}`
    const advice = 'Delist it there first. After an edit of the config, run rollcall reload.'
    throw new RollcallError('still_listed', `${node} is still listed by the ${names}. ${advice}`)
  }
  for (const [id, { listed, answeredAt, error }] of sources) {
    if (answeredAt !== undefined && !listed.includes(node)) continue
    const fact = `The ${id} source is failing, and may still list ${node}.`
    throw new RollcallError('still_listed', `${fact} ${error?.message ?? ''}`.trimEnd())
  }
}

/** Whether the members are connected to a node that the plan does not know, as after a restart without a state file. */
function isUnlistedPeer(node: NodeName, { running, config }: AgentLoop): boolean {
  if (!running.runner.state.connections.report?.unlisted.includes(node)) return false
  const isDialable = Object.values(config().topologies).every((each) => whyNotDialable({ node }, each) === undefined)
  if (isDialable) return true
  throw new RollcallError('peer_not_asked', `The topology's hosts do not allow a dial of ${node}. Stop that node.`)
}
