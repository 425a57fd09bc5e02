// The agent's side of the join at boot: which callers are joined, and what operators see of them. A call is not a source's response. Until a
// source lists the caller, the plan sees a connection that it never touches.
import type { TopologyConfig } from '../../core/config/config.ts'
import { splitsByBasename } from '../../core/config/controller.ts'
import { describeError, type ErrorInfo, RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { matches } from '../../core/common/glob.ts'
import { whyNotDialable } from '../../core/model/allowlist.ts'
import { basenameOf, type NodeName, nodeName } from '../../core/model/node-name.ts'
import type { BootInput, BootResult } from './inputs.ts'
import { membersOf, withoutUnlisted } from './members.ts'
import { type AgentState, emit, type Turn } from './state.ts'

/** The boot calls since the start of the agent. */
export interface BootStats {
  readonly calls: Readonly<Record<BootResult['result'], number>>
  /** The total time that callers have waited. */
  readonly waitedMs: number
}

// Anybody on the network can fail the handshake, and must not flood the log with it.
const STRANGER_EVENT_MS = 60_000

/** Why a caller must not be joined. Undefined if it may be. */
export function refusalOf(node: NodeName, state: AgentState, topology: TopologyConfig): RollcallError | undefined {
  if (state.isPaused) return new RollcallError('paused', 'The controller is paused. Run rollcall resume.')
  if (whyNotDialable({ node }, topology) !== undefined)
    return new RollcallError('not_listed', "Its host is outside the topology's hosts.")
  const known = basenamesOf(state, topology)
  if (splitsByBasename(topology.sources) || hasBasename(node, known)) return undefined
  const others =
    known.length === 0 ? 'The sources have no basename and list no node.' : `They have ${listNames(known)}.`
  return new RollcallError('not_listed', `No source has the basename ${basenameOf(node)}. ${others}`)
}

/** Whether {@link refusalOf} is reliable before the sources have responded. */
export function canDecide(node: NodeName, state: AgentState, topology: TopologyConfig): boolean {
  if (state.isPaused || topology.sources.every(({ takesBasename }) => takesBasename)) return true
  return hasBasename(node, basenamesOf(state, topology))
}

/** Whether the topology's `hosts` allow the controller to dial a caller at this address. */
export function mayDial(node: NodeName, host: string, topology: TopologyConfig): boolean {
  return whyNotDialable({ node: nodeName(basenameOf(node), host) }, topology) === undefined
}

/** Counts a call, and emits its events. */
export function recordBootCall(state: AgentState, input: BootInput, turn: Turn): void {
  if (input.type === 'boot_ended') return recordResult(state, input.outcome, turn)
  if (input.type === 'boot_stranger') return recordStranger(state, input, turn)
  const { type, node } = input
  if (type === 'boot_admitted') return void state.boot.admitted.add(node)
  const message = `${node} joined at boot, and no source has listed it since. It stays connected. List it or stop it.`
  emit(turn, { type: 'node_not_listed', node, message })
}

/** Forgets the new callers that no source lists. What the plan knows about them concerns an earlier incarnation, whose grace period may be over. */
export function forgetEarlierIncarnations(state: AgentState): void {
  state.planState &&= withoutUnlisted(state.planState, [...state.boot.admitted])
  state.boot.admitted.clear()
}

function recordResult({ boot: { stats } }: AgentState, outcome: BootResult, turn: Turn): void {
  const { node, result, waitedMs } = outcome
  stats.calls[result]++
  stats.waitedMs += waitedMs
  if (outcome.result === 'joined') {
    const message = `${node} joined at boot in ${Math.round(waitedMs)} ms. Peers: ${outcome.peers}.`
    return emit(turn, { type: 'boot_joined', node, message })
  }
  const { code, message } = describeError(outcome.error)
  emit(turn, { type: `boot_${outcome.result}`, node, code, message: `${node} boots without having joined. ${message}` })
}

function recordStranger(
  { boot }: AgentState,
  { error: { code, message }, address }: { error: ErrorInfo; address: string | undefined },
  turn: Turn,
): void {
  // Port scans, health checks and the probe of `doctor` disconnect before the cookie is checked.
  if (code !== 'digest_wrong' && code !== 'tls_failed' && code !== 'tls_file') return
  boot.stats.calls.refused++
  if (turn.now - boot.lastStrangerEventAt < STRANGER_EVENT_MS) return
  boot.lastStrangerEventAt = turn.now
  emit(turn, { type: 'boot_refused', code, message: `A boot call from ${address} failed. ${message}` })
}

/** The basenames of the config, which may be patterns, and those of the members. */
function basenamesOf({ planState }: AgentState, { sources }: TopologyConfig): string[] {
  const configured = sources.flatMap(({ options: { basename } }) => (typeof basename === 'string' ? basename : []))
  return [...new Set([...configured, ...membersOf(planState).map(basenameOf)])]
}

function hasBasename(node: NodeName, patterns: readonly string[]): boolean {
  return patterns.some((pattern) => matches(pattern, basenameOf(node)))
}
