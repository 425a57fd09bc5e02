import type { Member, Observation } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'

/**
 * A record of what the sources answered to an agent, and of what the agent decided. It follows the rules in
 * docs/removal.md, and uses no code of the core. Its counts are lower limits: the core may wait longer before a
 * removal, but not shorter.
 */
export interface AgentRecord {
  readonly sources: Map<string, SourceRecord>
  /** Nodes that the agent decided to remove, and that no source has listed since. */
  readonly removed: Set<NodeName>
  /** Nodes that may have started again after a source reported them leaving: a source that is forgotten now listed them as up. */
  readonly restarted: Set<NodeName>
  /** When a source last listed a node for the first time, again or with another id, on the agent's wall clock. */
  readonly relistedAt: Map<NodeName, number>
  /** When each removal was decided, in observed ms. A clock that jumps adds one interval at most. */
  removedAt: { node: NodeName; at: number }[]
  /** Adds that the agent has started with its old state. */
  addStart(): void
  /** Adds the input of a plan. */
  addInput(input: PlanInput, at: number): void
  /** Adds which sources the plan doubts. A node that such a source omits is not removed for now. */
  addDoubts(plan: Plan): void
  /** Adds what the plan decided. */
  addDecisions(plan: Plan): void
  /** The sources that list or listed a node. */
  sourcesOf(node: NodeName): SourceRecord[]
  known(): Set<NodeName>
}

export interface SourceRecord {
  outcome: 'complete' | 'partial' | 'failed' | undefined
  /** `at` of the newest answer that counts. */
  at: number
  /** The last response, unchanged. */
  members: readonly Member[] | undefined
  /** The nodes in the last response, without those that the agent has forgotten since. */
  listed: ReadonlySet<NodeName>
  /** The nodes that the source reported as leaving, and not as up since. */
  readonly leaving: Set<NodeName>
  /** The last response is suspect, so it removes no node. This comes from the plan: a plan that doubts more can only remove less. */
  doubted: boolean
  /** The number of complete responses so far. */
  completes: number
  /** The nodes that were listed once and are missing now: the number of complete responses before that, and whether the connection stands since. */
  readonly left: Map<NodeName, { completes: number; linked: boolean }>
  /** The last id of each node, if the source gives ids. */
  readonly ids: Map<NodeName, string>
  /** The nodes that the source omitted and then listed again while their connections stood, and when. */
  readonly returned: Map<NodeName, number>
}

/** Creates an empty record. */
export function createAgentRecord(confirmMs: number): AgentRecord {
  const sources = new Map<string, SourceRecord>()
  const removed = new Set<NodeName>()
  const restarted = new Set<NodeName>()
  const relistedAt = new Map<NodeName, number>()
  let observedMs = 0
  let heardAt: number | undefined
  let hasStarted = false

  /** Deletes everything about a node. */
  function forget(node: NodeName): void {
    for (const source of sources.values()) {
      source.left.delete(node)
      source.leaving.delete(node)
      source.returned.delete(node)
      // A source that does not answer still lists the node. Delete it there too, so that the next response counts as a new one.
      if (!source.listed.has(node)) continue
      source.listed = new Set([...source.listed].filter((listed) => listed !== node))
      source.members = undefined
    }
  }

  function addObservation(input: PlanInput, observation: Observation, at: number): void {
    const source = sources.get(observation.source) ?? newSource()
    sources.set(observation.source, source)
    if (Math.min(observation.at, input.now) <= source.at) return
    source.at = Math.min(observation.at, input.now)
    source.outcome = observation.outcome
    if (observation.outcome === 'failed') return
    if (observation.outcome === 'complete') source.completes++
    // Usually the list is the same as before. Then no node is added or omitted.
    if (observation.members === source.members) return
    source.members = observation.members
    const names = new Set(observation.members.map(({ node }) => node))
    for (const { node, id } of observation.members) {
      removed.delete(node)
      const isSame = id === undefined || source.ids.get(node) === id
      if (!isSame || !source.listed.has(node)) relistedAt.set(node, input.now)
      // A node with a new id is another node, so the source did not omit it before.
      if (source.left.get(node)?.linked && isSame) source.returned.set(node, at)
      if (id !== undefined) source.ids.set(node, id)
      source.left.delete(node)
    }
    for (const node of source.listed) {
      if (names.has(node)) continue
      const linked = observation.outcome === 'complete' && (input.links.includes(node) || node === input.self)
      // This answer is the first that omits the node.
      const before = source.completes - (observation.outcome === 'complete' ? 1 : 0)
      source.left.set(node, { completes: before, linked })
    }
    source.listed = names
    for (const { node, status } of observation.members) {
      if (status === 'leaving') restarted.delete(node)
      if (status === 'leaving') source.leaving.add(node)
      else source.leaving.delete(node)
    }
  }

  const record: AgentRecord = {
    sources,
    removed,
    restarted,
    relistedAt,
    removedAt: [],

    addStart: () => void (hasStarted = true),

    addInput(input, at) {
      // A restart drops the time of each source's last lookup, so the first response of the new run counts, however old it is.
      if (hasStarted) for (const source of sources.values()) source.at = -Infinity
      hasStarted = false
      const [elapsedMs, intervals] = [input.now - (heardAt ?? input.now), Object.values(input.topologies)]
      observedMs += Math.min(Math.max(0, elapsedMs), ...intervals.map(({ intervalMs }) => intervalMs))
      heardAt = input.now
      record.removedAt = record.removedAt.filter((each) => observedMs - each.at < confirmMs)
      const links = new Set(input.links)
      // The agent forgets the responses of a source that is not in its config any more, or that has a new name there.
      const asked = new Set(Object.values(input.topologies).flatMap(({ sources: ids }) => ids))
      for (const [id, { listed, leaving }] of sources) {
        if (asked.has(id)) continue
        sources.delete(id)
        for (const node of listed) if (!leaving.has(node)) restarted.add(node)
      }
      for (const source of sources.values()) {
        // If the clock was set back, a response cannot be from the future.
        source.at = Math.min(source.at, input.now)
        for (const [node, left] of source.left) left.linked &&= links.has(node) || node === input.self
      }
      for (const { observations } of Object.values(input.topologies)) {
        for (const observation of observations.toSorted((a, b) => a.at - b.at)) addObservation(input, observation, at)
      }
    },

    addDoubts({ topologies, state: { self } }) {
      for (const [id, source] of sources) {
        source.doubted = topologies.web?.sources[id]?.doubted === true
        if (!source.doubted) continue
        // A suspect response does not bring this node itself back.
        for (const node of source.left.keys()) if (node !== self) removed.delete(node)
      }
    },

    addDecisions({ events }) {
      for (const { type, node } of events) {
        if (node === undefined) continue
        if (type === 'member_absent') {
          removed.add(node)
          record.removedAt.push({ node, at: observedMs })
        }
        if (type === 'member_forgotten') forget(node)
      }
    },

    sourcesOf: (node) => [...sources.values()].filter(({ listed, left }) => listed.has(node) || left.has(node)),

    known() {
      return new Set([...sources.values()].flatMap(({ listed, left }) => [...listed, ...left.keys()]))
    },
  }
  return record
}

function newSource(): SourceRecord {
  return {
    outcome: undefined,
    at: -Infinity,
    members: undefined,
    listed: new Set(),
    leaving: new Set(),
    completes: 0,
    doubted: false,
    left: new Map(),
    ids: new Map(),
    returned: new Map(),
  }
}
