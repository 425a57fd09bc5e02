import type { Config } from '../../core/config/config.ts'
import type { PlanTopology } from '../../core/plan/types.ts'
import { describeError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { createClusterView } from '../../agent/distributions/controller/cluster-view.ts'
import { configuredGroups } from '../../agent/loop/groups.ts'
import { askLinks } from '../doctor/node.ts'
import { viewNodes } from '../doctor/node-views.ts'
import { planAnew } from '../doctor/sources.ts'
import { readReport } from '../shared/running-agent.ts'

/** The connections that a plan begins with, and who says so; or why nobody does. */
export type KnownLinks =
  | { readonly links: readonly NodeName[]; readonly by: 'its agent says' | 'the node says' | 'the nodes say' }
  | { readonly unknown: string }

/**
 * Returns the connections that stand now: those of the running agent, else what the node itself says, or for a controller the listed nodes.
 * Changes no connection.
 */
export async function findLinks(
  topologies: Record<string, PlanTopology>,
  { config, file }: { config: Config & { readonly node: NodeName }; file: string },
): Promise<KnownLinks> {
  const running = await readReport<{ links: NodeName[] }>('/v1/plan', { config, file }).catch(() => undefined)
  if (running !== undefined) return { links: running.links, by: 'its agent says' }
  const { distribution, node: self } = config
  if (distribution === undefined) return { unknown: '--connected lists none' }
  const mode = 'beam' in distribution ? distribution.beam.mode : undefined
  // The agent itself is the node.
  if (mode === 'member') return { unknown: 'its agent does not run' }
  if (!('beam' in distribution) || mode !== 'controller') {
    try {
      return { links: await askLinks(distribution, { self, env: process.env }), by: 'the node says' }
    } catch (error) {
      return { unknown: `neither its agent nor the node answers: ${describeError(error).message}` }
    }
  }
  const { connect } = planAnew(topologies, { config, links: [] })
  const views = await viewNodes(connect, {
    beam: distribution.beam,
    self,
    isDefaultName: config.isDefaultName,
    env: process.env,
  })
  const seen = [...views].flatMap(([node, view]) => ('error' in view ? [] : [[node, view] as const]))
  const [failure] = [...views.values()].flatMap((view) => ('error' in view ? [describeError(view.error).message] : []))
  if (seen.length === 0 && failure !== undefined) {
    return { unknown: `neither its agent nor a listed node answers: ${failure}` }
  }
  const meshes = Array.from(Map.groupBy(views.keys(), configuredGroups(config)).values(), (group) => {
    // A node that does not answer is still in the mesh if all others say so. The controller counts it too.
    return { group, mesh: [...createClusterView(seen.filter(([node]) => group.includes(node))).mesh(group)] }
  })
  // One node alone is connected to nobody, unless it is a whole group beside others.
  const links = meshes.flatMap(({ group, mesh }) =>
    mesh.length > 1 || (group.length === 1 && meshes.length > 1) ? mesh : [],
  )
  return { links, by: 'the nodes say' }
}
