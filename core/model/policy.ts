/** The rules of a topology for connecting and disconnecting. Durations are in ms. */
export interface Policy {
  /**
   * `absent` disconnects nodes that the sources keep omitting; `never` only connects.
   * @default 'absent'
   */
  disconnect: 'absent' | 'never'
  /**
   * How long the sources must omit a node before it is removed: longer than a readiness flap and than two TTLs of a cluster's DNS. Never
   * below 3 intervals.
   * @default 60_000
   */
  grace: number
  /**
   * Makes `grace` long enough for so many answers: at least `misses` - 1 periods.
   * @default 3
   */
  misses: number
  /**
   * The share of the members that may be removed within `confirm` without confirmation. If more are omitted at once, the source is probably
   * broken.
   * @default 0.3
   */
  budget: number
  /**
   * The share of the connected members above which no node is removed because sources omit it. 1: no such limit.
   * @default 0.5
   */
  limit: number
  /**
   * How long the sources must omit nodes beyond the budget before they are removed, and how long a doubt lasts: longer than several deploys
   * of a source.
   * @default 300_000
   */
  confirm: number
  /**
   * How long a member without a connection is remembered when no answer comes: longer than most outages of a source.
   * @default 3_600_000
   */
  stale: number
  /**
   * How long a leaving node keeps its connection: longer than the 30 s that Kubernetes gives a pod to stop.
   * @default 60_000
   */
  drain: number
  /**
   * How many dials may be under way at once: enough for most meshes, and few enough for a large one.
   * @default 64
   */
  dialsPerRound: number
  /**
   * How long a dial may take: longer than the 7 s of Erlang's `net_setuptime`.
   * @default 10_000
   */
  dialTimeout: number
  /**
   * The time in which a peer's penalty halves. After some minutes without a failure nothing is left of it.
   * @default 60_000
   */
  halfLife: number
  /**
   * The longest wait between two dials of a peer, and so the longest delay after a network partition has healed.
   * @default 10_000
   */
  maxWait: number
  /**
   * Whether a node is dialled again after its connection was lost. If false, it is dialled only when a source lists it anew.
   * @default true
   */
  reconnect: boolean
  /**
   * How many members must be connected before the topology counts as formed. Absent: 1 if a source lists another member, else 0. With 0 a
   * node without any connection is formed, whether or not the sources answer.
   */
  minPeers?: number | undefined
  /**
   * `latched`: a ready node stays ready when it loses its peers, since the peers are the more likely cause. `live`: it becomes unready.
   * @default 'latched'
   */
  readiness: 'latched' | 'live'
  /**
   * The most members of an answer. A longer answer is cut there and counts as `partial`: its source probably lists too much.
   * @default 10_000
   */
  maxMembers: number
}

const LIMIT = 0.5

/** The policy of a topology whose config has none. */
export const defaultPolicy: Readonly<Policy> = {
  disconnect: 'absent',
  grace: 60_000,
  misses: 3,
  budget: 0.3,
  confirm: 300_000,
  stale: 3_600_000,
  drain: 60_000,
  dialsPerRound: 64,
  dialTimeout: 10_000,
  halfLife: 60_000,
  maxWait: 10_000,
  maxMembers: 10_000,
  limit: LIMIT,
  reconnect: true,
  readiness: 'latched',
}

type NewerRule = 'limit' | 'reconnect' | 'readiness'

/** A policy that a program writes itself. It may lack the rules that the first release did not have: they have their defaults then. */
export interface WrittenPolicy extends Omit<Policy, NewerRule>, Partial<Pick<Policy, NewerRule>> {}

// With smaller values, a peer that does not answer is dialled hundreds of times in ten seconds, and each plan orders the next one at once.
const LEAST_INTERVAL_MS = 100
const LEAST_WAIT_MS = 100
const LEAST_HALF_LIFE_MS = 1_000

/**
 * Raises values to the minimum that the config allows, and adds missing ones, for callers that do not use the config. An interval of 0 stays
 * 0: never.
 */
export function withFloors<Asked extends { intervalMs: number; policy: Policy }>(asked: Asked): Asked {
  const { intervalMs, policy }: { intervalMs: number; policy: WrittenPolicy } = asked
  return {
    ...asked,
    intervalMs: intervalMs > 0 ? atLeast(LEAST_INTERVAL_MS, intervalMs) : 0,
    policy: {
      limit: LIMIT,
      reconnect: true,
      ...policy,
      halfLife: atLeast(LEAST_HALF_LIFE_MS, policy.halfLife),
      maxWait: atLeast(LEAST_WAIT_MS, policy.maxWait),
    },
  }
}

/** Returns the value, or `least` if the value is smaller or not a number. */
function atLeast(least: number, value: number): number {
  return value >= least ? value : least
}

/**
 * How long a node must be omitted by sources that say something new once per `periodMs`, in ms. Never below 3 periods: one answer may be
 * wrong, but hardly three in a row.
 */
export function graceOf({ grace, misses }: Policy, periodMs: number): number {
  return Math.max(grace, Math.max(3, misses - 1) * periodMs)
}

/**
 * How long sources must omit nodes beyond the budget, and how long a doubt lasts, in ms, if the sources say something new once per
 * `periodMs`.
 */
export function confirmOf({ confirm }: Policy, periodMs: number): number {
  return Math.max(confirm, 10 * periodMs)
}
