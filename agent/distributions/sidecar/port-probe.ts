// Checks a peer's port before the node dials it. Behind a firewall that drops packets, `net_kernel` would wait for 7 s, and meanwhile refuse the
// peer's own dial. A peer that can only make outbound connections would then never get in.
import { lookup } from 'node:dns/promises'
import { connect, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { RollcallError } from '../../../core/common/error.ts'
import { basenameOf, hostOf, isLoopback, type NodeName } from '../../../core/model/node-name.ts'
import { markRegistered, portUnreachable } from '../../../beam/dial.ts'
import { lookUpPort } from '../../../beam/epmd/client.ts'
import { established } from '../../../beam/socket.ts'

/** How to find the port of a peer. */
interface ProbeOptions {
  /** The BEAM node that is to dial. */
  readonly self: NodeName
  /** The distribution port. Without it, the peer's epmd is asked. */
  readonly port: number | undefined
  readonly epmdPort: number
  /** Whether the node finds its peers with a custom epmd module, so that this agent cannot know their addresses and ports. */
  readonly hasCustomEpmd: () => Promise<boolean>
  readonly signal: AbortSignal
}

// Long enough for TCP to retransmit a lost packet, which takes 1 s.
const RESPONSE_TIMEOUT_MS = 1_500

/**
 * Rejects if connecting to the peer's epmd or port times out, or if epmd does not list the peer. Resolves with the port
 * if it is open, and with undefined if it is closed or the agent cannot tell: if it is not on its node's network, or
 * cannot know the port.
 */
export async function requireOpenPort(peer: NodeName, options: ProbeOptions): Promise<number | undefined> {
  const { self, port, epmdPort, hasCustomEpmd, signal } = options
  const own = await ownAddress(self)
  if (own === undefined) return undefined
  const wait = { signal, timeoutMs: RESPONSE_TIMEOUT_MS }
  const host = hostOf(peer)
  try {
    const found = port ?? (await lookUpPort(basenameOf(peer), { host, port: epmdPort, ...wait }))
    // Connect from the node's own address, because firewall rules may depend on it.
    const canBind = isIP(own) === isIP(host) && isLoopback(own) === isLoopback(host)
    const socket = connect({ host, port: found, ...(canBind && { localAddress: own }) })
    await established(socket, 'connect', { ...wait, failure: (cause) => portUnreachable(peer, found, cause) })
    socket.destroy()
    return found
  } catch (error) {
    signal.throwIfAborted()
    // A peer that is starting could register just before the node's dial, which would then be unchecked.
    const isUnlisted = error instanceof RollcallError && error.code === 'not_registered'
    // Any other failure is quick, so the node can go ahead and dial.
    if ((isUnlisted || isTimeout(error)) && !(await hasCustomEpmd()))
      throw port === undefined ? markRegistered(error) : error
    return undefined
  }
}

/** The address of the node, if it belongs to this machine. */
async function ownAddress(self: NodeName): Promise<string | undefined> {
  const host = hostOf(self)
  const address = isIP(host) > 0 ? host : (await lookup(host).catch(() => undefined))?.address
  if (address === undefined || isLoopback(address)) return address
  const all = Object.values(networkInterfaces()).flatMap((each = []) => each)
  return all.some((each) => each.address === address) ? address : undefined
}

function isTimeout(error: unknown): boolean {
  return error instanceof RollcallError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT'
}
