import { isDeletable, type Lease, startClock } from '../../core/registry/lease.ts'
import type { OpenStore } from './store.ts'

/** Opens a store in the memory of this process. Its leases are lost when the process ends, and other processes cannot see them. */
export const openMemoryStore: OpenStore = async ({ options: { ttl: ttlMs }, context: { now } }) => {
  let clock = startClock(now())
  const leases = new Map<string, Lease>()
  return {
    async read() {
      const at = { clock, now: now(), ttlMs }
      const stored = [...leases.values()]
      for (const [node, lease] of leases) if (isDeletable(lease, at)) leases.delete(node)
      return { clock, leases: stored }
    },

    async change(node, decide) {
      const change = decide(leases.get(node), clock)
      if (change.write !== undefined) {
        clock = change.write.clock
        leases.set(node, change.write.lease)
      }
      return change
    },
  }
}
