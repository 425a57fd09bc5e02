// Live services and a real discovery function with SQLite in one process, on a clock that the test moves. Only the
// wire between them is a stand-in: test/contract/live.world.test.ts has real sockets.
import { buildApp } from '../../../functions/api/app.ts'
import { createSockets } from '../../../functions/live/sockets.ts'
import { createObjectStore } from '../../../functions/stores/single-writer.ts'
import { createStorage } from '../../functions/hosts/cloudflare/object-storage.ts'
import { standInForPorts } from './ports.ts'
import { openServices, seeded } from './services.ts'

/** Long enough for a push and its confirmation, and far too short for a renewal. */
export const PUSH_MS = 20

/**
 * `world.links` has every socket that was opened, with the `port` of its service. A link that `isHalfOpen` drops all
 * messages and its close. `world.upgrade` may be set to `refused`, `hangs` or `mute`. `world.ports` stands in for the
 * ports of the services, which are open unless `world.closed` has an error code or `silent` for them.
 */
export function openLiveServices(t, { build = buildApp, ...options } = {}) {
  const storage = createStorage()
  const stores = Object.fromEntries(
    ['memory', 'postgres'].map((name) => [name, createObjectStore(storage, undefined, async () => {})]),
  )
  const links = []
  const requests = []
  const cutOff = new Set()
  let app
  let sockets
  let world
  const closed = new Map()
  const ports = standInForPorts((restore) => t.after(restore))
  ports.stateOf = (port) => closed.get(port) ?? 'open'

  function buildWithSockets(given) {
    const clock = { now: given.now, random: seeded(), sleep: (...args) => world.clock.sleep(...args) }
    sockets = createSockets((request, bindings) => app.fetch(request, bindings), clock)
    app = build({ ...given, stores, sockets, auth: world?.auth ?? given.auth })
    return app
  }

  class Link extends EventTarget {
    port
    isOpen = true
    isHalfOpen = world.upgrade === 'mute'
    attachment
    /** The function's end. */
    far = {
      send: (data) => this.#transmit(() => this.dispatchEvent(new MessageEvent('message', { data }))),
      close: () => this.#end(() => this.dispatchEvent(new Event('close'))),
      serializeAttachment: (attachment) => (this.attachment = structuredClone(attachment)),
    }

    constructor(url, { headers }) {
      super()
      this.port = portIn(url)
      links.push(this)
      if (world.upgrade !== 'hangs') void this.#connect(new Request(url.replace('ws', 'http'), { headers }))
    }

    async #connect(request) {
      const acceptSocket = (use) => new Response(use(this.far))
      const { ok } = await app.fetch(request, world.upgrade === 'refused' ? {} : { acceptSocket })
      if (!ok) this.far.close()
    }

    #transmit(deliver) {
      if (!this.isHalfOpen) setImmediate(() => deliver())
    }

    #end(tell) {
      if (this.isOpen) this.#transmit(tell)
      this.isOpen = false
    }

    send(message) {
      this.#transmit(() => sockets.receive(this.far, message))
    }

    close() {
      this.#end(() => sockets.ended(this.far, 1005, this.attachment))
    }

    /** As when a proxy restarts. */
    reset() {
      this.#end(() => {
        this.dispatchEvent(new Event('close'))
        void sockets.ended(this.far, 1006, this.attachment)
      })
    }
  }

  world = openServices(t, { ...options, build: buildWithSockets })
  const { start, restart } = world
  const real = { fetch: globalThis.fetch, WebSocket: globalThis.WebSocket }
  globalThis.WebSocket = Link
  globalThis.fetch = async (url, init) => {
    requests.push(portIn(url))
    if (cutOff.has(portIn(url))) throw new TypeError('fetch failed')
    return await (world.outage ?? world.fetch)(url, init)
  }
  t.after(() => Object.assign(globalThis, real))

  return Object.assign(world, {
    links,
    requests,
    ports,
    closed,
    cutOff,
    linkOf: (port) => links.findLast((link) => link.port === port),
    openSockets: () => sockets.count('web'),

    async start(port, given = {}) {
      const service = await start(port, { live: true, fetch: undefined, ...given })
      await world.clock.advance(PUSH_MS)
      return service
    },

    /** Starts services a second apart, and moves the clock until the registry is complete and writes long rows. */
    async startAll(...ports) {
      const started = []
      for (const port of ports) {
        started.push(await world.start(port))
        await world.clock.advance(1_000)
      }
      await world.clock.advance(60_000)
      return started
    },

    /** Resets the socket of a service, which cannot renew until it is deleted from `world.cutOff`. */
    cut(port) {
      cutOff.add(port)
      world.linkOf(port).reset()
    },

    /** To the others, this is the same as a process that is killed. */
    kill(port, state = 'ECONNREFUSED') {
      closed.set(port, state)
      world.cut(port)
    },

    /** The function keeps its store, and loses its sockets. */
    restart() {
      sockets.closeAll()
      restart()
    },

    /** As when a Durable Object hibernates: its sockets stay, with their attachments. */
    evict() {
      restart()
      for (const link of links) if (link.isOpen) sockets.restore(link.far, link.attachment)
    },
  })
}

function portIn(url) {
  return Number(/service-(\d+)/.exec(url)?.[1] ?? 0)
}
