import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { messageOf, splitMessage } from '../../../core/protocol/live.ts'
import { LONG_ENTRIES, ROUND_MS } from '../../../functions/cache/shared-lists.ts'
import { createSockets } from '../../../functions/live/sockets.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { MEMBERS, setUp } from '../registry/registry-app.ts'

const headers = { Prefer: 'return=representation' }
const SIZE = 3 * LONG_ENTRIES
const namesOf = (prefix, length) => Array.from({ length }, (_, index) => `${prefix}${index}@h`)
const documentOf = (body) => JSON.parse(typeof body === 'string' ? body : new TextDecoder().decode(body))

/** A function with a long list. Its sockets keep each body as they get it, so that a copy shows. */
async function openFunction({ hasSockets = true } = {}) {
  const clock = createManualClock()
  const sockets = createSockets((request, bindings) => app.fetch(request, bindings), clock)
  const { app, put } = setUp({ now: clock.now, ...(hasSockets && { sockets }) })
  const addAll = (nodes) => Promise.all(nodes.map((node) => put(node, { id: '1' })))
  const revision = async () => (await (await app.request(MEMBERS)).json()).revision
  await addAll(namesOf('old', SIZE))

  async function register(node, since = '') {
    const response = await app.request(`${MEMBERS}/${node}?since=${since}`, {
      method: 'PUT',
      headers,
      body: '{"id":"1"}',
    })
    return await response.json()
  }

  async function connect(node, since = '') {
    const messages = []
    const socket = {
      send: (message) => messages.push(splitMessage(message)),
      sendShared: (line, body) => messages.push({ ...splitMessage(line), body }),
      close: () => assert.fail('closed'),
    }
    const acceptSocket = (use) => new Response(use(socket))
    await app.request(`${MEMBERS}/${node}/live?id=1&since=${since}`, { headers }, { acceptSocket })

    async function renew(fields, query = '') {
      const { ticket } = messages.findLast(({ head }) => head.ticket).head
      await sockets.receive(socket, messageOf({ ticket, headers, query }, JSON.stringify({ id: '1', ...fields })))
      return messages.findLast(({ head }) => head.status).body
    }

    return { renew, last: () => messages.at(-1).body }
  }

  /** Lets the next round begin, and returns the results of the callers. */
  async function afterRound(calls) {
    await clock.advance(ROUND_MS)
    return await Promise.all(calls)
  }

  return { clock, addAll, revision, register, connect, afterRound }
}

describe('a long list', () => {
  it('has one revision for the services that start just after another, and lists each of them', async () => {
    const { register, afterRound, clock } = await openFunction()
    await register('first@h')
    const calls = []
    for (const node of namesOf('new', 5)) {
      calls.push(register(node))
      await clock.advance(1)
    }
    const lengths = (await afterRound(calls)).map(({ members }) => members.length)
    assert.deepEqual(lengths, Array(5).fill(SIZE + 6))
  })

  it('is the same bytes for sockets that open just after a change', async () => {
    const { connect, addAll, afterRound, clock } = await openFunction()
    await connect('old0@h')
    const opening = []
    for (const node of namesOf('new', 3)) {
      await addAll([node])
      opening.push(connect(node))
      await clock.advance(1)
    }
    const bodies = new Set((await afterRound(opening)).map((socket) => socket.last()))
    assert.deepEqual(
      [...bodies].map((body) => documentOf(body).members.length),
      [SIZE + 3],
    )
  })

  it('is the same bytes in each push', async () => {
    const { connect, addAll, clock, revision } = await openFunction()
    const since = await revision()
    const sockets = [await connect('old0@h', since), await connect('old1@h', since)]
    await addAll(namesOf('new', LONG_ENTRIES))
    await clock.advance(10)
    const [first, second] = sockets.map((socket) => socket.last())
    assert.ok(first instanceof Uint8Array && first === second)
    assert.deepEqual([documentOf(first).since, documentOf(first).members.length], [since, LONG_ENTRIES])
  })

  it('is shared by renewals only if their grants and their revisions are the same', async () => {
    const { connect, addAll, revision, clock } = await openFunction()
    const sockets = await Promise.all(namesOf('old', 4).map((node) => connect(node)))
    const earlier = await revision()
    await sockets[0].renew({}, `since=${earlier}`)
    await addAll(['one@h'])
    const later = await revision()
    await sockets[0].renew({}, `since=${later}`)
    await addAll(namesOf('new', LONG_ENTRIES))
    await clock.advance(2 * ROUND_MS)
    const bodies = [
      await sockets[0].renew({}, `since=${later}`),
      await sockets[1].renew({}, `since=${later}`),
      await sockets[2].renew({ ttlMs: 20_000 }, `since=${later}`),
      await sockets[3].renew({}, `since=${earlier}`),
    ]
    assert.equal(bodies[0], bodies[1])
    assert.deepEqual(
      bodies
        .slice(1)
        .map(documentOf)
        .map(({ ttlMs, since, members }) => [ttlMs, since, members.length]),
      [
        [30_000, later, LONG_ENTRIES],
        [20_000, later, LONG_ENTRIES],
        [30_000, earlier, LONG_ENTRIES + 1],
      ],
    )
  })

  it('is sent whole if most of it has changed', async () => {
    const { register, addAll, afterRound } = await openFunction()
    const { revision } = await register('old0@h')
    await addAll(namesOf('new', SIZE + 1))
    const [{ since, members }] = await afterRound([register('old0@h', revision)])
    assert.deepEqual([since, members.length], [undefined, 2 * SIZE + 1])
  })

  it('has new ages in each round', async () => {
    const { register, clock } = await openFunction()
    const first = await register('old0@h')
    await clock.advance(ROUND_MS)
    assert.equal((await register('old0@h')).ageMs, first.ageMs + ROUND_MS)
  })
})

// The clock stands still, so a caller that waited would never get a response.
describe('nobody waits for a round', () => {
  it('if few members have changed', async () => {
    const { register } = await openFunction()
    const { revision } = await register('first@h')
    assert.equal((await register('second@h', revision)).members.length, 1)
  })

  it('if the list is that of the last round', async () => {
    const { register } = await openFunction()
    assert.deepEqual(await register('old0@h'), await register('old1@h'))
  })

  it('on a host without sockets', async () => {
    const { register } = await openFunction({ hasSockets: false })
    await register('first@h')
    assert.equal((await register('second@h')).members.length, SIZE + 2)
  })
})
