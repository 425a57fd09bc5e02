// What the tests of several commands need. Everything here is removed or closed after the test.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { decode, encode } from 'dns-packet'
import { serveEpmd } from '../../beam/epmd/server.ts'
import { startMember } from '../../beam/member.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { createFakeLog } from '../support/fakes.ts'
import { soon } from '../support/until.ts'

/** A distribution whose commands always succeed, and that has no connections. */
export const IDLE = { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } }

/**
 * Writes these files into a new directory, and returns its path. A plain object is written as JSON. For a directory that a whole file shares, pass
 * `{ after }` of node:test in place of a test.
 */
export async function directoryWith(t: Pick<TestContext, 'after'>, files: Record<string, string | object> = {}) {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const { path } = directory
  for (const [name, content] of Object.entries(files)) {
    const isRaw = typeof content === 'string' || content instanceof Uint8Array
    await mkdir(dirname(join(path, name)), { recursive: true })
    await writeFile(join(path, name), isRaw ? content : JSON.stringify(content))
  }
  return path
}

/** Serves an epmd in this process. `startNode` starts a JavaScript node that registers there. */
export async function serveOwnEpmd(t: TestContext) {
  const server = await serveEpmd({ port: 0, addresses: ['127.0.0.1'], log: createFakeLog() })
  t.after(() => soon('the end of the epmd', server.close()))
  const epmd = { port: server.port }
  async function startNode(name: string, cookie: string) {
    const member = await startMember({ name, cookie, listen: '127.0.0.1', epmd })
    t.after(() => member.stop())
    return member
  }
  return { epmd, startNode }
}

/**
 * Serves DNS with one response code for every query, such as 3 for NXDOMAIN, and with these A records. Returns the
 * value for the option `server`.
 */
export async function serveDnsCode(t: TestContext, code: number, addresses: string[] = []): Promise<string> {
  const socket = createSocket('udp4', (packet, { port, address }) => {
    const { id = 0, questions = [] } = decode(packet)
    const [{ type, name } = {}] = questions
    const answers = type === 'A' ? addresses.map((data) => ({ type, name, data })) : []
    socket.send(encode({ type: 'response', id, flags: 0x0400 | code, questions, answers }), port, address)
  })
  t.after(() => socket.close())
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  return `udp://127.0.0.1:${socket.address().port}`
}
