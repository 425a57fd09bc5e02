import { isDeepStrictEqual, parseArgs } from 'node:util'
import type { Observation } from '../../core/model/member.ts'
import { plan } from '../../core/plan/plan.ts'
import { type Plan } from '../../core/plan/types.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { type State } from '../../core/plan/state.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import { observation } from '../support/rounds.ts'

/**
 * Every history of a formed mesh of three nodes, up to a number of steps. In each step, each source gives any possible answer and each
 * connection exists or not. This lasts for one minute or for eleven, after which every rule has taken effect. Histories that lead to the
 * same state continue as one, and so do those that differ only by which peer or which source is which.
 */
export interface Explored {
  readonly depth: number
  readonly states: number
  readonly transitions: number
  /** The broken rule and the shortest history that breaks it, as a story for story.ts. */
  readonly violation?: { readonly rule: string; readonly story: string }
}

const SELF = 'n1@h'
const PEERS = ['n2@h', 'n3@h'] as const
const NODES = [SELF, ...PEERS]
const INTERVAL_MS = 60_000
const BEGIN = 1_700_000_000_000
// These waits end within one step. With longer ones, states would differ although they lead to the same decisions.
const policy = { ...defaultPolicy, maxWait: 100, halfLife: 1_000 }
// The rules compare ages with `grace` and `confirm`, which are at most 10 steps. Beyond that, an age makes no difference.
const OLDEST_MS = 20 * INTERVAL_MS

const subsets = (nodes: readonly string[]): string[][] =>
  nodes.reduce<string[][]>((sets, node) => [...sets, ...sets.map((set) => [...set, node])], [[]])
const ANSWERS = [
  ...subsets(NODES).map((named) => ({ says: named.map(short).join(' ') || 'nobody', named, answer: named })),
  { says: 'some n2', named: ['n2@h'], answer: { partial: ['n2@h'] } },
  { says: 'fails', named: undefined, answer: 'failed' as const },
  { says: 'silent', named: undefined, answer: 'silent' as const },
]
const CONNECTIONS = subsets(PEERS)
const MINUTES = [1, 11]

interface Point {
  readonly state: State | undefined
  readonly now: number
  /** For each node, the number of steps since a source last listed it. */
  readonly dropped: Readonly<Record<string, number>>
  readonly from?: Point
  readonly step?: { readonly said: string; readonly links: readonly string[] }
}

/** Explores all histories with so many steps. */
export function explore(sources: readonly string[], depth: number): Explored {
  const all = sources.map(() => ({ says: '', named: NODES, answer: NODES }))
  let begin: Point = { state: undefined, now: BEGIN, dropped: {} }
  for (let minute = 0; minute < 3; minute++) begin = take(begin, sources, { answers: all, links: [...PEERS] }).point
  const { from: _past, step: _told, ...formed } = begin
  begin = formed
  const renamings = renamingsOf(sources)
  const seen = new Set([keyOf(begin, renamings)])
  let frontier = [begin]
  let transitions = 0
  for (let step = 0; step < depth; step++) {
    const next: Point[] = []
    for (const point of frontier) {
      for (const answers of combinations(sources.length)) {
        for (const links of CONNECTIONS) {
          let reached = point
          for (let minute = 1; minute <= Math.max(...MINUTES); minute++) {
            transitions++
            const taken = take(reached, sources, { answers, links })
            reached = taken.point
            if (taken.broken !== undefined) {
              const violation = { rule: taken.broken, story: storyOf(reached, sources) }
              return { depth: step + 1, states: seen.size, transitions, violation }
            }
            if (!MINUTES.includes(minute)) continue
            const key = keyOf(reached, renamings)
            if (seen.has(key)) continue
            seen.add(key)
            next.push(reached)
          }
        }
      }
    }
    frontier = next
  }
  return { depth, states: seen.size, transitions }
}

function* combinations(count: number): Generator<(typeof ANSWERS)[number][]> {
  if (count === 0) yield []
  else for (const rest of combinations(count - 1)) for (const answer of ANSWERS) yield [...rest, answer]
}

function take(
  from: Point,
  sources: readonly string[],
  { answers, links }: { answers: (typeof ANSWERS)[number][]; links: string[] },
): { point: Point; broken?: string } {
  const now = from.now + INTERVAL_MS
  const observations = sources.flatMap((source, index): Observation[] => {
    const answer = answers[index]?.answer ?? 'silent'
    return answer === 'silent' ? [] : [observation(source, now, answer)]
  })
  const said = sources.map((source, index) => `${source}: ${answers[index]?.says}`).join('; ')
  const step = { said, links }
  const named = new Set(answers.flatMap((answer) => answer.named ?? []))
  const dropped = Object.fromEntries(
    NODES.map((node) => [node, named.has(node) ? 0 : Math.min(11, (from.dropped[node] ?? 0) + 1)]),
  )
  const web = { sources, intervalMs: INTERVAL_MS, policy, observations }
  try {
    const made = plan(from.state, { self: SELF, now, links, topologies: { web } })
    const point = { state: made.state, now, dropped, from, step }
    return { point, ...brokenBy(made, { now, links, dropped, heard: answers.some((each) => each.named) }) }
  } catch (error) {
    return { point: { ...from, from, step }, broken: String(error) }
  }
}

/** The rule that a plan breaks, if any. It is derived from the sources' answers, not from the core's state. */
function brokenBy(
  { connect, disconnect, hold, events, state, recheckAt }: Plan,
  { now, links, dropped, heard }: { now: number; links: string[]; dropped: Record<string, number>; heard: boolean },
): { broken?: string } {
  for (const { type, node = '' } of events) {
    if (type !== 'member_absent') continue
    if (!heard) return { broken: `${short(node)} is removed, and no source has answered` }
    if ((dropped[node] ?? 0) < 11)
      return { broken: `${short(node)} is removed ${dropped[node]} steps after it was named` }
  }
  for (const { node } of disconnect) {
    if ((dropped[node] ?? 0) < 11) return { broken: `${short(node)} is cut ${dropped[node]} steps after it was named` }
  }
  const attended = new Set([...connect, ...hold].map(({ node }) => node))
  const isOut = state.topologies.web?.removed.includes(SELF)
  const forgotten = PEERS.find((node) => dropped[node] === 0 && !links.includes(node) && !attended.has(node))
  if (forgotten !== undefined && !isOut) return { broken: `${short(forgotten)} is listed, and nobody dials it` }
  if (recheckAt <= now) return { broken: 'recheckAt has passed' }
  const kept = parseState(JSON.parse(JSON.stringify(state)))
  return isDeepStrictEqual(kept, state) ? {} : { broken: 'the state is another one once it was written' }
}

/**
 * The state with ages instead of times, and without values that differ only by jitter. States with the same key lead to the same decisions.
 */
function keyOf({ state, now, dropped }: Point, renamings: readonly Renaming[]): string {
  const clock = state?.topologies.web?.clock ?? 0
  const ages = (key: string, value: unknown): unknown => {
    if (key === 'clock') return undefined
    if (key === 'attempt') return Math.min(2, Number(value))
    if (typeof value === 'number' && /(^at|At|ahead)$/.test(key)) return Math.min(OLDEST_MS, now - value)
    if (typeof value === 'number' && key.endsWith('Clock')) return Math.min(OLDEST_MS, clock - value)
    if (typeof value === 'object' && value !== null && key.endsWith('Clocks')) {
      return Object.entries(value).map(([name, at]) => [name, Math.min(OLDEST_MS, clock - at)])
    }
    return value
  }
  const known: unknown = JSON.parse(JSON.stringify([state, dropped], ages))
  return renamings.map((renaming) => JSON.stringify(renamed(known, renaming))).toSorted()[0] ?? ''
}

type Renaming = Readonly<Record<string, string>>

/** Every way to exchange the two peers, and the two sources. */
function renamingsOf([a, b]: readonly string[]): Renaming[] {
  const [peer, other] = PEERS
  const peers = [{}, { [peer]: other, [other]: peer }]
  const sources = a === undefined || b === undefined ? [{}] : [{}, { [a]: b, [b]: a }]
  return peers.flatMap((renaming) => sources.map((swap) => ({ ...renaming, ...swap })))
}

/** Exchanges the names in a state, and sorts what has no order: the lists in it are sorted by name. */
function renamed(value: unknown, renaming: Renaming): unknown {
  if (typeof value === 'string') return renaming[value] ?? value
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) {
    const items = value.map((item) => renamed(item, renaming))
    return items.every((item) => typeof item === 'string') ? items.toSorted() : items
  }
  const entries = Object.entries(value).map(([key, item]) => [renaming[key] ?? key, renamed(item, renaming)] as const)
  return Object.fromEntries(entries.toSorted(([one], [two]) => (one < two ? -1 : 1)))
}

function storyOf(point: Point, sources: readonly string[]): string {
  const steps: NonNullable<Point['step']>[] = []
  for (let at: Point | undefined = point; at?.step !== undefined; at = at.from) steps.unshift(at.step)
  let before: readonly string[] = PEERS
  const lines = steps.flatMap(({ said, links }) => {
    const lost = before.filter((node) => !links.includes(node)).map((node) => `> stop ${short(node)}`)
    const made = links.filter((node) => !before.includes(node)).map((node) => `> connect ${short(node)}`)
    before = links
    return [...lost, ...made, `> 1m ${said}`]
  })
  return [`> mesh n1..n3 interval=1m sources=${sources.join(',')} maxWait=100ms halfLife=1s`, ...lines].join('\n')
}

function short(node: string): string {
  return node.replace('@h', '')
}

if (import.meta.main) {
  const { values } = parseArgs({ options: { one: { type: 'string' }, two: { type: 'string' } } })
  for (const [sources, depth] of [
    [['a'], Number(values.one ?? 3)],
    [['a', 'b'], Number(values.two ?? 2)],
  ] as const) {
    const begin = performance.now()
    const { states, transitions, violation } = explore(sources, depth)
    const seconds = ((performance.now() - begin) / 1_000).toFixed(1)
    const found = violation === undefined ? 'no rule is broken' : `BROKEN: ${violation.rule}\n\n${violation.story}`
    process.stdout.write(
      `${sources.length} source(s), 3 nodes, ${depth} steps: ${states} states, ${transitions} transitions, ${seconds} s: ${found}\n`,
    )
    if (violation !== undefined) process.exitCode = 1
  }
}
