// Asks the nodes themselves, so that what the demo shows does not depend on the discovery function.
import { atom, isAtom, type Term, textOf } from '../beam/etf/term.ts'
import { startMember } from '../beam/member.ts'
import { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { PEERS_AT_START } from './erlang.ts'

/** A hidden node, like a remote shell. Its connections do not make other nodes connect to each other. */
export interface Probe {
  /** The result of `nodes(connected)` on that node. Undefined if the node does not respond, because it is starting or has stopped. */
  linksOf(node: NodeName): Promise<NodeName[] | undefined>
  /** The number of peers that an Erlang node had when its client's start returned. Undefined before that. */
  peersAtStartOf(node: NodeName): Promise<number | undefined>
  /** Why an Erlang node's client gets no plan, from `rollcall:status()`. Undefined if it has no such error. */
  failureOf(node: NodeName): Promise<string | undefined>
  stop(): Promise<void>
}

// A healthy node responds in a few ms. One that is stopping may not respond at all.
const TIMEOUT_MS = 1_000

/** Starts the probe under this name, registered with the epmd at `epmdPort`. */
export async function startProbe(name: NodeName, cookie: string, epmdPort: number): Promise<Probe> {
  const probe = await startMember({ name, cookie, epmd: { port: epmdPort } })

  async function call(node: NodeName, module: string, name: string, ...args: Term[]): Promise<Term | undefined> {
    try {
      return await probe.rpc(node, module, name, args, { timeoutMs: TIMEOUT_MS })
    } catch (error) {
      if (error instanceof RollcallError) return undefined
      throw error
    }
  }

  return {
    async linksOf(node) {
      const links = await call(node, 'erlang', 'nodes', atom('connected'))
      return Array.isArray(links) ? links.flatMap((link) => (isAtom(link) ? link.name : [])) : undefined
    },
    async peersAtStartOf(node) {
      const count = await call(node, 'persistent_term', 'get', atom(PEERS_AT_START), atom('undefined'))
      return typeof count === 'number' ? count : undefined
    },
    async failureOf(node) {
      const status = await call(node, 'rollcall', 'status')
      const trouble = fieldOf(fieldOf(status, 'troubles'), 'plan')
      if (trouble === undefined) return undefined
      return textOf(await call(node, 'unicode', 'characters_to_binary', trouble))
    },
    stop: () => probe.stop(),
  }
}

function fieldOf(map: Term | undefined, name: string): Term | undefined {
  if (!(map instanceof Map)) return undefined
  return [...map].find(([key]) => isAtom(key, name))?.[1]
}
