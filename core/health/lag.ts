// How long the sources may lag behind a deploy. A source lists a node a little before it runs, and for a while after it
// has stopped. Agents, the health and the Erlang client all wait this long before they call such a node a fault.

// Longer than a stopped node stays listed by a default registry lease (30 s) or a Kubernetes termination (30 s).
const MIN_LAG_MS = 60_000
// A slow source lists a stopped node for longer: a cron job's lease lasts three runs, and DNS caches add their TTLs.
const LAG_PERIODS = 3
// Even with hourly lookups, a node that stays away should be known within minutes.
const MAX_LAG_MS = 300_000

/** Returns the lag in ms. `periodMs` is the polling interval, or the longest TTL of the sources if that is longer. */
export function deployLagMs(periodMs = 0): number {
  return Math.min(MAX_LAG_MS, Math.max(MIN_LAG_MS, LAG_PERIODS * periodMs))
}
