// Node name discovery: the source supplies the addresses, and the nodes supply their names. A source without a plain basename runs as usual, but only
// the hosts of its members are used. This wrapper scans them, and yields ordinary observations with the names, ports and incarnations that it finds.
// The sources need not know about it.
//
// host-scan.ts scans one address, scan-schedule.ts decides when, and directory.ts turns the scans into members.
// relayed-scan.ts asks a member about an address that does not reply.
import { isDeepStrictEqual } from 'node:util'
import { type Config, controllerOf, type SourceConfig } from '../../../core/config/config.ts'
import { basenamePattern, splitsByBasename } from '../../../core/config/controller.ts'
import { matches } from '../../../core/common/glob.ts'
import { whyNotDialable } from '../../../core/model/allowlist.ts'
import { type Member, mergeMembers, type Observation } from '../../../core/model/member.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../../core/model/node-name.ts'
import { noticesOf, remarksOf } from '../../../core/model/notice.ts'
import type { SourceState } from '../../../core/plan/state.ts'
import type { SocketSeam } from '../../../beam/open-socket.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { createStream } from '../../../runtime/stream.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import { describeCookieOrigin } from '../../config/cookie-origin.ts'
import { type OpenSource, type OpenSourceOptions, openSource } from '../../plugins/open.ts'
import type { ScannedObservation } from '../../state/facts.ts'
import type { ClusterDriver } from '../../distributions/driver.ts'
import { createBalancerCheck } from '../../distributions/erlang/balancer.ts'
import { epmdOf } from '../../distributions/erlang/diagnosis.ts'
import { wireNames, withRingPrefix } from '../../distributions/erlang/identity.ts'
import type { Cookies } from '../cookies.ts'
import { createDirectory, createWarningLimit, type ListedAddress, type NamedMembers } from './directory.ts'
import { type HostedNode, NO_SCAN, type ScanOptions, scanHost } from './host-scan.ts'
import { createNameProbe } from './name-probe.ts'
import { createRelayedScans, needsRelay } from './relayed-scan.ts'
import { createScanSchedule, SCAN_TICK_MS } from './scan-schedule.ts'

/** What the sources need to know about their controller. */
export interface NamingOptions extends SocketSeam {
  readonly self: NodeName
  /** The prefix of the name under which the nodes are probed. Two processes on one host need different prefixes. */
  readonly probePrefix: string
  /** Without them, nodes with another cookie are listed too. */
  readonly cookies: Cookies | undefined
  /** The creation of a node to which the controller has a connection. @default none */
  readonly creationOf?: (node: NodeName) => number | undefined
  /** @default no member is asked */
  readonly relayScan?: ClusterDriver['relayScan']
  /** Whether the plan knows a node. @default false */
  readonly isKnown?: (node: NodeName) => boolean
  /** What a source listed in an earlier run. @default nothing */
  readonly stateOf?: (source: string) => SourceState | undefined
}

// The wrapped source builds its node names with this basename.
const PLACEHOLDER = '_'
// The nodes of `bin/app rpc` and `bin/app remote` of an Elixir release. They are hidden, and live too briefly to be asked.
const COMMAND_NODE = /^(?:rpc|rem)-[\da-f]{4}-/
// A new address that does not respond delays an observation for this long.
const NEW_ADDRESS_MS = 300
// A probe is made by the first scan after its backoff, so that backoff is only this share of maxWait.
const BACKOFF_SHARE = 0.75
// The pause between two scans through a member, which cost that member more than the controller.
const RELAY_PAUSE_MS = 1_000
const MAX_WARNINGS = 5

/** Returns the function that opens the sources of a controller. It opens a source with a plain basename, or with full node names, unwrapped. */
export function createSourceOpener(config: Config, naming: NamingOptions): typeof openSource {
  const { self, probePrefix, cookies, creationOf, openSocket } = naming
  const beam = controllerOf(config)
  const ownNames = wireNames(self, { isDefault: config.isDefaultName ?? config.node === undefined })
  const probeName = withRingPrefix(nodeName(`${probePrefix}-${basenameOf(self)}`, hostOf(self)))
  const probe = createNameProbe([probeName, ...ownNames], { tls: beam?.tls, cookies, openSocket })
  const checkBalancer = createBalancerCheck(self)

  return async (source, opening) => {
    const pattern = basenamePattern(source)
    const topology = config.topologies[opening.topology]
    if (beam === undefined || topology === undefined || pattern === undefined) return await openSource(source, opening)
    return await openNamedSource(source, opening, {
      ...naming,
      isSplit: splitsByBasename(topology.sources),
      hasGroupBy: topology.groupBy !== undefined,
      probe,
      checkBalancer: (target) => checkBalancer({ ...target, tls: beam.tls, openSocket }),
      cookieOrigin: describeCookieOrigin(beam),
      ports: beam.port === undefined ? { epmd: epmdOf(beam, process.env).port } : { node: beam.port },
      dialable: { ...topology, names: 'erlang' },
      maxWaitMs: BACKOFF_SHARE * topology.policy.maxWait,
      cookie: () => cookies?.all()[0],
      isWanted: (basename) => matches(pattern, basename) && !COMMAND_NODE.test(basename),
      isConnected({ node, creation }) {
        const connected = creationOf?.(node)
        return connected !== undefined && connected === (creation ?? connected)
      },
    })
  }
}

type NamedSourceOptions = NamingOptions &
  Omit<ScanOptions, 'needsProof' | 'isOnlyAddress' | 'now' | 'signal'> & {
    isSplit: boolean
    hasGroupBy: boolean
    cookieOrigin: string
  }

async function openNamedSource(
  config: SourceConfig,
  opening: OpenSourceOptions,
  options: NamedSourceOptions,
): Promise<OpenSource> {
  const { isSplit, hasGroupBy, cookies, cookieOrigin, isConnected, isKnown, dialable } = options
  const { clock = systemClock, log, intervalMs } = opening
  const { now } = clock
  const source = await openSource({ ...config, options: { ...config.options, basename: PLACEHOLDER } }, opening)
  const requiresCookie = isSplit && cookies !== undefined
  const directory = createDirectory({ isSplit, hasGroupBy, requiresCookie, cookieOrigin, isConnected, now })
  const schedule = createScanSchedule({ intervalMs, now })
  const scanning = new Map<string, Promise<boolean>>()
  const relayed = createRelayedScans(async (host) => await options.relayScan?.(host, options.isWanted))
  let lastLookup: Observation | undefined
  let addresses: readonly ListedAddress[] = []
  /** The members that are not scanned: those that the source has named itself, and those outside `hosts`, which the plan reports. */
  let others: readonly Member[] = []
  const pickWarnings = createWarningLimit(now)
  let lastAt = 0

  for (const [host, stored] of Map.groupBy(storedNodes(options.stateOf?.(config.id)), (each) => each.host)) {
    directory.set(host, { ...NO_SCAN, nodes: stored.filter(({ node }) => options.isWanted(basenameOf(node))) })
  }

  function updateAddresses(observation: Observation): void {
    if (observation.outcome === 'failed') return
    const isAddress = (member: Member) =>
      basenameOf(member.node) === PLACEHOLDER && whyNotDialable(member, dialable) === undefined
    addresses = observation.members.filter(isAddress).map(({ node, status }) => ({ host: hostOf(node), status }))
    others = observation.members.filter((member) => !isAddress(member))
    const listed = new Set(addresses.map(({ host }) => host))
    // A DNS server may list only some addresses each time. One that comes back must keep its names, even if its epmd is silent then.
    for (const [host, { nodes }] of directory.scans) {
      if (listed.has(host) || nodes.some(({ node }) => isKnown?.(node))) continue
      directory.delete(host)
      schedule.delete(host)
    }
  }

  /** Resolves with whether anything at the address has changed. */
  function scan(host: string, signal: AbortSignal, maxWaitMs = options.maxWaitMs): Promise<boolean> {
    async function run(): Promise<boolean> {
      const before = directory.scans.get(host)
      const own = await scanHost(host, before ?? NO_SCAN, {
        ...options,
        maxWaitMs,
        needsProof: directory.needsProof,
        isOnlyAddress: addresses.length === 1,
        now,
        signal,
      })
      scanning.delete(host)
      if (signal.aborted) return false
      const result = relayed.addTo(own, host)
      directory.set(host, result)
      schedule.noteScan(host)
      return !isDeepStrictEqual(before, result)
    }
    const running = scanning.get(host) ?? run()
    scanning.set(host, running)
    return running
  }

  /** Resolves with whether a member has found a node. */
  async function relayScans(): Promise<boolean> {
    const silent = addresses.filter(
      ({ host, status }) => status === 'up' && needsRelay(directory.scans.get(host) ?? NO_SCAN),
    )
    const found = await relayed.refresh(silent.map(({ host }) => host))
    for (const host of found) {
      const own = directory.scans.get(host)
      if (own !== undefined) directory.set(host, relayed.addTo(own, host))
    }
    return found.length > 0
  }

  /** The source's observation with the current names. Its time always advances, because the plan ignores one that is not newer than the last. */
  function observe(
    given: Observation,
    { members: named, warnings, emptyAddressWarning, unnamed }: NamedMembers,
    at: number,
  ): ScannedObservation {
    // A single lookup prints its notices itself.
    const unreported = opening.listenMs === undefined ? pickWarnings(warnings) : []
    for (const { type, message } of unreported) emitEvent(log, { type, source: config.id }, message)
    lastAt = Math.max(at, lastAt + 1)
    const { most, holdsMs, ...rest } = given
    const members = mergeMembers([others, named])
    const scanned = { at: lastAt, ...(unnamed.length > 0 && { unnamed }) }
    if (rest.outcome === 'failed') return { ...given, ...scanned, ...(members.length > 0 && { members }) }
    directory.dropReplaced()
    const notices = [...noticesOf(rest, rest.members.length)]
    if (emptyAddressWarning !== undefined)
      notices.push({ kind: 'warning', code: 'address_without_node', message: emptyAddressWarning })
    for (const { type, message } of warnings.slice(0, MAX_WARNINGS))
      notices.push({ kind: 'warning', code: type, message })
    return {
      ...rest,
      ...scanned,
      members,
      ...(holdsMs !== undefined && { holdsMs: Math.max(0, holdsMs - (lastAt - given.at)) }),
      // `most` counts addresses, and the plan compares it with the number of members.
      ...(most === rest.members.length && { most: members.length }),
      ...remarksOf(notices),
    }
  }

  async function* watch(outer: AbortSignal): AsyncGenerator<Observation> {
    const ending = new AbortController()
    const { signal } = ending
    const end = () => ending.abort()
    /** The last observation of the source. Undefined while its new addresses are being scanned. */
    let latest: Observation | undefined
    let sent: { observation: Observation; listing: string } | undefined
    let taken = Promise.withResolvers<void>()

    const { wake, read } = createStream(() => {
      if (latest === undefined) return undefined
      const listing = directory.list(addresses)
      const isRepeat = sent?.observation === latest
      const text = JSON.stringify(listing)
      if (isRepeat && sent?.listing === text) return undefined
      sent = { observation: latest, listing: text }
      taken.resolve()
      return observe(latest, listing, isRepeat ? now() : latest.at)
    }, signal)

    const scanAndWake = async (host: string) => void ((await scan(host, signal)) && wake())

    async function follow(): Promise<void> {
      for await (const observation of source.watch(signal)) {
        latest = undefined
        updateAddresses(observation)
        const scans = addresses.filter(({ host }) => !schedule.wasScanned(host)).map(({ host }) => scanAndWake(host))
        // The first observation must have all nodes that respond. Otherwise a node could be taken for the first of its cluster.
        const limit = { ms: sent === undefined ? Infinity : NEW_ADDRESS_MS, signal, clock }
        await withTimeout(limit, (callSignal) => Promise.race([Promise.all(scans), clock.sleep(Infinity, callSignal)]))
        if (signal.aborted) return
        taken = Promise.withResolvers()
        latest = observation
        wake()
        await taken.promise
      }
    }

    async function rescan(): Promise<void> {
      for (; !signal.aborted; await clock.sleep(SCAN_TICK_MS, signal)) {
        const counts = addresses.map(({ host, status }) => {
          const connected = directory.scans.get(host)?.nodes.filter(isConnected).length ?? 0
          return { host, connected, isLeaving: status === 'leaving' }
        })
        for (const host of schedule.due(counts)) if (!scanning.has(host)) void scanAndWake(host)
      }
    }

    async function relay(): Promise<void> {
      for (; !signal.aborted; await clock.sleep(RELAY_PAUSE_MS, signal)) {
        if (await relayScans()) wake()
      }
    }

    if (outer.aborted) return
    outer.addEventListener('abort', end)
    const following = follow()
    following.then(end, end)
    void rescan()
    void relay()
    try {
      yield* read()
      if (!outer.aborted) await following
    } finally {
      outer.removeEventListener('abort', end)
      end()
      taken.resolve()
    }
  }

  return {
    ...source,
    watch,
    async look(signal) {
      const given = await source.look(signal)
      lastLookup = given
      updateAddresses(given)
      // A lookup on demand ignores all backoff.
      await Promise.all(addresses.map(({ host }) => scan(host, signal, 0)))
      return observe(given, directory.list(addresses), given.at)
    },
    async relayScans() {
      if (lastLookup === undefined || !(await relayScans())) return undefined
      return observe(lastLookup, directory.list(addresses), now())
    },
  }
}

/** The nodes of an earlier run. They stay listed until a scan shows that they have stopped. */
function storedNodes(state: SourceState | undefined): (HostedNode & { host: string })[] {
  return [...(state?.listed ?? []), ...Object.keys(state?.missing ?? {})].map((node) => {
    const { id, address } = state?.details[node] ?? {}
    // Under a plain basename, the id came from the source, and there was no address.
    const creation = address !== undefined && /^\d+$/.test(id ?? '') ? Number(id) : undefined
    return {
      node,
      host: address?.host ?? hostOf(node),
      port: address?.port,
      creation,
      state: 'silent',
      seenAt: 0,
      hasCookie: true,
    }
  })
}
