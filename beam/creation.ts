// Asks a node for its creation, the number that differs at each of its starts. The handshake ends before the cookie, so
// the node emits no `nodeup`, and logs nothing unless its allow list refuses the caller.
import { basenameOf, hostOf, type NodeName } from '../core/model/node-name.ts'
import { type DialOptions, identifyAt } from './dial.ts'
import { lookUpPort } from './epmd/client.ts'

/** Who asks, and how it reaches the node. */
export type CreationOptions = Pick<DialOptions, 'self' | 'host' | 'port' | 'epmd' | 'tls' | 'signal'>

// Long enough for TCP to retransmit a lost packet, which takes 1 s.
const STEP_MS = 1_500

/** Resolves with undefined if the node is down, refuses the caller, or is connected to it. Never rejects. */
export async function askCreation(node: NodeName, options: CreationOptions): Promise<number | undefined> {
  const { self, tls, signal, host = hostOf(node) } = options
  try {
    const epmd = { host, port: options.epmd?.port, signal, timeoutMs: STEP_MS }
    const port = options.port ?? (await lookUpPort(basenameOf(node), epmd))
    const found = await identifyAt({ host, port }, { self, tls, signal, replaces: false, stepTimeoutMs: STEP_MS })
    return found.name === node ? found.creation : undefined
  } catch {
    return undefined
  }
}
