import { setTimeout } from 'node:timers/promises'
import { programOf } from './node.ts'
import { type Resources, readResources } from './resources.ts'
import type { HostedMesh } from './hosted-mesh.ts'

/** The running processes and their resources. */
export interface Census {
  /** The processes that ended although no test ended them. */
  died(): Promise<string[]>
  /**
   * Resolves when no process has more open sockets or other handles than at the start. Otherwise rejects with the names of those that have.
   */
  settled(): Promise<void>
  /** The processes that use more memory than at the start. */
  grown(): Promise<string[]>
  /** The current resources of each process. */
  read(): Promise<ReadonlyMap<string, Resources>>
  readonly beginning: ReadonlyMap<string, Resources>
}

// Requests to DNS and to the function briefly use a socket, once per interval of 1 s. The minimum of several checks is the constant part.
const LOOKS = 10
const LOOK_MS = 250
// V8 keeps some memory after it was used. An agent with 120 MB had 140 MB at most.
const MEMORY_SLACK_BYTES = 32 * 1024 * 1024
// When requests overlap, an agent's pool opens a further connection to the function, which closes it only after 135 s
// without use. If the other end of an idle connection dies, that too is noticed only at the next use.
const SETTLING_MS = 165_000

/**
 * The processes of a mesh by kind and host, such as `sidecar app@10.77.0.1`. named is not included, because it is not part of this project.
 */
function processesOf({ nodes, function: served }: HostedMesh): Map<string, number> {
  const all = nodes.flatMap(({ name, kind, pids }) =>
    [...pids].map(([part, pid]) => [`${programOf({ kind }, part)} ${name}`, pid] as const),
  )
  return new Map([...all, ...(served.pid === undefined ? [] : [['function', served.pid] as const])])
}

/** Counts for the first time. The mesh must be idle. */
export async function takeCensus(mesh: HostedMesh): Promise<Census> {
  async function read(): Promise<Map<string, Resources>> {
    const all = [...processesOf(mesh)].map(async ([label, pid]) => [label, await readResources(pid)] as const)
    const known = await Promise.all(all)
    return new Map(known.flatMap(([label, resources]) => (resources === undefined ? [] : [[label, resources]])))
  }

  const beginning = await read()
  for (let look = 1; look < LOOKS; look++) {
    await setTimeout(LOOK_MS)
    for (const [label, now] of await read()) beginning.set(label, least(now, beginning.get(label)))
  }

  return {
    beginning,
    read,
    async died() {
      const before = processesOf(mesh)
      const alive = await read()
      // Ignores processes that were killed or started in the meantime.
      return [...processesOf(mesh)].flatMap(([label, pid]) =>
        before.get(label) === pid && !alive.has(label) ? label : [],
      )
    },
    async grown() {
      return [...(await read())].flatMap(([label, { memoryBytes }]) => {
        const then = beginning.get(label)?.memoryBytes ?? 0
        return memoryBytes > then + MEMORY_SLACK_BYTES ? `${label}: ${memoryBytes} bytes, at first ${then}` : []
      })
    },
    async settled() {
      const deadline = performance.now() + SETTLING_MS
      const open = new Map<string, Resources>()
      for (;;) {
        for (const [label, now] of await read()) open.set(label, least(now, open.get(label)))
        const unsettled = [...open].flatMap(([label, now]) => {
          const then = beginning.get(label)
          const isSame = then === undefined || now.sockets <= then.sockets
          // The files that the BEAM opens are not checked.
          if (isSame && (label.startsWith('erl ') || now.handles <= (then?.handles ?? Infinity))) return []
          return `${label}: ${now.sockets} sockets of ${now.handles} handles, at first ${then?.sockets} of ${then?.handles}`
        })
        if (unsettled.length === 0) return
        if (performance.now() > deadline)
          throw new Error(`expected what is open to be as it was, got\n${unsettled.join('\n')}`)
        await setTimeout(LOOK_MS)
      }
    },
  }
}

/** The lower values of two checks of one process. */
function least(one: Resources, other: Resources = one): Resources {
  return {
    memoryBytes: one.memoryBytes,
    peakBytes: Math.max(one.peakBytes, other.peakBytes),
    handles: Math.min(one.handles, other.handles),
    sockets: Math.min(one.sockets, other.sockets),
  }
}
