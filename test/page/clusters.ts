// A discovery function for the browser tests, with two topologies of JavaScript services on a clock of the test.
import { getRequestListener } from '@hono/node-server'
import { pageRoutes } from '../../functions/hosts/host-routes.ts'
import { setUp } from '../functions/registry/registry-app.ts'
import { serveLoopback } from '../support/loopback.ts'
import { topologiesOf } from '../support/scripted.ts'

// The first topology fills several screens.
const SIZES = { web: 62, jobs: 4 }
const FIRST_PORTS = { web: 3001, jobs: 4001 }

/** Starts the function, with all its services running. `servers` gets the function that stops it. */
export async function startClusters(servers: (() => unknown)[]) {
  const topology = { sources: [{ registry: {} }] }
  const { app, clock } = setUp({ topologies: topologiesOf({ web: topology, jobs: topology }), routes: pageRoutes })

  /** Lets a minute pass, in which only this many services of each topology renew their leases. */
  async function run(running: Partial<typeof SIZES> = {}): Promise<void> {
    for (let round = 0; round < 6; round++) {
      clock.pass(10_000)
      for (const [name, count] of Object.entries({ ...SIZES, ...running })) {
        for (let index = 0; index < count; index++) await renew(name, index)
      }
    }
  }

  async function renew(name: string, index: number): Promise<void> {
    const address = { host: 'localhost', port: FIRST_PORTS[name] + index }
    const body = JSON.stringify({ id: '1', address, connectionless: true })
    await app.request(`/v1/topologies/${name}/members/${name}-${index + 1}@h`, { method: 'PUT', body })
  }

  await run()
  return { ...(await serveBehindProxy(servers, app)), run }
}

/** Serves an app. A response of `proxy.respond` replaces the app's. */
export async function serveBehindProxy(servers: (() => unknown)[], app: { fetch: (request: Request) => unknown }) {
  const proxy: { respond?: () => Response | Promise<void> } = {}
  const handle = async (request: Request) => (await proxy.respond?.()) ?? app.fetch(request)
  const listener = getRequestListener(handle, { overrideGlobalObjects: false })
  let stop: () => void
  const lifetime = { after: (close) => (stop = close) }
  const { url } = await serveLoopback(lifetime, (request, response) => void listener(request, response))
  servers.push(stop)
  return { url, proxy, stop }
}
