// The agent keeps a node in its cluster or, as a controller, connects all listed nodes to each other. This file is its lifecycle: it opens the
// parts, connects them, and closes them. Data flows through them in one direction:
//
//   sources (run/watch.ts) -> run/runner.ts -> step() (state/step.ts) -> effects -> the driver
//
// state/ makes every decision of the loop, and state/snapshot.ts concludes everything that the agent reports.
import { type Config, controllerOf } from '../core/config/config.ts'
import { describeError, RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import { emptyState } from '../core/plan/state.ts'
import { logFailure } from '../runtime/guards.ts'
import { withCookieOrigin } from './config/cookie-origin.ts'
import { CONTROLLER_STAYS } from './config/node-name.ts'
import { securityWarningsOf } from './config/security-warnings.ts'
import type { BootRules, NodeDriver } from './distributions/driver.ts'
import { type AgentLoop, assembleLoop } from './loop.ts'
import { reloadConfig } from './reload.ts'
import { removeOnCommand } from './remove.ts'
import type { Listener, RecentEvent } from './run/events.ts'
import { type SourceWatches, watchSources } from './run/watch.ts'
import type { Discovery } from './run/discover.ts'
import type { AgentResources } from './run/resources.ts'
import type { AgentSeams, HostSeams } from './seams.ts'
import type { CommandResult } from './server/control-client.ts'
import { openControlSocket, openHealthServer } from './server/open.ts'
import type { AgentPlan } from './state/agent-plan.ts'
import { canDecide, mayDial, refusalOf } from './state/boot-rules.ts'
import type { AgentEventType } from './state/event-types.ts'
import { hasLeaveEnded } from './state/leave.ts'
import { hasRun } from './state/round.ts'
import { describeCause } from './state/ready.ts'
import type { StatusView } from './status/view.ts'

/** Keeps one node in its cluster. A controller connects all listed nodes to each other instead. */
export interface Agent {
  /** Calls `listener` for each event of the type, or for every event with `*`. Returns a function that removes the listener. */
  on(type: AgentEventType | '*', listener: Listener): () => void
  /** Every event from now on, until the agent stops. */
  events(): AsyncIterableIterator<RecentEvent>
  /** Watches the sources and keeps the node connected until `stop`. Waits for a node that is down. Rejects and stops if the config cannot work. */
  start(): Promise<void>
  /**
   * Runs one round now, whether the agent was started or not: queries every source, plans, and dials every missing
   * peer, whatever its backoff.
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

/** An agent, and what only the hosts inside this package get. */
export interface AssembledAgent {
  readonly agent: Agent
  readonly view: StatusView
  /** As that of the agent, with the warning for the operator. */
  readonly leave: () => Promise<CommandResult>
  /** Reloads the config file of a started agent. Resolves with its path. */
  readonly reload: () => Promise<{ file: string }>
}

/** As {@link createAgent}, for the hosts inside this package. They have more seams, and read the agent through its view. */
export function assembleAgent(config: Config, seams: HostSeams): AssembledAgent {
  const loop = assembleLoop(config, seams)
  const { view, running, role, log, events, tasks, open } = loop
  const { runner, signal } = running
  const { state, post, snapshot } = runner
  const stop = () => loop.stop(watches && leaveOnExit)
  let started: Promise<void> | undefined
  /** Set once the agent has started as a daemon. */
  let watches: SourceWatches | undefined
  let lastReload: Promise<unknown> = Promise.resolve()
  let leaveCount = 0

  async function startDaemon(): Promise<void> {
    try {
      // The control socket comes first: a second agent must stop before it touches the node.
      const serving = { view, signal, log, emit: events.emit }
      const pause = () => setPaused('pause')
      const resume = () => setPaused('resume')
      const remove = (query: URLSearchParams) => removeOnCommand(query.get('node') ?? '', loop)
      const controls = { leave, discover: loop.discover, pause, resume, reload, remove }
      const control = await openControlSocket(config, { ...serving, controls })
      if (control !== undefined) tasks.push(control.closed)
      const { driver, sources } = await open()
      const bootRules = bootRulesOf(loop)
      if (bootRules !== undefined && driver.kind === 'cluster') await driver.answerBootCalls(bootRules)
      const warnings = securityWarningsOf(config, driver.self)
      if (warnings.length > 0) events.emit({ type: 'exposed', message: joinMessages(warnings) })
      const health = await openHealthServer(loop.config, serving)
      if (health !== undefined) tasks.push(health.closed)
      const { exportView } = seams
      if (exportView !== undefined) {
        tasks.push(logFailure(() => exportView(view, { signal, log }), log, 'metrics export failed, and has stopped'))
      }
      if (config.agent.listen !== undefined || exportView !== undefined) tasks.push(view.survey.run())
      watches = watchSources(sources, running)
      tasks.push(watches.ended)
    } catch (error) {
      await stop()
      throw error
    }
  }

  async function setPaused(type: 'pause' | 'resume'): Promise<CommandResult> {
    // A pause applies at once. A resume must come after the pause in the state file.
    if (type === 'resume') await open()
    post({ type })
    await open()
    if (await savePause(type === 'pause')) return {}
    return { warning: `Cannot write ${config.agent.state}, so a restart undoes this ${type}. See the agent's log.` }
  }

  /** Resolves with false if there is a state file, and it could not be written. */
  async function savePause(isPaused: boolean): Promise<boolean> {
    const planState = state.planState ?? emptyState(state.self, running.clock.now())
    return (await loop.resources()?.writer?.savePause(isPaused, planState)) ?? true
  }

  async function reload(): Promise<{ file: string }> {
    const { configFile } = seams
    await started
    if (configFile === undefined || watches === undefined) {
      throw new RollcallError('usage', 'This agent gets its config from the program that it runs in. Restart that.')
    }
    const daemon = { loop, watches }
    // One at a time, so that the last one has read the newest file.
    const reloading = lastReload.then(() => reloadConfig(configFile, daemon))
    lastReload = Promise.allSettled([reloading])
    await reloading
    return { file: configFile.path }
  }

  async function leave(): Promise<CommandResult> {
    const { driver } = role.kind === 'node' ? await open() : {}
    if (driver?.kind !== 'node') throw new RollcallError('config', `A controller cannot leave: ${CONTROLLER_STAYS}.`)
    await leaveCluster(driver)
    return { warning: state.leave.warning }
  }

  async function leaveCluster(driver: NodeDriver): Promise<void> {
    const command = ++leaveCount
    post({ type: 'leave', incarnation: driver.incarnation() })
    await runner.until(() => hasLeaveEnded(state, command))
    if (state.leave.removal.phase === 'failed') throw state.leave.removal.failure.thrown
  }

  /** Only an agent that was started takes its node out. A single round, as from cron, leaves the cluster as it is. */
  async function leaveOnExit({ driver }: AgentResources): Promise<void> {
    if (driver.kind === 'node' && (loop.config().agent.leaveOnExit || driver.isNode))
      await leaveCluster(driver).catch(() => undefined) // the `leave_failed` event reports it
  }

  const agent: Agent = {
    on: events.on,
    events: events.stream,
    start: () => (started ??= startDaemon()),
    discover: loop.discover,
    get hasRun() {
      return hasRun(state)
    },
    plan: () => snapshot().plan,
    missing: () => snapshot().causes.map(describeCause),
    // A program may pause before it stops, and not resume at its next start. So only an operator's pause is stored.
    pause: () => post({ type: 'pause' }),
    resume() {
      post({ type: 'resume' })
      void savePause(false)
    },
    leave: async () => void (await leave()),
    stop,
  }
  return { agent, view, reload, leave }
}

/** Connects a controller's boot calls to the rules in state/boot-rules.ts. Undefined if the config has no `boot`. */
function bootRulesOf({ config, running }: AgentLoop): BootRules | undefined {
  const { state, post } = running.runner
  const [first] = Object.values(config().topologies)
  const beam = controllerOf(config())
  if (first === undefined || beam?.boot === undefined) return undefined
  const topology = () => Object.values(config().topologies)[0] ?? first
  return {
    get graceMs() {
      return topology().policy.grace
    },
    canDecide: (node) => canDecide(node, state, topology()),
    refusal: (node) => refusalOf(node, state, topology()),
    mayDial: (node, host) => mayDial(node, host, topology()),
    onAdmitted: (node) => post({ type: 'boot_admitted', node }),
    onResult: (outcome) => post({ type: 'boot_ended', outcome }),
    onUnlisted: (node) => post({ type: 'boot_unlisted', node }),
    onStranger: (error, address) =>
      post({ type: 'boot_stranger', error: describeError(withCookieOrigin(error, beam)), address }),
  }
}
