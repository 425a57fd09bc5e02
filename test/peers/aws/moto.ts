import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request as ask } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { freePort } from '../../support/free-ports.ts'
import { until } from '../../support/until.ts'

/** A server with the APIs of EC2, Cloud Map and DynamoDB. It stores everything in memory, and uses a free port on the loopback. */
export interface Moto {
  readonly url: string
  /** Deletes all data. */
  reset(): Promise<void>
  /** Kills the server by its pid, and waits for its end. */
  kill(): Promise<void>
}

/** Starts a server. Resolves when it answers. */
export async function startMoto(): Promise<Moto> {
  const port = await freePort()
  const turns = await startTurns(port)
  const { url } = turns
  // With a reloader, the server would be a child process of the known pid.
  const child = spawn('moto_server', ['-H', '127.0.0.1', '-p', String(port)], { stdio: ['ignore', 'ignore', 'pipe'] })
  const killWithUs = () => child.kill('SIGKILL')
  process.once('exit', killWithUs)
  child.once('exit', () => process.off('exit', killWithUs))
  let output = ''
  child.stderr.on('data', (chunk: Buffer) => (output = (output + chunk.toString()).slice(-4_000)))

  async function reset(): Promise<void> {
    const response = await fetch(`${url}/moto-api/reset`, { method: 'POST' })
    if (!response.ok) throw new Error(`expected moto to be reset, got ${response.status}`)
  }
  await until('moto to respond', async () => (await reset(), true), { hint: () => output })
  return {
    url,
    reset,
    async kill() {
      turns.close()
      if (child.exitCode !== null || child.signalCode !== null) return
      const ended = once(child, 'exit')
      child.kill('SIGKILL')
      await ended
    },
  }
}

/**
 * A proxy that forwards one request at a time. Moto answers in many threads without a lock. Two exclusive conditional writes to DynamoDB
 * can then both succeed, and a failed transaction resets its whole table to the start of the transaction, including the writes of others.
 * The real DynamoDB does neither.
 */
async function startTurns(port: number): Promise<{ url: string; close: () => void }> {
  let last: Promise<unknown> = Promise.resolve()
  const server = createServer((request, response) => {
    const { method, url, headers } = request
    const forward = async (body: Buffer): Promise<void> => {
      const asked = ask({ host: '127.0.0.1', port, method, path: url, headers })
      asked.end(body)
      const [answer] = (await once(asked, 'response')) as [IncomingMessage]
      response.writeHead(answer.statusCode ?? 502, answer.headers)
      await pipeline(answer, response)
    }
    last = Promise.all([buffer(request), last])
      .then(([body]) => forward(body))
      // The client has disconnected, or moto does not run (yet). The client sees a closed connection.
      .catch(() => response.destroy())
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  // If moto does not start, `close` is never called.
  server.unref()
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.closeAllConnections()
      server.close()
    },
  }
}
