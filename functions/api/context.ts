import type { Context } from 'hono'
import type { AuthEntry } from '../../core/config/function-config.ts'
import { basenameOf, hostOf, isNodeName, type NodeName, nodeName } from '../../core/model/node-name.ts'
import type { BodyShortcuts } from '../http/json-body.ts'
import { problem } from '../http/problem.ts'
import type { MembersSnapshot } from '../cache/snapshot.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'

/** Answers every request for one topology in place of this app, for example a Durable Object. */
export type Owner = (request: Request) => Promise<Response>

/** The functions of the host that the app gets with each request. */
export interface Bindings {
  /** Keeps the process alive until a query has ended, even if the response is sent before. */
  waitUntil?: (ask: Promise<void>) => void
  /** Makes the bodies of requests faster to read. */
  shortcuts?: BodyShortcuts
}

/** The current members of a topology, ready for a response. */
export interface CurrentMembers {
  readonly snapshot: MembersSnapshot
  /** The time of the response, in ms since the Unix epoch. */
  readonly time: number
  /** The headers of the members document: its ETag and its age. */
  readonly headers: Readonly<Record<string, string>>
}

/** A request with its response, as Hono hands it to a route. */
export type Call = Context<{ Bindings: Bindings }> & {
  /** The name of the caller's token, once it is known. */
  token?: string
}

/** A caller that may use a topology, and the topology's cache. */
export interface Admitted {
  readonly caller: AuthEntry
  readonly cache: TopologyCache
}

/** The headers of an answer to `?wait=`, if the app cannot wait. Without them, a caller would ask again at once. */
export const UNWAITED = { 'Rollcall-Wait': 'no' }

/** The route of one member. */
export const ONE_MEMBER = '/v1/topologies/:topology/members/:node'

/** Gives the node name of the path in the form that all sources use, with an IPv6 host as in RFC 5952. Otherwise one node could have two names. */
export function nodeIn(c: Call): NodeName {
  const text = c.req.param('node') ?? ''
  if (isNodeName(text)) {
    const node = nodeName(basenameOf(text), hostOf(text))
    if (isNodeName(node)) return node
  }
  throw problem('bad_node', 'a node name like app@10.0.0.1 in the path, got another text', 'registry')
}
