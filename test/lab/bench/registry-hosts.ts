// A discovery function with a registry for the topology `web`, on `rollcall serve` with SQLite or on workerd with a
// Durable Object. Both keep their leases in the directory, so a second start is a restart.
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { authFor } from '../../support/serve-process.ts'
import { until } from '../../support/until.ts'
import { type Serving, startNode } from './child.ts'
import { startWorkerd } from './workerd.ts'

export const HOSTS = ['serve', 'workerd'] as const
/** As long as a token from `rollcall token`. */
export const TOKEN = 't'.repeat(43)
const ROOT = join(import.meta.dirname, '../../..')

export interface HostOptions {
  readonly directory: string
  readonly port: number
  /** The checkout or installed package whose function runs. @default this checkout */
  readonly source?: string
}

export interface RegistryHost extends Serving {
  /** What it has used since it started. Only workerd counts more than `rowsWritten`. */
  usage(): Promise<Record<string, number>>
}

/** The config of both hosts. */
export function configOf(store: string, auth = authFor(TOKEN).map((entry) => ({ ...entry, name: 'nodes' }))): string {
  const web = { sources: [{ registry: { store } }], hosts: ['10.0.0.0/8', '127.0.0.0/8'] }
  return JSON.stringify({ topologies: { web }, auth })
}

/** Starts the function, and waits until it responds. */
export async function startHost(kind: (typeof HOSTS)[number], options: HostOptions): Promise<RegistryHost> {
  const url = `http://127.0.0.1:${options.port}`
  const child = await (kind === 'serve' ? startServe : startWorker)({ source: ROOT, ...options })
  await until(`${kind} to respond`, async () => (await fetch(`${url}/healthz`)).ok)
  return { ...child, url }
}

function entriesOf(source: string): { cli: string; worker: string } {
  const cli = join(source, 'cli/main.ts')
  if (existsSync(cli)) return { cli, worker: join(source, 'functions/worker-host.ts') }
  return { cli: join(source, 'dist/agent/cli.js'), worker: join(source, 'dist/functions/worker-host.js') }
}

async function startServe({ directory, port, source }: HostOptions) {
  await writeFile(join(directory, 'rollcall.yaml'), configOf('sqlite'))
  const meter = join(import.meta.dirname, 'sqlite-meter.ts')
  const child = startNode(['--import', meter, entriesOf(source).cli, 'serve', '--port', String(port)], {
    root: directory,
  })
  const counts: number[] = []
  child.process.stdout.on('data', (text) => counts.push(...(String(text).match(/(?<=^rows )\d+/gm) ?? []).map(Number)))

  async function usage() {
    const before = counts.length
    process.kill(child.pid, 'SIGWINCH')
    await until('the number of rows', () => counts.length > before)
    return { rowsWritten: counts.at(-1) }
  }

  return { ...child, usage }
}

/** Starts the function on workerd, and does not wait for it. */
export async function startWorker(
  { directory, port, source = ROOT }: HostOptions,
  config = configOf('durable-object'),
) {
  const entry = join(directory, 'entry.js')
  await writeFile(
    entry,
    `import { meterObject, meterWorker } from ${JSON.stringify(join(import.meta.dirname, 'object-meter.ts'))}
    import * as host from ${JSON.stringify(entriesOf(source).worker)}
    export const RegistryObject = meterObject(host.RegistryObject)
    export default meterWorker(host.createWorker())`,
  )
  const bindings = [`(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(config)})`]
  const worker = { name: 'rollcall', entry, bindings, objectsIn: 'rollcall', port }
  const child = await startWorkerd([worker], { root: ROOT, directory, storage: directory })
  return { ...child, usage: async () => await (await fetch(`http://127.0.0.1:${port}/usage`)).json() }
}
