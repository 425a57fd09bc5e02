import { readdir, readFile, readlink } from 'node:fs/promises'

/** The resources of a process, from proc(5). */
export interface Resources {
  readonly memoryBytes: number
  /** The highest memory use so far. */
  readonly peakBytes: number
  /** Open file descriptors, and how many of them are TCP or UDP sockets. A BEAM opens other files when it first needs them. */
  readonly handles: number
  readonly sockets: number
}

const INODE_COLUMN = 9

/** Undefined if the process has ended, even if its parent has not read the exit code yet. */
export async function readResources(pid: number): Promise<Resources | undefined> {
  try {
    const status = await readFile(`/proc/${pid}/status`, 'utf8')
    const directory = `/proc/${pid}/fd`
    const names = await readdir(directory)
    // A file that was closed in the meantime does not count.
    const targets = await Promise.all(names.map((name) => readlink(`${directory}/${name}`).catch(() => undefined)))
    const network = await networkSockets(pid)
    const open = targets.filter((target) => target !== undefined)
    const memoryBytes = kilobytes(status, 'VmRSS')
    if (memoryBytes === undefined) return undefined
    return {
      memoryBytes,
      peakBytes: kilobytes(status, 'VmHWM') ?? memoryBytes,
      handles: open.length,
      sockets: open.filter((target) => network.has(target)).length,
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ESRCH') return undefined
    throw error
  }
}

/** The network sockets in the process's namespace, named as in the links of proc(5). */
async function networkSockets(pid: number): Promise<Set<string>> {
  const tables = ['tcp', 'tcp6', 'udp', 'udp6'].map((table) => readFile(`/proc/${pid}/net/${table}`, 'utf8'))
  const lines = (await Promise.all(tables)).flatMap((text) => text.trim().split('\n').slice(1))
  return new Set(lines.map((line) => `socket:[${line.trim().split(/\s+/)[INODE_COLUMN]}]`))
}

/** A zombie process has none of these lines. */
function kilobytes(status: string, key: string): number | undefined {
  const [, count] = new RegExp(`^${key}:\\s*(\\d+) kB$`, 'm').exec(status) ?? []
  return count === undefined ? undefined : Number(count) * 1_024
}
