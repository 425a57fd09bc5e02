// Finds out why a listed address lacks a member. A node has no name before its handshake, so without this a firewall, a hang or a wrong cookie would
// make it vanish from every report. The result is what a dial by name would have found. This module does no I/O.
import { basenameOf, isLoopback, type NodeName } from '../../../../core/model/node-name.ts'
import type { HostedNode, HostScan, ScanProblem } from './host-scan.ts'

/** What a directory knows of its addresses. */
export interface ScannedAddresses {
  readonly scans: ReadonlyMap<string, HostScan>
  /** Whether a member has this basename. */
  readonly hasBasename: (basename: string) => boolean
  /** Whether each basename is a separate cluster. Otherwise every node that was scanned matches the source's pattern. */
  readonly isSplit: boolean
  readonly describeRefusal: (node: NodeName) => string
}

// The operating system picks ports from here on. Two machines rarely pick the same one.
const FIRST_EPHEMERAL_PORT = 32_768
const NO_NODE_ADVICE = 'Check that the node is running, has a name, and is not hidden.'

/** What keeps a node at this address out of the members, or why it has none. Undefined if the dials of its members tell everything. */
export function whyUnnamed(host: string, addresses: ScannedAddresses): ScanProblem | undefined {
  const { scans, hasBasename, describeRefusal } = addresses
  const scan = scans.get(host)
  if (scan === undefined)
    return { code: 'not_connected', message: `${host} has not been scanned yet.`, reach: 'pending' }
  const members = scan.nodes.filter(({ node }) => hasBasename(basenameOf(node)))
  const alive = members.filter(({ state }) => state !== 'stopped')
  if (alive.length > 0) return scan.problems.find((problem) => isFurtherMember(problem, alive, addresses))
  const [refusing] = scan.nodes
    .flatMap(({ node, state, hasCookie }) => (state === 'running' && hasCookie === false ? node : []))
    .sort()
  if (refusing !== undefined) return { code: 'cookie_rejected', message: describeRefusal(refusing), reach: 'refuses' }
  const running = scan.problems.find((problem) => !isElsewhereOnMachine(host, problem, scans))
  // A stopped member is dialled, which reports it.
  if (running !== undefined || members.length > 0) return running
  return (
    scan.hostError ?? {
      code: 'not_registered',
      message: `No node was found at ${host}. ${NO_NODE_ADVICE}`,
      reach: 'stopped',
    }
  )
}

/**
 * Whether a node that did not send its name belongs to the cluster too, beside the members at its address. With another basename it may be another
 * program, such as RabbitMQ. With a closed port it may just listen on another address.
 */
function isFurtherMember(
  { basename, closedPort }: ScanProblem,
  members: readonly HostedNode[],
  { hasBasename, isSplit }: ScannedAddresses,
): boolean {
  if (basename === undefined || closedPort !== undefined) return false
  return (!isSplit || hasBasename(basename)) && !members.some(({ node }) => basenameOf(node) === basename)
}

/** Whether a closed port is that of a node at another address of the same machine. All addresses of a machine share its epmd. */
function isElsewhereOnMachine(
  host: string,
  { basename, closedPort }: ScanProblem,
  scans: ScannedAddresses['scans'],
): boolean {
  if (closedPort === undefined || (closedPort < FIRST_EPHEMERAL_PORT && !isLoopback(host))) return false
  const isSame = ({ node, port, state }: HostedNode) =>
    port === closedPort && basenameOf(node) === basename && state === 'running'
  return [...scans].some(([other, { nodes }]) => other !== host && nodes.some(isSame))
}
