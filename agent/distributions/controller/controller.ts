// The controller: one agent that connects all nodes to each other, and is none of them. docs/design/controller.md explains its protocols.
//
// To the agent's loop it is a distribution in which "connected" means connected to all others of its group. plan() decides who belongs to the cluster, and
// planJoins() how a node gets in.
import type { BeamConfig } from '../../../core/config/config.ts'
import { AnyCodeError, RollcallError } from '../../../core/common/error.ts'
import { isDown } from '../../../core/model/dial-errors.ts'
import { basenameOf, hostOf, type NodeName } from '../../../core/model/node-name.ts'
import type { LocalNode } from '../../../beam/channel.ts'
import { isAtom, isKind, isTuple } from '../../../beam/etf/term.ts'
import type { SocketSeam } from '../../../beam/open-socket.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { createStream } from '../../../runtime/stream.ts'
import type { Distribution, PlannedMembers } from '../distribution.ts'
import { epmdOf } from '../erlang/diagnosis.ts'
import { createEvictions } from '../erlang/evictions.ts'
import { createIdentity, wireNames } from '../erlang/identity.ts'
import { createLeaveNotices, type LeaveNotices, SPEAKER, type Intent } from '../erlang/leave-notices.ts'
import { type BootCalls, createBootCalls } from './boot-calls.ts'
import { haveStrayLink, unlistedPeers } from './cluster-view.ts'
import { type Connector, createConnector, type NodeAddress } from './connector.ts'
import { type Cookies, createCookies } from './cookies.ts'
import { createJoins } from './joins.ts'
import type { WatchedGroup } from './watched-group.ts'
import type { WatchedNode } from './watched-node.ts'
import { createWatchedNodes } from './watched-nodes.ts'

/** What a program or a test gives to the controller beside its config. */
export interface ControllerSeams extends SocketSeam {
  /** The name of this agent. It is not a node of the mesh. */
  self: NodeName
  /** Whether the config has no name. The nodes then see `self` with a prefix that hash rings skip. @default false */
  isDefaultName?: boolean
  log: Log
  clock?: Clock
  /** The nodes that an earlier run has listed. */
  known?: readonly NodeName[]
  /** Where that run found a node. The host in its name may not be a listed address. */
  addressOf?: ((node: NodeName) => NodeAddress) | undefined
  /** Set if the names come from the nodes. With `isSplit`, each basename is a group. */
  naming?: { readonly isSplit: boolean } | undefined
  /** @default those of the config */
  cookies?: Cookies | undefined
  /** Opens the hidden connections. @default over the Erlang distribution */
  connector?: Connector
  /** @default process.env */
  env?: Record<string, string | undefined>
}

// All nodes report the end of one, and each connection has two ends. The mesh is read after the last report.
const QUIET_MS = 60
const BUSY_MS = 240
// `global` connects a node to the others within this time.
const GLOBAL_MS = 1_000
// These two waits together stay below the 10 s that the agent gives `list`.
const SPLIT_MS = 5_000
const KNOWN_MS = 4_000
// The first attempt to reach a node ends within this time.
const FIRST_ATTEMPT_MS = 30_000
// How long a node that is removed waits for `global`.
const SYNC_MS = 1_000
// A probe of Kubernetes waits for 1 s by default.
const CONFIRM_MS = 800
// The other controller's source usually drops the node a moment later.
const LISTED_ELSEWHERE_MS = 5_000

/** Creates the distribution of a controller. It opens no connection before `list` or `connect`. */
export function createController(config: BeamConfig, seams: ControllerSeams): Distribution {
  const { self, isDefaultName = false, log, clock = systemClock, known = [], naming, env = process.env } = seams
  const { cookies = createCookies(config, log) } = seams
  const asksNames = naming !== undefined
  const ending = new AbortController()
  const { signal } = ending
  const subscribers = new Set<() => void>()
  const evictions = createEvictions()
  const farewells = createLeaveNotices(clock.now)
  const identity = createIdentity(wireNames(self, { isDefault: isDefaultName }), log)
  for (const local of identity.nodes) hearFarewells(local, farewells)
  const connector = seams.connector ?? createConnector(config, { ...seams, identity, cookies, asksNames, clock, env })
  const nodes = createWatchedNodes({
    connector,
    clock,
    signal,
    groupKeyOf: (node) => `${naming?.isSplit ? basenameOf(node) : ''}@${cookies.of(node)}`,
    onChange: () => subscribers.forEach((tell) => tell()),
  })
  void cookies.watch({ clock, signal, onChange: () => nodes.noteNewCookie() })
  const { views } = nodes
  const joins = createJoins(nodes, { clock, signal })
  const leaving = new Map<NodeName, Promise<void>>()
  let bootCalls: BootCalls | undefined
  let opened: Promise<void> | undefined
  /** The result of the last `list`. */
  let connected: ReadonlySet<NodeName> = new Set()
  /** The addresses in the last plan. */
  let addresses: PlannedMembers['addresses'] = new Map()
  let marking: Promise<unknown> | undefined

  /** Connects to the nodes in the state of an earlier run. Without them, a node that has left the list since would be kept. */
  async function openKnown(): Promise<void> {
    // The plan dials each of them that is not in the mesh, and reports the error then.
    void Promise.allSettled(known.map((node) => nodes.open(node, seams.addressOf?.(node))))
    await nodes.settle(() => nodes.groups().every((group) => group.isMeshKnown()), Infinity, KNOWN_MS)
    connected = new Set(meshOf(nodes.groups()))
  }

  /** While others join, the mesh changes from moment to moment, and a node that answers has not left it. */
  function isStillIn(node: NodeName): boolean {
    return nodes.isInMesh(node) || (views.has(node) && joins.isConnecting(nodes.groupOf(node)))
  }

  /** Throws `name_in_use` if another agent with this name has the nodes. This one then knows nothing about the mesh. */
  function requireOwnName(): void {
    if (views.size > 0) return
    const taken = Array.from(nodes.wanted(), nodes.errorOf).find((error) => error?.code === 'name_in_use')
    if (taken !== undefined) throw new AnyCodeError(taken.code, taken.message)
  }

  /** `list` has no node of a mesh that is not known yet. Waits until that does not apply to this node. */
  async function untilListable(node: NodeName): Promise<void> {
    const group = nodes.groupOf(node)
    await nodes.settle(() => !nodes.isInMesh(node) || group.isMeshKnown(), Infinity, FIRST_ATTEMPT_MS)
  }

  async function joinWatched(node: NodeName, watched: WatchedNode): Promise<void> {
    const group = nodes.groupOf(node)
    const isJoined = () => nodes.isInMesh(node)
    await untilListable(node)
    // Another controller joins its nodes itself. After a netsplit it may see another mesh than this one, and it can hang.
    if (!watched.isOwned) await nodes.settle(isJoined, GLOBAL_MS)
    if (isJoined()) return
    // In a netsplit, a node that both sides can reach stays on one.
    const hasUnseenPeer = [...watched.links.keys()].some(
      (peer) => group.isWanted(peer) && !views.has(peer) && !nodes.isInMesh(peer),
    )
    if (!watched.isOwned && hasUnseenPeer) throw decidedElsewhere(node)
    await joins.join(node)
  }

  /** Whether the mesh is all of the cluster that runs. One node alone is, only if every source has answered and no other node runs. */
  function isWholeCluster(group: WatchedGroup, { listed, sources }: PlannedMembers): boolean {
    if (sources === 'pending' || joins.isConnecting(group) || !group.isMeshKnown()) return false
    const mesh = group.mesh()
    const left = farewells.ages()
    const isAbsent = (node: NodeName) =>
      nodes.groupOf(node) !== group ||
      views.get(node)?.isStopping ||
      isDown(nodes.errorOf(node)?.code) ||
      nodes.errorOf(node)?.code === 'timeout' ||
      Object.hasOwn(left, node)
    return mesh.size > 1 || (sources === 'answered' && [...listed].every((node) => mesh.has(node) || isAbsent(node)))
  }

  function forget(node: NodeName): void {
    joins.forget(node)
    nodes.forget(node)
  }

  return {
    self,
    isController: true,
    awake: () => nodes.awake,
    farewells: farewells.ages,
    creationOf: (node) => views.get(node)?.creation,
    cookieLabelOf: (node) => cookies.labelOf(node),

    async list() {
      await (opened ??= openKnown())
      await nodes.settle(
        () => !nodes.groups().some(joins.isConnecting) && !nodes.hasLostWithin(QUIET_MS),
        QUIET_MS,
        BUSY_MS,
      )
      // In a netsplit the connections end one after the other, and the mesh is clear after the last one.
      await nodes.settle(() => [...connected].every((node) => !views.has(node) || isStillIn(node)), GLOBAL_MS, SPLIT_MS)
      requireOwnName()
      connected = new Set([
        ...meshOf(nodes.groups().filter((group) => group.isMeshKnown())),
        ...[...connected].filter(isStillIn),
      ])
      return [...connected]
    },

    trouble() {
      const size = views.size > 0 ? 0 : meshOf(nodes.groups()).length
      if (size === 0) return undefined
      const message = `[mesh] None of the ${size} nodes responds. Check this machine's network. No node counts as down until one responds.`
      return { code: 'no_node_answers', message }
    },

    async connect(node, { address }) {
      // A node that is listed again while it leaves would leave once more.
      if (leaving.has(node)) await leaving.get(node)?.catch(() => undefined)
      const watched = await nodes.open(node, address).catch(async (error: unknown) => {
        if (nodes.isInMesh(node)) return undefined
        if (!nodes.groupOf(node).unreachable().has(node)) throw error
        // The members may reach it. If they do not, the controller's own error says most about the cause.
        await joins.join(node).catch(() => Promise.reject(error as Error))
        return undefined
      })
      if (watched !== undefined) await joinWatched(node, watched)
      // The agent takes a successful dial whose node is not listed for a connection that was lost at once.
      await untilListable(node)
    },

    async disconnect(node, { signal: own }) {
      const refusal = evictions.refusal(node, clock.now())
      if (refusal !== undefined) throw refusal
      const watched = views.get(node)
      if (watched === undefined && nodes.isInMesh(node)) throw notAsked(node)
      if (watched?.isOwned === false) throw decidedElsewhere(node)
      if (await watched?.isListedElsewhere(own)) throw listedElsewhere(node)
      const left = watched?.leave([...views.keys()], own, SYNC_MS)
      if (left !== undefined) leaving.set(node, left)
      try {
        await left
      } finally {
        leaving.delete(node)
      }
      evictions.note(node, clock.now())
      forget(node)
    },

    notePlan(members) {
      bootCalls?.notePlan(members)
      const isKept = (node: NodeName) => members.known.has(node) || leaving.has(node) || bootCalls?.keeps(node)
      for (const node of nodes.wanted()) if (!isKept(node)) forget(node)
      for (const [node, watched] of views) watched.setListed(members.listed.has(node))
      // Only a change counts: a caller's own address is newer than the one that is still listed.
      for (const [node, address] of members.addresses)
        if (address.host !== addresses.get(node)?.host) nodes.move(node, address)
      addresses = members.addresses
      const whole = nodes.groups().filter((group) => isWholeCluster(group, members))
      if (whole.length === 0) return
      const joined = meshOf(whole).filter((node) => !bootCalls?.isHeld(node))
      marking = Promise.all(joined.map(async (node) => await views.get(node)?.markJoined()))
    },

    async answerBootCalls(rules) {
      const { boot: name, tls, port } = config
      if (name === undefined) return
      if (identity.nodes.some((local) => local.name === name)) throw sameName(name)
      const { listenForBootCalls } = await import('../../../beam/boot-listener.ts')
      const calls = createBootCalls({ nodes, joins, rules, asksNames, clock, signal })
      bootCalls = calls
      const epmd = { port: epmdOf(config, env).port, serve: config.epmd?.serve ?? false }
      const answers = { hold: calls.hold, onFailure: rules.onStranger }
      const bound = await listenForBootCalls({
        name,
        cookies: cookies.all,
        tls,
        port,
        epmd,
        challenges: cookies.challenges,
        ...answers,
        signal,
        clock,
        log,
      })
      log.info({ boot: name, port: bound }, 'listening for boot calls')
    },

    async confirm(node) {
      // The others vouch for a node that this controller has never reached, such as a JavaScript node.
      if (nodes.hasAnswered(node)) {
        const watched = views.get(node)
        if (watched === undefined) throw notAnswering(node)
        await watched.refresh(CONFIRM_MS).catch(() => Promise.reject(notAnswering(node)))
        if (watched.isStopping) throw new RollcallError('node_stopping', `[mesh] ${node} is shutting down.`)
      }
      const isIn = isStillIn(node) && (nodes.isInMesh(node) || nodes.groupOf(node).hasLinks(node))
      if (!isIn) throw new RollcallError('not_connected', `[mesh] ${node} is not connected to all others.`)
    },

    oddNodes: () => ({
      unlisted: [...unlistedPeers(views.values(), nodes.isWanted), ...(bootCalls?.unlisted() ?? [])].sort(),
      hidden: [...views].flatMap(([node, { isHidden }]) => (isHidden ? [node] : [])).sort(),
    }),

    leave: async () => undefined,
    linksOf: async (asked) =>
      asked.map((node) => {
        const links = views.get(node)?.links
        if (links === undefined)
          return { code: 'not_connected', message: `[mesh] The controller is not connected to ${node}.` }
        return [...links.keys()].filter((peer) => !haveStrayLink(views, node, peer))
      }),

    async *changes(until) {
      const news: { node: NodeName; up: boolean }[] = []
      const { wake, read } = createStream(() => news.pop(), until)
      const tell = () => {
        news[0] = { node: self, up: true }
        wake()
      }
      subscribers.add(tell)
      try {
        yield* read()
      } finally {
        subscribers.delete(tell)
      }
    },

    async close() {
      // A round of `once` ends right after its last plan.
      await marking
      ending.abort()
    },
  }
}

function meshOf(groups: readonly WatchedGroup[]): NodeName[] {
  return groups.flatMap((group) => [...group.mesh()])
}

/** Notes the nodes that say whether they stay or leave. They say it to all nodes that they are connected to, also to hidden ones. */
function hearFarewells(local: LocalNode, farewells: LeaveNotices): void {
  const mailbox = local.open((signal, { peer }) => {
    const [says, about, word, speaker] =
      signal.type === 'message' && isTuple(signal.term, 4) ? signal.term.elements : []
    if (!isAtom(says, 'says') || !isAtom(about, peer) || !isKind(speaker, 'pid')) return
    if (isAtom(word, 'stays') || isAtom(word, 'leaves')) farewells.note(peer, word.name as Intent)
  })
  local.register(SPEAKER, mailbox)
}

function sameName(name: NodeName): RollcallError {
  const why = "A node would take its call and the controller's own connection for one."
  return new RollcallError(
    'config',
    `[config] distribution.beam.boot: ${name} is the controller's name. ${why} Use boot@${hostOf(name)}.`,
  )
}

function notAnswering(node: NodeName): RollcallError {
  return new RollcallError('peer_silent', `[mesh] ${node} does not answer the controller.`)
}

function notAsked(node: NodeName): RollcallError {
  const message = `[mesh] Cannot remove ${node}, because the controller is not connected to it. It will try again.`
  return new RollcallError('peer_not_asked', message)
}

function decidedElsewhere(node: NodeName): RollcallError {
  return new RollcallError('disputed', `[mesh] Another controller decides about ${node}.`)
}

function listedElsewhere(node: NodeName): RollcallError {
  const message = `[mesh] ${node} stays, because the sources of another controller still list it.`
  return new RollcallError('disputed', message, { retryAfterMs: LISTED_ELSEWHERE_MS })
}
