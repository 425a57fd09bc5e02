import type { NodeName } from '../../../../core/model/node-name.ts'
import { createAgentRecord, type AgentRecord } from '../agent-record.ts'
import type { AgentView, Monitor, World } from '../world.ts'

type Check = (record: AgentRecord, ...given: Parameters<NonNullable<Monitor['planned']>>) => void

// Several invariants need the record of each agent. The first of them keeps the records for all.
const checksOf = new WeakMap<World, Check[]>()

/** Calls `check` for each plan, with the record of its agent until then. */
export function checkEachPlan(check: Check): (world: World) => Monitor {
  return (world) => {
    const others = checksOf.get(world)
    if (others !== undefined) {
      others.push(check)
      return {}
    }
    const checks = [check]
    checksOf.set(world, checks)
    return keepRecords(world, checks)
  }
}

function keepRecords({ time, scenario }: World, checks: readonly Check[]): Monitor {
  // Only the core can date the copies that a cache repeats. So with a cache, only invariant (l) checks the removals.
  if (Object.values(scenario.sources ?? {}).some(({ cache }) => cache !== undefined)) return {}
  const all = new Map<NodeName, AgentRecord>()
  const start = ({ self, policy }: AgentView) => {
    const record = createAgentRecord(policy.confirm)
    all.set(self, record)
    return record
  }
  return {
    agentStarted(agent, remembers) {
      // An agent with its old state remembers the old responses, so keep their record.
      if (remembers === 'nothing' || !all.has(agent.self)) start(agent)
      else all.get(agent.self)?.addStart()
    },
    planned(agent, input, plan) {
      const record = all.get(agent.self) ?? start(agent)
      record.addInput(input, time.now())
      record.addDoubts(plan)
      for (const check of checks) check(record, agent, input, plan)
      record.addDecisions(plan)
    },
  }
}
