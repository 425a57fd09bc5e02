import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { factOf } from '../../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../../core/model/node-name.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple, type Term } from '../../../beam/etf/term.ts'
import { createSidecarConnection } from './connection.ts'
import { call, showTerm } from '../../../beam/rpc.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import { createDiagnosis, epmdOf } from '../erlang/diagnosis.ts'
import type { Distribution } from '../distribution.ts'
import { namesOf, notLinked, type PeerLinks } from '../erlang/peer-links.ts'
import { createEvictions } from '../erlang/evictions.ts'
import { createIdentity, type WireNames, wireNames } from '../erlang/identity.ts'
import { readHiddenFlag } from '../erlang/link-types.ts'
import { createPairs } from './pair-probe.ts'
import { requireOpenPort } from './port-probe.ts'
import { createLeaveNotices, SPEAKER } from '../erlang/leave-notices.ts'
import { leaveGlobal, refuseUnsafe } from '../erlang/leave-mesh.ts'

/** What a program or a test gives to the distribution beside its config. */
export interface BeamSeams {
  /** The BEAM node whose connections the agent controls. */
  self: NodeName
  log: Log
  clock?: Clock
  /** Whether a topology has another mesh than `full`. @default false */
  isPartial?: boolean
  /** `ERL_EPMD_PORT` and `ERL_EPMD_ADDRESS` have the same meaning as for `erl`. The config comes first. @default process.env */
  env?: Record<string, string | undefined>
}

// Longer than the 7 s after which net_kernel:connect_node/1 gives up.
const CONNECT_TIMEOUT_MS = 12_000
const SYNC_TIMEOUT_MS = 1_000

/** The names of a sidecar's own hidden connection to the node `self`. */
export function sidecarNames({ name }: Pick<BeamConfig, 'name'>, self: NodeName): WireNames {
  return wireNames(name ?? nodeName(`rollcall-${basenameOf(self)}`, hostOf(self)), { isDefault: name === undefined })
}

/**
 * The Erlang distribution of a BEAM node, for a sidecar. The sidecar has a hidden connection to the node `self` and calls its functions
 * to connect, to list and to leave. `close` does not change the mesh of the node. While the node is down, every call throws the cause.
 */
export function createBeamDistribution(config: BeamConfig, seams: BeamSeams): Distribution {
  const { self, log, clock = systemClock, env = process.env, isPartial = false } = seams
  const names = sidecarNames(config, self)
  const identity = createIdentity(names, log)
  const { host: epmdHost, port: epmdPort } = epmdOf(config, env)
  const diagnosis = createDiagnosis(config, { self, identity, epmdPort })
  const evictions = createEvictions()
  const farewells = createLeaveNotices(clock.now)
  /** The last connection whose node does not connect all nodes by itself. */
  let checked: Connection | undefined
  const sidecar = createSidecarConnection({
    self,
    log,
    clock,
    identity,
    dial: {
      cookie: config.cookie,
      port: config.port,
      tls: config.tls,
      epmd: { host: epmdHost, port: epmdPort },
    },
    onUp: noteUp,
    onWord: farewells.note,
  })

  function noteUp(node: NodeName): void {
    const waitMs = evictions.noteUp(node, clock.now())
    if (waitMs === undefined) return
    emitEvent(
      log,
      { type: 'eviction_undone', node, waitMs },
      'another node has connected a removed node again: do all agents query the same sources?',
    )
  }

  /** Calls the function `mfa` at the node: [module, function, ...arguments]. Its arguments become atoms, and `args` follow them. */
  async function run(mfa: readonly string[], args: readonly Term[], signal?: AbortSignal): Promise<Term> {
    const [module = '', name = '', ...given] = mfa
    return await call(await sidecar.connection(), module, name, [...given.map(atom), ...args], {
      timeoutMs: CONNECT_TIMEOUT_MS,
      signal,
    })
  }

  /**
   * Throws `full_mesh_node` if the node connects all nodes by itself. If it does not, no OTP isolates others
   * because of one lost connection, although `prevent_overlapping_partitions` is on.
   */
  async function refuseFullMesh(signal?: AbortSignal): Promise<void> {
    const connection = await sidecar.connection()
    if (connection === checked) return
    const value = await call(connection, 'application', 'get_env', [atom('kernel'), atom('connect_all')], { signal })
    if (!isTuple(value, 2) || !isAtom(value.elements[1], 'false')) {
      const message = `[beam] expected ${self} to leave its connections to rollcall, because mesh is not full, got a node that connects to all others: start it with -connect_all false, or remove mesh`
      throw new RollcallError('full_mesh_node', message)
    }
    checked = connection
  }

  /** Has `peer` leave the mesh. Throws `disputed` if the peer has an agent of its own, which decides for itself. */
  async function evict(peer: NodeName, signal: AbortSignal): Promise<void> {
    const own = await sidecar.connection()
    const { cookie, port, tls } = config
    const epmd = { port: epmdPort }
    const connection = await identity.dial(peer, { cookie, port, tls, epmd, signal }).catch((error: unknown) => {
      signal.throwIfAborted()
      const message = `[beam] expected ${peer} to say whether it has an agent, got no answer (${factOf(describeError(error).message)}): if the peer is dead, its connection ends after the tick time`
      throw new RollcallError('peer_not_asked', message, { cause: error })
    })
    try {
      const agent = await call(connection, 'erlang', 'whereis', [atom(SPEAKER)], { signal })
      if (isKind(agent, 'pid')) {
        throw new RollcallError(
          'disputed',
          `[beam] expected ${peer} to have no agent, got one: that agent takes its node out itself when its own sources omit it`,
        )
      }
      // Whoever connects the peer again may know better. So it is asked once.
      if (await leaveGlobal(connection, { clock, signal, times: 1 })) return
      await refuseUnsafe(connection, signal)
      await refuseUnsafe(own, signal)
      await call(own, 'erlang', 'disconnect_node', [atom(peer)], { signal })
    } finally {
      connection.close()
    }
  }

  const hasOwnEpmd = async () => !isAtom(await run(['net_kernel', 'epmd_module'], []), 'erl_epmd')

  const requireOpen = (node: NodeName, signal: AbortSignal) =>
    requireOpenPort(node, { self, port: config.port, epmdPort, hasOwnEpmd, signal })

  async function list(): Promise<NodeName[]> {
    const answer = await run(config.list ?? ['erlang', 'nodes', 'connected'], [])
    return namesOf(answer).filter((node) => !names.includes(node))
  }

  const linksOf: Distribution['linksOf'] = async (nodes, { timeoutMs, signal }) => {
    // erpc connects to a node that is not connected. So leave out each node that is not in a new list.
    const linked = new Set(await list())
    const asked = nodes.filter((node) => linked.has(node))
    const args = [asked.map(atom), atom('erlang'), atom('nodes'), [atom('connected')], timeoutMs]
    const answers = asked.length === 0 ? [] : await run(['erpc', 'multicall'], args, signal)
    if (!Array.isArray(answers) || answers.length !== asked.length) {
      throw new RollcallError('list_malformed', `[beam] expected ${asked.length} answers, got ${showTerm(answers)}`)
    }
    const byNode = new Map(asked.map((node, index) => [node, readLinks(node, answers[index])]))
    return nodes.map((node) => byNode.get(node) ?? notLinked(self, node))
  }

  return {
    self,
    list,
    // With another list, as that of Partisan, the connections of the BEAM are not those of the mesh.
    ...(config.list === undefined && { linksOf }),

    async connect(node, { signal }) {
      await sidecar.say('stays')
      if (isPartial) await refuseFullMesh(signal)
      if (config.connect === undefined) await requireOpen(node, signal)
      const answer = await run(config.connect ?? ['net_kernel', 'connect_node'], [atom(node)], signal)
      if (isAtom(answer, 'true') || (config.connect && isAtom(answer, 'ok'))) {
        diagnosis.forget(node)
        return
      }
      if (config.connect === undefined && isAtom(answer, 'false')) throw await diagnosis.find(node, signal)
      throw new RollcallError(
        'connect_failed',
        `[beam] expected ${self} to connect to ${node}, got ${showTerm(answer)}`,
      )
    },

    async disconnect(node, { reason, signal }) {
      if (config.disconnect !== undefined || reason === 'not_chosen') {
        await run(config.disconnect ?? ['erlang', 'disconnect_node'], [atom(node)], signal)
        return
      }
      const refusal = evictions.refusal(node, clock.now())
      if (refusal !== undefined) throw refusal
      const nodes = async (kind: string) => namesOf(await run(['erlang', 'nodes', kind], [], signal))
      // A node that is no longer connected to this one may be in another mesh by now. Leave it alone.
      if (!(await nodes('connected')).includes(node)) return
      if ((await nodes('hidden')).includes(node)) await run(['erlang', 'disconnect_node'], [atom(node)], signal)
      else await evict(node, signal)
      evictions.note(node, clock.now())
    },

    async leave(members = []) {
      // A peer that does not hear it connects to this node again, for as long as its source still lists the node.
      const connection = await sidecar.connection()
      // Nodes that have just connected still exchange messages of `global`, and such a message connects them again.
      await call(connection, 'global', 'sync', [], { timeoutMs: SYNC_TIMEOUT_MS }).catch(() => undefined)
      await sidecar.say('leaves')
      const left = await leaveGlobal(connection, { clock })
      // `global` does not cut connections to hidden nodes, nor any connection of a hidden node. Cut these one by one.
      const isHidden = readHiddenFlag(await run(['init', 'get_argument', 'hidden'], []))
      if (!left && !isHidden) await refuseUnsafe(connection)
      const hiddenPeers = namesOf(await run(['erlang', 'nodes', 'hidden'], []))
      const rest = left && !isHidden ? members.filter((node) => hiddenPeers.includes(node)) : await list()
      for (const node of rest) await run(['erlang', 'disconnect_node'], [atom(node)])
    },
    stay: () => sidecar.say('stays'),

    changes: (signal) => sidecar.changes(signal),
    farewells: farewells.ages,
    // Other meshes have no `global` that disconnects nodes.
    ...(!isPartial &&
      config.connect === undefined && {
        pairs: createPairs(config, { self, identity, epmdPort, sidecar, requireOpen }),
      }),
    life: sidecar.creation,
    close: () => sidecar.close(),
  }
}

/** Reads one answer of erpc:multicall/5. */
function readLinks(node: NodeName, answer: Term | undefined): PeerLinks {
  const [outcome, value] = isTuple(answer, 2) ? answer.elements : []
  if (isAtom(outcome, 'ok')) return namesOf(value)
  const code = isTuple(value, 2) && isAtom(value.elements[1], 'timeout') ? 'rpc_timeout' : 'rpc_failed'
  const got = answer === undefined ? 'nothing' : showTerm(answer)
  return { code, message: `[beam] expected ${node} to list its connections, got ${got}` }
}
