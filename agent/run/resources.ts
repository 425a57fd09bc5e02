// Opens and closes everything that an agent needs at run time, and wires the parts of the loop to each other. The other files in this directory
// serve agent.ts too: discover.ts runs a round on demand, and view.ts is what the servers read.
import { type Config, controllerOf, type SourceConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { plan } from '../../core/plan/plan.ts'
import type { State } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'
import type { Source } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { createPairPartition } from '../loop/pair-partition.ts'
import { createGracefulLeave } from '../loop/leave.ts'
import { createDialler } from '../loop/dialler.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { StatusView } from '../status/view.ts'
import type { Distribution } from '../distributions/distribution.ts'
import { driverOf } from '../distributions/adapter.ts'
import type { ClusterDriver, Driver } from '../distributions/driver.ts'
import { fullMeshes, openDriver } from '../distributions/open.ts'
import type { Role } from '../state/role.ts'
import { createSelfRemoval } from '../loop/self-removal.ts'
import type { Events } from '../loop/events.ts'
import { createConnectionTracker } from '../loop/connections.ts'
import type { ExportOptions } from '../status/public-view.ts'
import { createReadiness } from '../loop/readiness.ts'
import { findSelf, ownNode } from '../config/node-name.ts'
import type { LoopParts, NodeParts } from '../loop/reconciler.ts'
import { createSurvey, type Survey } from '../loop/survey.ts'
import { type OpenSource, openSource } from '../plugins/open.ts'
import { addressesIn } from '../state/members.ts'
import { configuredGroups } from '../state/groups.ts'
import type { GroupOf } from '../state/facts.ts'

/** What a program or a test can replace in an agent. */
export interface AgentSeams {
  /** Receives the log lines. @default a log on stderr, at the level of the config */
  log?: Log
  /** Lists, opens and closes the node's connections. @default the distribution in the config */
  distribution?: Distribution
  /** Loads the code of a configured source. @default the built-in source of that kind */
  loadSource?: (source: SourceConfig) => Promise<Source<unknown>>
  /** @default the system's clock */
  clock?: Clock
  /** Decides what to connect and disconnect. @default `plan` of `rollcall/core` */
  plan?: typeof plan
  /** Sends the metrics somewhere until the signal aborts. @default nothing */
  exportMetrics?: (options: ExportOptions) => Promise<void>
}

/** What a host inside this package can replace too. It is not part of the public API. */
export interface HostSeams extends AgentSeams, SocketSeam {
  /** @default that of the distribution */
  driver?: Driver
  /** As `exportMetrics`, with the whole view. @default nothing */
  exportView?: (view: StatusView, options: Omit<ExportOptions, 'view'>) => Promise<void>
}

/** The parts of a running agent. */
export interface AgentResources extends LoopParts {
  /** The log of all parts. It also delivers their events. */
  readonly log: Log
  readonly survey: Survey
  /** Undefined unless the agent is a controller. */
  readonly groupOf: GroupOf | undefined
  readonly sources: readonly OpenSource[]
  /** The state of an earlier run. Undefined without a state file. */
  readonly state: State | undefined
}

/** What the parts need from the agent. */
export interface ResourceOptions {
  role: Role
  signal: AbortSignal
  events: Events
  wake: () => void
  /** Whether a source lists the node, or listed it before. */
  isMember: (node: NodeName) => boolean
  /** The last plan. */
  plan: () => Plan | undefined
  snapshot: () => Snapshot
}

const CLOSE_TIMEOUT_MS = 5_000

/** Opens the state file, the sources and the driver. The driver comes last, so nothing needs closing if an earlier step fails. */
export async function openResources(
  config: Config,
  seams: HostSeams,
  options: ResourceOptions,
): Promise<AgentResources> {
  const { clock = systemClock, loadSource: load, openSocket } = seams
  const { role, signal, events, wake, isMember, plan, snapshot } = options
  const log = events.logFor()
  for (const { message, ...fields } of config.warnings ?? []) log.warn(fields, message)
  const self = config.node ?? seams.distribution?.self ?? findSelf(config, process.env)
  if (self === undefined) {
    const message = 'node: the name of this node is missing. Set it in the config, in ROLLCALL_NODE or in RELEASE_NODE.'
    throw new RollcallError('config', message)
  }
  const { emit } = events
  let opened: Driver | undefined
  // A source asks for the address only when it is queried, and the driver is open by then.
  const address = () => (opened?.kind === 'node' ? opened.address() : undefined)
  const file = config.agent.state
  // Import it only if there is a state file: it needs node:fs/promises, which costs each agent 1 MB of memory.
  const stateFile = file === undefined ? undefined : { file, ...(await import('../loop/state-file.ts')) }
  const saved = await stateFile?.readState(stateFile.file, log)
  const beam = controllerOf(config)
  const creationOf = (node: NodeName) => (opened?.kind === 'cluster' ? opened.creationOf(node) : undefined)
  const controller =
    beam &&
    (await import('./controller-parts.ts')).openControllerParts(config, {
      beam,
      self,
      log,
      state: saved,
      creationOf,
      isKnown: isMember,
      openSocket,
    })
  const open = controller?.openSource ?? openSource
  const topologies = Object.entries(config.topologies)
  const opening = topologies.flatMap(([topology, { sources, intervalMs, followsTtl }]) =>
    sources.map((source) =>
      open(source, {
        topology,
        intervalMs,
        followsTtl,
        self: ownNode(config, self),
        address,
        clock,
        log: events.logFor({ topology }),
        ...(load && { load }),
      }),
    ),
  )
  const sources = await Promise.all(opening)
  const addressOf = (node: NodeName) => addressesIn(plan()?.state ?? saved).get(node)
  const driver =
    seams.driver ??
    (seams.distribution && driverOf(seams.distribution, role)) ??
    (await openDriver(config, { self, log, addressOf, ...controller?.seams }))
  opened = driver
  const groupOf = driver.kind === 'cluster' ? groupsOf(config, driver) : undefined
  // A node can be in several topologies. The plan gives up a dial after the shortest of their timeouts, so no dial may take longer.
  const dialTimeoutMs = Math.min(...topologies.map(([, { policy }]) => policy.dialTimeout))
  const shared = { role, clock, signal, emit, isMember, wake }
  const connections = createConnectionTracker({ ...shared, driver })
  const causeOf = (peer: NodeName) => node?.pairPartition.causeOf(peer)
  const dialler = createDialler({ ...shared, driver, dialTimeoutMs, causeOf })
  let node: NodeParts | undefined
  if (driver.kind === 'node') {
    const selfRemoval = createSelfRemoval({ ...shared, driver, connections })
    node = {
      driver,
      selfRemoval,
      gracefulLeave: createGracefulLeave({ ...shared, driver, sources, selfRemoval, dialler, log }),
      pairPartition: createPairPartition({ ...shared, self: driver.self, pairs: driver.pairs }),
    }
  }
  return {
    log,
    driver,
    node,
    groupOf,
    connections,
    dialler,
    readiness: createReadiness({ snapshot, clock, emit }),
    survey: createSurvey({ driver, groupOf, topologies: fullMeshes(config.topologies), clock, signal, log, snapshot }),
    sources,
    state:
      saved && stateFile?.ageState(stateFile.withoutDials(saved), { now: clock.now(), topologies: config.topologies }),
    writer: stateFile?.createStateWriter(stateFile.file, { signal, clock, log }),
  }
}

/** A controller's groups follow from its config and, during a rotation, from the cookies. */
function groupsOf(config: Config, driver: ClusterDriver): GroupOf {
  const groupByName = configuredGroups(config)
  return (node) => {
    const cookie = driver.cookieLabelOf(node)
    return cookie === undefined ? groupByName(node) : `${groupByName(node)} (${cookie})`
  }
}

/** Writes the last state and closes the driver. A driver that fails or hangs is logged, and does not keep the agent from stopping. */
export async function closeResources(
  { driver, writer }: AgentResources,
  { clock, log }: { clock: Clock; log: Log },
): Promise<void> {
  await writer?.flush()
  try {
    await withDeadline(() => driver.close(), {
      ms: CLOSE_TIMEOUT_MS,
      clock,
      expected: 'the distribution to close',
    })
  } catch (err) {
    log.warn({ err }, 'failed to close the distribution')
  }
}
