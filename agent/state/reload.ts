// What the loop keeps when its config is reloaded: everything, except what concerns a source or a topology that is
// gone. A source with other options counts as pending (observations.ts), so its earlier response removes no node.
import { ownEntry, type State } from '../../core/plan/state.ts'
import { skipBackoff } from './dials.ts'
import type { ReloadInput, SourceId } from './inputs.ts'
import { membersOf } from './members.ts'
import type { AgentState, Turn } from './state.ts'

/** Adapts the state to the config in `turn`. */
export function adoptConfig(state: AgentState, input: ReloadInput, turn: Turn): void {
  const { observations, formed, connections } = state
  const names = Object.keys(turn.config.topologies)
  const isChanged = ({ topology, id }: SourceId) =>
    input.changed.some((each) => each.topology === topology && each.id === id)
  const isKept = (source: SourceId) => isConfigured(source, turn) && !isChanged(source)
  // An old watch waits until its entry has left the queue, so the last entry of each source is replaced by a copy.
  const queued = observations.queued
    .filter(({ topology, observation }) => isKept({ topology, id: observation.source }))
    .map((each) => [JSON.stringify([each.topology, each.observation.source]), { ...each }] as const)
  observations.queued = [...new Map(queued).values(), ...input.observations]
  observations.pending = [...observations.pending.filter(isKept), ...input.changed]
  observations.late = observations.late.filter(isKept)
  for (const id of observations.scanned.keys()) {
    if (!names.some((topology) => isConfigured({ topology, id }, turn))) observations.scanned.delete(id)
  }
  for (const topology of formed.topologies.keys()) {
    if (!names.includes(topology)) formed.topologies.delete(topology)
  }
  for (const topology of names) {
    if (formed.topologies.has(topology)) continue
    formed.topologies.set(topology, { unformedAt: turn.now, wasFormed: false, isReported: false })
  }
  state.planState &&= withConfiguredSources(state.planState, turn)
  // A controller stops watching the nodes of a source that is gone. They stay connected, so they get no `nodedown`.
  const observed = input.observations.flatMap(({ observation }) => observation.members ?? [])
  const members = new Set([...membersOf(state.planState), ...observed.map(({ node }) => node)])
  for (const node of connections.reportedUp) {
    if (!members.has(node)) connections.reportedUp.delete(node)
  }
  skipBackoff(state)
}

/** Whether the config has a source. A lookup may end after a reload has removed its source. */
export function isConfigured({ topology, id }: SourceId, { config }: Turn): boolean {
  return ownEntry(config.topologies, topology)?.sources.some((source) => source.id === id) ?? false
}

function withConfiguredSources(planState: State, turn: Turn): State {
  const topologies = Object.entries(planState.topologies).map(([topology, each]) => {
    const sources = Object.entries(each.sources).filter(([id]) => isConfigured({ topology, id }, turn))
    return [topology, { ...each, sources: Object.fromEntries(sources) }]
  })
  return { ...planState, topologies: Object.fromEntries(topologies) }
}
