// JavaScript services and a real discovery function in one process, on a clock that the test moves.
import { createClient, join } from '../../../clients/typescript/index.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { complete, createMemoryLog, createScripted, topologiesOf } from '../../support/scripted.ts'

export const OPTIONS = { url: 'http://function.test', topology: 'web', address: { host: '10.0.0.1', port: 1 } }
export const STATIC = { static: { nodes: ['shop@10.0.0.9'] } }
export const OUTAGES = {
  refuses: () => Promise.reject(new TypeError('fetch failed')),
  hangs: () => new Promise(() => {}),
  'sends rubbish': () => new Response('<html>'),
  'asks for a pause': () => new Response('', { status: 429, headers: { 'Retry-After': '90' } }),
}

/** A service as a source with `port` lists it. */
export function listed(port) {
  return { node: `service-${port}@10.0.0.1`, status: 'up', address: { host: '10.0.0.1', port } }
}

export function seeded() {
  let state = 1
  return () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647
}

/** A service is known by its port. `world.other` scripts the function's `static` source, if it has one. */
export function openServices(t, { topology = {}, random = () => 1, build = buildApp } = {}) {
  const clock = createManualClock({ random })
  const other = createScripted(complete())
  const services = []
  let app
  const fetch = async (url, init) => await app.request(url, init)
  const client = createClient({ ...OPTIONS, fetch, clock })
  const world = {
    clock,
    other,
    client,
    fetch,
    restart,
    start,
    startAll,
    reader,
    outage: undefined,
    isStoreUnreadable: false,
  }

  async function openStore(options) {
    const store = await openMemoryStore(options)
    const read = (signal) => (world.isStoreUnreadable ? Promise.reject(new Error('throttled')) : store.read(signal))
    return { ...store, read }
  }

  /** Starts the function anew, without its leases and its cache. */
  function restart() {
    const topologies = topologiesOf({ web: { sources: [{ registry: {} }], ...topology } })
    const parts = { loaders: { static: async () => other.source }, stores: { memory: openStore } }
    app = build({ topologies, auth: 'none', now: clock.now, log: createMemoryLog(), ...parts })
  }

  async function start(port, options = {}) {
    const ports = () => service.cluster.peers.map(({ address }) => address.port)
    const service = { log: createMemoryLog(), requests: [], removed: [], isCutOff: false, ports }
    service.cluster = await join({
      ...OPTIONS,
      address: { host: '10.0.0.1', port },
      clock,
      log: service.log,
      onChange: (_peers, { removed }) => service.removed.push(...removed.map(({ address }) => address.port)),
      async fetch(url, init) {
        service.requests.push(init.method)
        if (service.isCutOff) throw new TypeError('fetch failed')
        return await (world.outage ?? fetch)(url, init)
      },
      ...options,
    })
    services.push(service)
    return service
  }

  /** Starts services, and moves the clock until the registry is no longer new. */
  async function startAll(...ports) {
    const started = await Promise.all(ports.map((port) => start(port)))
    await clock.advance(40_000)
    return started
  }

  /** A caller of `peers()`. `statuses` has an entry for each of its requests. */
  function reader(options = {}) {
    const statuses = []
    async function send(url, init) {
      const index = statuses.push(undefined) - 1
      const response = await (world.outage ?? fetch)(url, init)
      statuses[index] = response.status
      return response
    }
    const own = createClient({ ...OPTIONS, fetch: send, clock, ...options })

    async function read() {
      const { peers, error } = await own.peers()
      return [peers.map(({ address }) => address.port), error?.code]
    }

    /** Reads once a second, and returns the ports and the error after each change. */
    async function follow(seconds) {
      const seen = []
      for (let second = 0; second < seconds; second++) {
        const text = (await read()).join(' ').trim()
        if (seen.at(-1) !== text) seen.push(text)
        await clock.advance(1_000)
      }
      return seen
    }

    return { client: own, statuses, read, follow }
  }

  restart()
  t.after(() => Promise.all([...services.map(({ cluster }) => cluster.leave()), clock.advance(2_000)]))
  return world
}
