import { ageState, withoutDials } from '../../../agent/run/state-file.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'
import { defaultPolicy, type Policy } from '../../../core/model/policy.ts'
import { knownNodes, type State } from '../../../core/plan/state.ts'
import { type Beam, CUT, createBeam, type DialEnd } from './beam.ts'
import { between, randomFor } from './random.ts'
import { createStepRunner } from './step-runner.ts'
import { createRunLog, type RunLog } from './run-log.ts'
import { answers, createMachine, type Machine, on } from './machine.ts'
import { type CookieFiles, createCookieFiles } from './cookie-files.ts'
import { createHiddenLinks, type HiddenLinks } from './hidden-links.ts'
import { createNetwork, type Network } from './network.ts'
import type { Call, OperatedAgent } from './operator.ts'
import { createPlatform, type Platform } from './platform.ts'
import type { Scenario } from './scenario.ts'
import { createSource, type SimulatedSource } from './source.ts'
import type { Decide, AgentEnvironment } from './environment.ts'
import { createVirtualTime, type VirtualTime } from './virtual-time.ts'
import { boot, type ControllerHost, hostController, type HostOptions } from './controller-host.ts'
import { pairsOf, type PairsWorld } from './pairs.ts'
import { createIntents, type Intents } from './leave-notices.ts'

/** How agents decide and disconnect nodes in a run: as rollcall does, or as another library does. */
export interface Algorithm {
  readonly name: string
  /** Makes the decision function of one agent. It may have a memory of its own. */
  decide(): Decide
  /** `own_agent`: a node's own agent takes it out of the mesh. `disconnect_node`: another node closes the connection. */
  readonly cutting: 'own_agent' | 'disconnect_node'
}

/** An agent, as the monitors see it. */
export interface AgentView extends OperatedAgent {
  readonly policy: Policy
  readonly intervalMs: number
  /** How often its slowest source can give a new response. */
  readonly periodMs: number
  readonly startedAt: number
  plan: Plan | undefined
  /** It leaves by itself, because it cannot connect to another member. */
  apart?: boolean
  /** Only for a controller. */
  host?: ControllerHost
}

/** Functions that are called when something happens in a run. */
export interface Monitor {
  /** An agent has started. `some`: it has its old state, but one of its sources has a new name. */
  agentStarted?(agent: AgentView, remembers: 'all' | 'some' | 'nothing'): void
  planned?(agent: AgentView, input: PlanInput, plan: Plan): void
  /** `plan` has thrown an error. */
  planFailed?(agent: AgentView, error: unknown): void
  /** An agent calls its driver, or gets a command. The fast driver reports neither these nor its log. */
  called?(agent: AgentView, call: Call): void
  warned?(agent: AgentView, message: string): void
  linkChanged?(a: NodeName, b: NodeName, up: boolean, why: string): void
  dialled?(from: NodeName, to: NodeName): void
  /** An agent wants to disconnect a node, or to leave the mesh itself. This may be refused. */
  cutRequested?(from: NodeName, to: NodeName): void
  /** An agent disconnects a node, or leaves the mesh itself while it has connections. */
  cut?(from: NodeName, to: NodeName): void
  /** A controller is about to set `rollcall_joined` in a node. */
  marked?(controller: AgentView, machine: Machine): void
  /** A controller releases a boot caller as joined. */
  bootJoined?(controller: AgentView, node: NodeName): void
  partitionHealed?(controller: AgentView, sides: NodeName[][]): void
  /** A step of the scenario has begun or ended. */
  worldChanged?(): void
  /** The last fault of the network is over. */
  networkHealed?(): void
  /** Called once in each minute of virtual time. */
  everyMinute?(): void
}

/** Everything in a run. */
export interface World {
  readonly scenario: Scenario
  readonly time: VirtualTime
  readonly log: RunLog
  readonly network: Network
  readonly platform: Platform
  readonly beam: Beam
  readonly hidden: HiddenLinks
  readonly cookieFiles: CookieFiles
  readonly intents: Intents
  readonly sources: ReadonlyMap<string, SimulatedSource>
  readonly machines: ReadonlyMap<NodeName, Machine>
  readonly agents: ReadonlyMap<NodeName, AgentView>
  readonly monitors: Monitor[]
  /** When the last change or fault was over; Infinity while there is a fault. */
  readonly calmSince: () => number
  /** When the last fault of the network was over; Infinity while there is one. */
  readonly networkWellSince: () => number
}

export interface WorldOptions {
  seed: number
  algorithm: Algorithm
  startDriver: (around: AgentEnvironment) => void
}

// All clocks begin here. With 0, a time that was never set would look like a real one.
const EPOCH_MS = 1_700_000_000_000
// As in core/config/controller.ts.
const CONTROLLER_POLICY = { dialsPerRound: Infinity, dialTimeout: 60_000 }
// The nodes of a scenario start within this time.
const START_SPREAD_MS = 3_000

/** Creates the world of a scenario. Nothing happens in it until `time.runUntil` is called. */
export function createWorld(scenario: Scenario, { seed, algorithm, startDriver }: WorldOptions): World {
  const time = createVirtualTime()
  const { now } = time
  const log = createRunLog(now)
  const machines = new Map<NodeName, Machine>()
  const agents = new Map<NodeName, AgentView>()
  const listeners = new Map<NodeName, Set<(node: NodeName, up: boolean) => void>>()
  const states = new Map<NodeName, State>()
  const monitors: Monitor[] = []
  const agentless = new Set(scenario.agentless)
  const controllers = new Set(scenario.controllers)
  const hasAgent = (node: NodeName) => (controllers.size > 0 ? controllers.has(node) : !agentless.has(node))
  const platform = createPlatform(now)
  const network = createNetwork(recheck, time.after)
  const beam = createBeam({
    time,
    network,
    machine: (node) => machines.get(node),
    random: randomFor(seed, 'beam'),
    changed: noteLink,
    kind: scenario.mesh ?? 'beam',
  })
  const hidden = createHiddenLinks({ time, network, random: randomFor(seed, 'hidden') })
  const cookieFiles = createCookieFiles(now)
  const hosting: HostOptions = {
    cookieFiles,
    monitors,
    isSplit: scenario.isSplit === true,
    marked(controller, machine) {
      log.note(`joined ${machine.node}`)
      for (const monitor of monitors) monitor.marked?.(controller, machine)
    },
    time,
    beam,
    network,
    hidden,
    machine: (node) => machines.get(node),
    dialled(node, peer) {
      log.note(`dial ${node} ${peer}`)
      for (const monitor of monitors) monitor.dialled?.(node, peer)
    },
    cut(controller, node) {
      // A controller also ends a join that has failed half-way.
      const isPlanned = agents.get(controller)?.plan?.disconnect.some((each) => each.node === node) === true
      log.note(`${isPlanned ? 'cut' : 'undo'} ${controller} ${node}`)
      if (isPlanned) for (const monitor of monitors) monitor.cut?.(controller, node)
    },
  }
  const told: PairsWorld['told'] = new Map()
  const intents = createIntents({ time, network, beam: () => beam, machine: (node) => machines.get(node) })
  const sources = new Map(
    Object.entries(scenario.sources ?? { dns: {} }).map(([id, options]) => {
      return [id, createSource(id, options, { platform, now, random: randomFor(seed, 'source', id) })]
    }),
  )
  // The name of each source in the config. An agent reads it when it starts.
  const sourceNames = new Map([...sources.keys()].map((id) => [id, id]))
  const policyOf = (node: NodeName) => ({
    ...defaultPolicy,
    ...scenario.policy,
    ...scenario.policies?.[node],
    ...(controllers.has(node) && CONTROLLER_POLICY),
  })
  const intervalMs = scenario.intervalMs ?? 5_000
  const ttls = Object.values(scenario.sources ?? {}).map(({ cache }) => cache?.ttlMs ?? 0)
  const periodMs = Math.max(intervalMs, ...ttls)
  let lives = 0

  function recheck(): void {
    beam.recheck()
    hidden.recheck()
  }

  function noteLink(a: NodeName, b: NodeName, up: boolean, why: string): void {
    log.note(`${up ? 'link' : 'lost'} ${a} ${b}: ${why}`)
    for (const monitor of monitors) monitor.linkChanged?.(a, b, up, why)
    if (up) intents.meet(a, b)
    for (const [node, peer] of [
      [a, b],
      [b, a],
    ] as const) {
      hidden.noteLink(node)
      const machine = machines.get(node)
      if (machine === undefined) continue
      on(machine, () => {
        for (const listener of listeners.get(node) ?? []) listener(peer, up)
      })
    }
  }

  function start(node: NodeName): void {
    end(node, 'down')
    const before = machines.get(node)
    if (before?.power === 'off') {
      // Its host answers again, and refuses the packets of the old connections.
      before.power = 'down'
      recheck()
    }
    const machine = createMachine(node, `life-${++lives}`, now())
    machines.set(node, machine)
    if (!controllers.has(node)) {
      machine.cookie = cookieFiles.read(node)
      platform.list(node, machine.id)
    }
    if (hasAgent(node)) startAgent(machine, true)
    if (controllers.size === 0 || controllers.has(node)) return
    if (scenario.boots) boot(machine, [...controllers], { ...hosting, agents })
  }

  function startAgent(machine: Machine, keepState: boolean): void {
    const { node } = machine
    listeners.set(node, new Set())
    const kept = states.get(node)
    const topologies = { web: { intervalMs } }
    if (!keepState) states.delete(node)
    else if (kept !== undefined) {
      states.set(node, ageState(withoutDials(kept), { now: EPOCH_MS + now() + machine.clockOffsetMs, topologies }))
    }
    const view: AgentView = {
      self: node,
      machine,
      policy: policyOf(node),
      intervalMs,
      periodMs,
      startedAt: now(),
      plan: undefined,
      pauses: 0,
      faults: new Set(),
      freeAt: 0,
    }
    agents.set(node, view)
    hidden.end(node)
    intents.begin(node, () => EPOCH_MS + now() + machine.clockOffsetMs)
    for (const monitor of monitors) monitor.agentStarted?.(view, rememberedBy(node))
    startDriver(environmentOf(view))
  }

  function rememberedBy(node: NodeName): 'all' | 'some' | 'nothing' {
    const state = states.get(node)
    if (state === undefined) return 'nothing'
    const remembered = state.topologies.web?.sources ?? {}
    return [...sourceNames.values()].every((name) => name in remembered) ? 'all' : 'some'
  }

  function end(node: NodeName, power: 'down' | 'off'): void {
    const machine = machines.get(node)
    agents.delete(node)
    intents.end(node)
    told.delete(node)
    listeners.delete(node)
    if (machine === undefined || machine.power !== 'up') return
    machine.power = power
    recheck()
  }

  function environmentOf(view: AgentView): AgentEnvironment {
    const { self, machine, policy } = view
    const random = randomFor(seed, 'agent', self, machine.id)
    const decide = algorithm.decide()
    const wallClock = () => EPOCH_MS + now() + machine.clockOffsetMs
    // An agent that was stopped does nothing more, even if it waits for a dial or a response.
    const isCurrent = () => agents.get(self) === view
    const here = (run: () => void) => on(machine, () => void (isCurrent() && run()))
    const idsByName = new Map([...sourceNames].map(([id, name]) => [name, id]))

    function cut(node: NodeName, reason: string, ended: DialEnd): void {
      if (!isCurrent()) return
      log.note(`cut ${self} ${node}: ${reason}`)
      for (const monitor of monitors) monitor.cutRequested?.(self, node)
      // In a mesh of members, a closed connection closes no other one. So the node needs no request to leave.
      if (algorithm.cutting === 'disconnect_node' || scenario.mesh === 'members') {
        for (const monitor of monitors) monitor.cut?.(self, node)
        beam.disconnectNode(self, node, `${self} ${CUT} ${node}`)
        return ended()
      }
      const target = machines.get(node)
      time.after(2 * network.latencyMs(), () =>
        here(() => {
          if (target?.power !== 'up' || target.paused || !network.isReachable(self, node)) {
            return ended({ code: 'timeout', message: `${node} cannot be asked: its tick ends it` })
          }
          if (agents.has(node) && agents.get(node)?.plan?.leave !== true) {
            return ended({ code: 'disputed', message: `${node} has an agent of its own` })
          }
          for (const monitor of monitors) monitor.cut?.(self, node)
          beam.leave(node)
          ended()
        }),
      )
    }

    return {
      self,
      sources: [...idsByName.keys()],
      intervalMs,
      policy,
      mesh: scenario.shape,
      now: wallClock,
      elapsed: now,
      random,
      after: (ms, run) => time.after(ms, () => here(run)),
      ask(name, ended) {
        const asked = sources.get(idsByName.get(name) ?? name)?.ask(self, wallClock())
        if (asked === undefined || asked.ms === Infinity) return
        time.after(asked.ms, () => here(() => ended(() => ({ ...asked.answer(), source: name }))))
      },
      links: () => [...beam.links(self)].sort(),
      onLinks(listener) {
        const own = listeners.get(self)
        own?.add(listener)
        return () => void own?.delete(listener)
      },
      onOrder(leave) {
        view.leave = leave
      },
      onControls: (controls) => void (view.controls = controls),
      faults: view.faults,
      called(call) {
        if (isCurrent()) for (const monitor of monitors) monitor.called?.(view, call)
      },
      warned(message) {
        if (isCurrent()) for (const monitor of monitors) monitor.warned?.(view, message)
      },
      farewells: () => intents.heardBy(self),
      notePlan(members) {
        if (isCurrent()) intents.noticesOf(self)?.check(members)
      },
      // Members have no `global`, so a pair that cannot meet costs the others nothing.
      pairs:
        scenario.mesh === 'members'
          ? undefined
          : pairsOf(self, {
              time,
              beam,
              latencyMs: () => network.latencyMs(),
              canAsk: (from, to) =>
                answers(machines.get(from)) && answers(machines.get(to)) && network.isReachable(from, to),
              sharesCookie: (peer) => machines.get(peer)?.cookie === machine.cookie,
              here,
              told,
              hasLeft: intents.hasLeft,
            }),
      dial(node, ended) {
        if (!isCurrent()) return
        log.note(`dial ${self} ${node}`)
        for (const monitor of monitors) monitor.dialled?.(self, node)
        intents.noticesOf(self)?.noteDial(node)
        beam.dial(self, node, (error) => here(() => ended(error)))
      },
      cut,
      leave() {
        if (!isCurrent()) return
        log.note(`leave ${self}`)
        for (const monitor of monitors) monitor.cutRequested?.(self, self)
        if (beam.links(self).size > 0) for (const monitor of monitors) monitor.cut?.(self, self)
        intents.say(self, 'leaves')
        beam.leave(self)
      },
      stay() {
        if (isCurrent()) intents.say(self, 'stays')
      },
      decide(state, input) {
        const made = attempt(view, () => decide(state ?? states.get(self), input))
        if (!isCurrent()) return made
        states.set(self, made.state)
        view.plan = made
        view.apart = input.leaving === true && view.leaving === undefined
        for (const { type, node, source } of made.events) log.note(`${self} ${type} ${node ?? source ?? ''}`)
        for (const monitor of monitors) monitor.planned?.(view, input, made)
        return made
      },
      ...(controllers.has(self) && {
        controls: hostController(view, { here, known: knownNodes(states.get(self)?.topologies.web) }, hosting),
      }),
    }
  }

  /** Reports the error: the agent goes on without a plan, so no other part of the run would show it. */
  function attempt(view: AgentView, decide: () => Plan): Plan {
    try {
      return decide()
    } catch (error) {
      for (const monitor of monitors) monitor.planFailed?.(view, error)
      throw error
    }
  }

  function everyMinute(): void {
    for (const monitor of monitors) monitor.everyMinute?.()
    time.after(60_000, everyMinute)
  }

  const steps = createStepRunner({
    time,
    log,
    machines,
    agents,
    platform,
    network,
    sources,
    beam,
    start,
    startAgent,
    end,
    recheck,
    cookieFiles,
    changed() {
      for (const monitor of monitors) monitor.worldChanged?.()
    },
    rename: (source, name) => void sourceNames.set(source, name),
    healed() {
      for (const monitor of monitors) monitor.networkHealed?.()
    },
  })
  const spread = randomFor(seed, 'start')
  for (const node of [...scenario.nodes, ...controllers])
    time.after(between(0, START_SPREAD_MS, spread), () => start(node))
  for (const step of scenario.steps) time.after(step.at, () => steps.apply(step))
  time.after(60_000, everyMinute)
  return {
    scenario,
    time,
    log,
    network,
    platform,
    beam,
    hidden,
    cookieFiles,
    intents,
    sources,
    machines,
    agents,
    monitors,
    calmSince: steps.calmSince,
    networkWellSince: steps.networkWellSince,
  }
}
