import type { NodeName } from '../../../core/model/node-name.ts'
import type { Scenario } from './scenario.ts'
import type { SourceFault } from './source.ts'
import type { Step } from './step.ts'

/** The thresholds in docs/removal.md. If a source is wrong for longer, a running member may be removed. */
export const THRESHOLDS = [
  /** Every source omits the node for longer than `grace`. */
  'grace',
  /** So many nodes are missing that `confirm` counts, and for longer than that. */
  'confirm',
  /** Answers are random samples, and so few answers make up the grace that all of them may omit the same node. */
  'sampling',
  /** A source reports the node as leaving for longer than `drain` after the node has restarted. */
  'drain',
  /** An operator removed the node from the list, and listed it again while its source failed. It stays out until a source lists it. */
  'relisted',
] as const
export type Threshold = (typeof THRESHOLDS)[number]

/** When an agent may remove a node that runs and should be a member. This follows from the scenario alone. */
export interface Exemption {
  readonly node: NodeName
  readonly threshold: Threshold
  readonly from: number
  readonly to: number
  /** The agents that see the fault. Default: all. */
  readonly seenBy?: ReadonlySet<NodeName> | undefined
}

type SourceStep = Step & { do: 'source' }

const GRACE_MS = 60_000
const CONFIRM_MS = 300_000
const DRAIN_MS = 60_000
// A failing source is queried again after this long at most. Until then its last response counts.
const TAIL_MS = 30_000
// Agents do not query at the same moment, so the misses may add up a little earlier than the scenario suggests.
const SLACK_MS = 1_000
// With so many responses within the grace, random samples do not all omit the same node.
const MANY_ANSWERS = 12

/** Finds the thresholds that a scenario exceeds. It reads only the scenario, never the state or the decisions of an agent. */
export function exemptionsOf({ steps, nodes, sources = { dns: {} }, intervalMs = 5_000 }: Scenario): Exemption[] {
  const lives = livesOf(nodes, steps)
  const ttlMs = Math.max(0, ...Object.values(sources).map(({ cache }) => cache?.ttlMs ?? 0))
  const periodMs = Math.max(intervalMs, ttlMs)
  const graceMs = Math.max(GRACE_MS, 3 * periodMs)
  const tailMs = Math.max(TAIL_MS, 2 * intervalMs) + ttlMs + 20_000
  const faults = steps.filter((step): step is SourceStep => step.do === 'source')
  const all = [...lives.keys()]
  return all.flatMap((node) => {
    const bySource = Object.entries(sources).map(([id, { saysLeaving = false, cache }]) => {
      const ofSource = faults.filter(({ source }) => source === id)
      // A shared cache passes a wrong response for one agent on to the others.
      const isPassedOn = cache !== undefined && cache.resolvers !== 'each'
      const own = isPassedOn ? ofSource.map((fault) => ({ ...fault, seenBy: undefined })) : ofSource
      return { omissions: omissionsOf(node, own, { lives, tailMs }), saysLeaving, own }
    })
    const omitted = bySource.flatMap(({ omissions }, index) =>
      omissions.flatMap((omission): Exemption[] => {
        if (omission.isAlone && isCalm(steps, omission)) return []
        const isConfirmed = omission.isAlone || (omission.isMany && isCalm(steps, omission))
        const neededMs = isConfirmed ? Math.max(CONFIRM_MS, 10 * periodMs) : graceMs
        // A cache omits the node for as long as it keeps the last wrong response.
        const leftOutMs = omission.leftOutMs + ttlMs
        const earlyMs = SLACK_MS + periodMs
        if (leftOutMs < neededMs - earlyMs) return []
        // Every other source must omit the node too, or never have listed it.
        const others = bySource.filter((_, other) => other !== index)
        if (!others.every((other) => other.omissions.some(({ from, to }) => from < omission.to && to > omission.from)))
          return []
        const isSampled = omission.isSampled && graceMs / periodMs < MANY_ANSWERS
        if (omission.isSampled && !isSampled && leftOutMs - omission.sampledMs < neededMs - earlyMs) return []
        const threshold = isSampled ? 'sampling' : neededMs > graceMs ? 'confirm' : 'grace'
        return [{ node, threshold, from: omission.from + neededMs - earlyMs, to: omission.to, seenBy: omission.seenBy }]
      }),
    )
    const leaving = bySource.flatMap(({ own, saysLeaving }) =>
      saysLeaving ? own.flatMap((fault) => stillLeaving(node, fault, { lives, tailMs })) : [],
    )
    return [...omitted, ...leaving, ...relisted(node, steps, tailMs)]
  })
}

/** Returns the exempt time of all nodes together, in ms. */
export function exemptMsOf(exemptions: readonly Exemption[], durationMs: number): number {
  let exemptMs = 0
  for (const node of new Set(exemptions.map((exemption) => exemption.node))) {
    let reached = 0
    const own = exemptions.filter((exemption) => exemption.node === node).toSorted((a, b) => a.from - b.from)
    for (const { from, to } of own) {
      const end = Math.min(to, durationMs)
      exemptMs += Math.max(0, end - Math.max(from, reached))
      reached = Math.max(reached, end)
    }
  }
  return exemptMs
}

interface Life {
  /** When the node started, when it stopped, and when the platform reported it as leaving. */
  readonly from: number
  to: number
  leavingAt: number
}

/** Returns the lives of each node in the scenario, from a start to a stop. */
function livesOf(nodes: readonly NodeName[], steps: readonly Step[]): Map<NodeName, Life[]> {
  const lives = new Map<NodeName, Life[]>(nodes.map((node) => [node, [{ from: 0, to: Infinity, leavingAt: Infinity }]]))
  for (const step of steps) {
    const own = 'node' in step ? (lives.get(step.node) ?? []) : []
    const current = own.at(-1)
    if (step.do === 'start') {
      if (current !== undefined) current.to = Math.min(current.to, step.at)
      lives.set(step.node, [...own, { from: step.at, to: Infinity, leavingAt: Infinity }])
    }
    if (current === undefined || current.to <= step.at) continue
    if (step.do === 'stop') {
      current.leavingAt = step.at
      current.to = step.at + step.drainMs
    }
    if (step.do === 'crash' || step.do === 'powerOff') current.to = step.at
  }
  return lives
}

interface Omission {
  readonly from: number
  readonly to: number
  /** For how long responses may omit the node in this time, and for how much of it at random. */
  readonly leftOutMs: number
  readonly sampledMs: number
  readonly isSampled: boolean
  readonly isMany: boolean
  /** An agent that trusts the source knows no other connected node. In so small a mesh each removal waits for `confirm`. */
  readonly isAlone: boolean
  readonly seenBy?: ReadonlySet<NodeName> | undefined
}

/** Returns the times in which a source may omit a node. Faults that follow each other are one time, because the misses add up. */
function omissionsOf(
  node: NodeName,
  faults: readonly SourceStep[],
  { lives, tailMs }: { lives: ReadonlyMap<NodeName, Life[]>; tailMs: number },
): Omission[] {
  const omissions: (Omission & { faults: number })[] = []
  for (const { at, forMs, fault, seenBy } of faults.toSorted((a, b) => a.at - b.at)) {
    const kind = omissionIn(node, { at, forMs, fault }, lives)
    if (kind === undefined) continue
    const { ms, isSampled, isMany, isAlone = false } = kind
    const before = omissions.at(-1)
    const to = at + forMs + tailMs
    if (before !== undefined && at <= before.to) {
      omissions[omissions.length - 1] = {
        from: before.from,
        to: Math.max(before.to, to),
        leftOutMs: before.leftOutMs + ms,
        sampledMs: before.sampledMs + (isSampled ? ms : 0),
        isSampled: before.isSampled || isSampled,
        isMany: before.isMany && isMany,
        isAlone: before.isAlone && isAlone,
        faults: before.faults + 1,
        // An agent may see both faults, even if their lists of agents differ.
        seenBy: before.seenBy && seenBy && new Set([...before.seenBy, ...seenBy]),
      }
    } else {
      omissions.push({
        from: at,
        to,
        leftOutMs: ms,
        sampledMs: isSampled ? ms : 0,
        isSampled,
        isMany,
        isAlone,
        faults: 1,
        seenBy: seenBy && new Set(seenBy),
      })
    }
  }
  return omissions
}

/** Returns for how long a fault may omit a node: 0 if the source gives no list, undefined if the source lists the node. */
function omissionIn(
  node: NodeName,
  { at, forMs, fault }: { at: number; forMs: number; fault: SourceFault },
  lives: ReadonlyMap<NodeName, Life[]>,
): { ms: number; isSampled: boolean; isMany: boolean; isAlone?: boolean } | undefined {
  const sure = (ms: number, isMany = false) => ({ ms, isSampled: false, isMany })
  if (fault.kind === 'omitting') {
    if (!fault.nodes.includes(node)) return undefined
    return sure(forMs, fault.nodes.length > Math.max(1, Math.floor(0.3 * lives.size)))
  }
  if (fault.kind === 'frozen' || fault.kind === 'stale' || fault.kind === 'replicas') {
    // An old response omits a node that was not listed when the fault began.
    const own = lives.get(node) ?? []
    const isListed = own.some(({ from, to }) => from + 15_000 <= at && to > at)
    const starts = own.some(({ from }) => from > at - 15_000 && from < at + forMs)
    return isListed && !starts ? undefined : sure(forMs)
  }
  // If two agents query in turn, one of them always reaches the server that omits the node.
  if (fault.kind === 'flipFlop') return fault.nodes.includes(node) ? sure(forMs) : undefined
  // A response that is as long as it can be removes no node.
  if (fault.kind === 'sampled') return fault.isMost ? sure(0) : { ms: forMs, isSampled: true, isMany: false }
  if (fault.kind === 'adding') return undefined
  // The response is suspect while a known member is connected. An agent without connections forgets nodes that no response lists for `confirm`.
  if (fault.kind === 'replacing') return { ...sure(forMs), isAlone: true }
  return sure(0)
}

/** An old response reports a node as leaving that has restarted since. */
function stillLeaving(
  node: NodeName,
  { at, forMs, fault, seenBy }: SourceStep,
  { lives, tailMs }: { lives: ReadonlyMap<NodeName, Life[]>; tailMs: number },
): Exemption[] {
  if (!['frozen', 'stale', 'replicas'].includes(fault.kind) || forMs < DRAIN_MS - TAIL_MS) return []
  const isLeaving = (lives.get(node) ?? []).some(({ leavingAt, to }) => leavingAt <= at && to + 15_000 >= at)
  if (!isLeaving) return []
  return [{ node, threshold: 'drain', from: at, to: at + forMs + tailMs, seenBy: seenBy && new Set(seenBy) }]
}

/** A node that was removed from the list comes back during a fault of a source, or soon after. */
function relisted(node: NodeName, steps: readonly Step[], tailMs: number): Exemption[] {
  const delistedAt = steps.find((step) => step.do === 'delist' && step.nodes.includes(node))?.at ?? Infinity
  const returns = steps.filter((step) => {
    return (
      step.at > delistedAt &&
      ((step.do === 'relist' && step.nodes.includes(node)) || (step.do === 'start' && step.node === node))
    )
  })
  return returns.flatMap(({ at }): Exemption[] => {
    let to = at
    for (const step of steps) {
      if (step.do === 'source' && step.at <= to + tailMs && step.at + step.forMs >= at)
        to = Math.max(to, step.at + step.forMs)
    }
    return to === at ? [] : [{ node, threshold: 'relisted', from: at, to: to + tailMs }]
  })
}

/** Whether every node runs and is connected in this time. Only then do the rules count the same nodes as the scenario. */
function isCalm(steps: readonly Step[], { from, to }: Omission): boolean {
  return !steps.some(
    (step) => step.do !== 'source' && step.at < to && step.at + ('forMs' in step ? step.forMs : 600_000) > from,
  )
}
