import type { RollcallError } from '../core/common/error.ts'
import { excerpt } from '../core/common/excerpt.ts'
import { basenameOf, hostOf, isErlangName, type NodeName } from '../core/model/node-name.ts'
import { failure } from './handshake-message.ts'

/** Whether the node has a long name (`-name`): its host has a dot or is an IPv6 address. A short name (`-sname`) has neither. */
export function isLongName(node: NodeName): boolean {
  return /[.:]/.test(hostOf(node))
}

/**
 * The error for a node that was dialled as `expected` but calls itself `got`, with what to change. This happens because epmd
 * registers only the part before the `@`.
 */
export function otherName(expected: NodeName, got: string): RollcallError {
  if (!isErlangName(got) || basenameOf(got) !== basenameOf(expected)) {
    return failure(
      'wrong_node',
      `${expected}, got ${isErlangName(got) ? got : excerpt(got)}: another node listens on its port`,
    )
  }
  const itself = `${expected}, but the node calls itself ${got}`
  if (isLongName(got) === isLongName(expected)) {
    return failure('wrong_node', `${itself}: use that name for it, or set RELEASE_NODE=${expected}`)
  }
  const [kind, wanted] = isLongName(got) ? ['long', 'sname'] : ['short', 'name']
  const advice = `set RELEASE_DISTRIBUTION=${wanted} and RELEASE_NODE=${expected} (erl: -${wanted} ${expected})`
  return failure('name_kind_mismatch', `${itself}: a ${kind} name; ${advice}`)
}
