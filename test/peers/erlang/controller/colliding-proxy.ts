import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { LocalNode } from '../../../../beam/channel.ts'
import { lookUpPort } from '../../../../beam/epmd/client.ts'
import { encodeName, flagsOf } from '../../../../beam/handshake-message.ts'
import { createFrameReader } from '../../../../beam/socket.ts'
import { basenameOf, hostOf } from '../../../../core/model/node-name.ts'
import { type FakeServer, frame, startFake } from '../../../support/fake-node.ts'
import type { Peer } from '../erlang.ts'

/**
 * Starts a TCP proxy to a node. During the first handshake that passes it, a rival handshake under the name of `self` waits at the node. The
 * rival begins before that handshake, or after the node has sent its challenge.
 */
export async function startCollidingProxy(
  { node }: Peer,
  { self, epmd, isRivalFirst }: { self: LocalNode; epmd: { port: number }; isRivalFirst: boolean },
): Promise<FakeServer> {
  const host = hostOf(node)
  const port = await lookUpPort(basenameOf(node), { host, ...epmd })
  const open = () => connect({ host, port }).on('error', () => {})

  async function startRival(): Promise<Socket> {
    const rival = open()
    rival.write(frame(2, encodeName({ ...self, flags: flagsOf(self) })))
    await once(rival, 'data')
    return rival
  }

  async function collide(client: Socket): Promise<void> {
    const [name] = await once(client, 'data')
    const earlier = isRivalFirst ? await startRival() : undefined
    const upstream = open()
    const reader = createFrameReader(upstream)
    upstream.write(name)
    const next = () => reader.next(2, 4_096).catch(() => undefined)
    const replies = [await next(), await next()].filter((body) => body !== undefined)
    const rival = earlier ?? (await startRival())
    await once(rival.end(), 'close')
    await next()
    client.end(Buffer.concat(replies.map((body) => frame(2, body))))
  }

  let connections = 0
  return await startFake((client) => (connections++ === 0 ? collide(client) : client.pipe(open()).pipe(client)))
}
