// Opens the resources of an agent, runs its rounds, and closes them again. agent.ts adds what only a daemon has.
import { type Config, controllerOf, isController, nameRuleOf } from '../core/config/config.ts'
import { withRemovalByDefault } from '../core/config/default-disconnect.ts'
import { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { plan } from '../core/plan/plan.ts'
import type { Clock } from '../runtime/clock.ts'
import { guardLog, requireClock } from '../runtime/guards.ts'
import type { Log } from '../runtime/log.ts'
import { driverOf, isDriver } from './distributions/adapter.ts'
import { DISCOVER_TIMEOUT_MS, discover, type Discovery } from './run/discover.ts'
import { createEvents, type Events } from './run/events.ts'
import { createLog } from './run/log.ts'
import { fullMeshes } from './run/open-driver.ts'
import { type AgentResources, closeResources, openResources } from './run/resources.ts'
import { createRunner, type Runner } from './run/runner.ts'
import { createSurvey, type Survey } from './run/survey.ts'
import { watchConnections } from './run/watch.ts'
import type { HostSeams } from './seams.ts'
import { type Role, roleOf } from './state/role.ts'
import type { AgentState } from './state/state.ts'
import type { StatusView } from './status/view.ts'

/**
 * The part of an agent that a single round needs. It is apart from the daemon, so that the bundle of a scheduled host
 * has no servers.
 */
export interface AgentLoop {
  readonly view: StatusView
  readonly running: { readonly runner: Runner; readonly clock: Clock; readonly signal: AbortSignal }
  readonly role: Role
  readonly log: Log
  readonly events: Events
  /** The background work, which `stop` waits for. */
  readonly tasks: Promise<void>[]
  /** The config in force. */
  readonly config: () => Config
  /** Undefined until they are open. */
  readonly resources: () => AgentResources | undefined
  /** Goes on with another config, and with the resources that were opened for it. */
  readonly replace: (config: Config, resources: AgentResources) => void
  /** Opens the resources and starts the rounds, at the first call only. Resolves with the current resources. */
  readonly open: () => Promise<AgentResources>
  readonly discover: (options?: { timeoutMs?: number }) => Promise<Discovery>
  /** Stops everything, at the first call only. A daemon passes `prepare`, which runs while the rounds still do. */
  readonly stop: (prepare?: (opened: AgentResources) => Promise<void>) => Promise<void>
}

/** Creates the loop of an agent. It does nothing before `open` or `discover`. */
export function assembleLoop(initial: Config, seams: HostSeams): AgentLoop {
  const isCustom = seams.distribution !== undefined && !isDriver(seams.distribution)
  let config = isCustom ? withRemovalByDefault(initial) : initial
  const clock = requireClock(seams.clock)
  const given = seams.driver ?? (seams.distribution && driverOf(seams.distribution))
  const role = roleOf(given === undefined ? isController(config) : given.kind === 'cluster')
  const names = (given?.kind === 'node' ? given.names : undefined) ?? nameRuleOf(config)
  const shutdown = new AbortController()
  const { signal } = shutdown
  const log = guardLog(seams.log ?? createLog(config.log.level))
  const events = createEvents(() => log, clock.now)
  const runner = createRunner(config, { role, plan: seams.plan ?? plan, names, clock, signal, events })
  const { state, snapshot } = runner
  const running = { runner, clock, signal }
  const tasks: Promise<void>[] = []
  let opening: Promise<AgentResources> | undefined
  let resources: AgentResources | undefined
  let survey: Survey | undefined
  let hadListed = false
  let stopped: Promise<void> | undefined

  // The control socket opens before the node is reached, so the view must also work without the resources.
  const view: StatusView = {
    snapshot,
    events,
    dialFailures: () => state.dials.failureCounts,
    disconnects: () => state.connections.drops.counts,
    bootCalls: () => (controllerOf(config)?.boot === undefined ? undefined : state.boot.stats),
    hasListed: () => hadListed || (resources?.sources.some((source) => source.hasListed()) ?? false),
    isConfigChanged: (digest) => seams.configFile?.differsFrom(digest) ?? false,
    async confirm(node) {
      if (resources?.driver.kind === 'cluster') await resources.driver.confirm(node)
    },
    get survey() {
      if (survey !== undefined) return survey
      throw new RollcallError('no_plan_yet', 'The agent has just started and has no plan yet.')
    },
  }

  async function open(): Promise<AgentResources> {
    if (stopped !== undefined) throw new RollcallError('stopped', 'This agent has been stopped. Create a new one.')
    opening ??= openAndRunLoop()
    return await opening
  }

  async function openAndRunLoop(): Promise<AgentResources> {
    const reloading = { canReload: seams.configFile !== undefined, currentConfig: () => config }
    resources = await openResources(config, seams, { ...reloading, given, state, snapshot, clock, signal, events })
    const topologies = () => fullMeshes(config.topologies)
    const groupOf = resources.groupOf && ((node: NodeName) => resources?.groupOf?.(node) ?? '')
    survey = createSurvey({ ...resources, groupOf, topologies, clock, signal, snapshot })
    runner.start(resources)
    tasks.push(watchConnections(resources, running))
    return resources
  }

  function replace(next: Config, opened: AgentResources): void {
    hadListed = view.hasListed()
    config = next
    resources = opened
    opening = Promise.resolve(opened)
    runner.replace(next, opened)
  }

  async function discoverNow({ timeoutMs = DISCOVER_TIMEOUT_MS } = {}): Promise<Discovery> {
    requireResumed(state)
    const { sources } = await open()
    // The state file may have a pause too.
    requireResumed(state)
    return await discover(sources, { ...running, timeoutMs })
  }

  async function endSingleRun({ writer }: AgentResources): Promise<void> {
    if (writer === undefined) runner.post({ type: 'flush_warnings' })
  }

  async function shutDown(prepare = endSingleRun): Promise<void> {
    // If opening failed, the caller of `start`, `discover` or `leave` has already received the error.
    const opened = await opening?.catch(() => undefined)
    if (opened !== undefined) await prepare(opened)
    shutdown.abort()
    await Promise.all(tasks)
    // A reload may have replaced the sources meanwhile.
    if (resources !== undefined) await closeResources(resources, { clock, log })
    events.close()
  }

  const stop: typeof shutDown = (prepare) => (stopped ??= shutDown(prepare))

  return {
    view,
    running,
    role,
    log,
    events,
    tasks,
    config: () => config,
    resources: () => resources,
    replace,
    open,
    discover: discoverNow,
    stop,
  }
}

/** Throws `paused` if the agent is, for a command that would change connections. */
export function requireResumed({ isPaused }: Readonly<AgentState>): void {
  if (isPaused) throw new RollcallError('paused', 'The agent is paused. Run rollcall resume first.')
}
