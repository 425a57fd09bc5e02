// The name that an agent presents to Erlang nodes.
//
// libring, Cachex and Swarm put hidden nodes into their hash rings, except those whose names begin with `remsh`. So a default name gets that prefix
// on the wire. A node may accept only the name without it, by net_kernel:allow/1 or by a cookie for that name, so that one is tried second.
import { describeError } from '../../../core/common/error.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'
import { isErlangName, type NodeName } from '../../../core/model/node-name.ts'
import type { LocalNode } from '../../../beam/channel.ts'
import type { Connection } from '../../../beam/connection.ts'
import { type DialOptions, dial } from '../../../beam/dial.ts'
import { createNode } from '../../../beam/node.ts'
import type { Log } from '../../../runtime/log.ts'
import { type CookieOrigin, withCookieOrigin } from '../../config/cookie-origin.ts'
import { createBalancerCheck, explainByBalancer } from './balancer.ts'

/** The names that an agent tries, in order. */
export type WireNames = readonly [NodeName, ...NodeName[]]

/** The options of a dial under one of an agent's names. With `origin`, a refused cookie's message says where it came from. */
export interface IdentityDialOptions extends Omit<DialOptions, 'self'> {
  readonly origin?: CookieOrigin
  /** Whether a rejected cookie is final, so that no further name is tried. @default false */
  readonly stopsAtCookie?: boolean
}

/** The names of an agent, and the one that each node accepts. */
export type Identity = ReturnType<typeof createIdentity>

// Swarm does not skip `rem-`.
const PREFIX = 'remsh-'
const MAX_REMEMBERED = 1_000

/** Whether the hash rings of libring, Cachex and Swarm skip a node with this name. */
export function isSkippedByRings(name: NodeName): boolean {
  return name.startsWith('remsh')
}

/** A name that hash rings skip. */
export function withRingPrefix(name: NodeName): NodeName {
  return isSkippedByRings(name) ? name : `${PREFIX}${name}`
}

/** The names for an agent's `name`. A configured name is used unchanged. */
export function wireNames(name: NodeName, { isDefault }: { isDefault: boolean }): WireNames {
  const prefixed = withRingPrefix(name)
  return isDefault && prefixed !== name && isErlangName(prefixed) ? [prefixed, name] : [name]
}

/** Whether a node that refused a handshake with this error may accept another name. */
export function isRefusalOfName(error: unknown): boolean {
  return traitsOf(describeError(error).code).dependsOnName === true
}

/** Creates the identity with these names. `log` gets a warning for each node that refuses the first one. */
export function createIdentity([first, ...others]: WireNames, log?: Log) {
  /** One local node for each name. The preferred one comes first. */
  const nodes: readonly [LocalNode, ...LocalNode[]] = [createNode(first), ...others.map((name) => createNode(name))]
  /** The name that a peer accepted after it refused the first one. Peers log each refusal, so the accepted name is tried first from then on. */
  const remembered = new Map<NodeName, LocalNode>()
  const check = createBalancerCheck(first)

  /** As `dial`, for a caller that remembers the name that the peer `accepted` last time. */
  async function redial(peer: NodeName, accepted = nodes[0], { origin, ...options }: IdentityDialOptions) {
    const explain = (error: unknown) => (origin === undefined ? error : withCookieOrigin(error, origin))
    let refusal: unknown
    for (const self of new Set([accepted, ...nodes])) {
      try {
        const connection = await dial(peer, { ...options, self })
        if (self.name !== first && self !== accepted) {
          const advice = 'allow the first name, which hash rings skip, or set the second one in the config'
          log?.warn({ node: peer }, `${peer} refuses the name ${first} and accepts ${self.name}: ${advice}`)
        }
        return connection
      } catch (error) {
        if (!isRefusalOfName(error)) throw await explainByBalancer(explain(error), { ...options, peer, check })
        // An allow list is checked before the cookie. So a rejected cookie means that this name was allowed, and is the more useful error.
        const isCookie = traitsOf(describeError(error).code).cause === 'cookie'
        if (refusal === undefined || isCookie) refusal = error
        if (isCookie && options.stopsAtCookie) break
      }
    }
    throw explain(refusal)
  }

  return {
    nodes,
    redial,

    /** Dials under each name until the peer accepts one. Rejects as `dial` does, and names a load balancer if that is the cause. */
    async dial(peer: NodeName, options: IdentityDialOptions): Promise<Connection> {
      const connection = await redial(peer, remembered.get(peer), options)
      remembered.delete(peer)
      if (connection.self.name !== first) remembered.set(peer, connection.self)
      const [oldest] = remembered.keys()
      if (remembered.size > MAX_REMEMBERED && oldest !== undefined) remembered.delete(oldest)
      return connection
    },
  }
}
