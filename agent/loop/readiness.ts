import { joinMessages } from '../../core/common/excerpt.ts'
import type { Config } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import { knownNodes, ownEntry } from '../../core/plan/state.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { AgentPlan, Dialler } from './dialler.ts'
import type { AgentEvent } from './events.ts'
import type { Mesh } from './connections.ts'

/** What the readiness check needs. */
export interface ReadinessOptions {
  topologies: Config['topologies']
  clock: Clock
  mesh: Pick<Mesh, 'links'>
  /** Whether this agent is no node, and connects all others to each other. @default false */
  isController?: boolean | undefined
  dialler: Pick<Dialler, 'failures'>
  emit: (event: AgentEvent) => void
}

/** Whether a node is in its mesh, so that a load balancer or Kubernetes can send it traffic. */
export interface Readiness {
  /** Updates the readiness from a new plan. Emits `formed` and `not_formed`. */
  note(plan: Plan): void
  /** Forgets which topologies were formed. Called when the node does not answer: it may have restarted and must connect again. */
  reset(): void
  /** When `not_formed` is due if nothing changes, in ms since the Unix epoch. Infinity if it is not due. */
  dueAt(): number
  /** Why the node is not ready, one sentence for each cause. Empty when the node is ready. */
  missing(plan: Plan): string[]
}

interface Formation {
  /** Since when the topology is not formed, in ms since the Unix epoch. */
  readonly unformedAt?: number | undefined
  readonly wasFormed: boolean
  /** Whether `not_formed` was emitted and the topology has not been formed since. */
  readonly isReported: boolean
}

// The wait before `not_formed`. The nodes of a mesh boot in less time, and Kubernetes reports a failed rollout only after 10 min.
const REPORT_AFTER_MS = 120_000
// A message quotes the errors of so many peers. Most peers fail for the same reason, and /v1/plan has every error.
const MAX_PEERS = 3

/** Creates the readiness check of one node. A topology that was formed once stays ready, unless its policy has `readiness: live`. */
export function createReadiness(options: ReadinessOptions): Readiness {
  const { topologies, clock, mesh, dialler, emit, isController = false } = options
  let formations = new Map<string, Formation>()
  let resetAt = clock.now()

  function reset(): void {
    formations = new Map()
    resetAt = clock.now()
  }

  function explain(topology: string, plan: Plan): string {
    const minPeers = topologies[topology]?.policy.minPeers
    return describeFormation(topology, {
      plan,
      links: mesh.links(),
      minPeers,
      isController,
      failures: dialler.failures(),
    })
  }

  function follow(topology: string, plan: Plan): Formation {
    const before = formations.get(topology) ?? { unformedAt: resetAt, wasFormed: false, isReported: false }
    const now = clock.now()
    if (plan.topologies[topology]?.formed) {
      const tookMs = now - (before.unformedAt ?? now)
      const what = isController ? 'its nodes are connected to each other' : 'this node is in its mesh'
      const message = `${topology} is formed, after ${tookMs} ms: ${what}`
      if (!before.wasFormed || before.isReported) emit({ type: 'formed', topology, message })
      return { wasFormed: true, isReported: false }
    }
    const { unformedAt = now, wasFormed, isReported } = before
    if (isReported || now - unformedAt < REPORT_AFTER_MS) return { unformedAt, wasFormed, isReported }
    const advice = wasFormed || isController ? '' : `. ${advise(topology, plan)}`
    const message = `${topology} has not been formed for 2 min: ${explain(topology, plan)}${advice}`
    emit({ type: 'not_formed', topology, message })
    return { unformedAt, wasFormed, isReported: true }
  }

  return {
    reset,

    note(plan) {
      // A node that leaves loses its peers on purpose. That is no reason for `not_formed`.
      if (plan.leave) reset()
      else for (const topology of Object.keys(topologies)) formations.set(topology, follow(topology, plan))
    },

    dueAt() {
      const waiting = [...formations.values()].filter(({ isReported }) => !isReported)
      return Math.min(...waiting.map(({ unformedAt = Infinity }) => unformedAt + REPORT_AFTER_MS))
    },

    missing(plan) {
      if (plan.leave) return ['this node has left its mesh, or is about to']
      return Object.entries(topologies).flatMap(([topology, { policy }]) => {
        const isFormed = plan.topologies[topology]?.formed === true
        // A node that serves should not stop because others have. A controller serves nobody, so it says what is.
        const isLatched = policy.readiness === 'latched' && !isController
        const isReady = isFormed || (isLatched && formations.get(topology)?.wasFormed === true)
        return isReady ? [] : [`${topology}: ${explain(topology, plan)}`]
      })
    },
  }
}

interface FormationState {
  plan: Plan & Pick<AgentPlan, 'groups'>
  links: ReadonlySet<NodeName>
  minPeers: number | undefined
  isController?: boolean | undefined
  /** The last dial error of each peer. Absent if the caller made no dials. */
  failures?: ReadonlyMap<NodeName, { message: string }>
}

/** Says why a topology is not formed: which sources have not answered, how many members are connected, and the first dial errors. */
export function describeFormation(
  topology: string,
  { plan, links, minPeers = 1, isController = false, failures }: FormationState,
): string {
  const sources = Object.entries(plan.topologies[topology]?.sources ?? {})
  const unanswered = sources.flatMap(([id, { outcome, staleSince, error }]) => {
    if (outcome === undefined) return [`${id} has not answered yet`]
    return outcome === 'failed' && staleSince === undefined ? [`${id} has never answered: ${error?.message}`] : []
  })
  // Where each node has one peer, the mesh has two nodes.
  const least = isController ? minPeers + 1 : minPeers
  const waiting = new Set(plan.hold.flatMap(({ node, reason }) => (reason === 'backoff' ? [node] : [])))

  function describeShortage(members: readonly NodeName[], prefix = ''): string[] {
    const connected = members.filter((node) => links.has(node)).length
    if (connected >= least) return []
    if (isController && members.length === 0) return ['the sources list no node']
    const failed = members.flatMap(
      (node) => failures?.get(node)?.message ?? (waiting.has(node) ? [`${node} waits for its next dial`] : []),
    )
    const more = failed.length > MAX_PEERS ? [`${failed.length - MAX_PEERS} more`] : []
    const other = isController ? '' : 'other '
    const count = `${prefix}${connected} of ${members.length} ${other}members are connected, expected at least ${least}`
    return [count, ...failed.slice(0, MAX_PEERS), ...more]
  }

  const { groups = [] } = plan
  const broken = groups.filter(({ formed }) => !formed)
  const shortages =
    groups.length > 1
      ? (broken.length > 0 ? broken : groups)
          .slice(0, MAX_PEERS)
          .flatMap(({ name, nodes }) => describeShortage(nodes, `in ${name}, `))
      : describeShortage(membersOf(topology, plan))
  const warnings = sources.flatMap(([, { notices = [] }]) => notices.filter(({ kind }) => kind === 'warning'))
  return joinMessages([...unanswered, ...shortages, ...warnings.map(({ message }) => message)])
}

function membersOf(topology: string, { state }: Plan): NodeName[] {
  const known = new Set(knownNodes(ownEntry(state.topologies, topology)))
  known.delete(state.self)
  return [...known]
}

/** Says what to change in the config if the node should be ready without peers. */
function advise(topology: string, plan: Plan): string {
  const alone = 'A node that may serve alone needs policy.minPeers: 0'
  const isLater = membersOf(topology, plan).some((node) => comesAfter(node, plan.state.self))
  return isLater ? `${alone}. Pods of a StatefulSet that wait for this one need podManagementPolicy: Parallel` : alone
}

/** Whether, judging by the names, both are pods of one StatefulSet and Kubernetes starts `node` only when `self` is ready. */
function comesAfter(node: NodeName, self: NodeName): boolean {
  const [, set, ordinal] = ORDINAL.exec(node) ?? []
  const [, ownSet, ownOrdinal] = ORDINAL.exec(self) ?? []
  return set !== undefined && set === ownSet && Number(ordinal) > Number(ownOrdinal)
}

// The name of the StatefulSet and the pod's number, in a name like app@web-0.web.default.svc.cluster.local.
const ORDINAL = /@(.+)-(\d+)(?:\.|$)/
