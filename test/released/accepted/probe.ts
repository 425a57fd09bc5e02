// Offers values to one version of rollcall, through its package entries. record.ts keeps what a release accepts, and released.test.ts offers
// that to today's code.
import type * as Core from '../../../core/index.ts'
import type * as Functions from '../../../functions/index.ts'
import { entriesOf } from '../surface/types.ts'

/** The package entries that every release has. */
export type Api = typeof Core & typeof Functions

/** The content of `accepted/values.json`. */
export interface Accepted {
  readonly names: readonly string[]
  readonly registrations: readonly object[]
  /** The options are paths of `surface/config.txt`. Each accepts each of the values: written in the file, or else from a variable. */
  readonly options: readonly { paths: readonly string[]; values: readonly unknown[]; isVariable: boolean }[]
}

const SELF = 'self@10.0.0.1'
const program = ['true']
const log = { debug() {}, info() {}, warn() {}, error() {} }

/** What a config needs besides an option, by the end of the path of the map that has the option. The first that fits counts. */
const REQUIRED: Readonly<Record<string, readonly object[]>> = {
  'topologies.*': [{ sources: [] }],
  'distribution.beam': [{ cookie: 'c' }, { cookie: 'c', mode: 'member' }],
  'beam.tls': [{ cert: 'cert.pem', key: 'key.pem', ca: 'ca.pem' }],
  'distribution.exec': [{ connect: program, disconnect: program, list: program }],
  'auth[]': [{ name: 'agents', sha256: 'a1'.repeat(32) }],
  static: [{ nodes: [] }],
  'nodes[]': [{ node: SELF }],
  'nodes[].address': [{ host: 'h', port: 1 }],
  dns: [{ query: 'web.internal' }, { query: 'web.internal', server: 'https://h' }],
  http: [{ url: 'https://h', host: '{ip}' }, { url: 'https://h' }],
  '[].exec': [{ command: program }],
  function: [{ url: 'https://h' }],
  kubernetes: [{ service: 'web' }],
  cloudmap: [{ namespace: 'prod', service: 'web' }],
  consul: [{ service: 'web' }, { service: 'web', url: 'https://h' }],
  rancher: [{ service: 'web' }, { service: 'web', url: 'https://h' }],
  postgres: [{ url: 'postgres://h' }],
  registry: [{}, { store: 'dynamodb', table: 'leases' }, { store: 'postgres', url: 'postgres://h' }],
}

/** Imports the code of a checkout. */
export async function loadApi(root: string): Promise<Api> {
  const entries = entriesOf(root)
  const modules = ['rollcall/core', 'rollcall/functions'].map((entry) => import(entries[entry] ?? entry))
  return Object.assign({}, ...(await Promise.all(modules))) as Api
}

/** Returns the configs that have `value` at the end of `steps`, one for each way to complete them. */
function configsWith(value: unknown, [step, ...steps]: readonly string[], path = ''): unknown[] {
  if (step === undefined) return [value]
  const inside = configsWith(value, steps, path + step)
  if (step === '[]') return inside.map((each) => [each])
  const key = step === '.*' ? 'web' : step.slice(1)
  const [, bases = [{}]] = Object.entries(REQUIRED).find(([end]) => path.endsWith(end)) ?? []
  const around = path === '' ? [{ topologies: { web: { sources: [] } } }] : bases
  return around.flatMap((base) => inside.map((each) => ({ ...base, [key]: each })))
}

/** Whether a config loads that has the value at the path of an option. */
export function acceptsOption(api: Api, path: string, value: unknown, isVariable: boolean): boolean {
  const origin = { file: 'rollcall.yaml', env: isVariable ? { VALUE: String(value) } : {} }
  return configsWith(isVariable ? '${VALUE}' : value, path.match(/\[\]|\.[^.[]+/g) ?? []).some((raw) => {
    try {
      return Boolean(api.parseConfig(raw, origin))
    } catch {
      return false
    }
  })
}

/** Whether a node can register at a function, and a client then finds it in the list. */
export async function acceptsRegistration(api: Api, node: string, body: object): Promise<boolean> {
  const raw = { topologies: { web: { sources: [{ registry: { store: 'memory' } }] } } }
  const { topologies } = api.parseConfig(raw, { file: 'rollcall.yaml', env: {} })
  const app = api.createApp({ topologies, auth: 'none', loaders: {}, stores: api.stores, log })
  const init = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const { ok } = await app.request(`/v1/topologies/web/members/${encodeURIComponent(node)}`, init)
  const client = api.createClient({
    url: 'http://function.test',
    topology: 'web',
    fetch: async (url, init) => await app.fetch(new Request(url, init)),
  })
  return ok && (await client.members()).members.some((member) => member.node === node)
}

/** Whether a config can list the name, the plan connects to it, a stored state keeps it, and it can register. */
export async function acceptsName(api: Api, node: string): Promise<boolean> {
  const observations = [{ source: 'own', at: 0, outcome: 'complete' as const, members: [api.up(node)] }]
  const web = { sources: ['own'], intervalMs: 5_000, policy: api.defaultPolicy, observations }
  const { connect, state } = api.plan(undefined, { self: SELF, now: 0, links: [], topologies: { web } })
  const stored = api.parseState(JSON.parse(JSON.stringify(state)))
  return (
    acceptsOption(api, '.topologies.*.sources[].static.nodes[]', node, false) &&
    connect[0]?.node === node &&
    stored?.peers[node] !== undefined &&
    (await acceptsRegistration(api, node, { id: '1' }))
  )
}

/** For each kind of value, a function that lists those that `api` refuses, as `ended.txt` names them. */
export function refusedOf(
  api: Api,
  { names, registrations, options }: Accepted,
): Record<string, () => Promise<string[]>> {
  const refusedOptions = (wanted: boolean) => async () =>
    options
      .filter(({ isVariable }) => isVariable === wanted)
      .flatMap(({ paths, values }) => paths.flatMap((path) => values.map((value) => ({ path, value }))))
      .filter(({ path, value }) => !acceptsOption(api, path, value, wanted))
      .map(({ path, value }) => `value ${path} ${JSON.stringify(value)}`)
  return {
    'node names': async () =>
      (await select(names, async (name) => !(await acceptsName(api, name)))).map((name) => `name ${name}`),
    registrations: async () =>
      (await select(registrations, async (body) => !(await acceptsRegistration(api, SELF, body)))).map(
        (body) => `registration ${JSON.stringify(body)}`,
      ),
    'values in the config file': refusedOptions(false),
    'config values from variables': refusedOptions(true),
  }
}

/** `filter` with an asynchronous condition. */
export async function select<Entry>(
  entries: readonly Entry[],
  isWanted: (entry: Entry) => Promise<boolean>,
): Promise<Entry[]> {
  const wanted = await Promise.all(entries.map(isWanted))
  return entries.filter((_, index) => wanted[index])
}
