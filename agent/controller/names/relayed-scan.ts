// Scans an address through a member, when the address does not reply to the controller. Its host is usually off, but a
// firewall between it and the controller alone looks the same.
//
// The member asks the address's epmd for basenames, and probes whether `basename@address` runs there. Such a node
// becomes a member, and the others dial it. Any other node there cannot be named, and is reported as a failure.
import { basenameOf, isErlangName, type NodeName } from '../../../core/model/node-name.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import type { ClusterDriver, RelayedScan } from '../../distributions/driver.ts'
import type { FailedStep } from '../../distributions/erlang/preflight.ts'
import { meshOf } from '../node-group.ts'
import type { NodeHandle } from '../node-handle.ts'
import type { ClusterContext } from '../node-table.ts'
import type { HostedNode, HostScan } from './host-scan.ts'

// A healthy node responds within this time, also across an ocean.
const PROBE_MS = 2_000
// An epmd can claim any number of nodes, and each probe creates an atom in the member.
const MAX_PROBES = 8
// Each address takes one of the member's sockets, and a wrong source can list thousands.
const MAX_ADDRESSES = 32

/** Creates the `relayScan` of a controller. */
export function createRelayScan(
  { table, settings, clock, signal }: ClusterContext,
  { usesEpmd }: { usesEpmd: boolean },
): ClusterDriver['relayScan'] {
  function probe(relay: NodeHandle, node: NodeName): Promise<FailedStep | undefined> {
    const peer = { node, rules: { hasAllowList: false } }
    const probing = withTimeout({ ms: PROBE_MS, signal, clock }, (callSignal) => relay.preflight(peer, callSignal))
    return probing.catch(() => 'dial' as const)
  }

  return async (host, isWanted) => {
    const members = meshOf(table.groups()).filter((node) => table.views.has(node))
    const relay = members.find((node) => table.records.get(node)?.missedBeats === 0) ?? members[0]
    const handle = table.views.get(relay ?? '')
    if (relay === undefined || handle === undefined) return undefined
    const known = new Set(members.map(basenameOf))
    // If the member fails, the address stays reported as silent, and is scanned again.
    const registered = usesEpmd ? await handle.listRegistered(host, signal).catch(() => []) : []
    const candidates = (usesEpmd ? registered : [...known])
      // A new basename would have to prove the cookie to the controller.
      .filter((basename) => isWanted(basename) && (known.has(basename) || !settings.isSplit))
      .map((basename) => `${basename}@${host}`)
      .filter(isErlangName)
      .slice(0, MAX_PROBES)
    const steps = await Promise.all(candidates.map((node) => probe(handle, node)))
    const nodes = candidates.filter((_, index) => steps[index] === undefined)
    const isRunning = nodes.length > 0 || registered.some(isWanted) || steps.includes('handshake')
    return isRunning ? { relay, nodes } : undefined
  }
}

/** Whether the controller's own scan has had no reply from an address, and knows no node that may run there. */
export function needsRelay({ hostError, nodes }: HostScan): boolean {
  return hostError?.reach === 'silent' && nodes.every(({ state }) => state === 'stopped')
}

/** Keeps what members have found at the addresses of one source. */
export function createRelayedScans(relayScan: (host: string) => Promise<RelayedScan | undefined>) {
  /** The oldest result comes first. */
  const results = new Map<string, RelayedScan | undefined>()

  return {
    /** Of all silent addresses, scans those that have waited longest. Resolves with those that have a node. */
    async refresh(hosts: readonly string[]): Promise<string[]> {
      const wanted = new Set(hosts)
      for (const host of results.keys()) if (!wanted.has(host)) results.delete(host)
      const unscanned = hosts.filter((host) => !results.has(host))
      const due = [...unscanned, ...results.keys()].slice(0, MAX_ADDRESSES)
      const scans = await Promise.all(due.map(relayScan))
      for (const [index, host] of due.entries()) {
        results.delete(host)
        results.set(host, scans[index])
      }
      return due.filter((host) => results.get(host) !== undefined)
    },

    /** Adds what a member has found to the controller's own scan of an address. */
    addTo: (scan: HostScan, host: string): HostScan => withRelayed(scan, host, results.get(host)),
  }
}

function withRelayed(scan: HostScan, host: string, relayed: RelayedScan | undefined): HostScan {
  if (relayed === undefined || scan.hostError === undefined || !needsRelay(scan)) return scan
  const { relay, nodes } = relayed
  if (nodes.length === 0) {
    const cause = `${relay} finds a running node at ${host}, but the controller cannot reach it to ask for its name.`
    const message = `${cause} Open the firewall from the controller to that address.`
    return { ...scan, problems: [{ code: scan.hostError.code, message, reach: 'refuses' }] }
  }
  const found = nodes.map(
    (node): HostedNode => ({ node, port: undefined, creation: undefined, state: 'silent', seenAt: 0 }),
  )
  const others = scan.nodes.filter(({ node }) => !nodes.includes(node))
  return { ...scan, nodes: [...found, ...others] }
}
