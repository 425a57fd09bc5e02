// Hands out ports that no other test gets, also while the program that uses one is down. Test files run at the same time, each in a process
// of its own. So a process reserves a port by listening on a second one, its lock, until it exits.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

// Systems give outgoing connections ports from 32768 (Linux) or 49152 on. Such a connection could take the port of a killed node before
// the node is back, so these are lower.
const FIRST_PORT = 22_000
const FIRST_LOCK = 12_000
const PORTS = 10_000

// A random start makes it unlikely to get a port that a test has only just used.
let next = randomInt(PORTS)

/** Reserves a port at which no program listens now. */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < PORTS; attempt++) {
    const offset = next++ % PORTS
    const lock = await listen(FIRST_LOCK + offset, '127.0.0.1')
    lock?.unref()
    const probe = lock && (await listen(FIRST_PORT + offset))
    if (probe === undefined) continue
    await once(probe.close(), 'close')
    return FIRST_PORT + offset
  }
  throw new Error(`All ports from ${FIRST_PORT} to ${FIRST_PORT + PORTS - 1} are in use.`)
}

/** Reserves several ports. */
export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort))
}

/** Undefined if the port is in use. */
async function listen(port: number, host?: string): Promise<Server | undefined> {
  const server = createServer().listen(port, host)
  try {
    await once(server, 'listening')
    return server
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined
    throw error
  }
}
