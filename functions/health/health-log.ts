// Logs when a cluster becomes degraded, and how that ends. An orderly deploy moves between `connected` and `unknown`,
// so those two get a line only after a fault.
import type { Health } from '../../core/health/health.ts'
import type { Log } from '../../runtime/log.ts'
import type { SavedState } from '../cache/saved-state.ts'

// An object that restarts after this time logs a lasting fault again.
const SAVED_MS = 86_400_000

/** What the log of one topology remembers. */
export interface LoggedHealth {
  /** The faults that were last logged, until the cluster has recovered. Empty while its health is unknown. */
  faults?: string | undefined
}

interface HealthLogOptions {
  readonly log: Log
  readonly logged: LoggedHealth
  readonly saved: SavedState | undefined
}

/** Creates the function that takes each verdict on a topology, and logs those that are a change. */
export function createHealthLog(topology: string, { log, logged, saved }: HealthLogOptions): (health: Health) => void {
  const key = `faults ${topology}`

  return (health) => {
    const { status, message } = health
    const before = logged.faults ?? saved?.get(key)
    if (before === undefined && status !== 'degraded') return
    const faults = { connected: undefined, unknown: '', degraded: describeFaults(health) }[status]
    if (faults === before) return
    logged.faults = faults
    // A healthy cluster leaves no row, which the host would bill at each start of the app.
    saved?.set(key, faults, faults === undefined ? 0 : SAVED_MS)
    if (status === 'degraded') log.warn({ topology, type: 'health_degraded' }, `cluster is degraded: ${faults}`)
    else if (status === 'unknown')
      log.info({ topology, type: 'health_unknown' }, `cluster health is unknown: ${message}`)
    else log.info({ topology, type: 'health_recovered' }, `cluster has recovered: ${message}`)
  }
}

/** Omits the reasons for what is unknown, which change with each deploy. */
function describeFaults({ reasons, members }: Health): string {
  const faulty = new Set(members.flatMap(({ node, status }) => (status === 'degraded' ? node : [])))
  // The first reason is always a fault, even if it is about a node that no source lists.
  const faults = reasons.filter(({ nodes }, index) => index === 0 || nodes.some((node) => faulty.has(node)))
  return faults.map(({ message }) => message).join(' ')
}
