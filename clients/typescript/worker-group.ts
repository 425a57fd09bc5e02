// Tells whether this process is a worker of node:cluster, which PM2's cluster mode also uses. core/registry/workers.ts
// has the rules for such workers. The client runs on any runtime, so Node's modules are looked up here, and not
// imported.
import { hash64 } from '../../core/common/hash.ts'
import type { HostPort } from '../../core/common/host-port.ts'

/** An id that the workers of one primary share if they have the same address. Undefined in any other process. */
export function workerGroupOf(address: HostPort | undefined): string | undefined {
  const { process } = globalThis
  const cluster = ifAvailable(() => process.getBuiltinModule('node:cluster') as { isWorker?: boolean })
  if (!cluster?.isWorker) return undefined
  const read = (path: string) => ifAvailable(() => process.getBuiltinModule('node:fs').readFileSync(path, 'utf8'))
  const hostname = ifAvailable(() => process.getBuiltinModule('node:os').hostname())
  // Containers and cloned machines can have the same host name and pids. On Linux, these two tell them apart.
  const bootId = read('/proc/sys/kernel/random/boot_id')
  const primaryStart = startTimeIn(read(`/proc/${process.ppid}/stat`))
  return `workers-${hash64(JSON.stringify([hostname, bootId, process.ppid, primaryStart, address]))}`
}

/** Field 22 of proc_pid_stat(5). The second field is the program's name in parentheses, and may have spaces. */
function startTimeIn(stat = ''): string | undefined {
  const fromSecondField = stat.slice(stat.lastIndexOf(')'))
  return fromSecondField.split(' ')[20]
}

/** Undefined if this runtime or system lacks it, or if its permissions deny it. That is the same for all workers. */
function ifAvailable<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
