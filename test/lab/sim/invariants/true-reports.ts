import { listedNodes } from '../../../../agent/state/members.ts'
import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'
import { answers, areInOneGroup, type Machine } from '../machine.ts'
import { isSteady } from '../steadiness.ts'
import type { AgentView, World } from '../world.ts'

// The tick time of a connection, and then the time that the controller waits for the mesh to settle.
const STEADY_MS = 100_000
// A controller notices a node that has fallen silent, and redials one that was down, within this time.
const NOTICE_MS = 20_000

/** Compares what a controller shows, and what it tells the nodes, with the simulated world. */
export const trueReports: Invariant = {
  name: '(s) Once the faults are steady, a node that a controller shows as connected, or marks as joined, is so.',
  watch(world, report) {
    const { scenario, agents, machines, beam, time } = world
    if (scenario.controllers === undefined) return {}
    const lostAt = new Map<string, number>()
    const areApart = (a: NodeName, b: NodeName) =>
      !beam.links(a).has(b) && time.now() - (lostAt.get([a, b].sort().join()) ?? 0) >= NOTICE_MS

    function check(agent: AgentView): void {
      const { connections, peers } = agent.controls.view.snapshot()
      if (!answers(agent.machine) || agent.faults.size > 0 || connections.status !== 'true') return
      const shown = peers.flatMap(({ node, state }) => (state === 'connected' ? (machines.get(node) ?? []) : []))
      const dead = shown.find((machine) => !answers(machine) && hasWatched(agent, machine))
      if (dead !== undefined && isSteady(scenario, time.now(), NOTICE_MS))
        report({ message: `${agent.self} shows ${dead.node} as connected, but it does not respond` })
      if (!isSteady(scenario, time.now(), STEADY_MS)) return
      // The peers of a node that the controller has never reached vouch for it, and not for its other connections.
      for (const one of shown.filter((machine) => hasWatched(agent, machine))) {
        const other = shown.find(
          (each) =>
            each !== one &&
            areInOneGroup(one, each, scenario.isSplit) &&
            hasWatched(agent, each) &&
            areApart(one.node, each.node),
        )
        if (other !== undefined)
          report({ message: `${agent.self} shows ${one.node} and ${other.node} as connected, but they are apart` })
      }
    }

    const checkAll = () => agents.forEach(check)
    for (const { at } of scenario.steps) time.after(at + NOTICE_MS, checkAll)
    return {
      everyMinute: checkAll,
      linkChanged(a, b, up) {
        if (!up) lostAt.set([a, b].sort().join(), time.now())
      },
      marked(agent, machine) {
        const other = overlooked(agent, machine, world)
        if (other !== undefined)
          report({ message: `${agent.self} marks the lone ${machine.node} as joined, but ${other} is running` })
      },
      partitionHealed(agent, sides) {
        // While two controllers start, each can be the only one that a caller reaches before the sources list it. Those callers do run apart.
        const isColdStart = scenario.steps.every(({ at }) => at > time.now()) && !(scenario.boots && agents.size > 1)
        if (isColdStart) report({ message: `${agent.self} reports a partition in a cold start: ${sides.join(' | ')}` })
      },
    }
  },
}

/** Whether a controller has watched this incarnation of a node, and has not forgotten it. */
export function hasWatched({ host }: AgentView, machine: Machine): boolean {
  const { record, watched } = host.dialled.get(machine.node) ?? {}
  return watched === machine && !record.forgotten.aborted
}

/** For a node without connections: a listed node of its group whose applications run, and which the controller has watched or the node can reach. */
export function overlooked(agent: AgentView, machine: Machine, world: World): NodeName | undefined {
  const { scenario, machines, beam, network, time } = world
  const isOwnStart = (step) => step.do === 'start' && step.node === machine.node
  // A message on its way cannot know what has just changed.
  const isSettled = isSteady(scenario, time.now(), NOTICE_MS, isOwnStart)
  if (beam.links(machine.node).size > 0 || agent.plan === undefined || !isSettled) return undefined
  return [...listedNodes(agent.plan.state)].find((node) => {
    const other = machines.get(node)
    if (other === machine || other?.power !== 'up' || other.isBooting || other.isStopping) return false
    const canReach = answers(other) && network.isReachable(machine.node, node) && network.admits(machine.node, node)
    const isKnown = hasWatched(agent, other) || (canReach && time.now() - other.startedAt > NOTICE_MS)
    return isKnown && areInOneGroup(machine, other, scenario.isSplit)
  })
}
