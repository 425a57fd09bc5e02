// Real WebSockets to `rollcall serve` and workerd. The services' clock moves only when a test moves it, so a change
// that they see in between was pushed. test/clients/typescript/live.slow.test.ts has the faults that take minutes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { join as joinPath } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, describe, it } from 'node:test'
import { WebSocket } from 'ws'
import { join } from '../../clients/typescript/index.ts'
import { messageOf, splitMessage } from '../../core/protocol/live.ts'
import { LONG_ENTRIES } from '../../functions/cache/shared-lists.ts'
import { standInForPorts } from '../clients/typescript/ports.ts'
import { configOf, HOSTS, startHost, TOKEN } from '../lab/bench/registry-hosts.ts'
import { createDirectory } from '../support/directory.ts'
import { freePort } from '../support/free-ports.ts'
import { createManualClock } from '../support/manual-clock.ts'
import { missingCommit, unpackReleased } from '../support/released-source.ts'
import { createMemoryLog } from '../support/scripted.ts'
import { authFor } from '../support/serve-process.ts'
import { isFull } from '../support/suites.ts'
import { soon, until } from '../support/until.ts'

const HEADERS = { Authorization: `Bearer ${TOKEN}`, Prefer: 'return=representation' }
const MEMBERS = '/v1/topologies/web/members'

standInForPorts(after)

async function openHost(t, kind, options = {}) {
  const directory = await createDirectory(t)
  const port = await freePort()
  const services = []
  t.after(async () => {
    await Promise.all(services.map(({ cluster }) => cluster.leave()))
    await world.host.end()
  })
  const world = { host: await startHost(kind, { directory, port, ...options }), directory, restart, start, connect }
  const { url } = world.host

  async function restart(next = {}) {
    await world.host.end()
    world.host = await startHost(kind, { directory, port, ...next })
  }

  async function start(own, { joinWith = join, ...given } = {}) {
    const service = { clock: createManualClock(), log: createMemoryLog() }
    const address = { host: '10.0.0.1', port: own }
    const cluster = await joinWith({ url, token: TOKEN, topology: 'web', address, live: true, ...service, ...given })
    const ports = () => cluster.peers.map((peer) => peer.address.port).join()
    const sees = (...wanted) => until(`${own} to list ${wanted.join()}`, () => ports() === wanted.join())
    // The clock stops before a renewal could time out.
    const renew = () => service.clock.advance(12_000)
    services.push(Object.assign(service, { cluster, ports, sees, renew }))
    return service
  }

  /** A socket of the test's own, after its first message. */
  async function connect() {
    const socket = new WebSocket(`${url.replace('http', 'ws')}${MEMBERS}/raw@h/live?id=1`, { headers: HEADERS })
    t.after(() => socket.terminate())
    const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))
    const [first] = await once(socket, 'message')
    return { socket, closed: () => soon('the close', closed), ticket: splitMessage(String(first)).head.ticket }
  }

  return world
}

async function get(url, headers) {
  const [response] = await once(request(url, { headers }).end(), 'response')
  return { status: response.statusCode, body: await text(response) }
}

for (const kind of HOSTS) {
  describe(`live services on ${kind}`, { concurrency: true }, () => {
    it('see a start and a leave without a renewal, also after a restart of the function', async (t) => {
      const { start, restart } = await openHost(t, kind)
      const first = await start(1)
      await start(2)
      await first.sees(2)
      await restart()
      const third = await start(3)
      assert.deepEqual([first.ports(), third.ports()], ['2', '1,2'])
      await first.renew()
      await first.sees(2, 3)
      await third.cluster.leave()
      await first.sees(2)
      assert.deepEqual(first.log.lines, [])
    })

    for (const live of isFull ? [true, false] : [kind === 'serve']) {
      const title = `work beside a service and a gateway of the last release with live: ${live}, through an upgrade`
      // A `join` that fails waits for the manual clock, so without a timeout it would hang the test.
      it(title, { skip: missingCommit(), timeout: 180_000 }, async (t) => {
        const { root } = await unpackReleased(t)
        const { join: joinWith } = await import(joinPath(root, 'clients/typescript/index.ts'))
        const { start, restart } = await openHost(t, kind, { source: root })
        const service = await start(1, { joinWith, live })
        const gateway = await start('the gateway', { joinWith, live, address: null })

        await restart()
        const newcomer = await start(2)
        await Promise.all([service.renew(), gateway.renew()])
        await Promise.all([service.sees(2), gateway.sees(1, 2), newcomer.sees(1)])

        await service.cluster.leave()
        await newcomer.sees()
        if (!live) await gateway.renew()
        await gateway.sees(2)

        const lateGateway = await start('the late gateway', { joinWith, live, address: null })
        // A live gateway may hear of the next service before that one's `join` has resolved.
        assert.equal(lateGateway.ports(), '2')
        const lateService = await start(3, { joinWith, live })
        assert.equal(lateService.ports(), '2')
        await newcomer.sees(3)
        for (const { cluster } of [gateway, lateGateway, lateService]) assert.equal(cluster.error, undefined)
      })
    }

    it('get long lists and pushes, also with the last release', { skip: missingCommit() }, async (t) => {
      const { join: joinWith } = await import(joinPath((await unpackReleased(t)).root, 'clients/typescript/index.ts'))
      const { start, host } = await openHost(t, kind)
      const early = [await start(1), await start(2, { joinWith })]
      const ports = Array.from({ length: 2 * LONG_ENTRIES }, (_, index) => 1_000 + index)
      const register = (port) => {
        const body = JSON.stringify({ id: '1', address: { host: '10.0.0.1', port }, meta: { city: 'Zürich' } })
        return fetch(`${host.url}${MEMBERS}/x${port}@10.0.0.1`, { method: 'PUT', headers: HEADERS, body })
      }
      for (const response of await Promise.all(ports.map(register))) assert.ok((await response.json()).members)
      await Promise.all([early[0].sees(2, ...ports), early[1].sees(1, ...ports)])
      // Pushes do not change the revision that a renewal sends, so its response is long.
      await Promise.all(early.map((service) => service.renew()))
      const late = await start(3)
      await Promise.all([early[0].sees(2, 3, ...ports), early[1].sees(1, 3, ...ports), late.sees(1, 2, ...ports)])
      for (const { cluster, log } of [...early, late]) {
        assert.deepEqual([cluster.peers.at(-1).meta.city, cluster.error, log.lines], ['Zürich', undefined, []])
      }
    })

    it('renew over a socket without compression, which is closed if they do not read the response', async (t) => {
      const { socket, ticket, closed } = await (await openHost(t, kind)).connect()
      const renewal = messageOf({ ticket, headers: HEADERS }, '{"id":"1"}')
      socket.send(renewal)
      const [response] = await once(socket, 'message')
      assert.deepEqual([splitMessage(String(response)).head.status, socket.extensions], [200, ''])
      socket.send(renewal)
      await closed()
    })

    it('are not disturbed by rubbish on another socket', async (t) => {
      const { start, connect } = await openHost(t, kind)
      const first = await start(1)
      for (const rubbish of ['hello', Buffer.alloc(9), 'x'.repeat(100_000)]) {
        const { socket, closed } = await connect()
        socket.send(rubbish)
        await closed()
      }
      await start(2)
      await first.sees(2)
    })

    it('get the reason for a refused upgrade, and other upgrades are served as before', async (t) => {
      const { url } = (await openHost(t, kind)).host
      const upgrade = { Connection: 'Upgrade', Upgrade: 'websocket', 'Sec-WebSocket-Version': '13' }
      const refused = await get(`${url}${MEMBERS}/a@h/live?id=1`, upgrade)
      assert.deepEqual([refused.status, JSON.parse(refused.body).code], [401, 'unauthenticated'])
      for (const Upgrade of ['h2c', 'websocket']) {
        assert.equal((await get(url + MEMBERS, { ...HEADERS, ...upgrade, Upgrade })).status, 200)
      }
    })
  })
}

it('a Durable Object hibernates with open sockets, and then still pushes to them', async (t) => {
  const { start, host } = await openHost(t, 'workerd')
  const first = await start(1)
  // Each attempt wakes the object, which workerd evicts after 10 idle seconds.
  await until(
    'an eviction',
    async () => {
      await first.renew()
      return (await host.usage()).objectStarts > 1
    },
    { intervalMs: 13_000 },
  )
  await start(2)
  await first.sees(2)
  assert.deepEqual(first.log.lines, [])
})

it('a reload of serve closes the socket of a revoked token', async (t) => {
  const { host, directory, connect } = await openHost(t, 'serve')
  const { closed } = await connect()
  await writeFile(joinPath(directory, 'rollcall.yaml'), configOf('sqlite', authFor('another')))
  process.kill(host.pid, 'SIGHUP')
  await closed()
  assert.equal((await get(host.url + MEMBERS, HEADERS)).status, 401)
})

it('serve stops at SIGTERM although a socket is open', async (t) => {
  const { host, connect } = await openHost(t, 'serve')
  const { socket } = await connect()
  socket.pause()
  process.kill(host.pid, 'SIGTERM')
  assert.deepEqual(await soon('the exit', once(host.process, 'exit')), [0, null])
})
