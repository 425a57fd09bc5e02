import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Serving, startServer } from './child.ts'
import { startWorkerd } from './workerd.ts'

/** A host on which functions run, with the baseline to compare it with. */
export interface AgentsHost {
  readonly name: string
  /** The registry's `store` on this host. */
  readonly store: string
  /** Starts the function with these topologies. */
  serve(topologies: object, place: Place): Promise<Serving>
  /** Starts the baseline of bare-waits.ts. */
  serveBare(place: Place): Promise<Serving>
}

interface Place {
  readonly root: string
  readonly directory: string
}

const log = { level: 'warn' }

/** Like `rollcall serve`. */
export const onNode: AgentsHost = {
  name: 'Node',
  store: 'memory',
  async serve(topologies, { root, directory }) {
    const config = join(directory, 'agents.json')
    await writeFile(config, JSON.stringify({ topologies, log }))
    return await startServer(['cli/main.ts', 'serve', '--port', '0', '--config', config], { root })
  },
  serveBare: ({ root }) => startServer(['test/lab/bench/bare-waits-server.ts'], { root }),
}

/** The Worker in one isolate, with Durable Objects that store the leases on disk. */
export const onWorkerd: AgentsHost = {
  name: 'workerd',
  store: 'durable-object',
  async serve(topologies, place) {
    const config = JSON.stringify({ topologies, auth: 'none', log })
    return await startWorker({ bindings: [`(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(config)})`] }, place)
  },
  serveBare: (place) => startWorker({ entry: join(place.root, 'test/lab/bench/bare-waits.ts') }, place),
}

async function startWorker(
  worker: { entry?: string; bindings?: readonly string[] },
  { root, directory }: Place,
): Promise<Serving> {
  // Each Worker has its own objects.
  const own = join(directory, worker.entry === undefined ? 'rollcall' : 'bare')
  await mkdir(own, { recursive: true })
  const workerd = await startWorkerd([{ ...worker, name: 'agents', hasObjects: true }], { root, directory: own })
  return { ...workerd, url: workerd.urls.get('agents') ?? '' }
}
