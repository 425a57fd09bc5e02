// Opens and closes what the runner acts on: the state file, the sources and the driver.
import { type Config, isController, type SourceConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'
import type { Source } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { findSelf } from '../config/node-name.ts'
import type { Distribution } from '../distributions/distribution.ts'
import type { ClusterDriver, Driver } from '../distributions/driver.ts'
import { openDriver } from './open-driver.ts'
import { type ConfiguredSources, openSources } from './open-sources.ts'
import type { Events } from './events.ts'
import type { StateWriter } from './state-file.ts'
import type { OpenSource } from '../plugins/open.ts'
import type { GroupOf } from '../state/facts.ts'
import { configuredGroups } from '../state/groups.ts'
import type { DeferredWarning } from '../state/inputs.ts'
import { addressesIn } from '../state/members.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { AgentState } from '../state/state.ts'

/** What a running agent holds open. */
export interface AgentResources {
  /** The log of all parts. It also delivers their events. */
  readonly log: Log
  readonly driver: Driver
  /** Undefined unless the agent is a controller. */
  readonly groupOf: GroupOf | undefined
  readonly sources: readonly OpenSource[]
  /** Opens the sources of another config, for the same driver. It keeps those of `reusable` that are unchanged. */
  readonly openSources: (config: Config, reusable: readonly OpenSource[]) => Promise<ConfiguredSources>
  /** The state of an earlier run, and the writer of this one's. Undefined without a state file. */
  readonly saved: State | undefined
  readonly deferred: readonly DeferredWarning[] | undefined
  readonly wasPaused: boolean
  readonly writer: StateWriter | undefined
}

/** The seams of an agent that replace a resource. A program may pass an instance of a class, so they must not be spread. */
interface ResourceSeams extends SocketSeam {
  readonly distribution?: Distribution
  readonly loadSource?: (source: SourceConfig) => Promise<Source<unknown>>
}

/** What the resources need from the agent. */
interface ResourceOptions {
  /** The driver that the agent was given. Without it, the config names one. */
  readonly given: Driver | undefined
  readonly canReload: boolean
  readonly currentConfig: () => Config
  readonly state: Readonly<AgentState>
  readonly snapshot: () => Snapshot
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly events: Events
}

const CLOSE_TIMEOUT_MS = 5_000

/** Opens the state file, the sources and the driver. If it fails, nothing stays open. */
export async function openResources(
  config: Config,
  seams: ResourceSeams,
  { given, canReload, currentConfig, state, snapshot, clock, signal, events }: ResourceOptions,
): Promise<AgentResources> {
  const { distribution } = seams
  if (distribution !== undefined && isController(config)) {
    const problem = 'The distribution option connects one node, but the config has mode: controller.'
    throw new RollcallError('config', `${problem} Remove the option, or the distribution section of the config.`)
  }
  const log = events.logFor()
  const self = config.node ?? distribution?.self ?? findSelf(config, process.env)
  if (self === undefined) {
    const message = 'node: the name of this node is missing. Set it in the config, in ROLLCALL_NODE or in RELEASE_NODE.'
    throw new RollcallError('config', message)
  }
  let opened: Driver | undefined
  const file = config.agent.state
  // Import it only if there is a state file: it needs node:fs/promises, which costs each agent 1 MB of memory.
  const stateFile = file === undefined ? undefined : { file, ...(await import('./state-file.ts')) }
  const { saved, deferred, isPaused: wasPaused = false } = (await stateFile?.readStateFile(stateFile.file, log)) ?? {}
  const { loadSource: load, openSocket } = seams
  const shared = {
    self,
    canReload,
    currentConfig,
    state,
    snapshot,
    clock,
    events,
    load,
    openSocket,
    driver: () => opened,
  }
  const { sources, controller } = await openSources(config, { ...shared, planState: saved, cookies: undefined })
  // Only now, because a warning about a source that is refused would distract from the error.
  for (const { message, ...fields } of config.warnings ?? []) log.warn(fields, message)
  const addressOf = (node: NodeName) => addressesIn(state.plan?.state ?? saved).get(node)
  let driver: Driver
  try {
    driver = given ?? (await openDriver(config, { self, log, addressOf, ...controller?.seams }))
  } catch (error) {
    for (const source of sources) source.close()
    throw error
  }
  opened = driver
  return {
    log,
    driver,
    groupOf: driver.kind === 'cluster' ? groupsOf(config, driver) : undefined,
    sources,
    openSources: (next, reusable) =>
      openSources(next, { ...shared, reusable, planState: state.planState, cookies: controller?.seams.cookies }),
    saved:
      saved && stateFile?.ageState(stateFile.withoutDials(saved), { now: clock.now(), topologies: config.topologies }),
    deferred,
    wasPaused,
    writer: stateFile?.createStateWriter(stateFile.file, { signal, clock, log, wasPaused }),
  }
}

/** A controller's groups follow from its config and, during a rotation, from the cookies. */
export function groupsOf(config: Config, driver: ClusterDriver): GroupOf {
  const groupByName = configuredGroups(config)
  return (node) => {
    const cookie = driver.cookieLabelOf(node)
    return cookie === undefined ? groupByName(node) : `${groupByName(node)} (${cookie})`
  }
}

/**
 * Closes the sources, writes the last state and closes the driver. A driver that fails or hangs is logged, and does not
 * keep the agent from stopping.
 */
export async function closeResources(
  { sources, driver, writer }: AgentResources,
  { clock, log }: { clock: Clock; log: Log },
): Promise<void> {
  for (const source of sources) source.close()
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
