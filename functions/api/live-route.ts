// `GET …/members/{node}/live`: opens a member's WebSocket. core/api/live.ts has the protocol.
import type { TopologyCache } from '../cache/topology-cache.ts'
import { authorize } from '../http/auth.ts'
import { problem } from '../http/problem.ts'
import { pushChanges, type StartPushes } from '../live/pushes.ts'
import { MAX_SOCKETS, processKey, type SocketBindings } from '../live/sockets.ts'
import { nodeParam, preferredReturn, type TopologyHandler } from './context.ts'
import { idParam, registryOf, type RegistryParts } from './registry-routes.ts'

const NO_SOCKET =
  'This route opens a WebSocket, on rollcall serve and on Workers. A proxy must pass on the Upgrade and Prefer headers.'

/** Creates the handler of the route, and starts to push the changes of each topology with a registry. */
export function createLiveRoute(parts: RegistryParts): TopologyHandler {
  const { caches, changeLogs, sockets, refreshed, current } = parts
  const { log } = parts.context
  const pushes = new Map<TopologyCache, StartPushes>()
  for (const cache of caches) {
    const changeLog = changeLogs.get(cache.topology)
    if (sockets && changeLog) pushes.set(cache, pushChanges(cache, changeLog, sockets))
  }

  return async (c, { caller, cache }) => {
    const { topology } = cache
    const { ttlMs } = registryOf(cache, parts)
    const node = nodeParam(c)
    authorize(caller, { verb: 'read', node })
    const key = processKey(node, idParam(c))
    const { acceptSocket } = (c.env ?? {}) as SocketBindings
    const startPushes = pushes.get(cache)
    // CORS does not protect a WebSocket, but a web page cannot send this header with one.
    if (!sockets || !startPushes || !acceptSocket || preferredReturn(c) !== 'representation') {
      throw problem('not_found', NO_SOCKET)
    }
    await refreshed(c, cache, {})
    if (sockets.count(topology) >= MAX_SOCKETS) {
      throw problem('too_many_requests', `This topology already has ${MAX_SOCKETS} open WebSockets.`)
    }
    const { snapshot } = current(cache)
    const revision = c.req.query('since')
    const url = new URL('.', c.req.url).href.slice(0, -1)
    return acceptSocket((socket) => {
      sockets.open(socket, { topology, key, url, ttlMs }, { revision, changes: startPushes(snapshot, revision) })
      log.info({ topology, node, token: c.token }, 'WebSocket opened')
    })
  }
}
