// The agent's side of the join at boot: which callers are joined, and what operators see of them. A call is not a source's response. Until a
// source lists the caller, the plan sees a connection that it never touches.
import { type Config, controllerOf, type TopologyConfig } from '../../core/config/config.ts'
import { splitsByBasename } from '../../core/config/controller.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { matches } from '../../core/common/glob.ts'
import { whyNotDialable } from '../../core/model/allowlist.ts'
import { basenameOf, type NodeName, nodeName } from '../../core/model/node-name.ts'
import { forget } from '../../core/plan/node-status.ts'
import type { State } from '../../core/plan/state.ts'
import { type CookieOrigin, withCookieOrigin } from '../config/cookie-origin.ts'
import type { BootResult, BootRules } from '../distributions/distribution.ts'
import { isMember, membersOf } from '../state/members.ts'
import type { Events } from './events.ts'

/** The boot calls since the start of the agent. */
export interface BootStats {
  readonly calls: Readonly<Record<BootResult['result'], number>>
  /** The total time that callers have waited. */
  readonly waitedMs: number
}

/** The rules for a distribution, and what the agent keeps of the calls. */
export interface AgentBootRules extends BootRules {
  readonly stats: () => BootStats
  /**
   * Returns the state without the new callers that no source lists. What the state says about them concerns an earlier incarnation, whose grace period may
   * be over.
   */
  withoutEarlierIncarnations(state: State | undefined): State | undefined
}

/** What {@link createBootRules} needs from the agent. */
export interface BootRuleOptions {
  readonly state: () => State | undefined
  readonly isPaused: () => boolean
  readonly emit: Events['emit']
  readonly now: () => number
}

// Anybody on the network can fail the handshake, and must not flood the log with it.
const STRANGER_EVENT_MS = 60_000

/** Creates the rules for a controller. Undefined if its config has no `boot`. */
export function createBootRules(config: Config, options: BootRuleOptions): AgentBootRules | undefined {
  const [topology] = Object.values(config.topologies)
  const beam = controllerOf(config)
  return topology === undefined || beam?.boot === undefined ? undefined : rulesFor(topology, beam, options)
}

function rulesFor(topology: TopologyConfig, origin: CookieOrigin, options: BootRuleOptions): AgentBootRules {
  const { state, isPaused, emit, now } = options
  const configured = topology.sources.flatMap(({ options: { basename } }) =>
    typeof basename === 'string' ? basename : [],
  )
  const stats = { calls: { joined: 0, refused: 0, failed: 0 }, waitedMs: 0 }
  const admitted = new Set<NodeName>()
  let lastStrangerEventAt = -Infinity

  const basenames = () => new Set([...configured, ...membersOf(state()).map(basenameOf)])

  const hasBasename = (node: NodeName) => [...basenames()].some((pattern) => matches(pattern, basenameOf(node)))

  function refusal(node: NodeName): RollcallError | undefined {
    if (isPaused()) return new RollcallError('paused', 'The controller is paused. Run rollcall resume.')
    if (whyNotDialable({ node }, topology) !== undefined)
      return new RollcallError('not_listed', "Its host is outside the topology's hosts.")
    const known = basenames()
    if (splitsByBasename(topology.sources) || hasBasename(node)) return undefined
    const others =
      known.size === 0 ? 'The sources have no basename and list no node.' : `They have ${listNames([...known])}.`
    return new RollcallError('not_listed', `No source has the basename ${basenameOf(node)}. ${others}`)
  }

  function onResult(outcome: BootResult): void {
    const { node, result, waitedMs } = outcome
    stats.calls[result]++
    stats.waitedMs += waitedMs
    if (outcome.result === 'joined') {
      const message = `${node} joined at boot in ${Math.round(waitedMs)} ms. Peers: ${outcome.peers}.`
      return emit({ type: 'boot_joined', node, message })
    }
    const { code, message } = describeError(outcome.error)
    emit({ type: `boot_${outcome.result}`, node, code, message: `${node} boots without having joined. ${message}` })
  }

  return {
    graceMs: topology.policy.grace,
    refusal,
    onResult,
    stats: () => stats,
    canDecide: (node) =>
      isPaused() || topology.sources.every(({ takesBasename }) => takesBasename) || hasBasename(node),
    mayDial: (node, host) => whyNotDialable({ node: nodeName(basenameOf(node), host) }, topology) === undefined,
    onAdmitted: (node) => void admitted.add(node),

    onStranger(error, address) {
      const { code, message } = describeError(withCookieOrigin(error, origin))
      // Port scans, health checks and the probe of `doctor` disconnect before the cookie is checked.
      if (code !== 'digest_wrong' && code !== 'tls_failed' && code !== 'tls_file') return
      stats.calls.refused++
      if (now() - lastStrangerEventAt < STRANGER_EVENT_MS) return
      lastStrangerEventAt = now()
      emit({ type: 'boot_refused', code, message: `A boot call from ${address} failed. ${message}` })
    },

    onUnlisted(node) {
      const message = `${node} joined at boot, and no source has listed it since. It stays connected. List it or stop it.`
      emit({ type: 'node_not_listed', node, message })
    },

    withoutEarlierIncarnations(before) {
      const stale = [...admitted].filter((node) => isMember(before, node))
      admitted.clear()
      if (before === undefined || stale.length === 0) return before
      const after = structuredClone(before)
      for (const each of Object.values(after.topologies)) {
        const isListed = (node: NodeName) => Object.values(each.sources).some(({ listed }) => listed.includes(node))
        forget(each, new Set(stale.filter((node) => !isListed(node))))
      }
      return after
    },
  }
}
