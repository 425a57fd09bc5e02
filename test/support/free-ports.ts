import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

// Systems give outgoing connections ports from 32768 (Linux) or 49152 on. Such a connection could take the port of a killed node before
// the node is back, so these are lower. The first one is random, because two tests may start at the same time.
const FIRST_PORT = randomInt(20_000, 32_000)
const LAST_PORT = 32_767

/** Finds `count` ports on loopback at which no program listens now. Throws if there are not enough. */
export async function freePorts(count: number): Promise<number[]> {
  const free: number[] = []
  for (let port = FIRST_PORT; port <= LAST_PORT && free.length < count; port++) {
    if (await isFree(port)) free.push(port)
  }
  if (free.length < count)
    throw new Error(`expected ${count} free ports from ${FIRST_PORT} to ${LAST_PORT}, got ${free.length}`)
  return free
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  try {
    server.listen(port, '127.0.0.1')
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
