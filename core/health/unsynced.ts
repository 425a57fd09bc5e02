// A node whose `global:sync` hangs has all its connections, but not the cluster's global names.
import { listNames } from '../common/excerpt.ts'

/**
 * When a sync is taken to hang, in ms. So it is in the Erlang client. A sync usually takes milliseconds, and some
 * seconds when dozens of nodes join at once.
 */
export const SYNC_OVERDUE_MS = 10_000

/** The warning for such nodes. */
export function describeUnsynced(nodes: readonly string[]): string {
  const advice = 'Check whether a member is dead or hangs. If none does, restart the node.'
  return `Connected, but not joined, because global:sync has not ended: ${listNames(nodes)}. ${advice}`
}
