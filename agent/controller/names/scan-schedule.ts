// When to scan each listed address again. An address that lacks a node is scanned often, so that a node that starts is joined at once. The others
// cost one epmd query for each polling interval.

/** An address, and how many of its nodes the controller has a connection to. */
interface AddressCount {
  readonly host: string
  readonly connected: number
  readonly isLeaving: boolean
}

/** How often to call `due`. */
export const SCAN_TICK_MS = 100
// After this time, a missing node is no longer expected back soon.
const AWAITED_MS = 120_000
// Caps the total rate of scans: each address that lacks a node adds this much to the wait.
const WAIT_PER_ADDRESS_MS = 5
const MIN_INTERVAL_MS = 1_000

/** Creates the schedule of one source. With an interval of 0, an address is scanned again only while it lacks a node. */
export function createScanSchedule({ intervalMs, now }: { intervalMs: number; now: () => number }) {
  const hosts = new Map<string, { scannedAt: number; connected: number; expected: number; changedAt: number }>()
  const settledMs = intervalMs === 0 ? Infinity : Math.max(MIN_INTERVAL_MS, intervalMs)

  function isAwaited({ host, connected, isLeaving }: AddressCount): boolean {
    const known = hosts.get(host)
    if (known === undefined) return false
    if (connected !== known.connected) Object.assign(known, { connected, changedAt: now() })
    const isRecent = now() - known.changedAt < AWAITED_MS
    known.expected = Math.max(connected, isRecent ? known.expected : 1)
    return isRecent && connected < known.expected && !isLeaving
  }

  return {
    due(addresses: readonly AddressCount[]): string[] {
      const awaited = new Set(addresses.filter(isAwaited))
      return addresses.flatMap((address) => {
        const waitMs = awaited.has(address) ? WAIT_PER_ADDRESS_MS * awaited.size : settledMs
        // The clock may have been set back.
        return Math.abs(now() - (hosts.get(address.host)?.scannedAt ?? -Infinity)) >= waitMs ? address.host : []
      })
    },
    noteScan: (host: string) =>
      void hosts.set(host, { connected: 0, expected: 1, changedAt: now(), ...hosts.get(host), scannedAt: now() }),
    wasScanned: (host: string) => hosts.has(host),
    delete: (host: string) => void hosts.delete(host),
  }
}
