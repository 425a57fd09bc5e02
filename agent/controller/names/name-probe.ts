// Asks the node on a port for its name. A node sends its name before it checks the cookie, so the question alone leaves no line in its log and
// causes no `nodeup`. The proof of the cookie causes one hidden `nodeup`, or one line in the log, and is made only on request.
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'
import { identifyAt } from '../../../beam/dial.ts'
import type { Introduction } from '../../../beam/handshake-message.ts'
import { createNode } from '../../../beam/node.ts'
import type { Endpoint, SocketSeam } from '../../../beam/open-socket.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { retryAfterCollision } from '../connections/collisions.ts'
import { type Cookies, withEachCookie } from '../cookies.ts'

/** What a node sent about itself. `hasCookie` is absent if it was not tested. */
type ProbedNode = Introduction & { readonly hasCookie?: boolean }

/** Rejects with `port_unreachable`, or with the error of a handshake that ended before the node's name. */
export type NameProbe = (
  endpoint: Endpoint,
  options: {
    readonly needsProof: (peer: Introduction) => boolean
    /** The error of the last probe of this port. */
    readonly knownCode: string | undefined
    readonly signal: AbortSignal
  },
) => Promise<ProbedNode>

/** A healthy node responds within milliseconds. */
export const PROBE_TIMEOUT_MS = 2_000

/**
 * Creates the probe that all sources of a controller share. It asks under the first of `names`, and tries the others at a node with an allow list.
 * Without `cookies`, nothing is proven.
 */
export function createNameProbe(
  names: readonly NodeName[],
  { cookies, ...transport }: SocketSeam & { tls: BeamConfig['tls']; cookies: Cookies | undefined },
): NameProbe {
  const localNodes = names.map((name) => createNode(name))
  /** The last probe of each port. Probes are queued, because a node rejects a concurrent handshake under the same name. */
  const queues = new Map<string, Promise<unknown>>()

  async function probe(...[endpoint, { needsProof, knownCode, signal }]: Parameters<NameProbe>): Promise<ProbedNode> {
    let refusal: unknown
    for (const self of localNodes) {
      let probed: ProbedNode | undefined
      const askWith = (cookie: string) =>
        identifyAt(endpoint, {
          ...transport,
          self,
          signal,
          challenges: cookies?.challenges,
          stepTimeoutMs: PROBE_TIMEOUT_MS,
          cookieFor(introduction, { isConnected }) {
            probed =
              cookies !== undefined && needsProof(introduction) ? { ...introduction, hasCookie: true } : undefined
            // A proof under the controller's own name would replace its connection, which is proof enough.
            return probed === undefined || isConnected ? undefined : cookie
          },
        })
      try {
        const ask = () => withEachCookie(cookies?.all() ?? [], askWith)
        const peer = await retryAfterCollision(ask, { clock: systemClock, signal, knownCode })
        return probed ?? peer
      } catch (error) {
        const { code } = describeError(error)
        if (probed !== undefined && traitsOf(code).cause === 'cookie') return { ...probed, hasCookie: false }
        if (code !== 'not_allowed') throw error
        refusal = error
      }
    }
    throw refusal
  }

  return async (endpoint, options) => {
    const key = `${endpoint.host} ${endpoint.port}`
    const start = () => probe(endpoint, options)
    const queued = queues.get(key)?.then(start, start) ?? start()
    queues.set(key, queued)
    try {
      return await queued
    } finally {
      if (queues.get(key) === queued) queues.delete(key)
    }
  }
}
