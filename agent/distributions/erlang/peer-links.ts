import { RollcallError, type ErrorInfo } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isTuple, type Term } from '../../../beam/etf/term.ts'
import { call, showTerm } from '../../../beam/rpc.ts'

/** The connections of another node, or why they are not known. */
export type PeerLinks = readonly NodeName[] | Readonly<ErrorInfo>

/** The node names in a list of atoms. Throws `list_malformed` for any other term. */
export function namesOf(term: Term | undefined): NodeName[] {
  const names = Array.isArray(term) ? term.map((node) => (isAtom(node) ? node.name : undefined)) : [undefined]
  if (names.every((name) => name !== undefined)) return names
  const got = term === undefined ? 'nothing' : showTerm(term)
  throw new RollcallError('list_malformed', `Expected a list of node names, got ${got}.`)
}

/** The result for a node that cannot be asked for its connections, because `self` is not connected to it. */
export function notConnectedError(self: NodeName, node: NodeName): PeerLinks {
  return { code: 'not_connected', message: `${self} is not connected to ${node}.` }
}

// The time for the relay itself, after its peers have had theirs.
const RELAY_MS = 3_000

/**
 * Has the node at the other end of `relay` ask these peers for their connections. Pass only peers that it is connected to: erpc would connect to any
 * other.
 */
export async function askForLinks(
  relay: Connection,
  peers: readonly NodeName[],
  { timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal },
): Promise<Map<NodeName, PeerLinks>> {
  if (peers.length === 0) return new Map()
  const args = [peers.map(atom), atom('erlang'), atom('nodes'), [atom('connected')], timeoutMs]
  const results = await call(relay, 'erpc', 'multicall', args, { timeoutMs: timeoutMs + RELAY_MS, signal })
  if (!Array.isArray(results) || results.length !== peers.length) {
    const message = `Expected ${peers.length} results from erpc:multicall on ${relay.peer}, got ${showTerm(results)}.`
    throw new RollcallError('list_malformed', message)
  }
  return new Map(peers.map((node, index) => [node, readResult(node, results[index])]))
}

/** Reads one result of erpc:multicall/5. */
function readResult(node: NodeName, result: Term | undefined): PeerLinks {
  const [outcome, value] = isTuple(result, 2) ? result.elements : []
  if (isAtom(outcome, 'ok')) return namesOf(value)
  const code = isTuple(value, 2) && isAtom(value.elements[1], 'timeout') ? 'rpc_timeout' : 'rpc_failed'
  const got = result === undefined ? 'nothing' : showTerm(result)
  return { code, message: `Cannot list the connections of ${node}: erpc returned ${got}.` }
}
