// What a failed dial shows about the node. Silent is not stopped: only a reply proves that nothing runs at an address.
import { traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'

/**
 * - `responds`: it is connected.
 * - `refuses`: it is running and cannot be connected. It rejects the handshake or hangs in it, its port is closed although its epmd lists it, or it
 *   cannot reach a member.
 * - `stopped`: its host replied that it is not running, or it is shutting down.
 * - `silent`: its host does not reply. The host may be off, or a firewall may hide a running node.
 * - `pending`: no dial has shown any of these yet.
 */
export type Reach = 'responds' | 'refuses' | 'stopped' | 'silent' | 'pending'

/** The basenames that an epmd lists in place of the node that was dialled. */
export type EpmdNames = readonly string[] | 'unknown'

interface Evidence {
  readonly code?: string
  readonly cause?: unknown
  /** Set by `markRegistered` in beam/dial.ts. */
  readonly isRegistered?: boolean
  /** Set by `lookUpPort` in beam/epmd/client.ts. */
  readonly epmdNames?: EpmdNames
  /** Set by `requireReachableMembers` in distributions/sidecar/join-probe.ts. */
  readonly pair?: readonly NodeName[]
}

/** Classifies the error of a dial. Pass the thrown error itself: its causes tell a closed port from one that does not reply. */
export function reachOf(error: unknown): Reach {
  const chain = causesOf(error)
  const { shows } = traitsOf(chain[0]?.code)
  if (shows === 'running') return 'refuses'
  if (shows === 'nothing') return 'pending'
  if (chain.some(({ isRegistered }) => isRegistered)) return 'refuses'
  const isClosed = chain.some((each) => each.code === 'ECONNREFUSED')
  return isClosed || shows === 'stopped' ? 'stopped' : 'silent'
}

/** The other nodes that a failed dial has found on the peer's host. Pass the thrown error itself. */
export function epmdNamesOf(error: unknown): EpmdNames {
  return causesOf(error).find(({ epmdNames }) => epmdNames !== undefined)?.epmdNames ?? []
}

/** The two nodes that cannot connect to each other, if that has held a join. Pass the thrown error itself. */
export function heldPairOf(error: unknown): readonly NodeName[] | undefined {
  return causesOf(error).find(({ code }) => code === 'pair_apart')?.pair
}

/** Whether a dial has failed at the name lookup, which its code does not show. Pass the thrown error itself. */
export function hasUnresolvedHost(error: unknown): boolean {
  return causesOf(error).some(({ code }) => code === 'ENOTFOUND' || code === 'EAI_AGAIN')
}

/** Whether no node is known to run there. */
export function isAbsent(reach: Reach): boolean {
  return reach === 'stopped' || reach === 'silent'
}

function causesOf(error: unknown): Evidence[] {
  const chain = new Set<Evidence>()
  for (let next = error; typeof next === 'object' && next !== null && !chain.has(next); next = (next as Evidence).cause)
    chain.add(next)
  return [...chain]
}
