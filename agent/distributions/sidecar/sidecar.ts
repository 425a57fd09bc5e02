// The sidecar: an agent that manages the connections of one BEAM node from outside. It keeps a hidden connection to the node (connection.ts), runs a
// watcher process in it (watcher.ts), and calls OTP functions there to connect, list and leave. The node needs no library.
//
// erlang/leave-notices.ts explains how a node leaves, and agent/run/pair-partition.ts what happens when two nodes cannot connect to each other.
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { factOf } from '../../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../../core/model/node-name.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isTuple, type Term } from '../../../beam/etf/term.ts'
import { isLongName } from '../../../beam/name-kind.ts'
import { createSidecarConnection } from './connection.ts'
import { call, showTerm } from '../../../beam/rpc.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { withDeadline } from '../../../runtime/with-timeout.ts'
import { createDiagnosis, epmdOf } from '../erlang/diagnosis.ts'
import type { ConnectionReport, LeaveCause } from '../../state/inputs.ts'
import { type LinksOf, NO_CLUSTER_FINDINGS, type NodeDriver } from '../driver.ts'
import { askForLinks, namesOf, notConnectedError } from '../erlang/peer-links.ts'
import { explainStep } from '../erlang/preflight.ts'
import { createIdentity, type WireNames, wireNames } from '../erlang/identity.ts'
import { readHiddenFlag } from '../erlang/link-types.ts'
import { createOwnDisconnects, refuseIfStaying } from './own-disconnects.ts'
import { createPairProbe } from './pair-probe.ts'
import { requireOpenPort } from './port-probe.ts'
import { createDialCheck } from './dial-check.ts'
import { createSyncCheck } from './sync-check.ts'
import { askCreation } from '../../../beam/creation.ts'
import { createCheckedNotices } from '../erlang/restarts.ts'
import { leaveGlobal, refuseIfHasAgent, refuseIfStopping, refuseUnsafe } from '../erlang/leave-mesh.ts'

/** The sidecar's dependencies, which a program or a test can replace. */
export interface SidecarSeams {
  /** The BEAM node whose connections the agent controls. */
  self: NodeName
  log: Log
  clock?: Clock
  /** Whether a topology has a partial mesh. @default false */
  isPartial?: boolean
  /** `ERL_EPMD_PORT` and `ERL_EPMD_ADDRESS` have the same meaning as for `erl`. The config overrides them. @default process.env */
  env?: Record<string, string | undefined>
}

// Longer than the 7 s after which net_kernel:connect_node/1 gives up.
const CONNECT_TIMEOUT_MS = 12_000
const SYNC_TIMEOUT_MS = 1_000
// The last attempt of a leave can begin 3 s before the command gives up.
const CUSTOM_DISCONNECT_MS = 1_500

/** The names of a sidecar's own hidden connection to the node `self`. */
export function sidecarNames({ name }: Pick<BeamConfig, 'name'>, self: NodeName): WireNames {
  return wireNames(name ?? nodeName(`rollcall-${basenameOf(self)}`, hostOf(self)), { isDefault: name === undefined })
}

/**
 * Creates the driver of a sidecar for the BEAM node `self`. `close` leaves the node's connections as they are. While
 * the node is down, every call throws the cause.
 */
export function createSidecar(config: BeamConfig, seams: SidecarSeams): NodeDriver {
  const { self, log, clock = systemClock, env = process.env, isPartial = false } = seams
  const { cookie, port, tls } = config
  // With a custom `list` function, such as Partisan's, the cluster does not use the BEAM's connections.
  const usesBeamLinks = config.list === undefined
  // In a partial mesh or with a custom `connect`, `global` does not disconnect nodes because of an unreachable pair.
  const probesPairs = !isPartial && config.connect === undefined
  const names = sidecarNames(config, self)
  const identity = createIdentity(names, log)
  const { host: epmdHost, port: epmdPort } = epmdOf(config, env)
  const diagnosis = createDiagnosis(config, { self, identity, epmdPort })
  const dialCheck = createDialCheck(config, self)
  const closing = new AbortController()
  const leaveNotices = createCheckedNotices(clock.now, (node) =>
    askCreation(node, { self: identity.nodes[0], port, tls, epmd: { port: epmdPort }, signal: closing.signal }),
  )
  /** The last connection on which `refuseFullMesh` passed. A restarted node has a new connection, and is checked again. */
  let checked: Connection | undefined
  let disconnectErrorCode: string | undefined
  let known: ReadonlySet<NodeName> = new Set()
  /** False before the first plan, so a command that only lists the connections changes none. */
  let mayRepair = false
  const syncCheck = createSyncCheck({
    members: () => known,
    mayRepair: () => mayRepair,
    clock,
    log,
    signal: closing.signal,
  })
  const sidecar = createSidecarConnection({
    self,
    log,
    clock,
    identity,
    dial: { cookie, origin: config, port, tls, epmd: { host: epmdHost, port: epmdPort } },
    onUp: noteUp,
    onIntent: leaveNotices.note,
    onReconnected: () => void ownDisconnects.disconnect().catch(logFailure),
  })
  const ownDisconnects = createOwnDisconnects(sidecar, clock)

  /** For calls that nothing waits for. The loop's next list or leave reports the same error. */
  function logFailure(error: unknown): void {
    log.debug({ node: self, ...describeError(error) }, 'a background call to the node failed')
  }

  function noteUp(node: NodeName): void {
    diagnosis.forget(node)
    dialCheck.forget(node)
    syncCheck.noteUp(node)
    ownDisconnects.noteUp(node)
  }

  /** Calls the function `mfa` on the node: [module, function, ...arguments]. Its arguments become atoms, and `args` follow them. */
  async function run(mfa: readonly string[], args: readonly Term[], signal?: AbortSignal): Promise<Term> {
    const [module = '', name = '', ...given] = mfa
    return await call(await sidecar.connection(), module, name, [...given.map(atom), ...args], {
      timeoutMs: CONNECT_TIMEOUT_MS,
      signal,
    })
  }

  /**
   * Throws `full_mesh_node` unless the node runs with `-connect_all false`. With that flag, one lost connection isolates no other node on any OTP
   * release, even if `prevent_overlapping_partitions` is on.
   */
  async function refuseFullMesh(signal?: AbortSignal): Promise<void> {
    const connection = await sidecar.connection()
    if (connection === checked) return
    const value = await call(connection, 'application', 'get_env', [atom('kernel'), atom('connect_all')], { signal })
    if (!isTuple(value, 2) || !isAtom(value.elements[1], 'false')) {
      const message = `${self} connects to all other nodes by itself, but the config has a partial mesh. Start it with -connect_all false, or remove the mesh option.`
      throw new RollcallError('full_mesh_node', message)
    }
    checked = connection
  }

  /** Makes `peer` leave the cluster. Throws `disputed` if the peer has its own agent, which decides for it. */
  async function evict(peer: NodeName, signal: AbortSignal): Promise<void> {
    const ownConnection = await sidecar.connection()
    const epmd = { port: epmdPort }
    const connection = await identity.dial(peer, { cookie, port, tls, epmd, signal }).catch((error: unknown) => {
      signal.throwIfAborted()
      const message = `Cannot ask ${peer} whether it has its own agent: ${factOf(describeError(error).message)}. If the peer is dead, its connection ends after the tick time.`
      throw new RollcallError('peer_not_asked', message, { cause: error })
    })
    try {
      await refuseIfStopping(connection, signal)
      await refuseIfHasAgent(connection, signal)
      await refuseIfStaying(connection, signal)
      // Only once: a node that reconnects the peer may have newer information.
      if (await leaveGlobal(connection, { clock, signal, times: 1 })) return
      await refuseUnsafe(connection, signal)
      await refuseUnsafe(ownConnection, signal)
      await call(ownConnection, 'erlang', 'disconnect_node', [atom(peer)], { signal })
    } finally {
      connection.close()
    }
  }

  const hasCustomEpmd = async () => !isAtom(await run(['net_kernel', 'epmd_module'], []), 'erl_epmd')

  const requireOpen = (node: NodeName, signal: AbortSignal) =>
    requireOpenPort(node, { self, port, epmdPort, hasCustomEpmd, signal })

  async function prepareDial(peer: NodeName, signal: AbortSignal): Promise<void> {
    // The node refuses such a name by itself, and the diagnosis has the better error.
    if (isLongName(peer) !== isLongName(self)) return
    const openPort = await requireOpen(peer, signal)
    if (openPort === undefined || isPartial) return
    await dialCheck.run(await sidecar.connection(), { peer, port: openPort, members: known, signal })
  }

  async function diagnose(peer: NodeName, signal: AbortSignal): Promise<RollcallError> {
    // `-name` accepts a host without a dot, and then only the node knows which kind of name it has.
    const looksShort = !isLongName(self) && !isLongName(peer)
    if (looksShort && isAtom(await run(['net_kernel', 'longnames'], [], signal), 'true')) {
      return new RollcallError('name_kind_mismatch', explainStep('name_kind', self, peer))
    }
    return await diagnosis.find(peer, signal)
  }

  async function list(): Promise<NodeName[]> {
    const ask = async () => namesOf(await run(config.list ?? ['erlang', 'nodes', 'connected'], []))
    const connected = await (usesBeamLinks ? sidecar.listReported(ask) : ask())
    // No report takes the drops of connections that the cluster does not use.
    if (!usesBeamLinks) sidecar.drops.take([])
    else if (connected.some((node) => known.has(node))) syncCheck.start(await sidecar.connection())
    return connected.filter((node) => !names.includes(node))
  }

  async function report(): Promise<ConnectionReport> {
    const visible = usesBeamLinks ? namesOf(await run(['erlang', 'nodes'], [])) : undefined
    const connected = await list()
    const hang = syncCheck.hang()
    return {
      ...NO_CLUSTER_FINDINGS,
      connected,
      visible,
      drops: usesBeamLinks ? sidecar.drops.take(connected) : undefined,
      unsynced: hang?.stuck ?? [],
      unsyncedWith: hang?.unsyncedWith ?? [],
      incarnation: sidecar.creation(),
      leaveNotices: leaveNotices.ages(),
    }
  }

  /** Calls a custom `disconnect` for each peer. One that fails keeps its peer connected, which the leave reports. */
  async function disconnectCustom(mfa: readonly string[], formerPeers: readonly NodeName[]): Promise<void> {
    const peers = new Set([...formerPeers, ...(usesBeamLinks ? [] : await list())])
    const limit = { ms: CUSTOM_DISCONNECT_MS, clock, expected: 'the disconnect function' }
    const results = await Promise.allSettled(
      Array.from(peers, (node) => withDeadline((signal) => run(mfa, [atom(node)], signal), limit)),
    )
    const failure = results.find((result) => result.status === 'rejected')
    const error = failure && describeError(failure.reason)
    // A leave repeats this four times a second.
    if (error !== undefined && error.code !== disconnectErrorCode) log.warn({ code: error.code }, error.message)
    disconnectErrorCode = error?.code
  }

  async function leave(members: readonly NodeName[], cause: LeaveCause): Promise<void> {
    const connection = await sidecar.connection()
    if (cause === 'removal') await refuseIfStopping(connection)
    await ownDisconnects.begin(cause)
    // Nodes that have just connected still exchange `global` messages, and such a message reconnects them.
    await call(connection, 'global', 'sync', [], { timeoutMs: SYNC_TIMEOUT_MS }).catch(() => undefined)
    // A peer that misses this notice reconnects to the node for as long as its source lists it.
    await sidecar.announce('leaves')
    const usesOwnList = config.disconnect !== undefined && usesBeamLinks
    const visible = usesOwnList ? namesOf(await run(['erlang', 'nodes'], [])) : []
    const left = await leaveGlobal(connection, { clock, disconnect: ownDisconnects.disconnect })
    // `global` closes neither connections to hidden nodes nor any connection of a hidden node. Close these one by one.
    const isHidden = readHiddenFlag(await run(['init', 'get_argument', 'hidden'], []))
    if (!left && !isHidden) await refuseUnsafe(connection)
    const hiddenPeers = namesOf(await run(['erlang', 'nodes', 'hidden'], []))
    const rest = left && !isHidden ? members.filter((node) => hiddenPeers.includes(node)) : await list()
    for (const node of rest) await run(['erlang', 'disconnect_node'], [atom(node)])
    // It comes last: if it closed the BEAM's connections one by one, `global` would disconnect other nodes too.
    if (config.disconnect !== undefined) await disconnectCustom(config.disconnect, [...members, ...visible])
  }

  const linksOf: LinksOf = async (nodes, { timeoutMs, signal }) => {
    // erpc would connect to a node that is not connected, so ask only the nodes in a fresh list.
    const connected = await list()
    const linked = new Set(connected)
    const asked = nodes.filter((node) => linked.has(node))
    const byNode = await askForLinks(await sidecar.connection(), asked, { timeoutMs, signal })
    return nodes.map((node) => (node === self ? connected : (byNode.get(node) ?? notConnectedError(self, node))))
  }

  return {
    kind: 'node',
    self,
    list,
    report,
    linksOf: usesBeamLinks ? linksOf : undefined,

    async connect(node, { signal }) {
      leaveNotices.noteDial(node)
      await sidecar.announce('stays')
      if (isPartial) await refuseFullMesh(signal)
      if (config.connect === undefined) await prepareDial(node, signal)
      const result = await run(config.connect ?? ['net_kernel', 'connect_node'], [atom(node)], signal)
      if (isAtom(result, 'true') || (config.connect && isAtom(result, 'ok'))) {
        diagnosis.forget(node)
        return
      }
      if (config.connect === undefined && isAtom(result, 'false')) throw await diagnose(node, signal)
      throw new RollcallError(
        'connect_failed',
        `${self} cannot connect to ${node}: the connect function returned ${showTerm(result)}.`,
      )
    },

    async disconnect(node, { reason, signal }) {
      if (config.disconnect !== undefined || reason === 'not_chosen') {
        await run(config.disconnect ?? ['erlang', 'disconnect_node'], [atom(node)], signal)
        return
      }
      const nodes = async (kind: string) => namesOf(await run(['erlang', 'nodes', kind], [], signal))
      // A node that is no longer connected to this one may be in another cluster by now. Leave it alone.
      if (!(await nodes('connected')).includes(node)) return
      if ((await nodes('hidden')).includes(node)) await run(['erlang', 'disconnect_node'], [atom(node)], signal)
      else await evict(node, signal)
    },

    leave,
    async stay() {
      await Promise.all([sidecar.announce('stays'), ownDisconnects.end().catch(logFailure)])
    },

    changes: sidecar.changes,
    track(members) {
      known = members.known
      mayRepair = !members.isPaused
      leaveNotices.check(members)
    },
    pairs: probesPairs ? createPairProbe(config, { self, identity, epmdPort, sidecar, requireOpen }) : undefined,
    incarnation: sidecar.creation,
    async close() {
      closing.abort()
      await sidecar.close()
    },
  }
}
