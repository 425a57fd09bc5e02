// Asks the nodes themselves for their connections, so that what the demo shows does not depend on the agent or on the discovery function.
import { atom, isAtom } from '../beam/etf/term.ts'
import { startMember } from '../beam/member.ts'
import { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'

/** A hidden node, like a remote shell. Its connections do not make other nodes connect to each other. */
export interface Probe {
  /** The result of `nodes(connected)` on that node. Undefined if the node does not respond, because it is starting or has stopped. */
  linksOf(node: NodeName): Promise<NodeName[] | undefined>
  stop(): Promise<void>
}

// A healthy node responds in a few ms. One that is stopping may not respond at all.
const TIMEOUT_MS = 1_000

/** Starts the probe under this name, registered with the epmd at `epmdPort`. */
export async function startProbe(name: NodeName, cookie: string, epmdPort: number): Promise<Probe> {
  const probe = await startMember({ name, cookie, epmd: { port: epmdPort } })
  return {
    async linksOf(node) {
      try {
        const links = await probe.rpc(node, 'erlang', 'nodes', [atom('connected')], { timeoutMs: TIMEOUT_MS })
        return [links].flat().flatMap((link) => (isAtom(link) ? link.name : []))
      } catch (error) {
        if (error instanceof RollcallError) return undefined
        throw error
      }
    },
    stop: () => probe.stop(),
  }
}
