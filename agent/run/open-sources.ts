// Opens the sources of a config: all at the start of an agent, and the changed ones at a reload. None is queried here.
import { isDeepStrictEqual } from 'node:util'
import { type Config, controllerOf } from '../../core/config/config.ts'
import type { HealthReport } from '../../core/health/report.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'
import type { Clock } from '../../runtime/clock.ts'
import { VERSION } from '../../runtime/version.ts'
import { ownNode } from '../config/node-name.ts'
import { requireNodes } from '../config/require-nodes.ts'
import type { Cookies } from '../controller/cookies.ts'
import type { ClusterDriver, Driver, NodeDriver } from '../distributions/driver.ts'
import { fingerprintOf } from '../plugins/fingerprint.ts'
import { allOrNone, type OpenSource, type OpenSourceOptions, openSource } from '../plugins/open.ts'
import { healthReportOf } from '../state/health-report.ts'
import { isMember } from '../state/members.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { AgentState } from '../state/state.ts'
import type { ControllerParts } from './controller-parts.ts'
import type { Events } from './events.ts'

/** The sources of one config and, at a controller, what they share with the driver. */
export interface ConfiguredSources {
  readonly sources: readonly OpenSource[]
  readonly controller: ControllerParts | undefined
}

interface SourcesOptions extends SocketSeam {
  readonly self: NodeName
  readonly state: Readonly<AgentState>
  readonly snapshot: () => Snapshot
  /** The config in force. A source outlives the one that it was opened with. */
  readonly currentConfig: () => Config
  readonly clock: Clock
  readonly events: Events
  readonly load: OpenSourceOptions['load']
  /** A source needs the driver only when it is queried, and the driver is open by then. */
  readonly driver: () => Driver | undefined
  /** What the sources have listed so far. */
  readonly planState: State | undefined
  /** Those of a controller that is already running. */
  readonly cookies: Cookies | undefined
  /** Whether the config is from a file. A program's config may have options that cannot be copied or compared. */
  readonly canReload: boolean
  /** The open sources to use again if they are unchanged. @default none */
  readonly reusable?: readonly OpenSource[]
}

/** Throws `config` if a source cannot be loaded, or refuses its options. It then closes those that it has opened. */
export async function openSources(config: Config, options: SourcesOptions): Promise<ConfiguredSources> {
  const { self, state, snapshot, clock, events, load, driver, planState, cookies, openSocket } = options
  const { canReload, reusable = [] } = options
  requireNodes(config.topologies)

  function reportOn(topology: string): HealthReport | undefined {
    const counts = healthReportOf(topology, { snapshot: snapshot(), state, config: options.currentConfig() })
    return counts && { version: VERSION, ...counts }
  }

  const beam = controllerOf(config)
  const controller =
    beam &&
    (await import('./controller-parts.ts')).openControllerParts(config, {
      beam,
      self,
      cookies,
      log: events.logFor(),
      state: planState,
      creationOf: (node) => ofCluster(driver())?.creationOf(node),
      relayScan: async (host, isWanted) => await ofCluster(driver())?.relayScan(host, isWanted),
      isKnown: (node) => isMember(state.planState, node),
      openSocket,
    })
  const open = controller?.openSource ?? openSource
  const entries = Object.entries(config.topologies).flatMap(([topology, settings]) =>
    settings.sources.map((source) => {
      const fingerprint = canReload ? fingerprintOf(source, settings, config) : undefined
      return { topology, settings, source, fingerprint }
    }),
  )
  const sources = entries.map(async ({ topology, settings, source, fingerprint }) => {
    const previous = reusable.find((each) => each.topology === topology && each.id === source.id)
    if (previous !== undefined && isDeepStrictEqual(previous.fingerprint, fingerprint)) return previous
    const opened = await open(source, {
      topology,
      intervalMs: settings.intervalMs,
      followsTtl: settings.followsTtl,
      self: ownNode(config, self),
      address: () => ofNode(driver())?.address,
      incarnation: () => askIncarnation(ofNode(driver())),
      report: () => reportOn(topology),
      clock,
      log: events.logFor({ topology }),
      ...(load && { load }),
    })
    return { ...opened, fingerprint }
  })
  return { sources: await allOrNone(sources, reusable), controller }
}

/** Reaches the node first, because a sidecar learns the incarnation by connecting. Rejects if the node is down. */
async function askIncarnation(driver: NodeDriver | undefined): Promise<number | undefined> {
  await driver?.list()
  return driver?.incarnation()
}

function ofCluster(driver: Driver | undefined): ClusterDriver | undefined {
  return driver?.kind === 'cluster' ? driver : undefined
}

function ofNode(driver: Driver | undefined): NodeDriver | undefined {
  return driver?.kind === 'node' ? driver : undefined
}
