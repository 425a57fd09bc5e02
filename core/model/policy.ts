// The tunable rules of `plan()`, their defaults, and the reason for each default.
// docs/removal.md explains how they work together.

/** The rules of a topology for connecting and disconnecting. Durations are in ms. */
export interface Policy {
  /**
   * `absent` disconnects nodes that stay missing from the sources; `never` only stops dialling them. A config has its
   * own default, which is usually `never`.
   * @default 'absent'
   */
  disconnect: 'absent' | 'never'
  /**
   * How long a node must be missing before it is removed. The default outlasts a readiness flap and two TTLs of a cluster's DNS. It is raised to
   * at least 3 periods: a source's period is its polling interval or its TTL, whichever is longer.
   * @default 60_000
   */
  grace: number
  /**
   * Raises `grace` to cover this many responses: at least `misses` - 1 periods.
   * @default 3
   */
  misses: number
  /**
   * The fraction of the members that may be removed within `confirm` after only `grace`. If more are missing at once, the source is probably
   * broken.
   * @default 0.3
   */
  budget: number
  /**
   * If more than this fraction of the connected members is missing, none of them is removed. 1 turns the limit off.
   * @default 0.5
   */
  limit: number
  /**
   * How long nodes beyond the budget must be missing before they are removed, and how long a source stays suspect. The default outlasts several
   * deploys of a source.
   * @default 300_000
   */
  confirm: number
  /**
   * How long a disconnected member is remembered while no source responds. The default outlasts most outages of a source.
   * @default 3_600_000
   */
  stale: number
  /**
   * How long a leaving node keeps its connection: longer than the 30 s that Kubernetes gives a pod to stop.
   * @default 60_000
   */
  drain: number
  /**
   * The maximum number of concurrent dials: enough for most clusters, without overloading a large one.
   * @default 64
   */
  dialsPerRound: number
  /**
   * How long a dial may take: longer than the 7 s of Erlang's `net_setuptime`.
   * @default 10_000
   */
  dialTimeout: number
  /**
   * The half-life of a peer's backoff. After a few minutes without a failure, it has decayed completely.
   * @default 60_000
   */
  halfLife: number
  /**
   * The maximum backoff between two dials of a peer, and so the longest delay after any repair.
   * @default 10_000
   */
  maxWait: number
  /**
   * Whether a node is dialled again after its connection was lost. If false, it is dialled only when a source newly lists it.
   * @default true
   */
  reconnect: boolean
  /**
   * How many members must be connected before the topology counts as formed. Absent: 1 if a source lists another member, else 0. With 0 a
   * node without any connection is formed, whether or not the sources respond.
   */
  minPeers?: number | undefined
  /**
   * `latched`: a ready node stays ready when it loses its peers, since the peers are the more likely cause. `live`: it becomes unready.
   * @default 'latched'
   */
  readiness: 'latched' | 'live'
  /**
   * The maximum number of members in a response. A longer one is truncated and counts as `partial`: its source probably lists too much.
   * @default 10_000
   */
  maxMembers: number
}

/**
 * The default rules for `plan`. A config has the same defaults, except for `disconnect`.
 *
 * @example
 * const policy = { ...defaultPolicy, grace: 120_000 }
 */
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
  limit: 0.5,
  reconnect: true,
  readiness: 'latched',
}

// With smaller values, an unresponsive peer is dialled hundreds of times in ten seconds, and each plan schedules the next one immediately.
const MIN_INTERVAL_MS = 100
const MIN_WAIT_MS = 100
const MIN_HALF_LIFE_MS = 1_000

/** Raises values to the config's minimum, for callers that do not use the config. An interval of 0 stays 0: never. */
export function withFloors<Settings extends { intervalMs: number; policy: Policy }>(settings: Settings): Settings {
  const { intervalMs, policy } = settings
  return {
    ...settings,
    intervalMs: intervalMs > 0 ? atLeast(MIN_INTERVAL_MS, intervalMs) : 0,
    policy: {
      ...policy,
      halfLife: atLeast(MIN_HALF_LIFE_MS, policy.halfLife),
      maxWait: atLeast(MIN_WAIT_MS, policy.maxWait),
    },
  }
}

/** Returns the value, or `minimum` if the value is smaller or not a number. */
function atLeast(minimum: number, value: number): number {
  return value >= minimum ? value : minimum
}

/**
 * The effective `grace` in ms, for sources that give a fresh response once per `periodMs`. Never below 3 periods: one response may be wrong, but
 * three in a row are unlikely to be.
 */
export function graceOf({ grace, misses }: Policy, periodMs: number): number {
  return Math.max(grace, Math.max(3, misses - 1) * periodMs)
}

/** The effective `confirm` in ms, for sources that give a fresh response once per `periodMs`. Never below 10 periods. */
export function confirmOf({ confirm }: Policy, periodMs: number): number {
  return Math.max(confirm, 10 * periodMs)
}
