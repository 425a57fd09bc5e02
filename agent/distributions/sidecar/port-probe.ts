import { lookup } from 'node:dns/promises'
import { connect, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { RollcallError } from '../../../core/common/error.ts'
import { basenameOf, hostOf, isLoopback, type NodeName } from '../../../core/model/node-name.ts'
import { portUnreachable } from '../../../beam/dial.ts'
import { lookUpPort } from '../../../beam/epmd/client.ts'
import { established } from '../../../beam/socket.ts'

/** Where the peer of a dial listens. */
export interface ProbeOptions {
  /** The BEAM node that is to dial. */
  readonly self: NodeName
  /** The distribution port. Without it, the peer's epmd is asked. */
  readonly port: number | undefined
  readonly epmdPort: number
  /** Whether the node finds its peers by another module than `erl_epmd`, so that this agent cannot know their addresses and ports. */
  readonly hasOwnEpmd: () => Promise<boolean>
  readonly signal: AbortSignal
}

// A lost packet is repeated after 1 s.
const ANSWER_MS = 1_500

/**
 * Rejects if the port of a peer is silent, as behind a firewall that drops packets. `net_kernel` would wait for 7 s, and meanwhile refuse the peer's own
 * dial. It forbids nothing where the agent cannot judge: if it is in another network than its node, or cannot know the port.
 */
export async function requireOpenPort(peer: NodeName, options: ProbeOptions): Promise<void> {
  const { self, port, epmdPort, hasOwnEpmd, signal } = options
  const own = await ownAddress(self)
  if (own === undefined) return
  const wait = { signal, timeoutMs: ANSWER_MS }
  const host = hostOf(peer)
  try {
    const found = port ?? (await lookUpPort(basenameOf(peer), { host, port: epmdPort, ...wait }))
    // The firewall may know the node by its address.
    const isAlike = isIP(own) === isIP(host) && isLoopback(own) === isLoopback(host)
    const socket = connect({ host, port: found, ...(isAlike && { localAddress: own }) })
    await established(socket, 'connect', { ...wait, failure: (cause) => portUnreachable(peer, found, cause) })
    socket.destroy()
  } catch (error) {
    signal.throwIfAborted()
    // Any other failure is quick, and the node finds its cause itself.
    if (isSilence(error) && !(await hasOwnEpmd())) throw error
  }
}

/** The address of the node, if it is one of this machine. */
async function ownAddress(self: NodeName): Promise<string | undefined> {
  const host = hostOf(self)
  const address = isIP(host) > 0 ? host : (await lookup(host).catch(() => undefined))?.address
  if (address === undefined || isLoopback(address)) return address
  const all = Object.values(networkInterfaces()).flatMap((each = []) => each)
  return all.some((each) => each.address === address) ? address : undefined
}

function isSilence(error: unknown): boolean {
  return error instanceof RollcallError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT'
}
