import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { duplexPair } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { handleBootCalls } from '../../../../beam/boot-listener.ts'
import { digest, encodeName, encodeReply, flagsOf, isVisible } from '../../../../beam/handshake-message.ts'
import { describeError } from '../../../../core/common/error.ts'
import { frame } from '../../../support/fake-node.ts'
import { joinParts, partsOf, replaceMarker, type Target } from '../target.ts'

const cookie = 'secret'
const caller = { flags: flagsOf({ hidden: false }), creation: 9, name: 'app@127.0.0.2' }
// This marker in an input is replaced with the proof that the caller knows the cookie.
const PROOF = Buffer.from('proof of cookie!')
// Turns of the event loop: enough to read and answer what was sent.
const TURNS = 4
const [STATUS, CHALLENGE] = [0x73, 0x4e]

/**
 * The boot listener. The parts of an input are the caller's messages, and with an odd first byte the last one has no frame header. Only a visible
 * node with the proof may be held. The listener must never send the last message of the handshake, and must close every socket.
 */
export function bootTarget(): Target {
  const [name, reply] = [encodeName(caller), encodeReply(1, PROOF)]
  let holds = 0
  return {
    seeds: [
      joinParts([Buffer.of(0), name, reply]),
      joinParts([Buffer.of(0), encodeName({ ...caller, flags: flagsOf({ hidden: true }) }), reply]),
      joinParts([Buffer.of(1), name, reply, Buffer.from('more')]),
    ],
    words: [PROOF, caller.name, '@', 'N', 'r'],
    inputs: 10_000,

    async run(input) {
      const [options = Buffer.alloc(0), ...said] = partsOf(input)
      const { held, heard, codes } = await call(said, ((options[0] ?? 0) & 1) === 1)
      holds += held.length
      for (const code of codes) assert.match(code, /^(digest_wrong|handshake_(refused|closed|garbled))$/)
      for (const { name, flags } of held) {
        assert.ok(
          said.some((part) => part.includes(PROOF)),
          'held a caller that has proven nothing',
        )
        assert.ok(isVisible(flags))
        assert.match(name, /^[!-?A-~]+@[!-?A-~]+$/)
      }
      for (const message of heard) assert.ok(message[2] === STATUS || message[2] === CHALLENGE)
    },

    checkReach() {
      assert.ok(holds > 0, 'nobody was held: the proof is not made as it should be')
    },
  }
}

/** Sends the messages to a new listener, and resolves when it has closed the socket. */
async function call(said: readonly Buffer[], isLastRaw: boolean) {
  const [near, far] = duplexPair()
  const result = { held: [] as (typeof caller)[], heard: [] as Buffer[], codes: [] as string[] }
  const closed = new Promise((resolve) => near.once('close', resolve))
  far.on('error', () => {}).on('data', (message: Buffer) => result.heard.push(message))
  const take = handleBootCalls({
    name: 'boot@127.0.0.1',
    cookies: () => [cookie],
    challenges: new Set(),
    signal: new AbortController().signal,
    onFailure: (error) => result.codes.push(describeError(error).code),
    async hold({ address: _address, ...peer }, gone) {
      result.held.push(peer)
      await new Promise((resolve) => gone.addEventListener('abort', resolve))
    },
  })
  take(Object.assign(near, { setNoDelay: () => near }) as unknown as Socket)
  for (const [index, part] of said.entries()) {
    // The proof depends on the challenge, so wait for one if it comes.
    for (let left = TURNS; left > 0 && part.includes(PROOF); left--) await turn()
    const challenge = result.heard.find((message) => message[2] === CHALLENGE)?.readUInt32BE(11)
    const proven = challenge === undefined ? part : replaceMarker(part, PROOF, digest(cookie, challenge))
    far.write(isLastRaw && index === said.length - 1 ? proven : frame(2, proven.subarray(0, 65_535)))
  }
  far.end()
  await closed
  await turn()
  far.destroy()
  return result
}
