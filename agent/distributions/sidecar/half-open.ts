// Closes the half-open connections of two groups of nodes before a dial joins them.
//
// The ends of a silent connection give it up at different times. One dial makes `global` connect every pair across the
// groups, and if one end of any pair still holds the old connection, `global` can stay unsynchronized permanently.
// Waiting is not enough: a firewall can drop the reset, and TCP's backoff can delay it by a minute.
//
// Invariant: a connection is closed only if it has carried no reply, and its other end then says that it has none.
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom } from '../../../beam/etf/term.ts'
import { call } from '../../../beam/rpc.ts'
import { askForLinks } from '../erlang/peer-links.ts'
import { pingPeers } from '../erlang/ping-peers.ts'

/** A node that the agent is connected to, and its peers. */
export interface Group {
  readonly relay: Connection
  readonly peers: readonly NodeName[]
}

/** The connections that a node has reported, and the relay through which it has. */
interface View {
  readonly relay: Connection
  readonly links: ReadonlySet<NodeName>
}

interface Limits {
  /** For a reply over a live connection. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/** Pass only peers that have just responded to their relay, because it would dial one whose connection has ended. */
export async function closeHalfOpen(groups: readonly Group[], limits: Limits): Promise<void> {
  const reports = await Promise.all(groups.map(({ relay, peers }) => readViews(relay, [relay.peer, ...peers], limits)))
  const views = new Map(reports.flat())

  async function closeAt([holder, { relay, links }]: [NodeName, View]): Promise<void> {
    const oneSided = [...links].filter((peer) => views.get(peer)?.links.has(holder) === false)
    if (oneSided.length === 0) return
    // One end of a new connection has it a moment before the other, and two running nodes can have the same name.
    const replied = await pingPeers(relay, oneSided, { ...limits, on: holder })
    const silent = [...views].filter(([peer]) => oneSided.includes(peer) && !replied.has(peer))
    const closing = silent.map(async ([peer, view]) => {
      const current = new Map(await readViews(view.relay, [peer], limits)).get(peer)
      if (current === undefined || current.links.has(holder)) return
      await call(relay, 'erpc', 'call', [atom(holder), atom('erlang'), atom('disconnect_node'), [atom(peer)]], limits)
    })
    await Promise.allSettled(closing)
  }

  // A node that stops responding now may be dead, and holds up no dial.
  await Promise.allSettled(Array.from(views, closeAt))
}

/** Omits the nodes that do not respond. */
async function readViews(relay: Connection, nodes: readonly NodeName[], limits: Limits): Promise<[NodeName, View][]> {
  const replies = await askForLinks(relay, nodes, limits)
  return [...replies].flatMap(([node, links]) => ('code' in links ? [] : [[node, { relay, links: new Set(links) }]]))
}
