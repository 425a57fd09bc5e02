import type { Observation } from '../../../core/model/member.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { plan } from '../../../core/plan/plan.ts'
import type { State } from '../../../core/plan/state.ts'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'
import { agent, names, observation, type SimulatedMesh } from '../../support/rounds.ts'

/** An agent in a mesh of the nodes n1 to n`count`, which all run, are listed by the source `dns` and are connected. */
export function formedMesh(count: number, options: Parameters<typeof agent>[0] = {}): SimulatedMesh {
  const mesh = agent(options)
  mesh.form(names(count))
  return mesh
}

/** The agent of n1, connected to n2 to n4, in topologies that each have a source of the same name. Each plan gets new observations. */
export function topologiesOf(listed: (now: number) => Record<string, Observation | readonly string[]>) {
  let state: State | undefined
  return (now: number, extra: Partial<PlanInput> = {}): Plan => {
    const topologies = Object.entries(listed(now)).map(([name, response]) => {
      const heard = 'outcome' in response ? response : observation(name, now, response)
      return [name, { sources: [name], intervalMs: 5_000, policy: defaultPolicy, observations: [heard] }]
    })
    const links = names(3, 2)
    const made = plan(state, { self: 'n1@h', now, links, topologies: Object.fromEntries(topologies), ...extra })
    state = made.state
    return made
  }
}
