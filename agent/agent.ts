import { type Config, isController, nameRuleOf } from '../core/config/config.ts'
import { describeError, RollcallError, type ErrorInfo } from '../core/common/error.ts'
import type { Observation } from '../core/model/member.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { plan as decide } from '../core/plan/plan.ts'
import { type Plan, type PlanInput, type PlanTopology } from '../core/plan/types.ts'
import { areSourcesTrusted } from '../core/plan/report.ts'
import { longestGrace } from '../core/plan/node-status.ts'
import { isKnown, knownNodes, type State } from '../core/plan/state.ts'
import { systemClock, yieldToLoop } from '../runtime/clock.ts'
import { requireModernRuntime } from '../runtime/require-runtime.ts'
import { withDeadline } from '../runtime/with-timeout.ts'
import type { AgentPlan } from './loop/dialler.ts'
import { securityWarningsOf } from './config/security-warnings.ts'
import { DISCOVER_TIMEOUT_MS, discover, type Discovery } from './run/discover.ts'
import { openControlSocket, openHealthServer } from './server/open.ts'
import type { Distribution } from './distributions/distribution.ts'
import { type AgentEventType, createEvents, type Listener, type RecentEvent } from './loop/events.ts'
import { createBootRules } from './loop/boot-rules.ts'
import { withGroups } from './loop/groups.ts'
import { createLog } from './loop/log.ts'
import { createPendingSources } from './loop/pending-sources.ts'
import { plannedMembers } from './loop/planned-members.ts'
import type { NotReadyCause } from './loop/readiness.ts'
import type { OpenSource } from './plugins/open.ts'
import { CONTROLLER_STAYS } from './config/node-name.ts'
import { supervise } from './loop/supervisor.ts'
import { type AgentSeams, openResources, type AgentResources } from './run/resources.ts'

/** Keeps one node in its mesh. A controller connects all listed nodes to each other instead. */
export interface Agent {
  /** Calls `listener` for each event of the type, or for every event with `*`. Returns a function that removes the listener. */
  on(type: AgentEventType | '*', listener: Listener): () => void
  /** Every event from now on, until the agent stops. */
  events(): AsyncIterableIterator<RecentEvent>
  /**
   * Watches the sources and keeps the node in its mesh until `stop`. Rejects and stops if the config cannot work. Waits for a node that is
   * down.
   */
  start(): Promise<void>
  /**
   * Runs one round now, whether the agent was started or not: queries every source, plans, and dials every peer once.
   * `timeoutMs` limits the round. @default 30_000
   */
  discover(options?: { timeoutMs?: number }): Promise<Discovery>
  /** Whether every source has answered or failed at least once before the last plan. */
  readonly hasRun: boolean
  /** The last plan. Each peer without a connection has the error of its last dial. Undefined before the first plan. */
  plan(): AgentPlan | undefined
  /** Why this node is not ready to serve, or why the mesh of a controller is not formed: one sentence for each cause. Else empty. */
  missing(): string[]
  /** Changes no connection until `resume`. The agent keeps querying its sources and making plans. */
  pause(): void
  /** Connects and disconnects again after `pause`. */
  resume(): void
  /**
   * Takes this node out of the mesh. The agent dials no peer afterwards. Rejects if the node could not leave, and with `config` for a controller,
   * which is no node.
   */
  leave(): Promise<void>
  /** Stops the agent. The node stays in the mesh, unless `leaveOnExit` is set or the agent is the node itself. */
  stop(): Promise<void>
}

const CLOSE_TIMEOUT_MS = 5_000
// At most 50 plans a second: the many changes of a mesh that forms or falls apart then need only a few plans.
const ROUND_SPACING_MS = 20
// The agent lists the connections this often if no source has an interval.
const LIST_INTERVAL_MS = 60_000

/** Creates the agent of one node. The agent does nothing before `start`, `discover` or `leave`, and then runs until `stop`. */
export function createAgent(config: Config, seams: AgentSeams = {}): Agent {
  requireModernRuntime('rollcall/agent')
  const { clock = systemClock, plan = decide } = seams
  const controlsAll = seams.distribution?.isController ?? isController(config)
  const names = seams.distribution?.names ?? nameRuleOf(config)
  const topologies = Object.entries(config.topologies)
  const intervals = topologies.flatMap(([, { intervalMs }]) => (intervalMs > 0 ? [intervalMs] : []))
  const listIntervalMs = intervals.length > 0 ? Math.min(...intervals) : LIST_INTERVAL_MS
  const ended = new AbortController()
  const { signal } = ended
  const tasks: Promise<void>[] = []
  const outcomes: NonNullable<PlanInput['outcomes']>[number][] = []
  const inbox: { topology: string; observation: Observation; counted: () => void }[] = []
  const log = seams.log ?? createLog(config.log.level)
  const events = createEvents(() => log, clock.now)
  const pending = createPendingSources(config)
  let opening: Promise<AgentResources> | undefined
  let resources: AgentResources | undefined
  let started: Promise<void> | undefined
  let stopped: Promise<void> | undefined
  let state: State | undefined
  let current: (Plan & Pick<AgentPlan, 'groups'>) | undefined
  let planError: ErrorInfo | undefined
  let isDaemon = false
  let isPaused = false
  // The state of an earlier run may say that this node leaves, but the node may have restarted since. A source must answer first.
  let hasHeard = false
  let woken = new AbortController()
  let round = Promise.withResolvers<void>()
  const bootRules = createBootRules(config, {
    state: () => state,
    isPaused: () => isPaused,
    emit: events.emit,
    now: clock.now,
  })

  /** What the servers show. The control socket answers before the node is reached. */
  const view = {
    get self() {
      return resources?.distribution.self ?? config.node ?? 'nonode@nohost'
    },
    isController: controlsAll,
    get survey() {
      if (resources !== undefined) return resources.survey
      throw new RollcallError('no_plan_yet', '[agent] expected a plan, got none yet: the agent has just started')
    },
    topologies: Object.fromEntries(topologies.map(([name, { sources }]) => [name, sources.map(({ id }) => id)])),
    plan: currentPlan,
    links: () => resources?.mesh.links() ?? new Set<NodeName>(),
    isUp: () => resources?.mesh.isUp() ?? false,
    dialFailures: () => resources?.dialler.failureCounts() ?? new Map<string, number>(),
    confirm: async (node: NodeName) => await resources?.distribution.confirm?.(node),
    oddNodes: () => resources?.distribution.oddNodes?.(),
    hasListed: () => resources?.sources.some((source) => source.hasListed()) ?? false,
    bootCalls: () => bootRules?.stats(),
    events,
    trouble,
    missing,
    causes,
    now: clock.now,
  }

  const wake = () => woken.abort()
  const isMember = (node: NodeName) => state !== undefined && isKnown(state, node)

  /** The reconcile loop. Every change wakes it. Each round compares the connections with the wanted ones and starts what is missing. */
  async function run(opened: AgentResources): Promise<void> {
    while (!signal.aborted) {
      // Changes that arrive together share one round. Changes during a round wake the next one.
      await yieldToLoop()
      woken = new AbortController()
      // Take the outcomes before listing the connections: if a successful dial is not in the list, its connection was lost again.
      outcomes.push(...opened.dialler.takeOutcomes())
      const links = await opened.mesh.look()
      if (links === undefined) opened.readiness.reset()
      // Make no plan if the connections cannot be listed: an unknown list is not an empty list.
      const dueAt = links === undefined ? Infinity : reconcile(links, opened)
      round.resolve()
      round = Promise.withResolvers()
      await clock.sleep(ROUND_SPACING_MS, signal)
      const nextAt = Math.min(dueAt, opened.mesh.retryAt(), clock.now() + listIntervalMs)
      if (!signal.aborted) await clock.sleep(nextAt - clock.now(), woken.signal)
    }
  }

  /** Makes a plan and starts its dials and disconnects. Returns when the next plan is due if nothing changes, in ms since the Unix epoch. */
  function reconcile(
    links: NodeName[],
    { distribution, groupOf, mesh, dialler, departure, apart, readiness, writer }: AgentResources,
  ): number {
    const deliveries = inbox.splice(0)
    const asked = topologies.map(
      ([topology, { sources, intervalMs, hosts, allow, mesh, policy }]): [string, PlanTopology] => {
        const observations = deliveries
          .filter((delivery) => delivery.topology === topology)
          .map((delivery) => delivery.observation)
        // A dial that is ordered and not made would count as failed.
        const rules = isPaused ? { ...policy, dialsPerRound: 0 } : policy
        const ids = sources.map(({ id }) => id)
        return [topology, { sources: ids, intervalMs, hosts, allow, names, mesh, policy: rules, observations }]
      },
    )
    const leaving = departure.isOrdered() || apart.isOut()
    const input: PlanInput = {
      self: distribution.self,
      isController: distribution.isController,
      now: clock.now(),
      links,
      topologies: Object.fromEntries(asked),
      leaving,
      farewells: distribution.farewells?.(),
      awake: distribution.awake?.(),
    }
    state = bootRules?.withoutEarlierIncarnations(state) ?? state
    try {
      current = plan(state, { ...input, outcomes: outcomes.splice(0) })
    } catch (error) {
      const { code, message } = describeError(error)
      if (message !== planError?.message) events.emit({ type: 'plan_failed', code, message })
      planError = { code, message }
      return Infinity
    } finally {
      for (const { counted } of deliveries) counted()
    }
    if (planError !== undefined) events.emit({ type: 'plan_recovered', message: 'plans can be made again' })
    planError = undefined
    state = current.state
    for (const { topology, observation } of deliveries) pending.delete(topology, observation.source)
    for (const event of current.events) events.emit(event)
    mesh.reportLinks()
    if (!isPaused && !current.leave) void distribution.stay?.()
    if (!isPaused) dialler.apply(pending.withoutDisconnects(current), mesh.links())
    const grouping = { topologies: config.topologies, links: mesh.links(), failures: dialler.failures() }
    if (groupOf !== undefined) current = withGroups(current, { ...grouping, groupOf })
    distribution.notePlan?.(plannedMembers(current, pending))
    if (!isPaused) apart.review(dialler.failures(), knownNodes(...Object.values(state.topologies)), mesh.links())
    hasHeard ||= deliveries.some(({ observation }) => observation.outcome !== 'failed')
    const mustLeave = current.leave && (leaving || hasHeard) && !departure.isAnnouncing()
    const forMs = longestGrace(state, input.topologies)
    if (!isPaused) mesh.ensureLeft({ mustLeave, forMs, areSourcesTrusted: leaving || areSourcesTrusted(current) })
    readiness.note(current)
    writer?.offer(state)
    return Math.min(current.recheckAt, dialler.retryAt(), readiness.dueAt())
  }

  /** Hands an observation to the next plan. Resolves after that plan, so that a fast source waits for the plans. */
  async function deliver({ topology, id }: OpenSource, observation: Observation): Promise<void> {
    if (signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    inbox.push({ topology, observation: { ...observation, source: id }, counted: resolve })
    wake()
    await promise
  }

  function watchSource(source: OpenSource): Promise<void> {
    return supervise((own) => source.watch(own), {
      name: source.id,
      signal,
      clock,
      silenceMs: source.silenceMs,
      // The source asked for a wait.
      restMs: (observation) => (observation.outcome === 'failed' && observation.error.retryAfterMs) || 0,
      onItem: (observation) => deliver(source, observation),
      onEnd(thrown) {
        const error = describeError(thrown)
        void deliver(source, { source: source.id, at: clock.now(), outcome: 'failed', error })
      },
    })
  }

  function watchLinks(changes: NonNullable<Distribution['changes']>): Promise<void> {
    return supervise(changes, {
      name: 'distribution',
      signal,
      clock,
      silenceMs: Infinity,
      onItem: wake,
      onEnd(err) {
        log.debug({ err }, 'the stream of link changes ended')
        wake()
      },
    })
  }

  async function open(): Promise<AgentResources> {
    if (stopped !== undefined)
      throw new RollcallError('stopped', '[agent] expected an agent that runs, got one that was stopped')
    opening ??= openAll()
    return await opening
  }

  async function openAll(): Promise<AgentResources> {
    resources = await openResources(config, seams, { signal, events, wake, isMember, plan: currentPlan })
    state = resources.state
    tasks.push(run(resources))
    const { distribution } = resources
    if (distribution.changes !== undefined) tasks.push(watchLinks(distribution.changes.bind(distribution)))
    return resources
  }

  async function begin(): Promise<void> {
    try {
      // The control socket comes first: a second agent must stop before it touches the node.
      const serving = { view, signal, log, emit: events.emit }
      const control = await openControlSocket(config, {
        ...serving,
        controls: { leave, discover: discoverNow, pause, resume },
      })
      if (control !== undefined) tasks.push(control.closed)
      const { distribution, sources, survey } = await open()
      if (bootRules !== undefined) await distribution.answerBootCalls?.(bootRules)
      const causes = securityWarningsOf(config, distribution.self)
      if (causes.length > 0) events.emit({ type: 'exposed', message: causes.join('; ') })
      const health = await openHealthServer(config, serving)
      if (health !== undefined) tasks.push(health.closed)
      if (seams.exportMetrics !== undefined) tasks.push(seams.exportMetrics({ view, signal, log }))
      if (config.agent.listen !== undefined || seams.exportMetrics !== undefined) tasks.push(survey.run())
      isDaemon = true
      tasks.push(...sources.map(watchSource))
    } catch (error) {
      await stop()
      throw error
    }
  }

  async function discoverNow({ timeoutMs = DISCOVER_TIMEOUT_MS } = {}): Promise<Discovery> {
    if (isPaused) {
      const message = '[agent] expected an agent that dials, got a paused one: run rollcall resume first'
      throw new RollcallError('paused', message)
    }
    const opened = await open()
    wake()
    return await discover(opened, {
      timeoutMs,
      clock,
      signal,
      plan: () => current,
      deliver,
      nextRound: () => round.promise,
    })
  }

  function pause(): void {
    if (!isPaused) events.emit({ type: 'paused', message: 'the agent changes no connection until rollcall resume' })
    isPaused = true
    wake()
  }

  function resume(): void {
    if (isPaused) events.emit({ type: 'resumed', message: 'the agent connects and disconnects again' })
    isPaused = false
    wake()
  }

  async function leave(): Promise<void> {
    if (controlsAll) {
      throw new RollcallError(
        'config',
        `[agent] expected the agent of one node for leave, got a controller: ${CONTROLLER_STAYS}`,
      )
    }
    const { departure } = await open()
    await departure.leave()
  }

  async function end(): Promise<void> {
    // If opening failed, the caller of `start`, `discover` or `leave` has already received the error.
    const opened = await opening?.catch(() => undefined)
    // Only an agent that was started takes its node out. A single round, as from cron, leaves the mesh as it is.
    if (isDaemon && opened !== undefined && (config.agent.leaveOnExit || opened.distribution.isNode)) {
      await opened.departure.leave().catch(() => undefined) // the event `leave_failed` reports it
    }
    ended.abort()
    wake()
    for (const { counted } of inbox.splice(0)) counted()
    await Promise.all(tasks)
    round.resolve()
    if (opened !== undefined) await close(opened)
    events.close()
  }

  async function close({ distribution, writer }: AgentResources): Promise<void> {
    await writer?.flush()
    const { signal: never } = new AbortController()
    const expected = '[agent] expected the distribution to close'
    try {
      await withDeadline(() => distribution.close(), { ms: CLOSE_TIMEOUT_MS, signal: never, clock, expected })
    } catch (err) {
      log.warn({ err }, 'the distribution did not close')
    }
  }

  function stop(): Promise<void> {
    stopped ??= end()
    return stopped
  }

  function currentPlan(): AgentPlan | undefined {
    if (current === undefined) return undefined
    return { ...(resources?.dialler.withDisputes(current) ?? current), ...(isPaused && { paused: true }) }
  }

  /** Why there is no plan, or why the last plan is out of date. */
  function trouble(): ErrorInfo | undefined {
    return resources?.mesh.trouble() ?? planError
  }

  function causes(): NotReadyCause[] {
    // A node with an earlier plan stays ready when planning fails later: its connections still stand.
    const why = current === undefined ? trouble() : resources?.mesh.trouble()
    if (why !== undefined) return [{ message: `${why.code}: ${why.message}` }]
    const apart = resources?.apart.reasons() ?? []
    if (apart.length > 0) return apart.map((message) => ({ message }))
    return (
      (current && resources?.readiness.causes(current)) ?? [
        { message: 'the agent is still asking for the connections' },
      ]
    )
  }

  function missing(): string[] {
    return causes().map(({ topology, message }) => (topology === undefined ? message : `${topology}: ${message}`))
  }

  return {
    on: events.on,
    events: events.stream,
    start: () => (started ??= begin()),
    discover: discoverNow,
    get hasRun() {
      const reports = Object.values(current?.topologies ?? {})
      return (
        current !== undefined && reports.every(({ sources }) => Object.values(sources).every(({ outcome }) => outcome))
      )
    },
    plan: currentPlan,
    missing,
    pause,
    resume,
    leave,
    stop,
  }
}
