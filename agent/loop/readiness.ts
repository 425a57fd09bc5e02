// The history of `formed`. A snapshot says whether a topology is formed right now. This file remembers whether it ever was, so that readiness can
// latch, and emits `formed` and `not_formed`.
import { joinMessages } from '../../core/common/excerpt.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import { describeConnected } from '../state/formation.ts'
import { rosterOf } from '../state/peers.ts'
import type { Condition, Snapshot } from '../state/snapshot.ts'
import type { AgentEvent } from './events.ts'

/** Follows whether each topology is formed. */
export interface Readiness {
  /** Call it after each plan. Emits `formed` and `not_formed`. Returns when `not_formed` is due if nothing changes, in ms since the Unix epoch. */
  update(): number
  /** Forgets which topologies were formed. Called when the node does not respond: it may have restarted and must connect again. */
  reset(): void
  /** The topologies that have been formed since the last reset. */
  wasFormed(): ReadonlySet<string>
}

/** What {@link createReadiness} needs. */
export interface ReadinessOptions {
  snapshot: () => Snapshot
  clock: Clock
  emit: (event: AgentEvent) => void
}

interface Formation {
  /** Since when the topology is not formed, in ms since the Unix epoch. */
  readonly unformedAt?: number | undefined
  readonly wasFormed: boolean
  /** Whether `not_formed` was emitted and the topology has not been formed since. */
  readonly isReported: boolean
}

// The wait before `not_formed`. The nodes of a cluster boot in less time, and Kubernetes reports a failed rollout only after 10 min.
const REPORT_AFTER_MS = 120_000

/** Creates the history of one agent. */
export function createReadiness({ snapshot, clock, emit }: ReadinessOptions): Readiness {
  let formations = new Map<string, Formation>()
  let resetAt = clock.now()

  function reset(): void {
    formations = new Map()
    resetAt = clock.now()
  }

  function nextFormation(topology: string, formed: Condition, current: Snapshot): Formation {
    const { at: now, role } = current
    const before = formations.get(topology) ?? { unformedAt: resetAt, wasFormed: false, isReported: false }
    const { unformedAt = now, wasFormed, isReported } = before
    if (formed.status === 'true') {
      if (!wasFormed || isReported) {
        const connected = describeConnected(rosterOf(topology, current), role)
        emit({ type: 'formed', topology, message: `${topology} is formed, after ${now - unformedAt} ms: ${connected}` })
      }
      return { wasFormed: true, isReported: false }
    }
    if (isReported || now - unformedAt < REPORT_AFTER_MS) return { unformedAt, wasFormed, isReported }
    const advice = wasFormed || role.answersForAll ? [] : [advise(topology, current)]
    const message = `${topology} has not been formed for 2 min: ${joinMessages([formed.message, ...advice])}`
    emit({ type: 'not_formed', topology, message })
    return { unformedAt, wasFormed, isReported: true }
  }

  return {
    reset,
    wasFormed: () => new Set([...formations].flatMap(([topology, { wasFormed }]) => (wasFormed ? topology : []))),

    update() {
      const current = snapshot()
      // A node that is leaving loses its peers on purpose. That is not a reason for `not_formed`.
      if (current.plan?.leave) reset()
      else
        for (const [topology, formed] of current.formed)
          formations.set(topology, nextFormation(topology, formed, current))
      const waiting = [...formations.values()].filter(({ isReported }) => !isReported)
      return Math.min(...waiting.map(({ unformedAt = Infinity }) => unformedAt + REPORT_AFTER_MS))
    },
  }
}

/** Says what to change in the config if the node should be ready without peers. */
function advise(topology: string, current: Snapshot): string {
  const alone = 'A node that may serve alone needs policy.minPeers: 0.'
  const isLater = rosterOf(topology, current).peers.some(({ node }) => comesAfter(node, current.self))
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
