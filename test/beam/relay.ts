import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { encodeName, encodeReply, encodeStatus, flagsOf } from '../../beam/handshake-message.ts'
import { createFrameReader, type FrameReader } from '../../beam/socket.ts'
import { challengeOf, type FakeServer, frame, startFake } from '../support/fake-node.ts'

/** A host without the cookie that nodes dial. It hands them the challenge of the node at `target`, and passes their response on. */
export interface Relay extends FakeServer {
  /** Resolves when the relay has tried: whether the target let it in. */
  readonly entered: Promise<boolean>
}

/** The name under which a relay enters. */
export const GUEST = 'guest@127.0.0.9'

/** Starts a relay that nodes dial as `name`. */
export async function startRelay(
  name: string,
  target: { readonly port: number; readonly host?: string },
): Promise<Relay> {
  const { promise: entered, resolve } = Promise.withResolvers<boolean>()
  const fake = await startFake(async (dialled: Socket) => {
    const read = (reader: FrameReader) => reader.next(2, 4_096).catch(() => undefined)
    const victim = createFrameReader(dialled)
    const introduced = read(victim)
    const entry = connect({ host: '127.0.0.1', ...target })
    entry.on('error', () => {})
    dialled.once('close', () => entry.destroy())
    await once(entry, 'connect')
    const gate = createFrameReader(entry)
    await introduced
    entry.write(frame(2, encodeName({ flags: flagsOf({ hidden: true }), creation: 77, name: GUEST })))
    await read(gate)
    const challenge = (await read(gate))?.readUInt32BE(9) ?? 0
    dialled.write(frame(2, encodeStatus('ok')))
    dialled.write(frame(2, challengeOf(name, challenge)))
    const reply = await read(victim)
    // The relay cannot check the proof of the target, so its own challenge may be any number.
    if (reply !== undefined) entry.write(frame(2, encodeReply(7, reply.subarray(5))))
    resolve(reply !== undefined && (await read(gate)) !== undefined)
  })
  return { ...fake, entered }
}
