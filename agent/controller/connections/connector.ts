// Opens the controller's hidden connections over the Erlang distribution.
//
// A node has one connection for each name, and a new one replaces the old. So two controllers with one name could take the node from each other
// without end. Invariant: a controller replaces only a connection that it gave up itself. The dead connection of another process is ended by its
// watcher.
import { Socket } from 'node:net'
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../../core/model/node-name.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'
import type { Connection } from '../../../beam/connection.ts'
import { identifyAt, markRegistered } from '../../../beam/dial.ts'
import { lookUpPort } from '../../../beam/epmd/client.ts'
import { createNode } from '../../../beam/node.ts'
import { type OpenSocket, openTcp, type SocketSeam } from '../../../beam/open-socket.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import { reachOf } from '../../state/reach.ts'
import type { ControllerSettings } from '../../distributions/driver.ts'
import { isCausedByBalancer } from '../../distributions/erlang/balancer.ts'
import { epmdOf } from '../../distributions/erlang/diagnosis.ts'
import type { Identity } from '../../distributions/erlang/identity.ts'
import { warnOfCrash } from '../../distributions/erlang/shutdown.ts'
import { retryAfterCollision } from './collisions.ts'
import { type Cookies, withEachCookie } from '../cookies.ts'
import type { NodeRecord, ProvenHandshake } from '../node-record.ts'
import type { NodeHandle } from '../node-handle.ts'
import { type WatchListeners, watchNode } from './remote-calls.ts'

/** The limits and listeners of one attempt to connect to a node. */
interface AttemptOptions extends WatchListeners {
  readonly signal: AbortSignal
  /** @default that of `dial` */
  readonly stepTimeoutMs?: number
  readonly onHandshake: (handshake: ProvenHandshake) => void
  /** Called if it is the controller that ends the connection, so that the node may not know yet. */
  readonly onGivenUp: () => void
}

/** Opens hidden connections. The simulator has its own. */
export interface Connector {
  /** Connects to a node and starts the watcher there. Rejects with the errors of `dial` and `watchNode`, and with `name_in_use`. */
  watch(record: NodeRecord, options: AttemptOptions): Promise<NodeHandle>
}

interface ConnectorOptions extends SocketSeam {
  readonly identity: Identity
  readonly cookies: Cookies
  /** With `discoversNames`, a node that restarts may have a different port or name. */
  readonly settings: Pick<ControllerSettings, 'discoversNames'>
  readonly log: Log
  readonly clock: Clock
  readonly env: Readonly<Record<string, string | undefined>>
}

interface NodeEndpoint extends Pick<AttemptOptions, 'signal' | 'stepTimeoutMs'> {
  readonly host: string
  readonly port: number | undefined
}

const EPMD_TIMEOUT_MS = 1_500
// heartbeat.ts says why.
const TCP_KEEPALIVE_MS = 1_000
// A node can have a cookie for just the controller's second name. That is rare, and the node logs each name that it
// rejects, so only one in this many attempts tries both.
const ATTEMPTS_PER_SECOND_NAME = 3

/** Creates the connector of one controller. */
export function createConnector(
  config: BeamConfig,
  { identity, cookies, settings, log, clock, env, openSocket }: ConnectorOptions,
): Connector {
  const epmd = { port: epmdOf(config, env).port }
  const transport = { tls: config.tls, epmd, openSocket: withKeepalive(openSocket), challenges: cookies.challenges }
  const portOf = (node: NodeName, host: string) =>
    lookUpPort(basenameOf(node), { ...epmd, host, openSocket, timeoutMs: EPMD_TIMEOUT_MS })

  /**
   * A node to which the controller is already connected refuses a handshake before it sends its name. That happens when a new container gets the
   * address of a stopped one, so the name is then asked for separately.
   */
  async function hasReachedOtherNode(error: unknown, node: NodeName, target: NodeEndpoint): Promise<boolean> {
    const { code } = describeError(error)
    if (code !== 'name_in_use') return traitsOf(code).cause === 'other_node'
    const { host, port: known, ...limits } = target
    const self = createNode(nodeName('remsh-rollcall-identify', hostOf(identity.nodes[0].name)))
    try {
      const port = known ?? (await portOf(node, host))
      return (await identifyAt({ host, port }, { ...limits, tls: config.tls, openSocket, self })).name !== node
    } catch {
      // The caller reports the refusal itself.
      return false
    }
  }

  async function dial(record: NodeRecord, target: NodeEndpoint): Promise<{ connection: Connection; cookie: string }> {
    const { node, handshake, failure, isGivenUp = false } = record
    const stopsAtCookie = failure?.code === 'cookie_rejected' && failure.count % ATTEMPTS_PER_SECOND_NAME !== 0
    try {
      return await withEachCookie(cookies.all(), async (cookie) => {
        const options = { ...target, ...transport, cookie, origin: config, replaces: isGivenUp, stopsAtCookie }
        return { connection: await identity.redial(node, handshake?.self, options), cookie }
      })
    } catch (error) {
      if (!settings.discoversNames) throw error
      const isOtherNode = await hasReachedOtherNode(error, node, target)
      if (!(isOtherNode || isKnownStopped(error))) throw error
      if (target.port !== config.port) return await dial(record, { ...target, port: config.port })
      const message = isCausedByBalancer(error)
        ? describeError(error).message
        : `${node} no longer runs at ${target.host}. Another node has replaced it.`
      throw isOtherNode ? new RollcallError('not_registered', message, { cause: error }) : error
    }
  }

  async function watch(record: NodeRecord, options: AttemptOptions): Promise<NodeHandle> {
    const { node, address } = record
    const { signal, stepTimeoutMs } = options
    const limits = { signal, ...(stepTimeoutMs !== undefined && { stepTimeoutMs }) }
    const { host = hostOf(node), port = config.port } = address ?? {}
    const usesEpmd = (settings.discoversNames ? config.port : port) === undefined
    const isRegistered = async () => usesEpmd && (await portOf(node, host).then(Boolean, () => false))
    const { connection, cookie } = await dial(record, { ...limits, host, port }).catch(async (error: unknown) => {
      const { code, message } = describeError(error)
      if (code === 'name_in_use' && record.failure?.code !== code)
        emitEvent(log, { type: 'agent_replaced', node, code }, message)
      // The port came from an earlier scan, so only epmd can tell a firewall from a host that is off.
      const isUnexplained = code === 'port_unreachable' && port !== undefined && reachOf(error) === 'silent'
      throw isUnexplained && (await isRegistered()) ? markRegistered(error) : error
    })
    options.onHandshake({ creation: connection.creation, cookie, self: connection.self })
    connection.onEnd(({ code }) => void (code !== 'connection_lost' && options.onGivenUp()))
    const handle = await watchNode(connection, { ...options, clock, isRegistered })
    warnOfCrash(connection, () => handle.isStopping === true, log)
    if (handle.isHidden) log.warn({ node }, `${node} runs with -hidden, so no other node has it in nodes()`)
    return handle
  }

  return {
    watch: (record, options) =>
      retryAfterCollision(() => watch(record, options), {
        clock,
        signal: options.signal,
        knownCode: record.failure?.code,
      }),
  }
}

function withKeepalive(openSocket: OpenSocket = openTcp): OpenSocket {
  return async (endpoint, wait) => {
    const socket = await openSocket(endpoint, wait)
    return socket instanceof Socket ? socket.setKeepAlive(true, TCP_KEEPALIVE_MS) : socket
  }
}

/** Whether the host itself replied that a node is not running. */
export function isKnownStopped(error: unknown): boolean {
  if (!(error instanceof RollcallError)) return false
  return error.code === 'not_registered' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
