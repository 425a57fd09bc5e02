// Readiness, for /readyz and `rollcall once`. `plan()` says whether a topology is formed right now. This file adds the history: by default readiness
// latches, so that a node that is serving does not stop because its peers have.
import { joinMessages } from '../../core/common/excerpt.ts'
import type { Config } from '../../core/config/config.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Dialler } from './dialler.ts'
import type { AgentEvent } from './events.ts'
import { describeConnected, membersOf, whyNotFormed } from '../state/formation.ts'
import { peersIn, peersOf } from '../state/peers.ts'
import type { ConnectionTracker } from './connections.ts'

/** What the readiness check needs. */
export interface ReadinessOptions {
  topologies: Config['topologies']
  clock: Clock
  connections: Pick<ConnectionTracker, 'links'>
  /** Whether this agent is a controller: it is not a node, and connects all nodes to each other. @default false */
  isController?: boolean | undefined
  dialler: Pick<Dialler, 'failures' | 'withDisputes'>
  emit: (event: AgentEvent) => void
}

/** Whether a node has joined its cluster, so that a load balancer or Kubernetes can send it traffic. */
export interface Readiness {
  /** Updates the readiness from a new plan. Emits `formed` and `not_formed`. */
  update(plan: Plan): void
  /** Forgets which topologies were formed. Called when the node does not respond: it may have restarted and must connect again. */
  reset(): void
  /** When `not_formed` is due if nothing changes, in ms since the Unix epoch. Infinity if it is not due. */
  dueAt(): number
  /** Why the node is not ready. Empty when it is. */
  causes(plan: Plan): NotReadyCause[]
}

/** One reason why a node is not ready. It has a `topology` if that topology is not formed. */
export interface NotReadyCause {
  readonly topology?: string
  readonly message: string
}

interface Formation {
  /** Since when the topology is not formed, in ms since the Unix epoch. */
  readonly unformedAt?: number | undefined
  readonly wasFormed: boolean
  /** Whether `not_formed` was emitted and the topology has not been formed since. */
  readonly isReported: boolean
}

/** Why a node is not ready before the first plan. */
export const STILL_LISTING = 'The agent has not listed the connections yet.'

// The wait before `not_formed`. The nodes of a cluster boot in less time, and Kubernetes reports a failed rollout only after 10 min.
const REPORT_AFTER_MS = 120_000

/** Creates the readiness check of one node. A topology that was formed once stays ready, unless its policy has `readiness: live`. */
export function createReadiness(options: ReadinessOptions): Readiness {
  const { topologies, clock, connections, dialler, emit, isController = false } = options
  let formations = new Map<string, Formation>()
  let resetAt = clock.now()

  function reset(): void {
    formations = new Map()
    resetAt = clock.now()
  }

  function explain(topology: string, plan: Plan): string {
    const minPeers = topologies[topology]?.policy.minPeers
    return whyNotFormed(topology, {
      plan,
      links: connections.links(),
      minPeers,
      isController,
      failures: dialler.failures(),
    })
  }

  function reportFormed(topology: string, plan: Plan, tookMs: number): void {
    const peers = peersIn(topology, peersOf(dialler.withDisputes(plan), connections.links()))
    const message = `${topology} is formed, after ${tookMs} ms: ${describeConnected(peers, isController)}`
    emit({ type: 'formed', topology, message })
  }

  function nextFormation(topology: string, plan: Plan): Formation {
    const before = formations.get(topology) ?? { unformedAt: resetAt, wasFormed: false, isReported: false }
    const now = clock.now()
    if (plan.topologies[topology]?.formed) {
      if (!before.wasFormed || before.isReported) reportFormed(topology, plan, now - (before.unformedAt ?? now))
      return { wasFormed: true, isReported: false }
    }
    const { unformedAt = now, wasFormed, isReported } = before
    if (isReported || now - unformedAt < REPORT_AFTER_MS) return { unformedAt, wasFormed, isReported }
    const advice = wasFormed || isController ? [] : [advise(topology, plan)]
    const message = `${topology} has not been formed for 2 min: ${joinMessages([explain(topology, plan), ...advice])}`
    emit({ type: 'not_formed', topology, message })
    return { unformedAt, wasFormed, isReported: true }
  }

  return {
    reset,

    update(plan) {
      // A node that is leaving loses its peers on purpose. That is not a reason for `not_formed`.
      if (plan.leave) reset()
      else for (const topology of Object.keys(topologies)) formations.set(topology, nextFormation(topology, plan))
    },

    dueAt() {
      const waiting = [...formations.values()].filter(({ isReported }) => !isReported)
      return Math.min(...waiting.map(({ unformedAt = Infinity }) => unformedAt + REPORT_AFTER_MS))
    },

    causes(plan) {
      if (plan.leave) return [{ message: 'This node has left its cluster, or is about to.' }]
      return Object.entries(topologies).flatMap(([topology, { policy }]) => {
        const isFormed = plan.topologies[topology]?.formed === true
        // A controller serves no traffic, so it always reports the current state.
        const isLatched = policy.readiness === 'latched' && !isController
        const isReady = isFormed || (isLatched && formations.get(topology)?.wasFormed === true)
        return isReady ? [] : [{ topology, message: explain(topology, plan) }]
      })
    },
  }
}

/** Says what to change in the config if the node should be ready without peers. */
function advise(topology: string, plan: Plan): string {
  const alone = 'A node that may serve alone needs policy.minPeers: 0.'
  const isLater = membersOf(topology, plan).some((node) => comesAfter(node, plan.state.self))
  return isLater ? `${alone} Pods of a StatefulSet that wait for this one need podManagementPolicy: Parallel.` : alone
}

/** Whether, judging by the names, both are pods of one StatefulSet and Kubernetes starts `node` only when `self` is ready. */
function comesAfter(node: NodeName, self: NodeName): boolean {
  const [other, own] = [podOf(node), podOf(self)]
  return other !== undefined && other.statefulSet === own?.statefulSet && other.ordinal > own.ordinal
}

/** Reads a name such as app@web-0.web.default.svc.cluster.local. Undefined if it does not belong to a pod of a StatefulSet. */
function podOf(node: NodeName): { statefulSet: string; ordinal: number } | undefined {
  const [hostname = '', ...domain] = hostOf(node).split('.')
  // Virtual machines are numbered too, and a name made from an address (ip-10-0-0-5, 10-0-0-5) also ends with a number.
  const isPod = domain.includes('svc') || process.env.KUBERNETES_SERVICE_HOST !== undefined
  if (!isPod || /(^|-)\d+-\d+-\d+-\d+$/.test(hostname)) return undefined
  const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(hostname) ?? []
  return statefulSet === undefined ? undefined : { statefulSet, ordinal: Number(ordinal) }
}
