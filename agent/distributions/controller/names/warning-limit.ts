import type { NamingWarning } from './directory.ts'

// Nodes that come and go at an address, each with a new name or port, would otherwise cause a warning at every scan.
const INTERVAL_MS = 60_000

/**
 * Returns a function that takes the current warnings, and picks those to log: each once while it lasts, and at most one a minute for each address.
 * One that is held back is picked later if it still applies.
 */
export function createWarningLimit(now: () => number): (warnings: readonly NamingWarning[]) => NamingWarning[] {
  let logged: ReadonlySet<string> = new Set()
  const loggedAt = new Map<string, number>()
  return (warnings) => {
    // The clock may have been set back.
    for (const [host, at] of loggedAt) if (Math.abs(now() - at) >= INTERVAL_MS) loggedAt.delete(host)
    const due = warnings.filter(({ host, message }) => {
      if (logged.has(message) || (host !== undefined && loggedAt.has(host))) return false
      if (host !== undefined) loggedAt.set(host, now())
      return true
    })
    logged = new Set(warnings.flatMap((each) => (logged.has(each.message) || due.includes(each) ? each.message : [])))
    return due
  }
}
