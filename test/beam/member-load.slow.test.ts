import assert from 'node:assert/strict'
import { test } from 'node:test'
import { atom, isAtom } from '../../beam/etf/term.ts'
import { startMember } from '../../beam/member.ts'
import { settledHeap } from '../support/settled-heap.ts'
import { soon } from '../support/until.ts'
import { cluster, cookie, link, two } from './members.ts'

test('50 MB can be sent both ways, and several large messages wait for each other', async (t) => {
  const [a, b] = await two(t)
  const large = new Uint8Array(50 * 1024 * 1024).fill(7)
  b.expose({ echo: { size: (bytes) => (bytes as Uint8Array).length, back: () => large } })
  const asked = Promise.all(Array.from({ length: 6 }, () => a.rpc(b.name, 'echo', 'size', [large])))
  const sizes = await soon('six answers', asked)
  assert.deepEqual(sizes, Array(6).fill(large.length))
  const back = await a.rpc(b.name, 'echo', 'back', [])
  assert.ok(back instanceof Uint8Array && back.length === large.length && back.at(-1) === 7)
})

test('connections to 300 members leave no sockets and no memory behind', async (t) => {
  const start = cluster(t)
  // Only a limit for tests that hang: a busy machine needs long for so many connections.
  const stepTimeoutMs = 120_000
  const hub = await start('hub@127.0.0.1', { stepTimeoutMs })
  hub.expose({ hub: { name: () => atom(hub.name) } })
  const sockets = () => process.getActiveResourcesInfo().filter((kind) => kind.startsWith('TCP')).length
  async function round(): Promise<void> {
    const names = Array.from({ length: 300 }, (_, index) => `n${index}@127.1.${index >> 8}.${index & 255}`)
    const nodes = await Promise.all(names.map((name) => startMember({ name, cookie, port: hub.port, stepTimeoutMs })))
    try {
      // With more than 256 pending handshakes, the oldest one would be closed.
      for (let first = 0; first < nodes.length; first += 200) {
        await Promise.all(nodes.slice(first, first + 200).map((node) => node.connect(hub.name)))
      }
      assert.equal(hub.nodes().length, 300)
      const responses = await Promise.all(
        nodes.map((node) => node.rpc(hub.name, 'hub', 'name', [], { timeoutMs: stepTimeoutMs })),
      )
      assert.ok(responses.every((response) => isAtom(response, hub.name)))
      const pings = await Promise.all(hub.nodes().map((name) => hub.ping(name)))
      assert.ok(pings.every(Boolean))
    } finally {
      await Promise.all(nodes.map((node) => node.stop()))
    }
    await Promise.all(names.map((name) => link(hub, name, false)))
  }
  await round()
  // Count the sockets after the heap has settled: a destroyed socket is listed until the end of its turn.
  const [heapBefore, socketsBefore] = [await settledHeap(), sockets()]
  await round()
  await round()
  const grown = (await settledHeap()) - heapBefore
  assert.equal(sockets(), socketsBefore)
  // If each connection leaked, this would be about 12 MB.
  assert.ok(grown < 4 * 1024 * 1024, `${grown} bytes more than after the first round`)
})
