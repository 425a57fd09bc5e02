import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import { type CookieFiles, WRONG_COOKIE } from './cookie-files.ts'
import type { RunLog } from './run-log.ts'
import { type Machine, on } from './machine.ts'
import type { Network, NetworkFault } from './network.ts'
import type { CallFault, OperatedAgent } from './operator.ts'
import type { Platform } from './platform.ts'
import type { SimulatedSource } from './source.ts'
import type { Step } from './step.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Makes the steps of a scenario happen. */
export interface StepRunner {
  readonly apply: (step: Step) => void
  /** When the last change or fault was over; Infinity while there is a fault. */
  readonly calmSince: () => number
  /** When the last fault of the network was over; Infinity while there is one. */
  readonly networkWellSince: () => number
}

/** The parts of the world that steps change. */
export interface StepRunnerOptions {
  readonly time: VirtualTime
  readonly log: RunLog
  readonly machines: ReadonlyMap<NodeName, Machine>
  readonly agents: ReadonlyMap<NodeName, OperatedAgent>
  readonly platform: Platform
  readonly network: Network
  readonly sources: ReadonlyMap<string, SimulatedSource>
  readonly beam: Beam
  /** Starts a node. A node that ran under this name before is another node. */
  readonly start: (node: NodeName) => void
  readonly startAgent: (machine: Machine, keepState: boolean) => void
  readonly end: (node: NodeName, power: 'down' | 'off') => void
  /** Called when a machine answers no more, or answers again. */
  readonly recheck: () => void
  /** Gives a source another name in the config. Agents use it from their next start on. */
  readonly rename: (source: string, name: string) => void
  readonly cookieFiles: CookieFiles
  /** Called when a step begins or ends. */
  readonly changed: () => void
  /** Called when the last fault of the network is over. */
  readonly healed: () => void
}

// A call that hangs is given up after 10 s, and repeated within 5 s.
const RECOVERY_MS = 15_000

/** Creates the step runner of a world. */
export function createStepRunner(options: StepRunnerOptions): StepRunner {
  const { time, log, machines, agents, platform, network, sources, beam, start, startAgent, end } = options
  const { recheck, rename, healed, changed, cookieFiles } = options
  const { now } = time
  let wrong = 0
  let changedAt = 0
  let wellAt = 0

  /** Counts a fault that lasts for `ms`, and then calls `undo`. */
  function disruptFor(ms: number, undo: () => void): void {
    wrong++
    time.after(ms, () => {
      wrong--
      changedAt = now()
      undo()
      changed()
    })
  }

  function apply(step: Step): void {
    log.note(`step ${JSON.stringify(step)}`)
    changedAt = now()
    if (step.do === 'start') start(step.node)
    if (step.do === 'stop') stop(step.node, step.drainMs)
    if (step.do === 'leave') leave(step.node)
    if (step.do === 'crash') kill(step.node, 'down', step.unlistMs)
    if (step.do === 'powerOff') kill(step.node, 'off', step.unlistMs)
    if (step.do === 'pause') pause(step.node, step.forMs)
    if (step.do === 'jump') jump(step.node, step.byMs)
    if (step.do === 'network') breakNetwork(step.fault, step.forMs)
    if (step.do === 'source') {
      disruptFor(step.forMs, sources.get(step.source)?.begin(step.fault, step.seenBy) ?? (() => {}))
    }
    if (step.do === 'delist') for (const node of step.nodes) platform.unlist(node)
    if (step.do === 'relist') for (const node of step.nodes) relist(node)
    if (step.do === 'restartAgent') restartAgent(step.node, step.keepState)
    if (step.do === 'renameSource') renameSource(step.source, step.name, step.apartMs)
    if (step.do === 'pauseAgent') pauseAgent(step.node, step.forMs)
    if (step.do === 'discover') command(agents.get(step.node), ({ controls }) => controls.discover())
    if (step.do === 'failCall') failCall(step.node, step.fault, step.forMs)
    if (step.do === 'newCookie') cookieFiles.rotate()
    if (step.do === 'setCookie') setCookie(step.node)
    if (step.do === 'wrongCookie') spoilCookie(step.node, step.forMs)
    if (step.do === 'disconnectNode') beam.disconnectNode(step.from, step.to, 'by hand')
    changed()
  }

  function setCookie(node: NodeName): void {
    const machine = machines.get(node)
    if (machine !== undefined) machine.cookie = cookieFiles.read(node)
  }

  function spoilCookie(node: NodeName, forMs: number): void {
    const correct = cookieFiles.spoil(node)
    disruptFor(forMs, () => {
      correct()
      if (machines.get(node)?.cookie === WRONG_COOKIE) setCookie(node)
    })
  }

  function breakNetwork(fault: NetworkFault, forMs: number): void {
    const lift = network.begin(fault)
    disruptFor(forMs, () => {
      lift()
      if (!network.isWell()) return
      wellAt = now()
      healed()
    })
  }

  function stop(node: NodeName, drainMs: number): void {
    const machine = machines.get(node)
    if (machine?.power !== 'up') return
    machine.isStopping = true
    platform.markLeaving(node)
    disruptFor(drainMs, () => {
      if (machines.get(node) !== machine) return
      platform.unlist(node)
      end(node, 'down')
    })
  }

  function leave(node: NodeName): void {
    const [machine, agent] = [machines.get(node), agents.get(node)]
    if (machine === undefined || agent === undefined) return
    agent.leaving = true
    on(machine, () => agent.leave?.())
  }

  /** Runs a command on the agent's machine, unless the agent has ended by then. */
  function command(agent: OperatedAgent | undefined, run: (agent: OperatedAgent) => void): void {
    if (agent?.controls !== undefined) on(agent.machine, () => void (agents.get(agent.self) === agent && run(agent)))
  }

  function pauseAgent(node: NodeName, forMs: number): void {
    const agent = agents.get(node)
    command(agent, () => {
      if (agent.pauses++ === 0) agent.controls.pause()
    })
    disruptFor(forMs, () =>
      command(agent, () => {
        if (--agent.pauses === 0) agent.controls.resume()
        agent.freeAt = now()
      }),
    )
  }

  function failCall(node: NodeName, fault: CallFault, forMs: number): void {
    const agent = agents.get(node)
    if (agent?.controls === undefined) return
    agent.faults.add(fault)
    disruptFor(forMs, () => {
      agent.faults.delete(fault)
      agent.freeAt = now() + RECOVERY_MS
    })
  }

  function kill(node: NodeName, power: 'down' | 'off', unlistMs: number): void {
    const machine = machines.get(node)
    if (machine?.power !== 'up') return
    end(node, power)
    if (unlistMs === Infinity) return
    disruptFor(unlistMs, () => {
      if (machines.get(node) === machine) platform.unlist(node)
    })
  }

  function pause(node: NodeName, forMs: number): void {
    const machine = machines.get(node)
    if (machine?.power !== 'up' || machine.paused) return
    machine.paused = true
    recheck()
    disruptFor(forMs, () => {
      machine.paused = false
      machine.resumedAt = now()
      recheck()
      for (const run of machine.backlog.splice(0)) on(machine, run)
    })
  }

  function jump(node: NodeName, byMs: number): void {
    const machine = machines.get(node)
    if (machine !== undefined) machine.clockOffsetMs += byMs
  }

  function relist(node: NodeName): void {
    const machine = machines.get(node)
    if (machine?.power === 'up') platform.list(node, machine.id)
  }

  function restartAgent(node: NodeName, keepState: boolean): void {
    const machine = machines.get(node)
    if (machine?.power === 'up' && !machine.paused && agents.has(node)) startAgent(machine, keepState)
  }

  function renameSource(source: string, name: string, apartMs: number): void {
    rename(source, name)
    for (const [index, node] of [...agents.keys()].entries())
      disruptFor(index * apartMs, () => restartAgent(node, true))
  }

  return {
    apply,
    calmSince: () => (wrong > 0 ? Infinity : changedAt),
    networkWellSince: () => (network.isWell() ? wellAt : Infinity),
  }
}
