import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { parse } from 'yaml'
import { configJsonSchema } from '../../../cli/config/schema.ts'
import { TEXTS } from '../../../cli/config/schema-texts.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { configsIn, documents, exampleEnv } from '../../support/documents.ts'

const schema = configJsonSchema()
const isValid = new Ajv2020({ allowUnionTypes: true, strictRequired: false, strictTypes: false }).compile(schema)
// The environment variables that the examples in the documents and the configs below need.
const env = {
  ...exampleEnv,
  NODES: 'a@h b@h',
  MIN: '2',
  YES: 'true',
  MS: '250ms',
  STORE: 'dynamodb',
  CA: 'ca.pem',
}

function accepts(raw: unknown): boolean {
  try {
    parseConfig(raw, { file: 'rollcall.yaml', env })
    return true
  } catch {
    return false
  }
}

const topology = (web: object) => ({ topologies: { web: { sources: [], ...web } } })
const source = (entry: unknown) => topology({ sources: [entry] })
const policy = (policy: object) => topology({ policy })
const beam = (options: object) => ({ ...topology({}), distribution: { beam: { cookie: 'c', ...options } } })
const tls = { cert: 'a.pem', key: 'b.pem', ca: 'c.pem' }
const sha256 = 'a1'.repeat(32)

const VALID: Record<string, unknown> = {
  'a listed node with a port': source({ static: { nodes: ['app@10.0.0.2:9100'] } }),
  'a basename with a tilde': source({ dns: { query: 'a', basename: 'edge~1' } }),
  'no more than it needs': topology({}),
  'a $schema': { $schema: './rollcall.schema.json', ...topology({}) },
  'a typed reference for each type': {
    ...topology({ interval: '${MS}', sources: [{ static: { nodes: '${NODES}' } }], policy: { minPeers: '${MIN}' } }),
    agent: { leaveOnExit: '${YES}' },
  },
  'a reference where a pattern is wanted': {
    ...topology({}),
    node: 'app@${MS}',
    auth: [{ name: 'a', sha256: sha256 }],
  },
  'a default': beam({ mode: '${MODE:-member}', listen: '${LISTEN:-0.0.0.0}', port: '${PORT:-9100}' }),
  'an empty query': source({ dns: { query: '${DNS_CLUSTER_QUERY:-}' } }),
  'an interval of never': topology({ interval: 'never' }),
  'the minimum durations': topology({
    interval: '100ms',
    policy: { maxWait: '0.1s', halfLife: '1000ms', grace: '0s' },
  }),
  'a plugin in a file': source({ './my-source.ts': { url: 'x', list: [1] } }),
  'a plugin in a scoped package': source({ '@acme/rollcall-nomad': { url: 'x' } }),
  'a plugin in a subpath of a package': source({ 'rollcall-plugins/nomad': null }),
  'none in each form': topology({ sources: ['none', { none: null }, { none: {} }] }),
  'a member with TLS': beam({ mode: 'member', hidden: true, allow: ['a@*'], tls }),
  'a sidecar with calls of its own': beam({ connect: ['m', 'f'], tls: { ca: 'c.pem' } }),
  'names as they were copied': { ...source({ static: { nodes: [':"a@h"', '"b@h",', 'c@[::1]'] } }), node: "'a@h'" },
  'ports in quotes': beam({ port: '9100', epmd: { port: '4370' } }),
  'a port of a source in quotes': source({ gossip: { secret: 's', port: '4370' } }),
  'services on a port': source({ ec2: { tags: {}, port: 3000 } }),
  'services on a port in quotes': source({ dns: { query: 'a', port: '3000' } }),
  'services on a port from a variable': source({ cloudmap: { namespace: 'a', service: 'b', port: '${MIN}' } }),
  'services on their listed ports': source({ cloudmap: { namespace: 'a', service: 'b', port: 'listed' } }),
  'services in SRV records': source({ dns: { query: 'a', port: 'listed', types: ['SRV'] } }),
  'services with a template for the port': source({ http: { url: 'https://h/', host: '{ip}', port: '{port}' } }),
  'services of a JSON API on a port in quotes': source({ http: { url: 'https://h/', host: '{ip}', port: '80' } }),
  'several hosts': source({ epmd: { hosts: ['a', 'fd00::1'], match: 'app*' } }),
  'pods by their label': source({ kubernetes: { resource: 'pods', selector: 'app=web' } }),
  'a token for a proxy on this machine': source({
    kubernetes: { service: 'a', server: 'http://127.0.0.1:8001', tokenFile: 'x' },
  }),
  'a table of a store from a variable': source({ registry: { store: '${STORE}', table: 't' } }),
  'a file without a store': source({ registry: { file: 'leases.db' } }),
  'a file of SQLite': source({ registry: { store: 'sqlite', file: 'leases.db' } }),
  'a table of PostgreSQL': source({ registry: { store: 'postgres', url: '${DATABASE_URL}', caFile: 'ca.pem' } }),
  'a table of DynamoDB': source({ registry: { store: 'dynamodb', table: 't', region: 'eu-west-1' } }),
  'a broadcast': source({ gossip: { secret: 's', broadcast: true, group: '10.0.0.255', heartbeat: '30s' } }),
  'a database': source({ postgres: { url: '${DATABASE_URL}', channel: 'Shop_1' } }),
  'a database with two hosts': source({ postgres: { url: 'postgresql://me:secret@a:5432,b/app?sslmode=require' } }),
  'a private CA': source({ consul: { service: 'a', url: 'https://consul:8501', caFile: 'ca.pem' } }),
  'a JSON API': source({
    http: { url: 'https://h/', node: '{n}@{ip}', query: { n: 5 }, up: { a: [1, true], b: 'x' }, next: 'none' },
  }),
  'a private CA before AWS': source({ ec2: { tags: {}, caFile: '${CA}' } }),
  'a registration': source({ function: { url: 'https://h', register: { ttl: '3m', meta: { zone: 'a' } } } }),
}

const INVALID: Record<string, unknown> = {
  'not a map': [],
  'no topologies': {},
  'none of them': { topologies: {} },
  'a nameless one': { topologies: { '': { sources: [] } } },
  'no sources': { topologies: { web: {} } },
  'an unknown key': { ...topology({}), topologys: {} },
  'an unknown key in a policy': policy({ graze: '1m' }),
  'an unknown source': source({ statik: { nodes: [] } }),
  'a package that is not named as a plugin': source({ nomad: {} }),
  'a subpath that leaves its package': source({ 'rollcall-x/../nomad': {} }),
  'a listed port of EC2': source({ ec2: { tags: {}, port: 'listed' } }),
  'a listed port of a JSON API': source({ http: { url: 'https://h/', host: '{ip}', port: 'listed' } }),
  'a listed port of A records': source({ dns: { query: 'a', port: 'listed', types: ['A'] } }),
  'a port of services that is a word': source({ dns: { query: 'a', port: 'http' } }),
  'a port that is too high': source({ dns: { query: 'a', port: 65_536 } }),
  'a port with a basename': source({ cloudmap: { namespace: 'a', service: 'b', port: 80, basename: 'app' } }),
  'a port with an id': source({ http: { url: 'https://h/', host: '{ip}', port: 80, id: '{id}' } }),
  'an unknown option': source({ dns: { querry: 'x' } }),
  'two kinds in an entry': source({ none: null, static: { nodes: [] } }),
  'no kind in an entry': source({}),
  'a source without options': source('dns'),
  'an interval without a unit': topology({ interval: 5 }),
  'an interval as a string without a unit': topology({ interval: '5' }),
  'an interval of 0s': topology({ interval: '0s' }),
  'an interval below the minimum': topology({ interval: '99ms' }),
  'a grace of another form': policy({ grace: '5 sec' }),
  'a longest wait below the minimum': policy({ maxWait: '50ms' }),
  'a half-life below the minimum': policy({ halfLife: '0.5s' }),
  'a budget above 1': policy({ budget: 2 }),
  'half a miss': policy({ misses: 1.5 }),
  'a number in quotes': policy({ minPeers: '2' }),
  'another word': policy({ disconnect: 'always' }),
  'true in quotes': { ...topology({}), agent: { leaveOnExit: 'true' } },
  'unsupported shell syntax': policy({ minPeers: '${MIN-2}' }),
  'a timeout of 0': source({ dns: { query: 'a', timeout: '0s' } }),
  'a node without a host': { ...topology({}), node: 'app' },
  'a listed node without a host': source({ static: { nodes: ['app'] } }),
  'a sidecar whose name has a port': beam({ name: 'side@10.0.0.2:9100' }),
  'a boot name that is code': beam({ mode: 'controller', boot: 'a#{1+1}@h' }),
  'a host with a port': source({ epmd: { hosts: '10.0.0.2:4369' } }),
  'a port that is a word': source({ gossip: { secret: 's', port: 'http' } }),
  'a port above 65535': beam({ port: 70_000 }),
  'no cookie': { ...topology({}), distribution: { beam: {} } },
  'no transport': { ...topology({}), distribution: {} },
  'two transports': {
    ...topology({}),
    distribution: { beam: { cookie: 'c' }, exec: { connect: ['a'], disconnect: ['b'], list: ['c'] } },
  },
  'allow in a sidecar': beam({ allow: ['a@*'] }),
  'the address of a sidecar': beam({ mode: 'sidecar', listen: '0.0.0.0' }),
  'the calls of a member': beam({ mode: 'member', connect: ['m', 'f'] }),
  'a member with TLS and no certificate': beam({ mode: 'member', tls: { ca: 'c.pem' } }),
  'a call without a function': beam({ connect: ['m'] }),
  'a URL for a DNS name': source({ dns: { query: 'http://web.internal/' } }),
  'an address for a DNS name': source({ dns: { query: '10.0.0.1' } }),
  'two DNS names in one': source({ dns: { query: 'a.b,c.d' } }),
  'an empty name in a list': source({ dns: { query: ['a', ''] } }),
  'two hosts in one': source({ epmd: { hosts: 'a,b' } }),
  'credentials in an address': source({ function: { url: 'https://me:you@host' } }),
  'a lease below the minimum': source({ function: { url: 'https://h', register: { ttl: '10ms' } } }),
  'pods without a label': source({ kubernetes: { resource: 'pods', service: 'a' } }),
  'neither service nor label': source({ kubernetes: {} }),
  'a token in the clear': source({ kubernetes: { service: 'a', server: 'http://10.0.0.1', tokenFile: 'x' } }),
  'a CA without TLS': source({ kubernetes: { service: 'a', server: 'http://127.0.0.1', caFile: 'x' } }),
  'a CA beside http://': source({ function: { url: 'http://h', caFile: 'x' } }),
  'a CA beside an endpoint with http://': source({
    cloudmap: { namespace: 'a', service: 'b', endpoint: 'http://h', caFile: 'x' },
  }),
  'eleven attributes': source({
    cloudmap: {
      namespace: 'a',
      service: 'b',
      attributes: Object.fromEntries(Array.from({ length: 11 }, (_, index) => [`a${index}`, 'x'])),
    },
  }),
  'a CA without an address, which is http://': source({ consul: { service: 'a', caFile: 'x' } }),
  'a CA without a server of DNS': source({ dns: { query: 'web.test', caFile: 'x' } }),
  'a CA beside a server without TLS': source({ dns: { query: 'web.test', server: 'udp://10.0.0.1:53', caFile: 'x' } }),
  'a CA without the address of Rancher': source({ rancher: { caFile: 'x' } }),
  'a CA without DynamoDB': source({ registry: { caFile: 'x' } }),
  'neither host nor node for a JSON API': source({ http: { url: 'https://h' } }),
  'both host and node for a JSON API': source({ http: { url: 'https://h', host: '{a}', node: '{b}' } }),
  'a host without a path for a JSON API': source({ http: { url: 'https://h', host: 'a' } }),
  'a CA beside a JSON API without TLS': source({ http: { url: 'http://h', host: '{a}', caFile: 'x' } }),
  'DynamoDB without a table': source({ registry: { store: 'dynamodb' } }),
  'PostgreSQL without an address': source({ registry: { store: 'postgres' } }),
  'an address without PostgreSQL': source({ registry: { url: 'postgres://a/b' } }),
  'an address beside DynamoDB': source({ registry: { store: 'dynamodb', table: 't', url: 'postgres://a/b' } }),
  'a table beside PostgreSQL': source({ registry: { store: 'postgres', url: 'postgres://a/b', table: 't' } }),
  'a table without DynamoDB': source({ registry: { table: 't' } }),
  'a file without SQLite': source({ registry: { store: 'memory', file: 'leases.db' } }),
  'a file beside DynamoDB': source({ registry: { store: 'dynamodb', table: 't', file: 'leases.db' } }),
  'a region without DynamoDB': source({ registry: { region: 'eu-west-1' } }),
  'a stack without a service': source({ rancher: { stack: 'a' } }),
  'a region with a dot': source({ ec2: { tags: {}, region: 'eu.west' } }),
  'a group that is not multicast': source({ gossip: { secret: 's', group: '10.0.0.1' } }),
  'an interface for a group': source({ gossip: { secret: 's', group: 'eth0' } }),
  'a multicast group for a broadcast': source({ gossip: { secret: 's', broadcast: true, group: '239.1.1.1' } }),
  'a cluster for libcluster': source({ gossip: { wire: 'libcluster', cluster: 'a' } }),
  'a database of another kind': source({ postgres: { url: 'mysql://me:secret@a/app' } }),
  'a channel that needs quotes': source({ postgres: { url: 'postgres://a', channel: 'my-cluster' } }),
  'a heartbeat of a minute': source({ gossip: { secret: 's', heartbeat: '1m' } }),
  'a port alone': { ...topology({}), agent: { listen: '8788' } },
  'a placeholder for a hash': { ...topology({}), auth: [{ name: 'a', sha256: '<printed by rollcall token>' }] },
  'the hash of test': {
    ...topology({}),
    auth: [{ name: 'a', sha256: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08' }],
  },
  'auth by another word': { ...topology({}), auth: 'off' },
  'a level': { ...topology({}), log: { level: 'loud' } },
}

describe('the JSON Schema and the program accept the same configs', () => {
  for (const [what, raw] of Object.entries(VALID)) {
    it(what, () => assert.deepEqual([isValid(raw), accepts(raw)], [true, true], JSON.stringify(isValid.errors)))
  }

  it('every config in the documents', async () => {
    const examples = (await documents()).flatMap(configsIn)
    const samples = ['rollcall.yaml', 'infra/kubernetes/rollcall.yaml'].map(async (path) => {
      return { path, raw: parse(await readFile(new URL(`../../../${path}`, import.meta.url), 'utf8')) as unknown }
    })
    assert.ok(examples.length > 10)
    for (const { path, raw } of [...examples, ...(await Promise.all(samples))]) {
      assert.ok(isValid(raw), `${path}: ${JSON.stringify(raw)}\n${JSON.stringify(isValid.errors)}`)
      assert.ok(accepts(raw), `${path}: ${JSON.stringify(raw)}`)
    }
  })
})

describe('the JSON Schema and the program reject the same configs', () => {
  for (const [what, raw] of Object.entries(INVALID)) {
    it(what, () => assert.deepEqual([isValid(raw), accepts(raw)], [false, false]))
  }
})

interface Option {
  readonly description?: string
  readonly default?: string
  readonly pattern?: string
  readonly properties?: Record<string, Option | boolean>
}

describe('every option in the JSON Schema', () => {
  const options: [string, Option][] = []
  JSON.stringify(schema, (key, value: Option) => {
    // The options of a condition are defined elsewhere in the schema.
    if (key === 'if' || key === 'then' || key === 'else') return undefined
    for (const [name, option] of Object.entries(value?.properties ?? {})) {
      if (typeof option === 'object') options.push([name, option])
    }
    return value
  })

  it('has a sentence as its description', () => {
    assert.ok(options.length > 100)
    for (const [name, { description = '' }] of options) assert.match(description, /^\S.*\.$/, name)
  })

  it('leaves no description unused', () => {
    const used = new Set(options.map(([, { description }]) => description))
    assert.deepEqual(
      Object.keys(TEXTS).filter((path) => !used.has(TEXTS[path])),
      [],
    )
  })

  it('says that a duration is one, and shows defaults as a user writes them', () => {
    const durations = options.filter(
      ([, { pattern }]) => pattern?.includes('(ms|s|m|h)') || pattern?.includes('30000)ms'),
    )
    assert.ok(durations.length > 15)
    for (const [name, option] of durations) {
      assert.match(option.description ?? '', /duration/, name)
      if (option.default !== undefined) assert.match(option.default, new RegExp(option.pattern ?? ''), name)
    }
    const defaults = Object.fromEntries(durations.map(([name, option]) => [name, option.default]))
    assert.deepEqual([defaults['interval'], defaults['grace'], defaults['stale']], ['5s', '1m', '1h'])
    const urls = options.flatMap(([name, option]) => (name === 'url' ? (option.default ?? []) : []))
    for (const url of ['http://127.0.0.1:8500', 'http://rancher-metadata']) assert.ok(urls.includes(url), url)
  })
})
