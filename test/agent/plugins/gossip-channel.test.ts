import assert from 'node:assert/strict'
import { Socket } from 'node:dgram'
import { test } from 'node:test'
import { openChannel } from '../../../agent/plugins/gossip/channel.ts'

const ADDRESS = '127.0.0.1'

test('gossip rejoins its group as soon as one of its datagrams does not come back', async (t) => {
  const joins = t.mock.method(Socket.prototype, 'addMembership', () => undefined).mock
  t.mock.method(Socket.prototype, 'send', (_datagram, _port, _to, sent) => sent(null))
  const options = { port: 0, interface: ADDRESS, bind: ADDRESS, ttl: 0, broadcast: false }
  const channel = openChannel({ options, receive: () => undefined })
  t.after(channel.close)
  await channel.refresh()

  await channel.send(new Uint8Array(1))
  channel.noteEcho(ADDRESS)
  await channel.refresh()
  assert.equal(joins.callCount(), 1)

  await channel.send(new Uint8Array(1))
  await channel.refresh()
  assert.equal(joins.callCount(), 2)
})
