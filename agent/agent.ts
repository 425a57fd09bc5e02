// The agent keeps a node in its cluster or, as a controller, connects all listed nodes to each other. This file is its lifecycle: it opens the
// parts, connects them, and closes them. Data flows through them in one direction:
//
//   sources (loop/watch.ts) -> loop/inbox.ts -> plan() (loop/reconciler.ts) -> loop/dialler.ts -> the driver
//
// loop/loop.ts decides when a round runs, and state/snapshot.ts concludes everything that the agent reports.
import { type Config, nameRuleOf } from '../core/config/config.ts'
import { RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import { plan as defaultPlan } from '../core/plan/plan.ts'
import { systemClock } from '../runtime/clock.ts'
import { requireModernRuntime } from '../runtime/require-runtime.ts'
import { CONTROLLER_STAYS } from './config/node-name.ts'
import { securityWarningsOf } from './config/security-warnings.ts'
import { roleFor } from './distributions/adapter.ts'
import type { AgentPlan } from './state/agent-plan.ts'
import { type AgentEventType, createEvents, type Listener, type RecentEvent } from './loop/events.ts'
import { createInbox } from './loop/inbox.ts'
import { createLog } from './loop/log.ts'
import { createLoop } from './loop/loop.ts'
import { createReconciler } from './loop/reconciler.ts'
import { watchConnections, watchSource } from './loop/watch.ts'
import { DISCOVER_TIMEOUT_MS, discover, type Discovery } from './run/discover.ts'
import { type AgentResources, type AgentSeams, closeResources, type HostSeams, openResources } from './run/resources.ts'
import { createView } from './run/view.ts'
import { describeCause } from './state/snapshot.ts'
import { publicViewOf } from './status/public-view.ts'
import type { StatusView } from './status/view.ts'
import { openControlSocket, openHealthServer } from './server/open.ts'

/** Keeps one node in its cluster. A controller connects all listed nodes to each other instead. */
export interface Agent {
  /** Calls `listener` for each event of the type, or for every event with `*`. Returns a function that removes the listener. */
  on(type: AgentEventType | '*', listener: Listener): () => void
  /** Every event from now on, until the agent stops. */
  events(): AsyncIterableIterator<RecentEvent>
  /** Watches the sources and keeps the node connected until `stop`. Waits for a node that is down. Rejects and stops if the config cannot work. */
  start(): Promise<void>
  /**
   * Runs one round now, whether the agent was started or not: queries every source, plans, and dials every peer once.
   * `timeoutMs` limits the round. @default 30_000
   */
  discover(options?: { timeoutMs?: number }): Promise<Discovery>
  /** Whether every source has responded or failed at least once before the last plan. */
  readonly hasRun: boolean
  /** The last plan. Each peer without a connection has the error of its last dial. Undefined before the first plan. */
  plan(): AgentPlan | undefined
  /** Why this node is not ready to serve, or why a controller's cluster is not formed: one message for each cause. Empty when it is ready. */
  missing(): string[]
  /** Stops connecting and disconnecting nodes until `resume`. The agent keeps querying its sources and making plans. */
  pause(): void
  /** Connects and disconnects again after `pause`. */
  resume(): void
  /**
   * Takes this node out of the cluster gracefully. The agent dials no peer afterwards. Rejects if the node could not leave, and with `config` for a
   * controller, which is not a node.
   */
  leave(): Promise<void>
  /** Stops the agent. The node stays in the cluster, unless `leaveOnExit` is set or the agent is the node itself. */
  stop(): Promise<void>
}

/**
 * Creates an agent. It does nothing before `start`, `discover` or `leave`, and then runs until `stop`.
 *
 * @example
 * import { createAgent, readConfig } from 'rollcall/agent'
 *
 * const agent = createAgent(await readConfig('rollcall.yaml', process.env))
 * agent.on('nodeup', ({ node }) => console.log(`${node} connected`))
 * await agent.start()
 * process.once('SIGTERM', () => void agent.stop())
 */
export function createAgent(config: Config, seams: AgentSeams = {}): Agent {
  return assembleAgent(config, seams).agent
}

/** As {@link createAgent}, for the hosts inside this package. They have more seams, and read the agent through its view. */
export function assembleAgent(config: Config, seams: HostSeams): { agent: Agent; view: StatusView } {
  requireModernRuntime('rollcall/agent')
  const { clock = systemClock, plan = defaultPlan } = seams
  const role = roleFor(config, seams)
  const names = seams.distribution?.names ?? nameRuleOf(config)
  const shutdown = new AbortController()
  const { signal } = shutdown
  const log = seams.log ?? createLog(config.log.level)
  const events = createEvents(() => log, clock.now)
  const loop = createLoop(config, { clock, signal, log })
  const { wake } = loop
  const inbox = createInbox({ signal, wake })
  const reconciler = createReconciler(config, { plan, names, inbox, clock, emit: events.emit, wake })
  const { pause, resume, bootRules, isMember } = reconciler
  const view = createView(config, {
    role,
    reconciler,
    resources: () => resources,
    events,
    clock,
  })
  /** The background work, which `stop` waits for. */
  const tasks: Promise<void>[] = []
  let opening: Promise<AgentResources> | undefined
  let resources: AgentResources | undefined
  let started: Promise<void> | undefined
  let stopped: Promise<void> | undefined
  let isDaemon = false

  /** Opens the resources and starts the loop, at the first call only. */
  async function open(): Promise<AgentResources> {
    if (stopped !== undefined) throw new RollcallError('stopped', 'This agent has been stopped. Create a new one.')
    opening ??= openAndRunLoop()
    return await opening
  }

  async function openAndRunLoop(): Promise<AgentResources> {
    resources = await openResources(config, seams, {
      role,
      signal,
      events,
      wake,
      isMember,
      plan: reconciler.lastPlan,
      snapshot: () => view.snapshot(),
    })
    reconciler.restore(resources.state)
    tasks.push(loop.run(reconciler, resources))
    tasks.push(watchConnections(resources.driver, { clock, signal, log, wake }))
    return resources
  }

  async function startDaemon(): Promise<void> {
    try {
      // The control socket comes first: a second agent must stop before it touches the node.
      const serving = { view, signal, log, emit: events.emit }
      const controls = { leave, discover: discoverNow, pause, resume }
      const control = await openControlSocket(config, { ...serving, controls })
      if (control !== undefined) tasks.push(control.closed)
      const { driver, sources, survey } = await open()
      if (bootRules !== undefined && driver.kind === 'cluster') await driver.answerBootCalls(bootRules)
      const warnings = securityWarningsOf(config, driver.self)
      if (warnings.length > 0) events.emit({ type: 'exposed', message: joinMessages(warnings) })
      const health = await openHealthServer(config, serving)
      if (health !== undefined) tasks.push(health.closed)
      const exporting =
        seams.exportView?.(view, { signal, log }) ?? seams.exportMetrics?.({ view: publicViewOf(view), signal, log })
      if (exporting !== undefined) tasks.push(exporting)
      if (config.agent.listen !== undefined || (seams.exportView ?? seams.exportMetrics) !== undefined)
        tasks.push(survey.run())
      isDaemon = true
      tasks.push(...sources.map((source) => watchSource(source, { clock, signal, inbox })))
    } catch (error) {
      await stop()
      throw error
    }
  }

  async function discoverNow({ timeoutMs = DISCOVER_TIMEOUT_MS } = {}): Promise<Discovery> {
    if (reconciler.isPaused()) throw new RollcallError('paused', 'The agent is paused. Run rollcall resume first.')
    const opened = await open()
    wake()
    const round = {
      plan: reconciler.lastPlan,
      unnamed: reconciler.unnamed,
      deliver: inbox.deliver,
      nextRound: loop.nextRound,
    }
    return await discover(opened, { timeoutMs, clock, signal, ...round })
  }

  async function leave(): Promise<void> {
    const { node } = role.kind === 'node' ? await open() : {}
    if (node === undefined) throw new RollcallError('config', `A controller cannot leave: ${CONTROLLER_STAYS}.`)
    await node.gracefulLeave.leave()
  }

  async function shutDown(): Promise<void> {
    // If opening failed, the caller of `start`, `discover` or `leave` has already received the error.
    const opened = await opening?.catch(() => undefined)
    // Only an agent that was started takes its node out. A single round, as from cron, leaves the cluster as it is.
    if (isDaemon && opened?.node !== undefined && (config.agent.leaveOnExit || opened.node.driver.stopsWithAgent)) {
      await opened.node.gracefulLeave.leave().catch(() => undefined) // the `leave_failed` event reports it
    }
    shutdown.abort()
    wake()
    inbox.discard()
    await Promise.all(tasks)
    loop.releaseWaiters()
    if (opened !== undefined) await closeResources(opened, { clock, log })
    events.close()
  }

  function stop(): Promise<void> {
    stopped ??= shutDown()
    return stopped
  }

  const agent: Agent = {
    on: events.on,
    events: events.stream,
    start: () => (started ??= startDaemon()),
    discover: discoverNow,
    get hasRun() {
      return reconciler.hasRun()
    },
    plan: () => view.snapshot().plan,
    missing: () => view.snapshot().causes.map(describeCause),
    pause,
    resume,
    leave,
    stop,
  }
  return { agent, view }
}
