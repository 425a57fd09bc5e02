// The platforms that run a discovery function. Each serves it on the same address, and keeps its leases over a restart.
import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { CREDENTIALS } from '../../peers/aws/dynamodb-table.ts'
import { WRANGLER, type WorkerProject } from './projects.ts'
import { addressOf, DNS_HOST, ROLLCALL_HOST, type Site } from './site.ts'

export interface Platform {
  /** The token that callers need, if any. */
  readonly token?: string
  /** The options that the `registry` source needs here. */
  readonly registry?: object
  /** The options that the `dns` source needs here. */
  readonly dns?: object
  /** The number of instances that query a source only when a request comes. Absent if long polls keep them going. */
  readonly onDemandInstances?: number
  /** Starts the function with this config of its only topology. */
  start(web: object): Promise<unknown>
}

/** The sources that a platform must support. */
export interface Needs {
  readonly hasRegistry: boolean
  readonly hasDns: boolean
}

export type OpenPlatform = (site: Site, needs: Needs) => Platform | Promise<Platform>

export const FUNCTION_PORT = 8787
const CLOUD_SERVICE = join(import.meta.dirname, 'cloud-service.ts')
const FUNCTION_URL = join(import.meta.dirname, 'function-url.ts')
const TABLE = 'leases'

/** `rollcall serve`. */
export function openServer(site: Site): Platform {
  return { start: (web) => site.serve(ROLLCALL_HOST, { topologies: { web }, auth: 'none' }) }
}

/** workerd, with dnsdist for DNS over HTTPS. `wrapper` is a main module that imports the Worker as `worker.js`. */
export async function openWorkers(site: Site, { hasDns }: Needs, wrapper?: string): Promise<Platform> {
  const project = await site.programs.worker()
  const workerd = createRequire(`${WRANGLER}/`)('workerd').default
  const modules = { ...(wrapper && { 'wrapper.js': wrapper }), 'worker.js': join(project.code, 'worker.js') }
  for (const [name, file] of Object.entries(modules)) await copyFile(file, join(site.directory, name))
  await mkdir(join(site.directory, 'objects'))
  await writeFile(join(site.directory, 'workerd.capnp'), workerdConfig(project, Object.keys(modules)))
  return {
    token: project.token,
    registry: { store: 'durable-object' },
    dns: hasDns ? { server: await site.startService(CLOUD_SERVICE, 'doh', addressOf(DNS_HOST)) } : {},
    onDemandInstances: 1,
    start(web) {
      site.configure(ROLLCALL_HOST, { ...project.config, topologies: { web } })
      // A Worker logs to both streams, and the site reads stderr.
      const command = 'exec "$0" serve workerd.capnp --control-fd=3 3>&1 1>&2'
      return site.runGroup(ROLLCALL_HOST, 'sh', '-c', command, workerd).says(/"listen"/)
    },
  }
}

/** Lambda's runtime client, with moto as DynamoDB. `proxy` is a service to put between the two. */
export async function openLambda(site: Site, { hasRegistry }: Needs, proxy?: string): Promise<Platform> {
  const { code, config, token } = await site.programs.lambda()
  let endpoint = hasRegistry ? await site.startService(CLOUD_SERVICE, 'dynamodb', TABLE) : 'http://127.0.0.1:1'
  if (proxy) endpoint = await site.startService(proxy, endpoint)
  return {
    token,
    registry: { store: 'dynamodb', table: TABLE },
    onDemandInstances: 2,
    start(web) {
      const ROLLCALL_CONFIG = JSON.stringify({ ...config, topologies: { web } })
      const variables = { ...CREDENTIALS, AWS_ENDPOINT_URL: endpoint, ROLLCALL_CONFIG }
      const args = [FUNCTION_URL, code, String(FUNCTION_PORT), JSON.stringify(variables)]
      return site.runGroup(ROLLCALL_HOST, process.execPath, ...args).says(/listening/)
    },
  }
}

/** https://github.com/cloudflare/workerd/blob/main/src/workerd/server/workerd.capnp */
function workerdConfig({ compatibilityDate, compatibilityFlags }: WorkerProject, modules: readonly string[]): string {
  return `using Workerd = import "/workerd/workerd.capnp";

const function :Workerd.Worker = (
  modules = [${modules.map((name) => `(name = "${name}", esModule = embed "${name}")`).join()}],
  compatibilityDate = "${compatibilityDate}",
  compatibilityFlags = ${JSON.stringify(compatibilityFlags)},
  bindings = [
    (name = "ROLLCALL_CONFIG", text = embed "${ROLLCALL_HOST}.json"),
    (name = "REGISTRY", durableObjectNamespace = "RegistryObject"),
  ],
  durableObjectNamespaces = [(className = "RegistryObject", uniqueKey = "registry", enableSql = true)],
  durableObjectStorage = (localDisk = "objects"),
);

const config :Workerd.Config = (
  services = [
    (name = "function", worker = .function),
    (name = "objects", disk = (path = "objects", writable = true)),
    (name = "internet", network = (allow = ["private"])),
  ],
  sockets = [(name = "http", address = "${addressOf(ROLLCALL_HOST)}:${FUNCTION_PORT}", service = "function")],
);
`
}
