import type { Member } from '../../../core/model/member.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { elapsedMs, type Figure, formatMs, median } from './figure.ts'

const SELF = 'self@127.0.0.1'
const INTERVAL_MS = 5_000
const START = 1_800_000_000_000
const policy = { ...defaultPolicy, maxMembers: 1_000_000 }

interface Answer {
  readonly now: number
  readonly members: Member[]
  readonly links: string[]
}

/** The time of `plan()` while nothing changes, and while each response replaces 1% of the members, compared with the plain difference of the lists. */
export async function planFigures(): Promise<Figure[]> {
  const figures: Figure[] = []
  for (const size of [100, 1_000, 10_000, 100_000]) {
    figures.push(await planFigure(`plan(), ${size} members, steady`, size, 0))
    figures.push(await planFigure(`plan(), ${size} members, 1% replaced per answer`, size, 0.01))
  }
  return figures
}

async function planFigure(name: string, size: number, share: number): Promise<Figure> {
  // Short functions run in batches, so that each timed run is much longer than the clock's resolution.
  const batch = Math.ceil(10_000 / size)
  const rounds = 21
  const warmup = size > 10_000 ? 15 : 60
  const subjects: number[] = []
  const floors: number[] = []
  let state: State | undefined
  let kept: ReadonlySet<string> = new Set()
  for (let run = 0; run < warmup + rounds; run++) {
    const steps = Array.from({ length: batch }, (_, step) => run * batch + step)
    const arrive = () => steps.map((round) => answerOf({ round, from: Math.floor(round * share * size), size }))
    // Each side has its own names. Otherwise the second side would profit from hashes that the first one computed.
    const floorAnswers = arrive()
    const answers = arrive()
    const floorMs = await elapsedMs(() => {
      for (const answer of floorAnswers) kept = difference(kept, answer).names
    })
    const subjectMs = await elapsedMs(() => {
      for (const answer of answers) state = decide(state, answer)
    })
    if (run < warmup) continue
    floors.push(floorMs / batch)
    subjects.push(subjectMs / batch)
  }
  const [subjectMs, floorMs] = [median(subjects), median(floors)]
  return {
    name,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs / floorMs,
    unit: 'x',
    aim: { atMost: 3 },
  }
}

function decide(state: State | undefined, { now, members, links }: Answer): State {
  const observation = { source: 'bench', at: now, outcome: 'complete', members } as const
  const web = { sources: ['bench'], intervalMs: INTERVAL_MS, policy, observations: [observation] }
  return plan(state, { self: SELF, now, links, topologies: { web } }).state
}

/**
 * The baseline: the least work that finds what has changed, whom to connect to and whom to disconnect from. It believes each response, as the
 * simplest discovery libraries do.
 */
function difference(kept: ReadonlySet<string>, { members, links }: Answer): Difference {
  const names = new Set<string>()
  for (const { node } of members) names.add(node)
  const linked = new Set(links)
  const added: string[] = []
  const gone: string[] = []
  const connect: string[] = []
  const disconnect: string[] = []
  for (const name of names) {
    if (!kept.has(name)) added.push(name)
    if (!linked.has(name)) connect.push(name)
  }
  for (const name of kept) if (!names.has(name)) gone.push(name)
  for (const name of linked) if (!names.has(name)) disconnect.push(name)
  return { names, added, gone, connect, disconnect }
}

interface Difference {
  readonly names: Set<string>
  readonly added: string[]
  readonly gone: string[]
  readonly connect: string[]
  readonly disconnect: string[]
}

/**
 * A response that lists this node and `size` others, all connected. Its objects and strings are new, as after parsing, and sorted, as from
 * every source.
 */
function answerOf({ round, from, size }: { round: number; from: number; size: number }): Answer {
  const nodes = Array.from({ length: size }, (_, index) => nodeAt(from + index))
  const members = [SELF, ...nodes].sort().map((node) => ({ node, status: 'up' }))
  return {
    now: START + round * INTERVAL_MS,
    members: JSON.parse(JSON.stringify(members)) as Member[],
    links: JSON.parse(JSON.stringify(nodes)) as string[],
  }
}

function nodeAt(index: number): string {
  return `app@10.${(index >> 16) & 255}.${(index >> 8) & 255}.${index & 255}`
}
