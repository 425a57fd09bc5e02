import type { ChildProcess } from 'node:child_process'
import { copyFile, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { build } from 'esbuild'
import { WORKER_BUNDLE } from '../../support/worker-bundle.ts'
import { type Child, lineOf, startProgram } from './child.ts'

/** A Worker in a workerd. */
export interface Worker {
  readonly name: string
  /**
   * Its entry file.
   * @default rollcall's own
   */
  readonly entry?: string
  /** A finished bundle, to run instead of `entry`. */
  readonly bundle?: string
  /** The Worker whose `RegistryObject` is bound as `REGISTRY`. That Worker must name itself. */
  readonly objectsIn?: string
  /** In the syntax of workerd's configuration. */
  readonly bindings?: readonly string[]
  /** @default any free one */
  readonly port?: number
}

export interface Workerd extends Child {
  readonly process: ChildProcess
  /** The URL of each Worker, by its name. */
  readonly urls: ReadonlyMap<string, string>
}

// wrangler has a plugin for the modules of Node that CommonJS code requires.
const REQUIRE = "import { createRequire } from 'node:module'; const require = createRequire('file:///');"

/**
 * Starts workerd with Workers that are bundled as wrangler does it, without a proxy in front of it. It can only reach the loopback. See
 * https://github.com/cloudflare/workerd/blob/main/src/workerd/server/workerd.capnp. The objects keep their data in
 * `storage`, by default a new directory.
 */
export async function startWorkerd(
  workers: readonly Worker[],
  { root, directory: parent, storage }: { root: string; directory: string; storage?: string },
): Promise<Workerd> {
  const directory = await mkdtemp(join(parent, 'workerd-'))
  const bundled = { ...WORKER_BUNDLE, write: true, banner: { js: REQUIRE } }
  for (const { name, entry, bundle } of workers) {
    const entryPoints = entry === undefined ? WORKER_BUNDLE.entryPoints : [entry]
    const outfile = join(directory, `${name}.mjs`)
    await (bundle === undefined ? build({ ...bundled, entryPoints, outfile }) : copyFile(bundle, outfile))
  }
  const deployed = await readFile(join(root, 'wrangler.toml'), 'utf8')
  const [, date = ''] = /^compatibility_date = "(.+)"$/m.exec(deployed) ?? []
  const services = [
    ...workers.map((worker) => serviceOf(worker, date)),
    '(name = "internet", network = (allow = ["local"]))',
    `(name = "disk", disk = (path = ${JSON.stringify(storage ?? directory)}, writable = true))`,
  ]
  const sockets = workers.map(
    ({ name, port = 0 }) => `(name = "${name}", address = "127.0.0.1:${port}", http = (), service = "${name}")`,
  )
  const file = join(directory, 'config.capnp')
  await writeFile(
    file,
    `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [${services.join(', ')}], sockets = [${sockets.join(', ')}]);
`,
  )
  const child = startProgram(
    join(root, 'test/node_modules/wrangler/node_modules/.bin/workerd'),
    ['serve', '--control-fd=1', file],
    { root },
  )
  // Each Worker waits for its own line.
  for (const emitter of [child.process, child.process.stdout]) emitter?.setMaxListeners(0)
  const urls = await Promise.all(
    workers.map(async ({ name }): Promise<[string, string]> => {
      const line = await lineOf(child, new RegExp(`^.*"socket":"${name}".*$`))
      return [name, `http://127.0.0.1:${/"port":(\d+)/.exec(line)?.[1]}`]
    }),
  )
  return { ...child, urls: new Map(urls) }
}

/** The CPU time that workerd's main thread uses during `work`, in ms. */
export async function cpuMsOf({ pid }: Workerd, work: () => Promise<void>): Promise<number> {
  const threadMs = async () => Number.parseInt(await readFile(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6
  const before = await threadMs()
  await work()
  // The kernel updates the time of a running thread only at each tick.
  await setTimeout(20)
  return (await threadMs()) - before
}

function serviceOf({ name, bindings = [], objectsIn }: Worker, date: string): string {
  const registry = `(name = "REGISTRY",
      durableObjectNamespace = (className = "RegistryObject", serviceName = "${objectsIn}"))`
  const objects = `durableObjectStorage = (localDisk = "disk"),
      durableObjectNamespaces = [(className = "RegistryObject", uniqueKey = "${name}", enableSql = true)],`
  const bound = objectsIn === undefined ? bindings : [...bindings, registry]
  return `(name = "${name}", worker = (
      modules = [(name = "${name}.mjs", esModule = embed "${name}.mjs")],
      compatibilityDate = "${date}", compatibilityFlags = ["nodejs_compat"],
      ${objectsIn === name ? objects : ''}
      bindings = [${bound.join(', ')}]))`
}
