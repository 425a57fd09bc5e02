// The mesh survey, behind /v1/mesh, `status --mesh` and the page. An agent sees only its own node's connections, so the survey asks every member for
// its list and compares the lists. It is for diagnosis only: no plan depends on it.
import { AnyCodeError, describeError, RollcallError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { DialFailure } from '../state/agent-plan.ts'
import type { GroupOf, UnnamedAddress } from '../state/facts.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { Driver } from '../distributions/driver.ts'
import type { PeerLinks } from '../distributions/erlang/peer-links.ts'

/** The connections between all members, as the members themselves list them. */
export interface MeshReport {
  /** When the members were asked, in ms since the Unix epoch. */
  readonly at: number
  /** The node whose agent asked them. */
  readonly by: NodeName
  /** How many pairs of members are not connected, although they share a topology. */
  readonly missingConnections: number
  /** All expected members, sorted by name. */
  readonly nodes: readonly NodeReport[]
  /** At a controller: listed addresses at which it could name no node. Absent if there are none. */
  readonly unnamed?: readonly UnnamedAddress[]
}

/** The members that a node is not connected to, or why the node did not list its connections. `group` is set if a controller has several. */
export type NodeReport = { readonly node: NodeName; readonly group?: string } & (
  | { readonly missing: readonly NodeName[] }
  | {
      readonly error: Readonly<ErrorInfo>
      /** Why the last dial of this node failed, if it is not connected. */
      readonly lastError?: DialFailure
    }
)

/** What a survey needs from the agent. */
export interface SurveyOptions {
  driver: Driver
  /** The groups of a controller. */
  groupOf?: GroupOf | undefined
  /** The topologies whose members are all connected to each other. */
  topologies: () => readonly string[]
  clock: Clock
  signal: AbortSignal
  log: Log
  snapshot: () => Snapshot
}

/** Asks the members for their connections, over this node's existing connections. It opens none. */
export interface Survey {
  /**
   * Returns a report that is at most a minute old, or 10 s if it shows a fault, and that is newer than the last change of a member. `fresh`
   * bypasses that cache. Concurrent callers share one report. Rejects with `survey_unsupported`, without a current plan, or if the node has left or
   * does not respond.
   */
  report(options?: { fresh?: boolean }): Promise<MeshReport>
  /** The last report. Undefined if there is none. */
  last(): MeshReport | undefined
  /**
   * The missing connections in the last report, for the metrics. 0 if another agent makes the reports: of all connected members, the one whose
   * name sorts first.
   */
  missingConnections(): number
  /**
   * Makes a report each minute, and every 10 s while connections are missing, if this agent is the one that does.
   * Resolves when the agent stops.
   */
  run(): Promise<void>
}

// A report costs one call for each member, so one agent makes one a minute while nothing is missing.
const MAX_AGE_MS = 60_000
// Someone who is watching a fault wants to see it clear, and a cluster that is starting has many.
const MAX_FAULT_AGE_MS = 10_000
// A healthy node responds within milliseconds. A node that hangs must not delay the others for long.
const RESPONSE_TIMEOUT_MS = 3_000
const TIMEOUT_MS = 10_000

/** Creates the survey of one agent. It asks no node before `report` or `run`. */
export function createSurvey(options: SurveyOptions): Survey {
  const { driver, groupOf, topologies, clock, signal, log, snapshot } = options
  const { self } = driver
  let last: MeshReport | undefined
  let lastFingerprint = ''
  let running: Promise<MeshReport> | undefined

  /** The sets of nodes that should all be connected to each other. */
  function meshesOf({ expected }: Snapshot): ReadonlySet<NodeName>[] {
    const meshes = topologies().flatMap((topology) => expected.get(topology) ?? [])
    if (groupOf === undefined) return meshes
    return meshes.flatMap((mesh) => Array.from(Map.groupBy(mesh, groupOf).values(), (nodes) => new Set(nodes)))
  }

  async function collect(current: Snapshot, childSignal: AbortSignal): Promise<MeshReport> {
    if (driver.linksOf === undefined) {
      const message = 'This distribution cannot ask other nodes for their connections.'
      throw new RollcallError('survey_unsupported', message)
    }
    if (topologies().length === 0) {
      const message = 'No topology has mesh: full. Missing connections are reported only for a full mesh.'
      throw new RollcallError('survey_unsupported', message)
    }
    if (current.plan === undefined) {
      throw new RollcallError('no_plan_yet', 'The agent has no plan yet, so it does not know the members.')
    }
    if (current.connections.status === 'true' && current.error !== undefined) {
      throw new AnyCodeError(
        current.error.code,
        `Planning fails, so the agent does not know the members. ${current.error.message}`,
      )
    }
    if (current.plan.leave)
      throw new RollcallError('leaving', 'This node is out of the cluster, so it cannot ask the members.')
    const meshes = meshesOf(current)
    const peers = [...new Set(meshes.flatMap((members) => [...members]))]
    const responses = await driver.linksOf(peers, { timeoutMs: RESPONSE_TIMEOUT_MS, signal: childSignal })
    const views = new Map<NodeName, PeerLinks>(peers.map((node, index) => [node, responses[index] ?? []]))
    const { missingConnections, nodes: rows } = compare(meshes, views)
    const nodes = rows.map((row) => {
      const lastError = 'error' in row ? current.members.get(row.node)?.lastError : undefined
      return lastError === undefined ? row : { ...row, lastError }
    })
    const isGrouped = groupOf !== undefined && meshes.length > 1
    return {
      at: current.at,
      by: self,
      missingConnections,
      nodes: isGrouped ? nodes.map((row) => ({ ...row, group: groupOf(row.node) })) : nodes,
      ...(current.unnamed.length > 0 && { unnamed: current.unnamed }),
    }
  }

  async function refresh(current: Snapshot): Promise<MeshReport> {
    const deadline = { ms: TIMEOUT_MS, signal, clock, expected: 'the members to list their connections' }
    try {
      last = await withDeadline((childSignal) => collect(current, childSignal), deadline)
      lastFingerprint = fingerprintOf(current)
      return last
    } finally {
      running = undefined
    }
  }

  async function report({ fresh = false } = {}): Promise<MeshReport> {
    const current = snapshot()
    const isFresh =
      last !== undefined && clock.now() - last.at < (isFullyConnected(last) ? MAX_AGE_MS : MAX_FAULT_AGE_MS)
    if (last !== undefined && isFresh && !fresh && lastFingerprint === fingerprintOf(current)) return last
    running ??= refresh(current)
    return await running
  }

  /** Whether this agent makes the reports. If every agent did, a mesh of 150 nodes would make 22,500 calls a minute. */
  function isCollector(): boolean {
    const current = snapshot()
    if (current.plan === undefined || driver.linksOf === undefined || topologies().length === 0) return false
    if (current.role.answersForAll) return true
    return meshesOf(current).every((mesh) => [...mesh].every((node) => node >= self || !current.links.has(node)))
  }

  return {
    report,
    last: () => last,
    missingConnections: () => (isCollector() ? (last?.missingConnections ?? 0) : 0),

    async run() {
      for (let waitedMs = MAX_FAULT_AGE_MS; !signal.aborted; waitedMs += MAX_FAULT_AGE_MS) {
        await clock.sleep(MAX_FAULT_AGE_MS, signal)
        const hasFault = (last?.missingConnections ?? 0) > 0
        const isDue = hasFault || waitedMs % MAX_AGE_MS === 0
        if (signal.aborted || !isDue || !isCollector()) continue
        try {
          await report()
        } catch (error) {
          log.debug(describeError(error), 'mesh survey failed')
        }
      }
    },
  }
}

/** Whether there is an expected member, every one responded, and each is connected to all that it should be connected to. */
export function isFullyConnected({ nodes, unnamed = [], missingConnections }: MeshReport): boolean {
  return nodes.length > 0 && unnamed.length === 0 && missingConnections === 0 && nodes.every((row) => 'missing' in row)
}

/** Identifies what the agent itself knows of the members. A report from before a change would contradict its other reports. */
function fingerprintOf({ error, plan, members, unnamed }: Snapshot): string {
  const states = Array.from(members.values(), ({ node, isExpected, connected, lastError }) => [
    node,
    isExpected,
    connected.status,
    lastError?.code,
  ])
  return JSON.stringify([error?.code, plan?.leave, states, unnamed])
}

/** Compares the connections that the members list with those that they should have. */
function compare(
  meshes: readonly ReadonlySet<NodeName>[],
  views: ReadonlyMap<NodeName, PeerLinks>,
): Pick<MeshReport, 'missingConnections' | 'nodes'> {
  const missing = new Map<NodeName, Set<NodeName>>()
  for (const members of meshes) {
    for (const node of members) {
      const view = views.get(node)
      if (view === undefined || 'code' in view) continue
      const seen = new Set(view)
      const unseen = missing.get(node) ?? new Set()
      for (const other of members) if (other !== node && !seen.has(other)) unseen.add(other)
      missing.set(node, unseen)
    }
  }
  const nodes = [...new Set(meshes.flatMap((members) => [...members]))].toSorted().map((node): NodeReport => {
    const view = views.get(node) ?? []
    return 'code' in view ? { node, error: view } : { node, missing: [...(missing.get(node) ?? [])].toSorted() }
  })
  return { missingConnections: countMissing(nodes), nodes }
}

/** Counts the pairs without a connection. A pair counts once, although both of its nodes may miss each other. */
export function countMissing(nodes: readonly NodeReport[]): number {
  const missing = new Map(nodes.map((row) => [row.node, new Set('missing' in row ? row.missing : [])]))
  const pairs = [...missing].map(
    ([node, others]) => [...others].filter((other) => node < other || !missing.get(other)?.has(node)).length,
  )
  return pairs.reduce((sum, count) => sum + count, 0)
}
