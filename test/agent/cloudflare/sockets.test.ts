import assert from 'node:assert/strict'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { createSocketOpener, type NetworkBinding } from '../../../agent/cloudflare/sockets.ts'
import { isKnownStopped } from '../../../agent/controller/connections/connector.ts'
import { portUnreachable } from '../../../beam/dial.ts'
import { createFakeNetwork } from '../../support/fake-network.ts'
import { soon } from '../../support/until.ts'

const TIMEOUT_MS = 7_000

function openerOf(network: NetworkBinding) {
  const openSocket = createSocketOpener(network)
  const failure = (cause: unknown) => portUnreachable('app@host', 9100, cause)
  return (host = 'host', signal?: AbortSignal) =>
    openSocket({ host, port: 9100 }, { signal, timeoutMs: TIMEOUT_MS, failure })
}

async function connected() {
  const network = createFakeNetwork()
  const opening = openerOf(network)()
  const [connection] = network.connections
  connection.opened.resolve()
  return { ...connection, stream: await opening }
}

describe('opening sockets through a binding', () => {
  it('opens six at once, and the next when one of them is open or has failed', async () => {
    const network = createFakeNetwork()
    const open = openerOf(network)
    const all = Promise.allSettled(Array.from({ length: 9 }, (_, index) => open(`host${index}`)))
    const { connections } = network
    await settle()
    assert.equal(connections.length, 6)
    connections[0].opened.resolve()
    connections[1].opened.reject(new Error('dns_error'))
    await settle()
    assert.deepEqual(
      connections.slice(6).map(({ address }) => address),
      ['host6:9100', 'host7:9100'],
    )
    for (const { opened } of connections) opened.resolve()
    await settle()
    connections[8].opened.resolve()
    assert.equal((await all).filter(({ status }) => status === 'fulfilled').length, 8)
  })

  it('does not count the wait behind six offline hosts against a healthy node', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const network = createFakeNetwork()
    const open = openerOf(network)
    const off = Array.from({ length: 6 }, () => assert.rejects(open('off'), /7000 ms/))
    const healthy = open('healthy')
    t.mock.timers.tick(TIMEOUT_MS)
    await Promise.all(off)
    await settle()
    assert.equal(network.connections.length, 6, 'Cloudflare is still opening the six')
    t.mock.timers.tick(TIMEOUT_MS)
    network.connections[0].opened.reject(new Error('connection_timeout'))
    await settle()
    network.connections[6].opened.resolve()
    assert.equal((await healthy).destroyed, false)
  })

  it('opens the next as soon as a socket that was given up has closed', async () => {
    const network = createFakeNetwork()
    const open = openerOf({ connect: async (address) => ({ ...(await network.connect(address)), async close() {} }) })
    const ending = new AbortController()
    const off = Array.from({ length: 6 }, () => assert.rejects(open('off', ending.signal)))
    const healthy = open('healthy')
    ending.abort()
    await Promise.all(off)
    await settle()
    network.connections[6].opened.resolve()
    await healthy
  })

  it('never opens a connection that was given up in the queue, and closes those that open too late', async () => {
    const network = createFakeNetwork()
    const open = openerOf(network)
    const [ending, reason] = [new AbortController(), new Error('the round is over')]
    const all = Array.from({ length: 7 }, () => assert.rejects(open('host', ending.signal), reason))
    ending.abort(reason)
    await soon(
      'the aborted connections to reject',
      Promise.all([...all, assert.rejects(open('host', ending.signal), reason)]),
    )
    for (const { opened } of network.connections) opened.resolve()
    await settle()
    assert.deepEqual(
      network.connections.map(({ state }) => state.isClosed),
      Array(6).fill(true),
    )
  })

  it('reports what the binding throws, and takes only a refusal as proof that the node does not run', async () => {
    for (const code of ['connection_refused', 'destination_unavailable']) {
      const open = openerOf({
        connect() {
          throw new Error(code)
        },
      })
      await assert.rejects(open(), (error: Error) => {
        assert.match(error.message, new RegExp(`${code} \\(from the binding NETWORK\\)`))
        assert.equal(isKnownStopped(error), code === 'connection_refused')
        return true
      })
    }
  })
})

describe('the stream of a socket from a binding', () => {
  it('gives the bytes of the peer until it closes, and then closes too', async () => {
    const { stream, peer, state } = await connected()
    for (const part of ['one ', 'two']) peer.enqueue(new TextEncoder().encode(part))
    peer.close()
    assert.equal(await text(stream), 'one two')
    await settle()
    assert.ok(state.isClosed)
  })

  it('fails with the error of its socket', async () => {
    const { stream, peer } = await connected()
    peer.error(new Error('Network connection lost.'))
    await soon('the error', assert.rejects(text(stream), /Network connection lost/))
  })

  it('sends what was written just before it is destroyed', async () => {
    const { stream, writes } = await connected()
    stream.write('one')
    stream.write('two')
    stream.destroy()
    await settle()
    writes[0].read()
    await settle()
    assert.deepEqual(
      writes.map((write) => write.text),
      ['one', 'two'],
    )
  })

  it('holds data back while the peer does not read', async () => {
    const { stream, writes } = await connected()
    assert.equal(stream.write(Buffer.alloc(2 * 1024 * 1024)), false)
    await settle()
    assert.equal(stream.writableLength, 2 * 1024 * 1024)
    writes[0].read()
    await soon('drain', once(stream, 'drain'))
    stream.write('more')
    assert.equal(stream.writableLength, 0)
  })

  it('tells the peer when it ends', async () => {
    const { stream, state } = await connected()
    await soon('finish', once(stream.end(), 'finish'))
    assert.deepEqual(state, { isEnded: true, isClosed: false })
  })
})
