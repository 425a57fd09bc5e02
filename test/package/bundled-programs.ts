/** A program that uses one entry of the package. */
export interface Program {
  readonly entry: string
  readonly names: string
  /** The body of an async function. `url` is a server with a discovery function and a nameserver, and `configOf` makes a config with these sources. */
  readonly body: string
  readonly gives: unknown
  readonly needsNode?: true
}

/** The one node that every source lists. */
export const NODE = 'app@10.0.0.2'

const PATH = '/v1/topologies/web/members'
const STATIC = `configOf({ static: { nodes: ['${NODE}'] } })`
// On a busy machine, a browser's first request takes seconds. By default, a function then responds without that source.
const WAIT = 'freshWaitMs: 60000'
const DNS = "{ query: 'web.test', basename: 'app', server: url + '/dns-query', timeout: '60s' }"
const LISTED = "(await createClient({ url, topology: 'web' }).members()).members"

function planOf(members: string): string {
  return `const observations = [{ source: 'mine', at: 1, outcome: 'complete', members: ${members} }]
    const web = { sources: ['mine'], intervalMs: 5000, policy: defaultPolicy, observations }
    return plan(undefined, { self: 'app@10.0.0.1', now: 1, links: [], topologies: { web } }).connect[0].node`
}

/** The programs, by what they do. */
export const PROGRAMS: Readonly<Record<string, Program>> = {
  'lists members': { entry: 'rollcall/client', names: 'createClient', body: `return ${LISTED}[0].node`, gives: NODE },
  plans: { entry: 'rollcall/core', names: 'defaultPolicy, plan, up', body: planOf(`[up('${NODE}')]`), gives: NODE },
  'lists members and plans': {
    entry: 'rollcall',
    names: 'createClient, defaultPolicy, plan',
    body: planOf(LISTED),
    gives: NODE,
  },
  'serves DNS and a registry': {
    entry: 'rollcall/functions',
    names: 'createApp, portableSources, stores',
    body: `const dns = ${DNS}
      const { topologies } = parse(configOf({ dns }, { registry: { store: 'memory' } }))
      const app = createApp({ topologies, auth: 'none', log, loaders: portableSources, stores, ${WAIT} })
      await app.fetch(new Request('http://localhost${PATH}/app@10.0.0.3', { method: 'PUT', body: '{"id":"1"}' }))
      return (await (await app.fetch(new Request('http://localhost${PATH}'))).json()).members.map(({ node }) => node)`,
    gives: [NODE, 'app@10.0.0.3'],
  },
  'serves with its defaults, and says which are not in a bundle': {
    entry: 'rollcall/functions',
    names: 'createApp',
    body: `const dns = ${DNS}
      const ec2 = { region: 'eu-west-1', endpoint: url, basename: 'app', tags: { app: 'web' } }
      const registry = { store: 'postgres', url: url.replace('http', 'postgres') }
      const app = createApp({ ...parse(configOf({ dns }, { ec2 }, { registry })), log, ${WAIT} })
      const { sources } = await (await app.fetch(new Request('http://localhost${PATH}'))).json()
      return sources.map(({ outcome, error }) => error?.message.replace(/.*config, | }.*/g, '') ?? outcome)`,
    gives: ['complete', 'loaders: portableSources', 'stores'],
  },
  'responds to a request': {
    entry: 'rollcall/functions/worker',
    names: 'createWorker',
    body: `const env = { ROLLCALL_CONFIG: JSON.stringify(${STATIC}) }
      const response = await createWorker().fetch(new Request(url + '${PATH}'), env, { waitUntil() {} })
      return (await response.json()).members[0].node`,
    gives: NODE,
  },
  'serves, and names the packages that are missing': {
    entry: 'rollcall/functions/node',
    names: 'serve',
    body: `Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' })
      const aws = { region: 'eu-west-1', endpoint: url, basename: 'app' }
      const config = parse(configOf(
        { static: { nodes: ['${NODE}'] } },
        { ec2: { ...aws, tags: { app: 'web' } } },
        { cloudmap: { ...aws, namespace: 'shop', service: 'web' } },
        { registry: { store: 'postgres', url: url.replace('http', 'postgres') } },
      ))
      const served = await serve({ config, log, port: 0 })
      const { sources } = await (await fetch(served.url + '${PATH}')).json()
      await served.close()
      return sources.map(({ outcome, error }) => error?.code ?? outcome)`,
    gives: ['complete', 'no_package', 'no_package', 'no_package'],
    needsNode: true,
  },
  'responds to an event': {
    entry: 'rollcall/functions/lambda',
    names: 'createHandler',
    body: `const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify(${STATIC}) })
      const requestContext = { domainName: 'localhost', http: { method: 'GET' } }
      return JSON.parse((await handler({ rawPath: '${PATH}', headers: {}, requestContext })).body).members[0].node`,
    gives: NODE,
    needsNode: true,
  },
  'runs a round of a controller': {
    entry: 'rollcall/agent/lambda',
    names: 'createHandler',
    body: `const distribution = { beam: { mode: 'controller', cookie: 'bundled' } }
      const config = { ...configOf({ static: { nodes: [] } }), distribution, log: { level: 'silent' } }
      const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) })
      return await handler().catch(({ code }) => code)`,
    gives: 'not_formed',
    needsNode: true,
  },
  'makes a term': {
    entry: 'rollcall/beam',
    names: 'binary, startMember, textOf',
    body: 'return textOf(binary(typeof startMember))',
    gives: 'function',
    needsNode: true,
  },
  dials: {
    entry: 'rollcall/agent',
    names: 'createAgent',
    body: `const links = []
      const connect = async (node) => void links.push(node)
      const distribution = { self: 'app@10.0.0.1', list: async () => [...links], connect, async leave() {}, async close() {} }
      const agent = createAgent(parse(${STATIC}), { distribution, log })
      const { connected } = await agent.discover({ timeoutMs: 60000 })
      await agent.stop()
      return connected`,
    gives: [NODE],
    needsNode: true,
  },
}

/** A program's source, which prints `gives` and its result. It avoids top-level `await`, which esbuild's default formats do not support. */
export function textOf({ entry, names, body }: Program, url: string): string {
  return `import { ${names} } from '${entry}'
    ${/(?<!JSON\.)parse\(/.test(body) ? "import { parseConfig } from 'rollcall/core'" : ''}
    const url = '${url}'
    const log = { debug() {}, info() {}, warn() {}, error() {} }
    const configOf = (...sources) => ({ topologies: { web: { sources } }, auth: 'none' })
    const parse = (raw) => parseConfig(raw, { file: 'config', env: {} })
    async function main() { ${body} }
    main().then((result) => console.log('gives ' + JSON.stringify(result)))`
}
