import type { BeamConfig } from '../../../core/config/config.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { LocalNode } from '../../../beam/channel.ts'
import { isAtom, isKind, isTuple } from '../../../beam/etf/term.ts'
import { createNode } from '../../../beam/node.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { createStream } from '../../../runtime/stream.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { epmdOf } from '../erlang/diagnosis.ts'
import type { Distribution } from '../distribution.ts'
import { createEvictions } from '../erlang/evictions.ts'
import { createFarewells, type Farewells, SPEAKER, type Word } from '../erlang/leave-notices.ts'
import { createJoins } from './joins.ts'
import { createReach, type Watch } from './watched-nodes.ts'
import { watchNode } from './watched-node.ts'

/** What a program or a test gives to the controller beside its config. */
export interface ControllerSeams {
  /** The name of this agent. It is no node of the mesh. */
  self: NodeName
  log: Log
  clock?: Clock
  /** The nodes that an earlier run has listed. */
  known?: readonly NodeName[]
  /** Opens the hidden connection to a node. @default the Erlang distribution */
  watch?: Watch
  /** @default process.env */
  env?: Record<string, string | undefined>
}

// All nodes report the end of one, and each connection has two ends. The mesh is looked at after the last report.
const QUIET_MS = 60
const BUSY_MS = 240
// `global` connects a node to the others within this time.
const GLOBAL_MS = 1_000
const SPLIT_MS = 5_000
// How long a node that is taken out waits for `global`.
const SYNC_MS = 1_000
// A healthy node answers within milliseconds.
const ANSWER_MS = 2_000

/**
 * The distribution of one agent for all nodes. It is no node of the mesh, and has a hidden connection to each. Here, "connected" means: connected
 * to all others in the mesh.
 */
export function createController(config: BeamConfig, seams: ControllerSeams): Distribution {
  const { self, log, clock = systemClock, known = [], env = process.env } = seams
  const ending = new AbortController()
  const { signal } = ending
  const subscribers = new Set<() => void>()
  const evictions = createEvictions()
  const farewells = createFarewells(clock.now)
  const local = createNode(self)
  hearFarewells(local, farewells)
  const onChange = () => {
    for (const tell of subscribers) tell()
  }
  const reach = createReach({
    watch: seams.watch ?? watchOver(config, { local, log, clock, env }),
    clock,
    signal,
    onChange,
  })
  const joins = createJoins(reach, { clock, signal })
  const leaving = new Map<NodeName, Promise<void>>()
  let opened: Promise<unknown> | undefined
  let listed: readonly NodeName[] = []

  /** Opens the connections to the nodes in the state of an earlier run. Without them, a node that has left the list since would be kept. */
  function openKnown(): Promise<unknown> {
    const open = (node: NodeName) =>
      withTimeout({ ms: ANSWER_MS, signal, clock }, (own) => reach.open(node, { signal: own }))
    return Promise.allSettled(known.map(open))
  }

  /** Whether a node is still in the mesh. While others join, the mesh changes from moment to moment, and a node that answers has not left it. */
  function isStillIn(node: NodeName): boolean {
    return reach.mesh().includes(node) || (joins.isUnderWay() && reach.nodes.has(node))
  }

  return {
    self,
    isController: true,

    async list() {
      await (opened ??= openKnown())
      await reach.settle(() => false, QUIET_MS, BUSY_MS)
      // In a netsplit the connections end one after the other, and the mesh is clear after the last one.
      const isClear = () => !listed.some((node) => reach.nodes.has(node) && !isStillIn(node))
      await reach.settle(isClear, GLOBAL_MS, SPLIT_MS)
      reach.forgetUnwanted()
      listed = [...new Set([...reach.mesh(), ...listed.filter(isStillIn)])]
      return [...listed]
    },

    trouble: () => reach.trouble(),
    awake: () => reach.awake,
    farewells: farewells.ages,

    async connect(node, options) {
      const isJoined = () => reach.mesh().includes(node)
      // A node that is listed again while it leaves would leave once more.
      await leaving.get(node)?.catch(() => undefined)
      const { isMine } = await reach.open(node, options)
      // Another controller joins its nodes itself. After a netsplit it may see another mesh than this one, and it can hang.
      if (!isMine) await reach.settle(isJoined, GLOBAL_MS)
      if (isJoined()) return
      // In a netsplit, a node that both sides can reach stays on one.
      if (!isMine && !reach.seesPeersOf(node)) throw decidedElsewhere(node)
      await joins.join(node)
    },

    async disconnect(node, { signal: own }) {
      const refusal = evictions.refusal(node, clock.now())
      if (refusal !== undefined) throw refusal
      const watched = reach.nodes.get(node)
      if (watched === undefined && reach.mesh().includes(node)) throw notAsked(node)
      if (watched?.isMine === false) throw decidedElsewhere(node)
      const left = watched?.leave([...reach.nodes.keys()], own, SYNC_MS)
      if (left !== undefined) leaving.set(node, left)
      try {
        await left
      } finally {
        leaving.delete(node)
      }
      evictions.note(node, clock.now())
      reach.forget(node)
    },

    leave: async () => undefined,
    linksOf: async (nodes) =>
      nodes.map((node) => {
        const links = reach.nodes.get(node)?.links
        const message = `[mesh] expected a connection to ${node}, got none`
        return links === undefined ? { code: 'not_connected', message } : [...links]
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
      ending.abort()
      for (const watched of reach.nodes.values()) watched.close()
    },
  }
}

/** Notes the nodes that say whether they stay or leave. They say it to all nodes that they are connected to, also to hidden ones. */
function hearFarewells(local: LocalNode, farewells: Farewells): void {
  const mailbox = local.open((signal, { peer }) => {
    const [says, about, word, speaker] =
      signal.type === 'message' && isTuple(signal.term, 4) ? signal.term.elements : []
    if (!isAtom(says, 'says') || !isAtom(about, peer) || !isKind(speaker, 'pid')) return
    if (isAtom(word, 'stays') || isAtom(word, 'leaves')) farewells.note(peer, word.name as Word)
  })
  local.register(SPEAKER, mailbox)
}

function watchOver(
  config: BeamConfig,
  { local, log, clock, env }: { local: LocalNode } & Required<Pick<ControllerSeams, 'log' | 'clock' | 'env'>>,
): Watch {
  const { cookie, port, tls } = config
  const epmd = { port: epmdOf(config, env).port }
  return async (node, { address, signal, onChange, onEnd }) => {
    const own = { self: local, cookie, tls, epmd, host: address?.host, port: address?.port ?? port }
    return await watchNode(node, { ...own, clock, log, signal, onChange, onEnd })
  }
}

function notAsked(node: NodeName): RollcallError {
  const message = `[mesh] expected ${node} to leave the mesh, got no connection to it: it is tried again`
  return new RollcallError('peer_not_asked', message)
}

function decidedElsewhere(node: NodeName): RollcallError {
  return new RollcallError('disputed', `[mesh] expected to decide about ${node}, got another controller that does`)
}
