import type { NodeName } from '../../../core/model/node-name.ts'
import { between } from './random.ts'
import { answers, type Machine } from './machine.ts'
import type { Network } from './network.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Called when a dial is over: without an argument if the nodes are connected, else with the error. */
export type DialEnd = (error?: { code: string; message: string; retryAfterMs?: number }) => void

/**
 * The mesh of OTP 25 and later. `global` connects all nodes with each other (`connect_all`), and isolates a node that has lost some of its
 * connections (`prevent_overlapping_partitions`).
 */
export interface Beam {
  links(node: NodeName): ReadonlySet<NodeName>
  /** Dials in the same way as `net_kernel:connect_node/1`. */
  dial(from: NodeName, to: NodeName, ended: DialEnd): void
  /** Makes a hidden connection, and ends it at once. `global` and `links` do not know it. */
  meet(from: NodeName, to: NodeName, ended: DialEnd): void
  /** `erlang:disconnect_node/1`: closes the connection. In a mesh of three or more, both nodes lose all their other connections too. */
  disconnectNode(from: NodeName, to: NodeName, why: string): void
  /** `global:disconnect/0` on the node: closes its connections, and no other ones. */
  leave(node: NodeName): void
  /** To be called when the machines or the network have changed: some connections may break, others may survive. */
  recheck(): void
  /** Every connection, each once. */
  pairs(): Iterable<readonly [NodeName, NodeName]>
}

export interface BeamOptions {
  time: VirtualTime
  network: Network
  machine: (node: NodeName) => Machine | undefined
  random: () => number
  /** Called when a connection opens or closes, with the reason. */
  changed: (a: NodeName, b: NodeName, up: boolean, why: string) => void
  /** `members`: hidden nodes without `global`, so that a closed connection affects no other one. */
  kind: 'beam' | 'members'
}

/** `net_setuptime`: how long a dial takes before it fails. */
export const SETUP_MS = 7_000
/** After how many ms without a packet a connection ends: `net_ticktime` of 60 s, minus and plus a quarter. */
export const TICK_MS = [45_000, 75_000] as const
// The measured time from a new connection to the connections that `global` makes because of it.
const INTRODUCTION_MS = 200
// epmd, TCP and the two halves of the handshake. A lost packet is repeated after 1 s, then 2 s, then 4 s.
export const ROUND_TRIPS = 4
const FIRST_REPEAT_MS = 1_000
/** Why a connection is closed: a node was taken out of the mesh. */
export const LEFT = 'left'
/** Why a connection is closed: an agent closed it from one side. */
export const CUT = 'cut'
const NO_NODES: ReadonlySet<NodeName> = new Set()

/** Creates a mesh without connections. */
export function createBeam({ time, network, machine, random, changed, kind }: BeamOptions): Beam {
  const neighbours = new Map<NodeName, Set<NodeName>>()
  const ticking = new Map<string, () => void>()
  const introducing = new Set<string>()
  const links = (node: NodeName) => neighbours.get(node) ?? NO_NODES
  const keyOf = (a: NodeName, b: NodeName) => (a < b ? `${a} ${b}` : `${b} ${a}`)
  const canReach = (a: NodeName, b: NodeName) => answers(machine(a)) && answers(machine(b)) && network.isReachable(a, b)

  function note(a: NodeName, b: NodeName): void {
    const peers = neighbours.get(a) ?? new Set()
    neighbours.set(a, peers.add(b))
  }

  function link(a: NodeName, b: NodeName): void {
    if (links(a).has(b)) return
    note(a, b)
    note(b, a)
    changed(a, b, true, 'dialled')
    if (kind === 'beam') time.after(INTRODUCTION_MS, () => introduce(a, b))
  }

  function introduce(a: NodeName, b: NodeName): void {
    if (!links(a).has(b)) return
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      for (const peer of links(one)) {
        const key = keyOf(peer, other)
        if (peer === other || links(other).has(peer) || introducing.has(key)) continue
        introducing.add(key)
        dial(other, peer, (error) => {
          introducing.delete(key)
          if (error !== undefined && !links(other).has(peer)) tellLost(other, peer, 'not introduced')
        })
      }
    }
  }

  function drop(a: NodeName, b: NodeName, why: string): void {
    if (!neighbours.get(a)?.delete(b)) return
    neighbours.get(b)?.delete(a)
    const key = keyOf(a, b)
    ticking.get(key)?.()
    ticking.delete(key)
    changed(a, b, false, why)
  }

  /** A connection breaks. */
  function lose(a: NodeName, b: NodeName, why: string): void {
    drop(a, b, why)
    if (kind === 'beam') tellLost(a, b, why)
  }

  /** `global` on both sides reports to all other nodes that the connection is lost, or could not be made. They disconnect the lost node. */
  function tellLost(a: NodeName, b: NodeName, why: string): void {
    for (const [reporter, lost] of [
      [a, b],
      [b, a],
    ] as const) {
      for (const other of links(reporter)) {
        if (!canReach(reporter, other)) continue
        time.after(network.latencyMs(), () => drop(other, lost, `${why}: ${reporter} said so`))
      }
    }
  }

  function dial(from: NodeName, to: NodeName, ended: DialEnd): void {
    if (links(from).has(to)) return void time.after(network.latencyMs(), () => ended())
    meet(from, to, (error) => {
      if (error === undefined && machine(from)?.cookie !== machine(to)?.cookie)
        return ended({ code: 'cookie_rejected', message: `no link to ${to}: another cookie` })
      if (error === undefined) link(from, to)
      ended(error)
    })
  }

  function meet(from: NodeName, to: NodeName, ended: DialEnd): void {
    const fail = (code: string, ms: number) =>
      time.after(ms, () => ended({ code, message: `no link to ${to}: ${code}` }))
    const target = machine(to)
    if (target?.power === 'down' && network.isReachable(from, to)) {
      return void fail('connect_refused', 2 * network.latencyMs())
    }
    const code = canReach(from, to) ? network.dialError(from, to) : undefined
    if (code !== undefined) return void fail(code, code.endsWith('timeout') ? SETUP_MS : 2 * network.latencyMs())
    const ms = canReach(from, to) && network.admits(from, to) ? handshakeMs() : Infinity
    if (ms > SETUP_MS) return void fail('connect_timeout', SETUP_MS)
    time.after(ms, () => {
      if (!canReach(from, to) || machine(to) !== target) {
        fail('connect_timeout', SETUP_MS - ms)
        return
      }
      ended()
    })
  }

  function handshakeMs(): number {
    const lost = 1 - (1 - network.loss()) ** 2
    let ms = 0
    for (let trip = 0; trip < ROUND_TRIPS; trip++) {
      ms += 2 * network.latencyMs()
      for (let repeat = FIRST_REPEAT_MS; ms <= SETUP_MS && isLost(lost); repeat *= 2) ms += repeat
    }
    return ms
  }

  // Draw no random number if no packet can be lost. This saves time.
  function isLost(share: number): boolean {
    return share > 0 && random() < share
  }

  function* pairs(): Generator<readonly [NodeName, NodeName]> {
    for (const [node, peers] of neighbours) for (const peer of peers) if (node < peer) yield [node, peer]
  }

  return {
    links,
    dial,
    meet,
    pairs,

    disconnectNode(from, to, why) {
      lose(from, to, why)
    },

    leave(node) {
      for (const peer of Array.from(links(node))) drop(node, peer, `${node} ${LEFT}`)
    },

    recheck() {
      for (const [a, b] of Array.from(pairs())) {
        const key = keyOf(a, b)
        const cancel = ticking.get(key)
        const stopped = [a, b].find((node) => (machine(node)?.power ?? 'down') === 'down')
        if (stopped !== undefined) {
          drop(a, b, `${stopped} ended`)
        } else if (canReach(a, b)) {
          cancel?.()
          ticking.delete(key)
        } else if (cancel === undefined) {
          const ms = between(...TICK_MS, random)
          const lost = () => lose(a, b, 'no tick')
          ticking.set(key, time.after(ms, lost))
        }
      }
    },
  }
}
