import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../support/free-ports.ts'
import { cpuMs, lineOf, startNode } from './child.ts'
import { COOKIE } from './mesh-nodes.ts'

/** The built command as a controller. Its source hears each new list at once. */
export interface MeshAgent {
  list(nodes: readonly string[]): void
  /** How many dials have failed since its start. */
  failures(): Promise<number>
  /** Its CPU time in ms, its memory in MB, and the bytes that it has sent and received. */
  costs(): Promise<{ cpuMs: number; memoryMb: number; bytes: number }>
  end(): Promise<void>
}

const SOURCE = `
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
export default {
  async *watch({ port }, { source, now }) {
    for await (const line of createInterface(connect(port, '127.0.0.1'))) {
      const members = JSON.parse(line).map((node) => ({ node, status: 'up' }))
      yield { source, at: now(), outcome: 'complete', members }
    }
  },
}`

/** Starts the built command. It has the epmd of the nodes, and no node yet. */
export async function startMeshAgent(
  epmdPort: number,
  { root, directory }: { root: string; directory: string },
): Promise<MeshAgent> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' ? address?.port : undefined
  const listen = `127.0.0.1:${await freePort()}`
  const config = {
    distribution: { beam: { mode: 'controller', cookie: COOKIE, epmd: { port: epmdPort } } },
    topologies: { web: { sources: [{ './nodes.mjs': { port } }] } },
    agent: { listen },
  }
  await writeFile(join(directory, 'nodes.mjs'), SOURCE)
  await writeFile(join(directory, 'mesh.json'), JSON.stringify(config))
  const child = startNode(['dist/agent/cli.js', 'agent', '--config', join(directory, 'mesh.json')], { root })
  const [socket] = (await Promise.race([once(server, 'connection'), lineOf(child, /^$/)])) as [Socket]
  socket.on('error', () => undefined)
  return {
    list: (nodes) => void socket.write(`${JSON.stringify(nodes)}\n`),
    async failures() {
      const metrics = await (await fetch(`http://${listen}/metrics`)).text()
      const counts = [...metrics.matchAll(/^rollcall_dial_failures_total\{.*\} (\d+)$/gm)]
      return counts.reduce((sum, [, count]) => sum + Number(count), 0)
    },
    async costs() {
      const status = await readFile(`/proc/${child.pid}/status`, 'utf8')
      const memoryMb = Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) / 1_024
      return { cpuMs: await cpuMs(child.pid), memoryMb, bytes: await trafficOf(child.pid) }
    },
    async end() {
      await child.end()
      socket.destroy()
      await promisify(server.close.bind(server))()
    },
  }
}

/** What a process has sent and received over its open TCP connections, in bytes. */
async function trafficOf(pid: number): Promise<number> {
  const { stdout } = await promisify(execFile)('ss', ['-tinpHO'], { maxBuffer: 1e8 })
  const own = stdout.split('\n').filter((line) => line.includes(`pid=${pid},`))
  return own.reduce((sum, line) => {
    const counts = line.matchAll(/bytes_(?:sent|received):(\d+)/g)
    return sum + [...counts].reduce((all, [, count]) => all + Number(count), 0)
  }, 0)
}
