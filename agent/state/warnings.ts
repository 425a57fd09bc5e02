// Which events are logged as warnings. In a deploy, a source lists a node a little before it runs, and drops it a
// little before or after it stops. For some seconds that looks like a fault: dials fail, and connected nodes are
// missing. Only time tells the two apart. So an event that a deploy can explain is logged at `info`, and its warning is
// *deferred*: the first round after the lag (core/health/lag.ts) logs it, if its cause is still there. A crash is a
// warning at once, from the agent's own connection to the node (distributions/erlang/shutdown.ts).
//
// Invariants:
// - Only the log is affected. Listeners and metrics get each event once, when it happens.
// - A cause that lasts is always a warning. The state file carries deferred warnings to the next run of a cron job, and
//   a run without that file logs them when it ends.
import { factOf } from '../../core/common/excerpt.ts'
import { deployLagMs } from '../../core/health/lag.ts'
import { isDown, isPersistent, traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { ownEntry, periodOf, type SourceState } from '../../core/plan/state.ts'
import { unnamedIn } from './facts.ts'
import type { DeferredWarning, Effect, Warning } from './inputs.ts'
import { isMember } from './members.ts'
import { isAbsent } from './reach.ts'
import { showsRunning } from './retired.ts'
import type { AgentState, Turn } from './state.ts'

/** What has become of a warning's cause. `harmless`: it is still there, but is normal for now. */
type Cause = 'present' | 'harmless' | 'unknown' | 'gone'

/** Defers the warning of each event of this step that a deploy can explain. */
export function deferWarnings(state: AgentState, turn: Turn): void {
  for (const [index, effect] of turn.effects.entries()) {
    if (effect.type === 'emit') turn.effects[index] = deferWarning(state, effect, turn)
  }
}

function deferWarning(state: AgentState, effect: Extract<Effect, { type: 'emit' }>, turn: Turn): Effect {
  const { event } = effect
  const { deferred } = state.warnings
  const key = keyOf(event)
  if (!fitsDeploy(state, event)) {
    deferred.delete(key)
    return effect
  }
  const { since = turn.now, isLogged = false } = deferred.get(key) ?? {}
  deferred.set(key, { warning: event, since, isLogged })
  return isLogged ? effect : { ...effect, info: withoutNetworkAdvice(state, event) }
}

/** Logs the deferred warnings that are due, and forgets those whose cause is gone. `isFinal`: none can wait longer. */
export function reviewWarnings(state: AgentState, turn: Turn, { isFinal = false } = {}): void {
  const { deferred } = state.warnings
  const addresses = new Map(silentAddresses(state).map((warning) => [keyOf(warning), warning]))
  for (const [key, warning] of addresses) deferred.set(key, { ...deferred.get(key), warning })
  for (const [key, { warning, since = turn.now, isLogged = false }] of deferred) {
    const cause = addresses.has(key) ? 'present' : causeOf(state, warning, turn)
    if (cause === 'gone') deferred.delete(key)
    if (cause === 'harmless') deferred.set(key, { warning })
    if (cause !== 'present' || isLogged) continue
    const isDue = isFinal || turn.now - since >= deferMsOf(state, warning, turn)
    // The clock may have been set back.
    deferred.set(key, { warning, since: Math.min(since, turn.now), isLogged: isDue })
    const { message, ...fields } = warning
    if (isDue) turn.effects.push({ type: 'warn', fields, message })
  }
}

/** Takes over the deferred warnings of an earlier run. Each run has its own log, so none counts as logged. */
export function restoreWarnings({ warnings }: AgentState, saved: readonly DeferredWarning[] = []): void {
  for (const { warning, since } of saved) warnings.deferred.set(keyOf(warning), { warning, since })
}

function keyOf({ type, topology, source, node }: Warning): string {
  return JSON.stringify([type, topology, source, node])
}

function fitsDeploy(state: AgentState, event: Warning): boolean {
  const { type, node = '', code } = event
  switch (type) {
    case 'dial_failed':
      if (code === 'pair_apart') return false
      // A new node can get the address of one that has stopped.
      return !isPersistent(code) || (code === 'wrong_node' && !isMeantToRun(state, node))
    case 'distribution_unreachable':
    case 'leave_failed':
      return fitsRestart(code)
    case 'source_doubted':
      return !isFlapping(sourceOf(state, event))
    default:
      return type === 'guard_raised' || type === 'limit_reached' || type === 'self_not_listed'
  }
}

/** Whether the agent's own node can cause this error by starting or stopping. */
function fitsRestart(code = ''): boolean {
  return isDown(code) || ['connection_lost', 'handshake_closed', 'watcher_ended'].includes(code)
}

function causeOf(state: AgentState, warning: Warning, turn: Turn): Cause {
  const { plan, connections, observations, leave } = state
  const { type, topology = '', node = '' } = warning
  if (type === 'distribution_unreachable') return presentIf(connections.fault !== undefined)
  if (type === 'leave_failed') return presentIf(leave.removal.phase === 'failed')
  if (plan === undefined || connections.fault !== undefined) return 'unknown'
  if (type === 'dial_failed') return causeOfFailedDial(state, node)
  // Until the sources have responded, the plan repeats what an earlier run saw.
  if (observations.pending.length > 0) return 'unknown'
  const { reported = [] } = ownEntry(plan.state.topologies, topology) ?? {}
  if (type === 'guard_raised') return presentIf(reported.includes('guard'))
  if (type === 'limit_reached') return presentIf(reported.includes('limit'))
  if (type === 'self_not_listed') return presentIf(reported.includes('self_not_listed'))
  return type === 'source_doubted' ? causeOfSuspicion(state, warning, turn) : 'gone'
}

function presentIf(isPresent: boolean): Cause {
  return isPresent ? 'present' : 'gone'
}

function causeOfFailedDial(state: AgentState, node: NodeName): Cause {
  if (state.connections.links.has(node) || !isMember(state.planState, node)) return 'gone'
  const failure = state.dials.failures.get(node)
  if (!isMeantToRun(state, node) && !showsRunning(failure)) return 'harmless'
  const isOutdated = state.observations.pending.some(({ topology, id }) =>
    sourceOf(state, { topology, source: id })?.listed.includes(node),
  )
  return failure === undefined || isOutdated ? 'unknown' : 'present'
}

/** After a scale-down to one node or none, the response stays suspect although it is right. */
function causeOfSuspicion(state: AgentState, warning: Warning, { config }: Turn): Cause {
  const source = sourceOf(state, warning)
  if (!source?.doubted) return 'gone'
  const lacksConnected = Object.keys(source.missing).some((node) => state.connections.links.has(node))
  const mayBeEmpty = ownEntry(config.topologies, warning.topology ?? '')?.policy.minPeers === 0
  return lacksConnected || isFlapping(source) || (source.listed.length === 0 && !mayBeEmpty) ? 'present' : 'harmless'
}

function sourceOf({ planState }: AgentState, about: Pick<Warning, 'topology' | 'source'>): SourceState | undefined {
  const { topology = '', source = '' } = about
  return ownEntry(ownEntry(planState?.topologies ?? {}, topology)?.sources ?? {}, source)
}

function isFlapping(source: SourceState | undefined): boolean {
  return source?.doubtedUntilClock !== undefined
}

/** Whether a source lists a node as up, or did so and has given no complete response since. */
function isMeantToRun({ planState }: AgentState, node: NodeName): boolean {
  const sources = Object.values(planState?.topologies ?? {}).flatMap((topology) => Object.values(topology.sources))
  return sources.some(({ listed, missing, leavingClocks, outcome, listens }) => {
    if (Object.hasOwn(leavingClocks, node)) return false
    return Object.hasOwn(missing, node) ? outcome !== 'complete' && !listens : listed.includes(node)
  })
}

/** An address without a node name is never dialled, so no event reports that its host does not reply. */
function silentAddresses({ observations }: AgentState): Warning[] {
  const silent = unnamedIn(observations.scanned.values()).filter(({ reach }) => reach === 'silent')
  const advice = 'Unless the host is off, a firewall keeps its node out of the cluster.'
  return silent.map(({ host, code }) => ({
    node: host,
    code: 'not_connected',
    message: `No reply from ${host} (${code}). ${advice}`,
  }))
}

function deferMsOf({ planState }: AgentState, { type, topology = '' }: Warning, { config }: Turn): number {
  // An operator must hear of a mass removal while there is still time to prevent it.
  const confirmMs = ownEntry(config.topologies, topology)?.policy.confirm ?? Infinity
  if (type === 'guard_raised') return Math.min(deployLagMs(), confirmMs / 2)
  if (type !== 'dial_failed') return deployLagMs()
  const periods = Object.entries(planState?.topologies ?? {}).map(([name, { sources }]) =>
    periodOf(Object.values(sources), ownEntry(config.topologies, name)?.intervalMs ?? 0),
  )
  return deployLagMs(Math.max(...periods))
}

/** A container's address vanishes with it, which looks like a firewall. */
function withoutNetworkAdvice({ dials }: AgentState, { node = '', code, message }: Warning): string {
  const reach = dials.failures.get(node)?.reach ?? 'stopped'
  const mayBeGone = traitsOf(code).shows === 'unreachable' && isAbsent(reach)
  return mayBeGone ? `${factOf(message)}. The node may be starting or stopping.` : message
}
