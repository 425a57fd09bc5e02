// Finds out why a BEAM node could not connect to a peer. net_kernel:connect_node/1 only returns `false`, so the agent repeats the steps of the dial
// itself (epmd, port, handshake) and reports the one that fails.
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { needsOperator } from '../../../core/model/dial-errors.ts'
import type { BeamConfig } from '../../../core/config/config.ts'
import { AnyCodeError, describeError, RollcallError } from '../../../core/common/error.ts'
import { joinMessages } from '../../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName } from '../../../core/model/node-name.ts'
import { readList } from '../../../core/model/parse-name.ts'
import { portUnreachable } from '../../../beam/dial.ts'
import { epmdPortIn, lookUpPort } from '../../../beam/epmd/client.ts'
import { notAllowed } from '../../../beam/handshake.ts'
import { isLongName } from '../../../beam/name-kind.ts'
import { createNode } from '../../../beam/node.ts'
import { openTcp } from '../../../beam/open-socket.ts'
import { askCreation } from '../../../beam/creation.ts'
import { type Identity, withRingPrefix } from './identity.ts'

/** The two nodes that dial the peer, and the epmd port. */
interface DiagnosisOptions {
  /** The BEAM node that could not connect. */
  self: NodeName
  /** The names of this agent. */
  identity: Identity
  epmdPort: number
}

/** The cause that was found for one incarnation of a peer. */
interface Finding {
  readonly port: number
  /** Undefined if the peer refuses a caller before it has introduced itself. */
  readonly creation: number | undefined
  readonly error: RollcallError
}

// Short enough for a diagnosis to end within the dial timeout of 10 s, after the 7 s of connect_node.
const STEP_MS = 2_000
const MAX_REMEMBERED = 1_000

/** Why some OTP release would reject the peer's certificate, although this agent accepts it. */
function certificateFault(socket: Duplex, host: string): string | undefined {
  if (isIP(host) === 0 || !('getPeerX509Certificate' in socket)) return undefined
  const certificate = (socket as TLSSocket).getPeerX509Certificate()
  if (certificate?.checkIP(host) === undefined) return `no IP:${host} (OTP 27 and later need it)`
  const names = certificate.subjectAltName?.split(', ') ?? []
  return names.includes(`DNS:${host}`) ? undefined : `no DNS:${host} (OTP 25 needs it)`
}

/** The error for a peer with a short name when this node has a long one, or the other way round. */
export function nameKindMismatch(self: NodeName, peer: NodeName): RollcallError {
  const [long, short] = isLongName(self) ? [self, peer] : [peer, self]
  return new RollcallError(
    'name_kind_mismatch',
    `${long} has a long name (-name) and ${short} a short one (-sname), so they cannot connect. Start ${short} with RELEASE_DISTRIBUTION=name.`,
  )
}

/** The epmd that a node uses. The config overrides `erl`'s environment variables. An undefined host means the host in the node's name. */
export function epmdOf(
  { epmd }: Pick<BeamConfig, 'epmd'>,
  env: Readonly<Record<string, string | undefined>>,
): { host: string | undefined; port: number } {
  return {
    host: epmd?.host ?? readList(env['ERL_EPMD_ADDRESS'] ?? '')[0],
    port: epmd?.port ?? epmdPortIn(env),
  }
}

/** Creates the diagnosis of one BEAM node's failed dials. */
export function createDiagnosis(
  { cookie, port: configuredPort, tls }: Pick<BeamConfig, 'cookie' | 'port' | 'tls'>,
  { self, identity, epmdPort }: DiagnosisOptions,
) {
  const [local] = identity.nodes
  const remembered = new Map<NodeName, Finding>()
  // A peer closes a handshake while it still has the last one under that name.
  const asker = createNode(withRingPrefix(`rollcall-ask-${self}`))

  /** Whether the node of a finding still runs. A fixed port stays the same when it stops or restarts. */
  async function isCurrent(peer: NodeName, { port, creation }: Finding, signal: AbortSignal): Promise<boolean> {
    if (creation !== undefined) return creation === (await askCreation(peer, { self: asker, port, tls, signal }))
    const failure = (cause: unknown) => portUnreachable(peer, port, cause)
    const socket = await openTcp({ host: hostOf(peer), port }, { signal, timeoutMs: STEP_MS, failure })
    socket.destroy()
    return true
  }

  /**
   * Returns the cause, as this agent sees it. It tries a handshake again only after the peer has stopped or restarted,
   * because each failed handshake is a warning in the peer's log.
   */
  async function find(peer: NodeName, signal: AbortSignal): Promise<RollcallError> {
    if (isLongName(peer) !== isLongName(self)) return nameKindMismatch(self, peer)
    try {
      const epmd = { host: hostOf(peer), port: epmdPort, signal, timeoutMs: STEP_MS }
      const port = configuredPort ?? (await lookUpPort(basenameOf(peer), epmd))
      const known = remembered.get(peer)
      if (known?.port === port && (await isCurrent(peer, known, signal))) return known.error
      remembered.delete(peer)
      const error = await tryHandshake(peer, signal)
      const [oldest] = remembered.keys()
      if (remembered.size >= MAX_REMEMBERED && oldest !== undefined) remembered.delete(oldest)
      // A certificate can be replaced while the peer runs.
      if (!needsOperator(error.code) || error.code === 'tls_failed') return error
      const creation = await askCreation(peer, { self: asker, port, tls, signal })
      remembered.set(peer, { port, creation, error })
      return error
    } catch (error) {
      remembered.delete(peer)
      signal.throwIfAborted()
      return asSeenByAgent(error)
    }
  }

  async function tryHandshake(peer: NodeName, signal: AbortSignal): Promise<RollcallError> {
    let fault: string | undefined
    const onHandshake = (socket: Duplex) => (fault = certificateFault(socket, hostOf(peer)))
    try {
      const connection = await identity.dial(peer, {
        cookie,
        port: configuredPort,
        epmd: { port: epmdPort },
        tls,
        signal,
        stepTimeoutMs: STEP_MS,
        onHandshake,
      })
      connection.close()
    } catch (error) {
      signal.throwIfAborted()
      // The node itself was refused before the agent, so the message names both.
      const isRefused = error instanceof RollcallError && error.code === 'not_allowed'
      if (isRefused) return asSeenByAgent(notAllowed(peer, [self, local.name]))
      return asSeenByAgent(error)
    }
    const others = "the node's route to the peer (DNS, firewall, TLS), per-node cookies, and net_kernel:allow/1"
    const check = fault === undefined ? others : `the peer's certificate, which has ${fault}. Then check ${others}`
    return new RollcallError(
      'connect_refused',
      `${self} cannot connect to ${peer}, although a hidden handshake from this agent works. Check ${check}.`,
    )
  }

  function asSeenByAgent(error: unknown): RollcallError {
    const { code, message } = describeError(error)
    const origin = `The agent ${local.name} found this; the node itself only returned false.`
    return new AnyCodeError(code, joinMessages([message, origin]), { cause: error })
  }

  /** Forgets the cause for a peer that is connected now. */
  const forget = (peer: NodeName) => void remembered.delete(peer)

  return { find, forget }
}
