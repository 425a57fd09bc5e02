// The controller: one agent that connects all nodes to each other, and is not a node itself. To the agent's loop it is a driver for which
// "connected" means connected to all other nodes of the group. plan() decides who belongs to the cluster, and planJoins() how a node gets in.
//
// This file wires the parts together:
// - node-table.ts has one record for each node. All other parts read it, and report to it.
// - connections/ keeps a hidden connection to each node, over which a watcher process reports the node's connections.
// - connected-nodes.ts turns these reports into the list that the loop sees.
// - joins/ decides joins and carries them out, and boot/ joins the nodes that call while they boot.
// - names/ finds the nodes at the addresses that a source lists.
// - removals.ts removes nodes.
//
// The controller relies on these undocumented OTP internals. Tests cover them on OTP 25 and 29, and the full run adds 27 and 28.
// - Every remote call: `erpc:execute_call/4`.
// - The watcher: `gen:reply/2`, `net_kernel:publish_on_node/1`, and that `kernel_sup` starts `kernel_safe_sup` and
//   stops it before the distribution.
// - The check that a node responds: `net_kernel`'s `is_auth` request.
// - The probe: `auth:get_cookie/1`, `net_kernel:allowed/0`, `connecttime/0` and `epmd_module/0`, the `ssl_dist_opts` table, and the `erl_dist` TLS option.
// - The probe's fallback, and closing stale connections through a member: `net_kernel:hidden_connect_node/1`.
// - Boot calls and `rollcall_joined`: `global:sync/1`, the `global_names` table, and the `get_known`, `get_synced`,
//   `get_protocol_version` and `register` requests of `global_name_server`.
// - `rollcall doctor`: the `net_sup_dynamic` child of `kernel_sup`.
import type { BeamConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import type { BootListenerOptions } from '../../beam/boot-listener.ts'
import type { LocalNode } from '../../beam/channel.ts'
import { isAtom } from '../../beam/etf/term.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import type { Log } from '../../runtime/log.ts'
import { createStream } from '../../runtime/stream.ts'
import type { PlannedMembers } from '../state/inputs.ts'
import type { ClusterDriver, ControllerSettings } from '../distributions/driver.ts'
import { epmdOf } from '../distributions/erlang/diagnosis.ts'
import { createIdentity, wireNames } from '../distributions/erlang/identity.ts'
import {
  AGENT_PROCESS,
  createLeaveNotices,
  type LeaveNotices,
  readNotice,
} from '../distributions/erlang/leave-notices.ts'
import { type BootCalls, createBootCalls } from './boot/boot-calls.ts'
import { areLinked, unlistedPeers } from './cluster-view.ts'
import { createConnectedNodes } from './connected-nodes.ts'
import { type Connector, createConnector } from './connections/connector.ts'
import { type Cookies, createCookies } from './cookies.ts'
import { sendHeartbeats } from './connections/heartbeat.ts'
import { createJoinedMarks } from './joins/joined-marks.ts'
import { createJoins, GLOBAL_MS } from './joins/run-joins.ts'
import { type ClusterFacts, isCookieInUse } from './cluster-facts.ts'
import {
  hasEnded,
  hasFallenSilent,
  hasGlobal,
  isSameAddress,
  type NodeAddress,
  type NodeRecord,
} from './node-record.ts'
import { type ClusterContext, createNodeTable, type NodeTable, notListed } from './node-table.ts'
import { createLostPairs } from './lost-pairs.ts'
import { findMergedNodes } from './merged-groups.ts'
import { createRelayScan } from './names/relayed-scan.ts'
import { createPartitionTracker, describeHealed } from './joins/healed-partitions.ts'
import { createManualRemovals, type ManualRemovals, ownedElsewhere, removeNode } from './removals.ts'
import { followRotation } from './connections/cookie-rotation.ts'
import type { NodeGroup } from './node-group.ts'
import type { NodeHandle } from './node-handle.ts'
import { createHiddenConnections } from './connections/hidden-connections.ts'

/** The controller's dependencies, which a program or a test can replace. */
export interface ControllerSeams extends SocketSeam {
  /** The name of this agent. It is not a node of the cluster. */
  self: NodeName
  /** Whether the config has no name. The nodes then see `self` with a prefix that hash rings skip. @default false */
  isDefaultName?: boolean
  log: Log
  clock?: Clock
  /** The nodes that an earlier run listed. */
  known?: readonly NodeName[]
  /** Where that run found a node. The host in its name may not be a listed address. */
  addressOf?: ((node: NodeName) => NodeAddress) | undefined
  /** @default those of a topology with full node names and the default policy */
  settings?: Partial<ControllerSettings>
  /** @default those of the config */
  cookies?: Cookies | undefined
  /** Opens the hidden connections. @default over the Erlang distribution */
  connector?: Connector
  /** Accepts the boot calls. @default on a TCP port */
  listenForBootCalls?: (options: BootListenerOptions) => Promise<number>
  /** @default process.env */
  env?: Record<string, string | undefined>
}

// The nodes that run respond to their first dial within this time.
const FIRST_DIALS_MS = 5_000
const DEFAULT_SETTINGS = {
  discoversNames: false,
  isSplit: false,
  minPeers: undefined,
  maxWaitMs: defaultPolicy.maxWait,
}
const NO_PLAN: PlannedMembers = { known: new Set(), listed: new Set(), addresses: new Map(), sources: 'pending' }

/** Creates the driver of a controller. It opens no connection before `report` or `connect`. */
export function createController(config: BeamConfig, seams: ControllerSeams): ClusterDriver {
  const { self, isDefaultName = false, log, clock = systemClock, known = [], env = process.env } = seams
  const { cookies = createCookies(config, log), addressOf } = seams
  const settings: ControllerSettings = { ...DEFAULT_SETTINGS, ...seams.settings }
  const groupRules = { isSplit: settings.isSplit, cookies: cookies.all }
  const ending = new AbortController()
  const { signal } = ending
  const subscribers = new Set<() => void>()
  const noteChange = () => subscribers.forEach((notify) => notify())
  const leaveNotices = createLeaveNotices(clock.now)
  const identity = createIdentity(wireNames(self, { isDefault: isDefaultName }), log)
  const connector = seams.connector ?? createConnector(config, { ...seams, identity, cookies, settings, clock, env })
  const table: NodeTable = createNodeTable({
    clock,
    signal,
    rules: groupRules,
    onChange() {
      const isInUse = (cookie: string) => isCookieInUse(cookie, records)
      if (!signal.aborted && cookies.dropUnused(isInUse)) return table.noteNewRules()
      removals.dropDeparted()
      noteChange()
    },
  })
  const { views, records } = table
  let bootCalls: BootCalls | undefined
  let planned = NO_PLAN
  const facts = (): ClusterFacts => {
    const left = leaveNotices.ages()
    return { records, groupOf: table.groupOf, planned, hasLeaveNotice: (node) => Object.hasOwn(left, node) }
  }
  const context: ClusterContext = { table, facts, cookies, settings, clock, signal }
  const lostPairs = createLostPairs()
  const partitions = createPartitionTracker(table, clock.now)
  const connections = createHiddenConnections(context, {
    connector,
    onNodedown(node, peer, reason) {
      lostPairs.note(node, peer, reason)
      partitions.noteLoss(node, peer)
    },
    onRestart: (node) => leaveNotices.note(node, 'stays'),
  })
  const removals = createManualRemovals(context, { connections, leaveNotices })
  for (const local of identity.nodes) receiveLeaveNotices(local, leaveNotices, removals)
  if (config.cookieFile !== undefined) void followRotation(context, connections)
  void sendHeartbeats(context)
  const joins = createJoins(context, reportPartitions)
  const connected = createConnectedNodes(context, { connections, joins, known, addressOf })
  const marks = createJoinedMarks(context, { log, onChange: noteChange })

  function reportPartitions(group: NodeGroup): void {
    for (const each of partitions.review(group, { isConnecting: joins.isConnecting(group) }))
      emitEvent(log, { type: 'partition_healed', sides: each.sides, durationMs: each.durationMs }, describeHealed(each))
  }

  async function joinWatched(node: NodeName, handle: NodeHandle): Promise<void> {
    const group = table.groupOf(node)
    const isJoined = () => table.isInMesh(node)
    await connected.untilListable(node)
    // Give the node's owner time to join it. Do not rely on the owner: it may hang, or see a different mesh after a netsplit. In a cold start
    // nobody waits, or each controller would make a cluster of its own nodes.
    if (!handle.isOwned && group.mesh().size > 1) await table.settle(isJoined, GLOBAL_MS)
    if (isJoined()) return
    // In a netsplit, a node that both sides can reach stays on its owner's side.
    const hasUnseenPeer = [...handle.links.keys()].some(
      (peer) => group.records.has(peer) && !views.has(peer) && !table.isInMesh(peer),
    )
    if (!handle.isOwned && hasUnseenPeer) throw ownedElsewhere(node)
    await joins.join(node)
  }

  /** Has the members join a node that the controller could not dial. */
  async function joinThroughMembers(node: NodeName, dialError: unknown): Promise<void> {
    // The first node that responds would vouch for it alone. A JavaScript node often has only some connections.
    const record = records.get(node)
    if (record !== undefined && !hasGlobal(record)) {
      await table.settle(() => !table.groupOf(node).isOpening(), Infinity, FIRST_DIALS_MS)
    }
    await connected.untilListable(node)
    if (table.isInMesh(node)) return
    if (!table.groupOf(node).unreachable().has(node)) throw dialError
    const startedAt = clock.now()
    try {
      await joins.join(node)
    } catch (joinError) {
      // A node that a member has reached is running, and must not be reported as a host that may be off.
      const { probedAt = -Infinity, failure } = records.get(node) ?? {}
      throw failure?.reach === 'silent' && probedAt >= startedAt ? joinError : dialError
    }
  }

  return {
    kind: 'cluster',
    self,
    confirm: connected.confirm,
    disconnect: (node, options) => removeNode(table, node, options.signal),
    remove: removals.remove,
    linksOf: connected.linksOf,
    relayScan: createRelayScan(context, { usesEpmd: config.port === undefined }),
    creationOf: (node) => views.get(node)?.creation,
    cookieLabelOf: (node) => cookies.labelOf(table.groupOf(node).cookie),

    configure(next) {
      Object.assign(settings, next)
      if (groupRules.isSplit === next.isSplit) return
      groupRules.isSplit = next.isSplit
      table.noteNewRules()
    },

    async report() {
      const nodes = await connected.list()
      table.groups().forEach(reportPartitions)
      const all = [...records.values()]
      const namesWhere = (holds: (record: NodeRecord) => unknown) => all.filter(holds).map(({ node }) => node)
      const silent = all.filter((record) => hasFallenSilent(record) && nodes.includes(record.node))
      const drops = lostPairs.take(nodes, (a, b) => areLinked(views, a, b))
      for (const record of all) if (drops.has(record.node)) table.update(record, { hasDropped: true })
      return {
        connected: nodes,
        drops,
        stale: connected.staleness(),
        leaveNotices: leaveNotices.ages(),
        awake: new Set(namesWhere(({ isAwake }) => isAwake)),
        silent: new Map(silent.map(({ node, heardAt = clock.now() }) => [node, heardAt])),
        departed: removals.departed(),
        ended: new Set(namesWhere(hasEnded)),
        unlisted: [
          ...unlistedPeers(views.values(), (node) => records.has(node)),
          ...(bootCalls?.unlisted() ?? []),
        ].sort(),
        unsynced: [...new Set(all.flatMap(({ sync }) => sync?.stuck ?? []))].sort(),
        hidden: namesWhere(({ node }) => views.get(node)?.isHidden).sort(),
        merged: groupRules.isSplit ? findMergedNodes(views) : [],
      }
    },

    async connect(node, { address }) {
      // If a node is listed again during its removal, let the removal finish. Otherwise it would disconnect the node again after the join.
      const { removal } = records.get(node) ?? {}
      if (removal !== undefined) {
        await removal.catch(() => undefined)
        if (!records.has(node) && !planned.listed.has(node)) throw notListed(node)
      }
      const handle = await connections.open(node, address).catch(async (error: unknown) => {
        await joinThroughMembers(node, error)
        return undefined
      })
      if (handle !== undefined) await joinWatched(node, handle)
      // If `list` lacked the node after a successful dial, the loop would count a lost connection.
      await connected.untilListable(node)
    },

    track(members) {
      bootCalls?.notePlan(members)
      for (const { node, removal, boot } of records.values())
        if (!members.known.has(node) && removal === undefined && boot?.unlisted === undefined) table.delete(node)
      for (const [node, handle] of views) handle.setListed(members.listed.has(node))
      // Apply only addresses that have changed: a boot caller's own address is newer than the one that is still listed.
      for (const record of records.values()) {
        const address = members.addresses.get(record.node)
        if (!isSameAddress(address, planned.addresses.get(record.node))) connections.move(record, address)
      }
      planned = members
      removals.withdrawNotices()
      if (members.sources === 'pending') return
      const settled = table.groups().filter((group) => !joins.isConnecting(group) && group.isMeshKnown())
      for (const group of settled) for (const record of group.records.values()) marks.markIfJoined(record)
    },

    async answerBootCalls(rules) {
      const { boot: name, tls, port } = config
      if (name === undefined) return
      if (identity.nodes.some((local) => local.name === name)) throw sameName(name)
      const listenForBootCalls =
        seams.listenForBootCalls ?? (await import('../../beam/boot-listener.ts')).listenForBootCalls
      bootCalls = createBootCalls(context, { connections, joins, marks, rules, onChange: noteChange })
      const epmd = { port: epmdOf(config, env).port, serve: config.epmd?.serve ?? false }
      const bound = await listenForBootCalls({
        name,
        cookies: cookies.all,
        tls,
        port,
        epmd,
        challenges: cookies.challenges,
        hold: bootCalls.hold,
        onFailure: rules.onStranger,
        signal,
        clock,
        log,
      })
      log.info({ boot: name, port: bound }, 'listening for boot calls')
    },

    async *changes(until) {
      // Any number of changes collapse into one.
      const pending: true[] = []
      const { wake, read } = createStream(() => pending.pop(), until)
      const notify = () => {
        pending[0] = true
        wake()
      }
      subscribers.add(notify)
      try {
        yield* read()
      } finally {
        subscribers.delete(notify)
      }
    },

    async close() {
      // A round of `once` ends right after its last plan.
      await marks.finish()
      ending.abort()
    },
  }
}

/** Records the leave notices that nodes send to `local`. They go to hidden nodes too. erlang/leave-notices.ts explains the protocol. */
function receiveLeaveNotices(local: LocalNode, leaveNotices: LeaveNotices, removals: ManualRemovals): void {
  const mailbox = local.open((signal, { peer }) => {
    if (signal.type !== 'message') return
    if (isAtom(signal.term, 'removed')) removals.noteRemoved(peer)
    const notice = readNotice(signal.term, peer)
    if (notice !== undefined) leaveNotices.note(peer, notice.intent)
  })
  local.register(AGENT_PROCESS, mailbox)
}

/** With one name for both, the boot call and the hidden connection would be a simultaneous connect, of which OTP keeps only one. */
function sameName(name: NodeName): RollcallError {
  const why = "A node could not tell its boot call from the controller's connection."
  return new RollcallError(
    'config',
    `distribution.beam.boot: ${name} is the controller's name. ${why} Use boot@${hostOf(name)}.`,
  )
}
