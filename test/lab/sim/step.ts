import type { NodeName } from '../../../core/model/node-name.ts'
import type { NetworkFault } from './network.ts'
import type { CallFault } from './operator.ts'
import type { SourceFault } from './source.ts'

/** An event in the world, at a time in ms since the run began. Events with `forMs` end by themselves. */
export type Step = { readonly at: number } & Change

type Change =
  /** A node starts. Its name may be new, or that of an earlier node. */
  | { do: 'start'; node: NodeName }
  /** The node stops properly: the platform reports it as leaving, and its process stops after `drainMs`. */
  | { do: 'stop'; node: NodeName; drainMs: number }
  /** An operator orders the node to leave the mesh. It is still listed, and runs on. Only a new agent ends the order. */
  | { do: 'leave'; node: NodeName }
  /** The process dies. The platform unlists it after `unlistMs` (Infinity: never). */
  | { do: 'crash'; node: NodeName; unlistMs: number }
  /** The host is lost: it does not even refuse a connection. */
  | { do: 'powerOff'; node: NodeName; unlistMs: number }
  /** The machine does nothing for a while, as in a long GC, after SIGSTOP or in a sleeping laptop. */
  | { do: 'pause'; node: NodeName; forMs: number }
  /** The wall clock jumps forwards or backwards. */
  | { do: 'jump'; node: NodeName; byMs: number }
  | { do: 'network'; fault: NetworkFault; forMs: number }
  | { do: 'source'; source: string; fault: SourceFault; forMs: number; seenBy?: readonly NodeName[] | undefined }
  /** An operator removes nodes from the list. They still run. */
  | { do: 'delist'; nodes: readonly NodeName[] }
  | { do: 'relist'; nodes: readonly NodeName[] }
  /** The agent of a node restarts, with its state or without. */
  | { do: 'restartAgent'; node: NodeName; keepState: boolean }
  /** An operator gives a source another name in the config, and restarts the agents one after the other. They keep their state. */
  | { do: 'renameSource'; source: string; name: string; apartMs: number }
  /** An operator runs `rollcall pause`, and later `rollcall resume`. A new agent is not paused. */
  | { do: 'pauseAgent'; node: NodeName; forMs: number }
  /** An operator runs `rollcall discover`. */
  | { do: 'discover'; node: NodeName }
  /** One kind of call from an agent to its driver fails. The calls of a new agent work. */
  | { do: 'failCall'; node: NodeName; fault: CallFault; forMs: number }
  /** The controllers' cookie file changes. Nodes that start from now on have the new cookie. */
  | { do: 'newCookie' }
  /** A running node switches to the cookie in the file, with `erlang:set_cookie/1`. */
  | { do: 'setCookie'; node: NodeName }
  /**
   * A cookie file is wrong. A node reads its file when it starts, and a controller every second. After `forMs` an
   * operator corrects the file, and the running node with `erlang:set_cookie/1`.
   */
  | { do: 'wrongCookie'; node: NodeName; forMs: number }
  /** An operator calls `erlang:disconnect_node/1`. */
  | { do: 'disconnectNode'; from: NodeName; to: NodeName }

/** Returns `count` names: `app@10.0.0.1` and so on. */
export function nodes(count: number, from = 1): NodeName[] {
  return Array.from({ length: count }, (_, index) => {
    const number = from + index
    return `app@10.0.${Math.floor(number / 250)}.${number % 250}`
  })
}

export const SECOND = 1_000
export const MINUTE = 60_000
export const HOUR = 3_600_000
