import { RollcallError, type ErrorInfo } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { isAtom, type Term } from '../../../beam/etf/term.ts'
import { showTerm } from '../../../beam/rpc.ts'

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
