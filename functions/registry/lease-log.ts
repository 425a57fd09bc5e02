// Logs each node that registers, leaves or expires, so that the host's log is the history of a registry.
//
// A write shows the first two, so only the instance that has made it logs them. Nothing is written when a lease
// expires, but a store keeps it for another TTL. Each instance that reads it meanwhile logs it once.
import type { Lease } from '../../core/api/lease.ts'
import type { Log } from '../../runtime/log.ts'
import type { SavedState } from '../cache/saved-state.ts'

/** The log of one registry. */
export interface LeaseLog {
  /** Takes a lease that was just written, and the one that it has replaced, unless that had expired. */
  written(lease: Lease, before: Lease | undefined): void
  /** Takes a lease that has expired, as often as it is read. */
  expired(lease: Lease): void
  /** Forgets the nodes that the store no longer has. */
  retain(stored: readonly Lease[]): void
}

interface LeaseLogOptions {
  readonly topology: string | undefined
  readonly log: Log
  readonly saved?: SavedState | undefined
}

// A Durable Object's alarm deletes an expired lease within five TTLs.
const SAVED_TTLS = 6

/** Creates the log. Every line has the level `info`, because an orderly deploy can cause each of them. */
export function createLeaseLog({ topology, log, saved }: LeaseLogOptions): LeaseLog {
  // The `expiresAt` of each node's last expiry that was logged.
  const logged = new Map<string, number>()

  function write(type: string, { member: { node } }: Lease, fact: string): void {
    log.info({ topology, node, type }, `${node} ${fact}`)
  }

  return {
    written(lease, before) {
      const wasUp = before?.member.status === 'up'
      if (lease.member.status === 'leaving') {
        if (wasUp) write('node_left', lease, 'left')
      } else if (!wasUp) {
        write('node_registered', lease, 'registered')
      } else if (before.member.id !== lease.member.id) {
        write('node_registered', lease, 'registered with a new id, without having left')
      }
    },

    expired(lease) {
      const { member, expiresAt, ttlMs } = lease
      const key = `expired ${member.node}`
      if (member.status === 'leaving' || logged.get(member.node) === expiresAt || saved?.get(key) === expiresAt) return
      logged.set(member.node, expiresAt)
      saved?.set(key, expiresAt, SAVED_TTLS * ttlMs)
      const renewedAt = new Date(expiresAt - ttlMs).toJSON()
      write('node_expired', lease, `expired without having left: its last renewal was at ${renewedAt}`)
    },

    retain(stored) {
      if (logged.size === 0) return
      const nodes = new Set(stored.map(({ member }) => member.node))
      for (const node of logged.keys()) if (!nodes.has(node)) logged.delete(node)
    },
  }
}
