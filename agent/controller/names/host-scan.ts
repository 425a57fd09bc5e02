// Finds out which nodes run at one address. It connects to that address only.
//
// Invariant: a timeout never makes a node missing. A node counts as stopped only when another node has its port, or when that port is closed and epmd
// does not list it. So an epmd that is unreachable, or that has just restarted, never removes a healthy node.
import { describeError, type ErrorInfo } from '../../../core/common/error.ts'
import { excerpt } from '../../../core/common/excerpt.ts'
import { type Dialable, whyNotDialable } from '../../../core/model/allowlist.ts'
import {
  basenameOf,
  canonicalHost,
  hostOf,
  isLoopback,
  isErlangName,
  type NodeName,
  parseIpv4,
  parseIpv6,
} from '../../../core/model/node-name.ts'
import { CONTAINER_ADVICE, isContainerHost } from '../../../core/model/outside-hosts.ts'
import { markRegistered } from '../../../beam/dial.ts'
import { registeredNames } from '../../../beam/epmd/client.ts'
import { type Introduction, isVisible } from '../../../beam/handshake-message.ts'
import { balancerHint } from '../../../beam/name-kind.ts'
import type { SocketSeam } from '../../../beam/open-socket.ts'
import { type Reach, reachOf } from '../../state/reach.ts'
import type { BalancerCheck } from '../../distributions/erlang/balancer.ts'
import { isKnownStopped } from '../connections/connector.ts'
import { type NameProbe, PROBE_TIMEOUT_MS } from './name-probe.ts'

/** A visible node that was seen at an address. */
export interface HostedNode {
  readonly node: NodeName
  /** Absent if the node is known only from a state file that has no address for it. */
  readonly port: number | undefined
  /** Differs for each incarnation. */
  readonly creation: number | undefined
  readonly state: 'running' | 'silent' | 'stopped'
  /** When this incarnation was first seen, in ms since the Unix epoch. */
  readonly seenAt: number
  /** Absent if it was not tested. */
  readonly hasCookie?: boolean | undefined
  /** Set if it has rejected the cookie. */
  readonly backoff?: ProbeBackoff | undefined
  /** Set if other nodes answer at its address too. It is kept here because a connected node is not probed again. */
  readonly balancerWarning?: string | undefined
}

/** Why a scan found no node at a port or an address, with the code that a dial by name would have had. */
export interface ScanProblem extends Readonly<ErrorInfo> {
  readonly reach: Reach
  /** The name under which epmd lists the port, if the node there did not send its own. */
  readonly basename?: string | undefined
  /** That port, if the host replied that it is closed. */
  readonly closedPort?: number | undefined
}

/** The result of a scan, and the input of the next one. */
export interface HostScan {
  readonly nodes: readonly HostedNode[]
  /** Why something at this address cannot be a member, one for each port. */
  readonly problems: readonly ScanProblem[]
  /** Why epmd did not respond or, without epmd, the port of all nodes. */
  readonly hostError?: ScanProblem | undefined
  /** The ports at which a handshake failed. */
  readonly failed: ReadonlyMap<number, ProbeBackoff & { readonly problem: ScanProblem }>
}

/** The backoff for a probe that writes to a node's log. */
interface ProbeBackoff {
  readonly waitMs: number
  readonly retryAt: number
  /** The cookie at that time. Another one is tried at once. */
  readonly cookie: string | undefined
}

/** What {@link scanHost} needs. */
export interface ScanOptions extends SocketSeam {
  /** The port of all nodes, or their epmd's port. */
  readonly ports: { readonly node: number } | { readonly epmd: number }
  readonly probe: NameProbe
  readonly checkBalancer: BalancerCheck
  /** Whether the source lists no other address. */
  readonly isOnlyAddress: boolean
  readonly dialable: Dialable
  readonly isWanted: (basename: string) => boolean
  /** Whether the controller has a connection to this incarnation. It is not probed then. */
  readonly isConnected: (node: HostedNode) => boolean
  /** Whether a node that has not proven the cookie must do so. */
  readonly needsProof: (node: NodeName, host: string) => boolean
  /** The longest backoff of a probe. With 0, every port is probed. */
  readonly maxWaitMs: number
  readonly cookie: () => string | undefined
  readonly now: () => number
  readonly signal: AbortSignal
}

/** The scan of an address that was never scanned. */
export const NO_SCAN: HostScan = { nodes: [], problems: [], failed: new Map() }

// An application may set its cookie a moment after its start, so the first waits are short.
const FIRST_WAIT_MS = 1_000
// An epmd can claim any number of nodes.
const MAX_NODES = 64

/** Scans an address again. Never rejects. */
export async function scanHost(host: string, before: HostScan, options: ScanOptions): Promise<HostScan> {
  const { probe, isWanted, isConnected, needsProof, cookie, maxWaitMs, now, signal } = options
  const { registered, epmdError } = await listRegistered(host, options)
  let hostError = epmdError
  const found = new Map<NodeName, HostedNode>()
  const problems: ScanProblem[] = []
  const failed = new Map<number, ProbeBackoff & { problem: ScanProblem }>()
  /** The ports that gave a clear result. */
  const portStates = new Map<number, 'closed' | 'open'>()

  function isWaiting(backoff: ProbeBackoff | undefined): boolean {
    if (backoff === undefined || backoff.cookie !== cookie()) return false
    const remainingMs = backoff.retryAt - now()
    // More than the maximum remains if the clock was set back.
    return remainingMs > 0 && remainingMs <= maxWaitMs
  }

  const earlier = ({ name, creation }: Introduction) =>
    before.nodes.find((each) => each.node === name && each.creation === creation)
  const isCandidate = ({ name, flags }: Introduction) => isVisible(flags) && isWanted(basenameOf(name))

  function nextBackoff(backoff: ProbeBackoff | undefined): ProbeBackoff {
    const waitMs = Math.min(maxWaitMs, Math.max(FIRST_WAIT_MS, 2 * (backoff?.waitMs ?? 0)))
    return { waitMs, retryAt: now() + waitMs, cookie: cookie() }
  }

  function mustProve(peer: Introduction): boolean {
    const { hasCookie, backoff } = earlier(peer) ?? {}
    const isUsable = isCandidate(peer) && whyUnusable(peer.name, host, options.dialable) === undefined
    return isUsable && hasCookie !== true && !isWaiting(backoff) && needsProof(peer.name, host)
  }

  function checkBalancer(basename: string, port?: number): Promise<string | undefined> {
    const epmd = 'epmd' in options.ports ? { basename, port: options.ports.epmd } : undefined
    return options.checkBalancer({ host, port, epmd, signal })
  }

  async function ask(port: number): Promise<void> {
    const hasRejected = before.nodes.some((each) => each.port === port && each.hasCookie === false)
    const knownCode = hasRejected ? 'cookie_rejected' : before.failed.get(port)?.problem.code
    const peer = await probe({ host, port }, { needsProof: mustProve, knownCode, signal })
    portStates.set(port, 'open')
    if (!isCandidate(peer)) return
    const message = whyUnusable(peer.name, host, options.dialable)
    // A node with a hostname looks right at any address. Behind the only listed one, it would pass for the whole cluster.
    const isSuspect = message !== undefined || (options.isOnlyAddress && canonicalHost(hostOf(peer.name)) !== host)
    const balancerWarning = isSuspect ? await checkBalancer(basenameOf(peer.name), port) : undefined
    if (message !== undefined) return void problems.push(wrongNode(balancerWarning ?? message))
    const { seenAt = now(), hasCookie, backoff } = earlier(peer) ?? {}
    const proof = {
      hasCookie: peer.hasCookie ?? hasCookie,
      backoff: peer.hasCookie === false ? nextBackoff(backoff) : backoff,
    }
    const { name: node, creation } = peer
    found.set(node, { node, port, creation, state: 'running', seenAt, balancerWarning, ...proof })
  }

  async function scanPort(port: number): Promise<void> {
    const failure = before.failed.get(port)
    if (before.nodes.some((each) => each.port === port && each.state !== 'stopped' && isConnected(each))) return
    if (failure !== undefined && isWaiting(failure)) return void failed.set(port, failure)
    await ask(port).catch(async (error: unknown) => {
      if (isKnownStopped(error)) portStates.set(port, 'closed')
      const basename = registered?.find((each) => each.port === port)?.name
      const cause = problemOf(basename === undefined ? error : markRegistered(error))
      const problem = {
        ...cause,
        basename,
        closedPort: isKnownStopped(error) ? port : undefined,
        message: `The node on port ${port} of ${host} did not send its name. ${cause.message}`,
      }
      if (cause.code !== 'port_unreachable') failed.set(port, { ...nextBackoff(failure), problem })
      else if (basename !== undefined)
        problems.push({ ...problem, message: (await checkBalancer(basename)) ?? problem.message })
      else hostError ??= cause
    })
  }

  function stateOf(hosted: HostedNode): HostedNode['state'] {
    if (hosted.state === 'stopped') return 'stopped'
    if (isConnected(hosted)) return 'running'
    const entry = registered?.find(({ name }) => name === basenameOf(hosted.node))
    const port = entry?.port ?? hosted.port ?? ('node' in options.ports ? options.ports.node : undefined)
    if (port === undefined) return registered === undefined ? 'silent' : 'stopped'
    // A firewall can make the port of a registered node look closed.
    const isGone = portStates.get(port) === 'open' || (portStates.get(port) === 'closed' && entry === undefined)
    return isGone ? 'stopped' : 'silent'
  }

  const listed = 'node' in options.ports ? [options.ports.node] : (registered ?? []).map(({ port }) => port)
  const remembered = before.nodes.flatMap(({ port, state }) => (state === 'stopped' ? [] : (port ?? [])))
  await Promise.all(Array.from(new Set([...listed, ...remembered]), scanPort))
  const others = before.nodes.filter(({ node }) => !found.has(node)).map((each) => ({ ...each, state: stateOf(each) }))
  problems.push(...Array.from(failed.values(), ({ problem }) => problem))
  const nodes = [...found.values(), ...others]
  for (const { state, balancerWarning } of nodes)
    if (state === 'running' && balancerWarning !== undefined) problems.push(wrongNode(balancerWarning))
  problems.sort((one, other) => (one.message < other.message ? -1 : 1))
  return { nodes, problems, hostError, failed }
}

async function listRegistered(
  host: string,
  { ports, isWanted, signal, openSocket }: ScanOptions,
): Promise<{ registered?: { name: string; port: number }[]; epmdError?: ScanProblem }> {
  if ('node' in ports) return {}
  try {
    const all = await registeredNames({ host, port: ports.epmd, signal, openSocket, timeoutMs: PROBE_TIMEOUT_MS })
    const usable = all.filter(({ name, port }) => isWanted(name) && port > 0 && port <= 65_535)
    return { registered: usable.slice(0, MAX_NODES) }
  } catch (error) {
    return { epmdError: problemOf(error) }
  }
}

function wrongNode(message: string): ScanProblem {
  return { code: 'wrong_node', message, reach: 'refuses' }
}

function problemOf(error: unknown): ScanProblem {
  const { code, message } = describeError(error)
  return { code, message, reach: reachOf(error) }
}

/** Why the other nodes must not be told to dial this name. Undefined if they may. */
function whyUnusable(name: string, host: string, dialable: Dialable): string | undefined {
  if (!isErlangName(name)) return `A node at ${host} calls itself ${excerpt(name)}, which is not a node name.`
  const named = canonicalHost(hostOf(name))
  const isSameFamily = [parseIpv4, parseIpv6].some((parse) => parse(named) && parse(host))
  const isListedAddress = (parseIpv4(host) ?? parseIpv6(host)) !== undefined
  const isElsewhere = (isSameFamily && named !== host) || (isListedAddress && isLoopback(named) && !isLoopback(host))
  const about = `The node at ${host} calls itself ${name}`
  if (isElsewhere)
    return `${about}, so the others would dial ${named}. Name it after the listed address.${balancerHint(host, named)}`
  if (whyNotDialable({ node: name }, dialable) === undefined) return undefined
  const advice = isContainerHost(named) ? CONTAINER_ADVICE : 'Add it to hosts.'
  return `${about}, and ${named} is outside the topology's hosts. ${advice}`
}
