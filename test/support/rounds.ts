import type { MeshShape } from '../../core/model/mesh-shape.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import { plan } from '../../core/plan/plan.ts'
import { type Plan, type PlanInput } from '../../core/plan/types.ts'
import { defaultPolicy, type Policy } from '../../core/model/policy.ts'
import type { State } from '../../core/plan/state.ts'

/** The response of a source in a round: the listed names or members, a partial list, or a failure. */
export type ScriptedResponse =
  | readonly (string | Member)[]
  | { partial: readonly (string | Member)[]; listens?: true }
  | { names: readonly (string | Member)[]; holdsMs?: number; most?: number }
  | 'failed'
  | 'silent'

/** Names `n1@h` … `nN@h`. */
export function names(count: number, from = 1): string[] {
  return Array.from({ length: count }, (_, index) => `n${from + index}@h`)
}

export function members(nodes: readonly (string | Member)[]): Member[] {
  return nodes.map((node) => (typeof node === 'string' ? { node, status: 'up' } : node))
}

export function observation(source: string, at: number, answer: Exclude<ScriptedResponse, 'silent'>): Observation {
  if (answer === 'failed') return { source, at, outcome: 'failed', error: { code: 'timeout', message: 'no answer' } }
  if ('partial' in answer) {
    const { partial, ...rest } = answer
    return { source, at, outcome: 'partial', members: members(partial), reason: 'a part', ...rest }
  }
  if ('names' in answer) {
    const { names: listed, ...rest } = answer
    return { source, at, outcome: 'complete', members: members(listed), ...rest }
  }
  return { source, at, outcome: 'complete', members: members(answer) }
}

type Answers = Record<string, ScriptedResponse> | readonly (string | Member)[]

/** A simulated agent with the mesh around it, and the events so far. See {@link agent}. */
export interface SimulatedMesh {
  readonly self: string
  readonly policy: Policy
  readonly intervalMs: number
  now: number
  links: Set<string>
  alive: Set<string>
  /** When nodes said that they leave. */
  farewells: Map<string, number>
  /** The nodes that answer again, as a controller notices. */
  awake: Set<string>
  /** Disconnected and dialled nodes, in order. */
  cuts: string[]
  dials: string[]
  events: Plan['events']
  state: State | undefined
  plan: Plan
  /** Makes one plan without changing the time or the mesh. */
  decide(responses: Record<string, ScriptedResponse>, extra?: Partial<PlanInput>): Plan
  /** One interval passes, the sources answer, and the plan is executed. */
  round(responses: Answers, elapsedMs?: number): Plan
  rounds(count: number, responses: Answers): void
  /** Forms a mesh of these nodes: all run, are listed and are connected. */
  form(nodes: readonly string[]): void
  eventTypes(): string[]
}

/**
 * Simulates one agent in a mesh. Dials to `alive` nodes succeed before the next round, and disconnects succeed at once. So a test can run a
 * thousand rounds of the decision in a few lines. It is deterministic, and only `round` moves `now`.
 */
export function agent(
  options: {
    self?: string
    /** The agent is no node, and connects all others to each other. */
    isController?: boolean
    intervalMs?: number
    policy?: Partial<Policy>
    mesh?: MeshShape
    now?: number
  } = {},
): SimulatedMesh {
  const { isController } = options
  const self = options.self ?? (isController ? 'rollcall@h' : 'n1@h')
  const intervalMs = options.intervalMs ?? 5_000
  const policy: Policy = { ...defaultPolicy, ...options.policy }
  const { mesh: shape } = options
  const mesh: SimulatedMesh = {
    self,
    now: options.now ?? 1_700_000_000_000,
    links: new Set(),
    alive: new Set(),
    farewells: new Map(),
    awake: new Set(),
    cuts: [],
    dials: [],
    events: [],
    state: undefined,
    plan: undefined as unknown as Plan,
    policy,
    intervalMs,
    decide(responses, extra = {}) {
      const observations = Object.entries(responses).flatMap(([source, answer]) =>
        answer === 'silent' ? [] : [observation(source, mesh.now, answer)],
      )
      const input: PlanInput = {
        self,
        isController,
        now: mesh.now,
        links: [...mesh.links],
        awake: mesh.awake,
        farewells: Object.fromEntries([...mesh.farewells].map(([node, at]) => [node, mesh.now - at])),
        topologies: { web: { sources: Object.keys(responses), intervalMs, policy, mesh: shape, observations } },
        ...extra,
      }
      mesh.plan = plan(mesh.state, input)
      mesh.state = mesh.plan.state
      for (const event of mesh.plan.events) mesh.events.push(event)
      return mesh.plan
    },
    round(responses, elapsedMs = intervalMs) {
      mesh.now += elapsedMs
      for (const node of mesh.links) if (!mesh.alive.has(node)) mesh.links.delete(node)
      const made = mesh.decide(
        Array.isArray(responses) ? { dns: responses } : (responses as Record<string, ScriptedResponse>),
      )
      for (const { node } of made.connect) {
        mesh.dials.push(node)
        mesh.awake.delete(node)
        if (mesh.alive.has(node)) mesh.links.add(node)
      }
      for (const { node } of made.disconnect) {
        mesh.cuts.push(node)
        mesh.links.delete(node)
      }
      return made
    },
    rounds(count, responses) {
      for (let index = 0; index < count; index++) mesh.round(responses)
    },
    form(nodes) {
      for (const node of nodes) if (node !== self) mesh.alive.add(node)
      for (let index = 0; index < 3 + nodes.length / policy.dialsPerRound; index++) mesh.round(nodes)
    },
    eventTypes() {
      return mesh.events.map(({ type }) => type)
    },
  }
  return mesh
}

/** A small deterministic generator (mulberry32) of numbers from 0 to below 1. */
export function random(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

/** Draws `count` of the nodes without replacement. */
export function sample(nodes: readonly string[], count: number, next: () => number): string[] {
  const pool = [...nodes]
  return Array.from(
    { length: Math.min(count, pool.length) },
    () => pool.splice(Math.floor(next() * pool.length), 1)[0] ?? '',
  )
}
