import type { NodeName } from '../../../core/model/node-name.ts'
import { ROUND_TRIPS, SETUP_MS } from './beam.ts'

/** A fault of the network. */
export type NetworkFault =
  /** No packet passes between the two sides, in either direction. */
  | { kind: 'partition'; left: readonly NodeName[]; right: readonly NodeName[] }
  /** No packet passes from these nodes to those. The other direction works. */
  | { kind: 'oneWay'; from: readonly NodeName[]; to: readonly NodeName[] }
  /** A firewall drops new connections from these nodes to those. Connections that stand, and the other direction, work. */
  | { kind: 'firewall'; from: readonly NodeName[]; to: readonly NodeName[] }
  /** Each dial from these nodes to those fails with this code. Connections that stand work. */
  | { kind: 'dialError'; from: readonly NodeName[]; to: readonly NodeName[]; code: string }
  /** A partition that comes and goes: the first half of each period is broken. */
  | { kind: 'flapping'; left: readonly NodeName[]; right: readonly NodeName[]; periodMs: number }
  /** This share of all packets is lost, 0 to 1. */
  | { kind: 'loss'; share: number }
  /** Every packet takes this much longer. */
  | { kind: 'slow'; extraMs: number }

/** The network between the machines. */
export interface Network {
  /** Whether packets pass in both directions, as TCP needs. */
  isReachable(a: NodeName, b: NodeName): boolean
  /** Whether a node may open a connection to another one that it can reach. */
  admits(from: NodeName, to: NodeName): boolean
  /** The code with which a `dialError` fault ends a dial now. */
  dialError(from: NodeName, to: NodeName): string | undefined
  /** Whether a dial can fail now because of a fault between the nodes. Such a dial may have begun before the fault ended. */
  canFail(from: NodeName, to: NodeName): boolean
  /** The time of a packet in one direction, in ms. */
  latencyMs(): number
  /** The share of lost packets, 0 to 1. */
  loss(): number
  /** Begins a fault. Returns a function that ends it. */
  begin(fault: NetworkFault): () => void
  /** Whether there is no fault. */
  isWell(): boolean
}

interface Block {
  readonly from: ReadonlySet<NodeName>
  readonly to: ReadonlySet<NodeName>
}

const LATENCY_MS = 1
// Most dials take longer than `net_setuptime` where so many packets are lost.
const MUCH_LOSS = 0.25

/** Creates a network without faults. Calls `changed` when nodes may have become reachable or unreachable. */
export function createNetwork(changed: () => void, after: (ms: number, run: () => void) => () => void): Network {
  const faults = new Set<NetworkFault>()
  const blocks = new Set<Block>()
  /** What has ended while a dial may go on. */
  const lately = { faults: new Set<NetworkFault>(), blocks: new Set<Block>() }

  function remember<T>(ended: Set<T>, each: T): void {
    ended.add(each)
    after(SETUP_MS, () => void ended.delete(each))
  }

  function block(from: readonly NodeName[], to: readonly NodeName[]): () => void {
    const blocked = { from: new Set(from), to: new Set(to) }
    blocks.add(blocked)
    return () => {
      if (blocks.delete(blocked)) remember(lately.blocks, blocked)
    }
  }

  const isBlocked = (all: Iterable<Block>, a: NodeName, b: NodeName) => {
    for (const { from, to } of all) if ((from.has(a) && to.has(b)) || (from.has(b) && to.has(a))) return true
    return false
  }
  const refusalOf = (all: Iterable<NetworkFault>, a: NodeName, b: NodeName) => {
    for (const fault of all) {
      const stopsDials = fault.kind === 'firewall' || fault.kind === 'dialError'
      if (stopsDials && fault.from.includes(a) && fault.to.includes(b)) return fault
    }
    return undefined
  }
  const isRefused = (all: Iterable<NetworkFault>, a: NodeName, b: NodeName) => refusalOf(all, a, b) !== undefined
  const lossOf = (all: Iterable<NetworkFault>) => {
    let kept = 1
    for (const fault of all) if (fault.kind === 'loss') kept *= 1 - fault.share
    return 1 - kept
  }
  const latencyOf = (all: Iterable<NetworkFault>) => {
    let ms = LATENCY_MS
    for (const fault of all) if (fault.kind === 'slow') ms += fault.extraMs
    return ms
  }

  function flap(left: readonly NodeName[], right: readonly NodeName[], periodMs: number): () => void {
    let unblock: (() => void) | undefined
    let cancel = () => {}
    function turn(): void {
      if (unblock === undefined) {
        unblock = block(left, right)
      } else {
        unblock()
        unblock = undefined
      }
      changed()
      cancel = after(periodMs / 2, turn)
    }
    turn()
    return () => {
      cancel()
      unblock?.()
    }
  }

  function lay(fault: NetworkFault): () => void {
    if (fault.kind === 'partition') return block(fault.left, fault.right)
    if (fault.kind === 'oneWay') return block(fault.from, fault.to)
    if (fault.kind === 'flapping') return flap(fault.left, fault.right, fault.periodMs)
    return () => {}
  }

  return {
    isReachable: (a, b) => !isBlocked(blocks, a, b),
    admits: (from, to) => !isRefused(faults, from, to),
    dialError: (from, to) => refusalOf(faults, from, to)?.code,

    canFail(from, to) {
      const all = [...faults, ...lately.faults]
      const isTooBad = lossOf(all) >= MUCH_LOSS || 2 * ROUND_TRIPS * latencyOf(all) > SETUP_MS
      return isBlocked([...blocks, ...lately.blocks], from, to) || isRefused(all, from, to) || isTooBad
    },

    latencyMs: () => latencyOf(faults),
    loss: () => lossOf(faults),

    begin(fault) {
      faults.add(fault)
      const lift = lay(fault)
      changed()
      return () => {
        if (faults.delete(fault)) remember(lately.faults, fault)
        lift()
        changed()
      }
    },

    isWell: () => faults.size === 0,
  }
}
