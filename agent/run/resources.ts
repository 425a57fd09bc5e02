import { type Config, controllerOf, type SourceConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { plan } from '../../core/plan/plan.ts'
import type { State } from '../../core/plan/state.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'
import type { Source } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { type Apart, createApart } from '../loop/pair-partition.ts'
import { createDeparture, type Departure } from '../loop/leave.ts'
import { type AgentPlan, createDialler, type Dialler } from '../loop/dialler.ts'
import type { Distribution } from '../distributions/distribution.ts'
import { fullMeshes, openDistribution } from '../distributions/open.ts'
import type { Events } from '../loop/events.ts'
import { createMesh, type Mesh } from '../loop/connections.ts'
import type { ExportOptions } from '../status/metrics.ts'
import { createReadiness, type Readiness } from '../loop/readiness.ts'
import { findSelf, ownNode } from '../config/node-name.ts'
import type { StateWriter } from '../loop/state-file.ts'
import { createSurvey, type Survey } from '../loop/survey.ts'
import { type OpenSource, openSource } from '../plugins/open.ts'
import { configuredGroups, type GroupOf } from '../loop/groups.ts'

/** What a program or a test can replace in an agent. */
export interface AgentSeams {
  /** Receives the log lines. @default a log on stderr, at the level of the config */
  log?: Log
  /** Lists, makes and cuts the connections. @default the distribution in the config */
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

/** What a host inside this package can replace too: how a controller opens its connections. It is not part of the public API. */
export type HostSeams = AgentSeams & SocketSeam

/** The parts of a running agent. */
export interface AgentResources {
  /** The log of all parts. It also delivers their events. */
  readonly log: Log
  readonly distribution: Distribution
  /** Undefined unless the agent is a controller. */
  readonly groupOf: GroupOf | undefined
  readonly mesh: Mesh
  readonly dialler: Dialler
  readonly departure: Departure
  readonly apart: Apart
  readonly readiness: Readiness
  readonly survey: Survey
  readonly sources: readonly OpenSource[]
  /** The state of an earlier run. Undefined without a state file. */
  readonly state: State | undefined
  readonly writer: StateWriter | undefined
}

/** What the parts need from the agent. */
export interface ResourceOptions {
  signal: AbortSignal
  events: Events
  wake: () => void
  /** Whether a source lists the node, or listed it before. */
  isMember: (node: NodeName) => boolean
  /** The last plan. */
  plan: () => AgentPlan | undefined
}

/** Opens the sources, the state file and the distribution. The distribution is last: if a step before it fails, nothing must be closed. */
export async function openResources(
  config: Config,
  seams: HostSeams,
  options: ResourceOptions,
): Promise<AgentResources> {
  const { clock = systemClock, loadSource: load, openSocket } = seams
  const { signal, events, wake, isMember, plan } = options
  const log = events.logFor()
  for (const { message, ...fields } of config.warnings ?? []) log.warn(fields, message)
  const self = config.node ?? seams.distribution?.self ?? findSelf(config, process.env)
  if (self === undefined) {
    const message =
      '[config] node: expected the name of this node here, in ROLLCALL_NODE or in RELEASE_NODE, got nothing'
    throw new RollcallError('config', message)
  }
  const { emit } = events
  let opened: Distribution | undefined
  // A source asks for the address only when it is queried, and the distribution is open by then.
  const address = () => opened?.address
  const file = config.agent.state
  // Import it only if there is a state file: it needs node:fs/promises, which costs each agent 1 MB of memory.
  const stateFile = file === undefined ? undefined : { file, ...(await import('../loop/state-file.ts')) }
  const left = await stateFile?.readState(stateFile.file, log)
  const beam = controllerOf(config)
  const creationOf = (node: NodeName) => opened?.creationOf?.(node)
  const controller =
    beam &&
    (await import('./controller-parts.ts')).openControllerParts(config, {
      beam,
      self,
      log,
      state: left,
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
  const distribution = seams.distribution ?? (await openDistribution(config, { self, log, ...controller?.seams }))
  opened = distribution
  const groupByName = configuredGroups(config)
  const groupOf = distribution.isController
    ? (node: NodeName) => {
        const cookie = distribution.cookieLabelOf?.(node)
        return cookie === undefined ? groupByName(node) : `${groupByName(node)} (${cookie})`
      }
    : undefined
  // A node can be in several topologies. The plan gives up a dial after the shortest of their timeouts, so no dial may take longer.
  const dialTimeoutMs = Math.min(...topologies.map(([, { policy }]) => policy.dialTimeout))
  const mesh = createMesh({ distribution, clock, signal, emit, isMember })
  const apart = createApart({ self: distribution.self, pairs: distribution.pairs, clock, signal, emit, wake })
  const dialler = createDialler({
    distribution,
    clock,
    signal,
    dialTimeoutMs,
    emit,
    causeOf: apart.causeOf,
    wake,
  })
  return {
    log,
    distribution,
    groupOf,
    mesh,
    dialler,
    apart,
    departure: createDeparture({ distribution, sources, mesh, dialler, clock, signal, log, wake }),
    readiness: createReadiness({
      topologies: config.topologies,
      clock,
      mesh,
      isController: distribution.isController,
      dialler,
      emit,
    }),
    survey: createSurvey({
      distribution,
      groupOf,
      topologies: fullMeshes(config.topologies),
      clock,
      signal,
      log,
      plan,
      links: mesh.links,
    }),
    sources,
    state:
      left && stateFile?.ageState(stateFile.withoutDials(left), { now: clock.now(), topologies: config.topologies }),
    writer: stateFile?.createStateWriter(stateFile.file, { signal, clock, log }),
  }
}
