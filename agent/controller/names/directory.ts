// Turns the addresses that one source lists, and the results of scanning them, into members. This module does no I/O.
//
// It also finds out why a listed address lacks a member. A node has no name before its handshake, so without this a firewall, a hang or a wrong cookie
// would make it vanish from every report. The result is what a dial by name would have found.
import { listNames } from '../../../core/common/excerpt.ts'
import { byName, type Member } from '../../../core/model/member.ts'
import { basenameOf, isLoopback, type NodeName } from '../../../core/model/node-name.ts'
import type { UnnamedAddress } from '../../state/facts.ts'
import type { HostedNode, HostScan, ScanProblem } from './host-scan.ts'

/** An address that a source lists. */
export interface ListedAddress {
  readonly host: string
  readonly status: Member['status']
}

/** Something that an operator should know. */
interface NamingWarning {
  readonly type: 'node_ignored' | 'similar_basenames'
  /** The address that it is about, if it is about one. */
  readonly host?: string
  readonly message: string
}

/** The members at the listed addresses. */
export interface NamedMembers {
  readonly members: Member[]
  readonly warnings: readonly NamingWarning[]
  /** A warning that names the addresses at which no member was found. Undefined if each has one. */
  readonly emptyAddressWarning: string | undefined
  /** The addresses that lack a member, which no member's own dial would show. */
  readonly unnamed: readonly UnnamedAddress[]
}

interface DirectoryOptions {
  /** Whether each basename is a separate cluster. Otherwise every node that was scanned matches the source's pattern. */
  readonly isSplit: boolean
  /** Whether the config asks for separate clusters, so that they need no warning. */
  readonly hasGroupBy: boolean
  /** Whether a basename counts only after one of its nodes has proven the cookie. */
  readonly requiresCookie: boolean
  /** The sentence that says where the controller's cookie came from. @default none */
  readonly cookieOrigin?: string
  readonly isConnected: (node: HostedNode) => boolean
  readonly now: () => number
}

// After a node was replaced by one with another basename, the other nodes of its build are expected to stop within this time.
const DEPLOY_MS = 600_000
// Nodes that come and go at an address, each with a new name or port, would otherwise cause a warning at every scan.
const WARNING_INTERVAL_MS = 60_000
// The operating system picks ports from here on. Two machines rarely pick the same one.
const FIRST_EPHEMERAL_PORT = 32_768
const NO_NODE_ADVICE = 'Check that the node is running, has a name, and is not hidden.'

/** Creates the directory of one source: what is known about its addresses. */
export function createDirectory(options: DirectoryOptions) {
  const { isSplit, hasGroupBy, requiresCookie, cookieOrigin = '', isConnected, now } = options
  const scans = new Map<string, HostScan>()
  /** The basenames of the members. */
  const basenames = new Map<string, { hadPeers: boolean; replacedAt: number }>()
  /** The unnamed addresses of the last list. */
  let unnamed: readonly UnnamedAddress[] = []

  const isMember = ({ node }: HostedNode) => basenames.has(basenameOf(node))
  const hasMember = ({ nodes }: HostScan) => nodes.some((each) => each.state !== 'stopped' && isMember(each))

  /** A stopped node stays listed while nothing else runs at its address, so that it shows as down. */
  function statusOf(hosted: HostedNode, scan: HostScan): Member['status'] {
    const { replacedAt = -Infinity } = basenames.get(basenameOf(hosted.node)) ?? {}
    const isReplaced = hasMember(scan) || (isSplit && now() - replacedAt < DEPLOY_MS)
    return hosted.state === 'stopped' && isReplaced ? 'leaving' : 'up'
  }

  /** Of two addresses with one name, the better claim wins. A pod that has moved is still listed at its old address for a while. */
  function rankOf(hosted: HostedNode): number {
    if (hosted.state !== 'running') return 0
    if (isConnected(hosted)) return 4
    if (hosted.hasCookie === undefined) return 2
    return hosted.hasCookie ? 3 : 1
  }

  function dropUnusedBasenames(): void {
    const used = new Set([...scans.values()].flatMap(({ nodes }) => nodes.map(({ node }) => basenameOf(node))))
    for (const basename of basenames.keys()) if (!used.has(basename)) basenames.delete(basename)
  }

  function describeEmptyAddresses(addresses: readonly ListedAddress[]): string | undefined {
    const empty = addresses.filter(
      ({ host, status }) => status === 'up' && scans.get(host)?.nodes.some(isMember) === false,
    )
    const [hostError = ''] = empty.flatMap(({ host }) => scans.get(host)?.hostError?.message ?? [])
    return empty.length === 0
      ? undefined
      : `No member was found at ${listNames(empty.map(({ host }) => host))}. ${hostError}`.trimEnd()
  }

  /** What keeps a node at this address out of the members, or why it has none. Undefined if the dials of its members tell everything. */
  function whyUnnamed(host: string): ScanProblem | undefined {
    const scan = scans.get(host)
    if (scan === undefined)
      return { code: 'not_connected', message: `${host} has not been scanned yet.`, reach: 'pending' }
    const members = scan.nodes.filter(isMember)
    const alive = members.filter(({ state }) => state !== 'stopped')
    if (alive.length > 0) return scan.problems.find((problem) => isFurtherMember(problem, alive))
    const [refusing] = scan.nodes
      .flatMap(({ node, state, hasCookie }) => (state === 'running' && hasCookie === false ? node : []))
      .sort()
    if (refusing !== undefined)
      return { code: 'cookie_rejected', message: describeRefusal(refusing, cookieOrigin), reach: 'refuses' }
    const running = scan.problems.find((problem) => !isElsewhereOnMachine(host, problem))
    // A stopped member is dialled, which reports it.
    if (running !== undefined || members.length > 0) return running
    const message = `No node was found at ${host}. ${NO_NODE_ADVICE}`
    return scan.hostError ?? { code: 'not_registered', message, reach: 'stopped' }
  }

  /**
   * Whether a node that did not send its name belongs to the cluster too, beside the members at its address. With another basename it may be another
   * program, such as RabbitMQ. With a closed port it may just listen on another address.
   */
  function isFurtherMember({ basename, closedPort }: ScanProblem, members: readonly HostedNode[]): boolean {
    if (basename === undefined || closedPort !== undefined) return false
    return (!isSplit || basenames.has(basename)) && !members.some(({ node }) => basenameOf(node) === basename)
  }

  /** Whether a closed port is that of a node at another address of the same machine. All addresses of a machine share its epmd. */
  function isElsewhereOnMachine(host: string, { basename, closedPort }: ScanProblem): boolean {
    if (closedPort === undefined || (closedPort < FIRST_EPHEMERAL_PORT && !isLoopback(host))) return false
    const isSame = ({ node, port, state }: HostedNode) =>
      port === closedPort && basenameOf(node) === basename && state === 'running'
    return [...scans].some(([other, { nodes }]) => other !== host && nodes.some(isSame))
  }

  /** `duplicates` has the addresses whose node has the name of a member elsewhere. */
  function findUnnamed(addresses: readonly ListedAddress[], duplicates: ReadonlyMap<string, string>): UnnamedAddress[] {
    const before = new Map(unnamed.map(({ host, since }) => [host, since]))
    return addresses.flatMap(({ host, status }) => {
      const duplicate = duplicates.get(host)
      const problem: ScanProblem | undefined =
        duplicate === undefined ? whyUnnamed(host) : { code: 'wrong_node', message: duplicate, reach: 'refuses' }
      if (status !== 'up' || problem === undefined) return []
      const { code, message, reach } = problem
      return { host, code, message, reach, since: before.get(host) ?? now() }
    })
  }

  /** The basenames that have only ever had one node. */
  function loneBasenames(members: readonly Member[]): string[] {
    const groups = Map.groupBy(members, ({ node }) => basenameOf(node))
    return [...basenames].flatMap(([basename, known]) => {
      const named = groups.get(basename) ?? []
      known.hadPeers ||= named.length > 1
      return !known.hadPeers && named[0]?.status === 'up' ? basename : []
    })
  }

  return {
    scans: scans as ReadonlyMap<string, HostScan>,

    set(host: string, scan: HostScan): void {
      for (const { node, hasCookie } of scan.nodes) {
        const isNew = !basenames.has(basenameOf(node)) && (hasCookie === true || !requiresCookie)
        if (isNew) basenames.set(basenameOf(node), { hadPeers: false, replacedAt: -Infinity })
      }
      scans.set(host, { ...scan, nodes: scan.nodes.filter((each) => each.state !== 'stopped' || isMember(each)) })
    },

    delete(host: string): void {
      scans.delete(host)
      dropUnusedBasenames()
    },

    needsProof: (node: NodeName, host: string) =>
      (requiresCookie && !basenames.has(basenameOf(node))) ||
      [...scans].some(
        ([other, { nodes }]) => other !== host && nodes.some((each) => each.node === node && each.state === 'running'),
      ),

    /** Lists the members. A node that was replaced at its address is `leaving`, so that the plan never dials it again. */
    list(addresses: readonly ListedAddress[]): NamedMembers {
      const ignored: { host: string; message: string }[] = []
      const refusing: { host: string; node: NodeName }[] = []
      const duplicates = new Map<string, string>()
      const claims = addresses.flatMap(({ host, status }) => {
        const scan = scans.get(host)
        ignored.push(...(scan?.problems.map(({ message }) => ({ host, message })) ?? []))
        return (
          scan?.nodes.map((hosted) => ({ hosted, host, status: status === 'up' ? statusOf(hosted, scan) : status })) ??
          []
        )
      })
      const members = new Map<NodeName, Member>()
      claims.sort((a, b) => rankOf(b.hosted) - rankOf(a.hosted) || b.hosted.seenAt - a.hosted.seenAt)
      for (const { hosted, host, status } of claims) {
        const { node, port, creation, state, hasCookie } = hosted
        const first = members.get(node)
        const id = creation?.toString()
        if (!isMember(hosted)) {
          if (hasCookie === false) refusing.push({ host, node })
        } else if (first === undefined) {
          members.set(node, { node, status, ...(id && { id }), ...(port && { address: { host, port } }) })
        } else if (state === 'running' && status === 'up' && first.id !== id) {
          const message = `Both ${first.address?.host} and ${host} have a node named ${node}. Rename one of them.`
          ignored.push({ host, message })
          duplicates.set(host, message)
        }
      }
      // Only the first message says where the controller's cookie came from, because commands print them together.
      for (const [index, { host, node }] of refusing.sort((one, other) => (one.node < other.node ? -1 : 1)).entries())
        ignored.push({ host, message: describeRefusal(node, index === 0 ? cookieOrigin : '') })
      ignored.sort((one, other) => (one.message < other.message ? -1 : 1))
      const sorted = [...members.values()].sort(byName)
      const hints = isSplit && !hasGroupBy ? suggestPatterns(loneBasenames(sorted)) : []
      const warnings = [
        ...ignored.map((warning) => ({ type: 'node_ignored' as const, ...warning })),
        ...hints.map((message) => ({ type: 'similar_basenames' as const, message })),
      ]
      unnamed = findUnnamed(addresses, duplicates)
      return { members: sorted, warnings, emptyAddressWarning: describeEmptyAddresses(addresses), unnamed }
    },

    /** Forgets the replaced nodes. Call it once the plan has seen them. */
    dropReplaced(): void {
      for (const [host, scan] of scans) {
        const stopped = hasMember(scan) ? scan.nodes.filter(({ state }) => state === 'stopped') : []
        if (stopped.length === 0) continue
        const rest = scan.nodes.filter((each) => !stopped.includes(each))
        for (const { node, seenAt } of stopped) {
          const known = basenames.get(basenameOf(node))
          const hasSuccessor = rest.some((each) => each.seenAt > seenAt && basenameOf(each.node) !== basenameOf(node))
          if (known !== undefined && hasSuccessor) known.replacedAt = now()
        }
        scans.set(host, { ...scan, nodes: rest })
      }
      dropUnusedBasenames()
    },
  }
}

function describeRefusal(node: NodeName, cookieOrigin: string): string {
  return `${node} has a different cookie, and no member has its basename. If it belongs to the cluster, give it the same cookie. ${cookieOrigin}`.trimEnd()
}

/** Suggests a pattern for each set of basenames that begin with the same word, such as `app1` and `app2`. Returns one message for each set. */
function suggestPatterns(basenames: readonly string[]): string[] {
  const byWord = Map.groupBy(basenames.toSorted(), (basename) => /^[a-z]*/i.exec(basename)?.[0] ?? '')
  return [...byWord].flatMap(([word, similar]) => {
    if (word === '' || similar.length < 2) return []
    const advice = `If they belong to one cluster, write basename: "${word}*" in the source.`
    return `${listNames(similar)} are not connected to each other, because each basename is a separate cluster. ${advice}`
  })
}

/**
 * Returns a function that takes the current warnings, and picks those to log: each once while it lasts, and at most one a minute for each address.
 * One that is held back is picked later if it still applies.
 */
export function createWarningLimit(now: () => number): (warnings: readonly NamingWarning[]) => NamingWarning[] {
  let logged: ReadonlySet<string> = new Set()
  const loggedAt = new Map<string, number>()
  return (warnings) => {
    // The clock may have been set back.
    for (const [host, at] of loggedAt) if (Math.abs(now() - at) >= WARNING_INTERVAL_MS) loggedAt.delete(host)
    const due = warnings.filter(({ host, message }) => {
      if (logged.has(message) || (host !== undefined && loggedAt.has(host))) return false
      if (host !== undefined) loggedAt.set(host, now())
      return true
    })
    logged = new Set(warnings.flatMap((each) => (logged.has(each.message) || due.includes(each) ? each.message : [])))
    return due
  }
}
