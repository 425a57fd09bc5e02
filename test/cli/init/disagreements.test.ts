import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { stringify } from 'yaml'
import { deployment, init, libcluster, PHOENIX, REBAR, sourceOf } from './projects.ts'

const ENV = 'rel/env.sh.eex'
const ARGS = 'rel/vm.args.eex'
const CONFIG = 'config/runtime.exs'
const compose = (environment: object, more = {}) =>
  stringify({ services: { app: { image: 'shop', environment, ...more } } })
const withMode = (mode: string) => deployment('shop', `{ name: RELEASE_DISTRIBUTION, value: ${mode} }`)
const configMap = (mode: string) => `kind: ConfigMap\nmetadata: { name: env }\ndata: { RELEASE_DISTRIBUTION: ${mode} }`
const overlay = (namespace: string) => `namespace: ${namespace}\nresources: [../app.yaml]`
const pods = (options: string) =>
  libcluster('Cluster.Strategy.Kubernetes', `kubernetes_ip_lookup_mode: :pods, ${options}`)
const polling = (query: string) => libcluster('Cluster.Strategy.DNSPoll', `query: "${query}", node_basename: "shop"`)
const WITH_CONFIG_MAP = {
  'app.yaml': deployment('shop').replace('env: []', 'envFrom: [{ configMapRef: { name: env } }]'),
}

describe('rollcall init names the files that disagree', () => {
  const cases: [subject: string, files: Record<string, string>, others?: Record<string, string>][] = [
    ['node name', { [ENV]: 'export RELEASE_NODE=web@$POD_IP', [ARGS]: '-name shop@$POD_IP' }],
    ['node name', { 'rel/a/env.sh.eex': 'RELEASE_NODE=shop@$POD_IP', [ENV]: 'RELEASE_NODE=shop@127.0.0.1' }],
    ['name mode', { Dockerfile: 'ENV RELEASE_DISTRIBUTION=name', 'Dockerfile.prod': 'ENV RELEASE_DISTRIBUTION=sname' }],
    ['name mode', { 'app.yaml': withMode('name'), [ENV]: 'if [ "$A" ]; then\nRELEASE_DISTRIBUTION=sname\nfi' }],
    [
      'name mode',
      { 'compose.yaml': compose({ RELEASE_DISTRIBUTION: 'sname' }), [ENV]: 'RELEASE_DISTRIBUTION=name' },
      { Dockerfile: 'COPY mix.exs .\nRUN mix release' },
    ],
    ['name mode', { 'compose.yaml': compose({}), 'compose.override.yaml': compose({ RELEASE_DISTRIBUTION: 'name' }) }],
    ['name mode', { 'a.yaml': withMode('name'), 'b.yaml': withMode('sname') }],
    ['value of RELEASE_DISTRIBUTION', { 'a.yaml': configMap('name'), 'b.yaml': configMap('sname') }, WITH_CONFIG_MAP],
    ['cookie', { 'compose.yaml': compose({ RELEASE_COOKIE: 'hunter2' }), [ARGS]: '-setcookie hunter3' }],
    [
      'cookie',
      { 'a.env': 'RELEASE_COOKIE=hunter2', 'b.env': 'RELEASE_COOKIE=hunter3' },
      { 'compose.yaml': 'services: { a: { image: shop, env_file: a.env }, b: { image: shop, env_file: b.env } }' },
    ],
    [
      'distribution protocol',
      { 'compose.yaml': compose({ ERL_AFLAGS: '-proto_dist inet_tcp' }), [ARGS]: '-proto_dist inet6_tcp' },
    ],
    ['distribution port', { Dockerfile: 'ENV ERL_DIST_PORT=9000', [ARGS]: '-kernel inet_dist_listen_min 9100' }],
    ['epmd port', { Dockerfile: 'ENV ERL_EPMD_PORT=4400', [ARGS]: '-epmd_port 4500' }],
    ["nodes' basename", { [CONFIG]: polling('shop.internal'), [ENV]: 'RELEASE_NODE=web@$IP' }],
    ["Fly app's name", { 'fly.toml': 'app = "shop"', [CONFIG]: polling('old-shop.internal') }],
    ['namespace', { [CONFIG]: pods('kubernetes_namespace: "live"'), 'app.yaml': deployment('shop') }],
    [
      'namespace',
      { 'a/kustomization.yaml': overlay('a'), 'b/kustomization.yaml': overlay('b') },
      { 'app.yaml': deployment('shop') },
    ],
    ['pod label tier', { [CONFIG]: pods('kubernetes_selector: "tier=api"'), 'app.yaml': deployment('shop') }],
  ]
  for (const [subject, files, others] of cases) {
    const names = Object.keys(files).join(', ')
    it(`about the ${subject}: ${names}`, async (t) => {
      const first = await init(t, { ...PHOENIX, ...others, ...files })
      const notes = first.output.split('\n').filter((line) => line.includes('disagrees about'))
      assert.equal(notes.length, 1, first.output)
      assert.ok(notes[0].includes(subject) && notes[0].includes(` in ${names}. `), notes[0])
      assert.doesNotMatch(JSON.stringify(first), /hunter/)
      assert.doesNotMatch(first.output, /loopback|have short names|has long node names|nodes use IPv6/)
      if (subject === 'name mode') assert.doesNotMatch(first.output, /init expects/)
    })
  }

  it("about the deployment's name, and keeps that of the directory that is being replaced", async (t) => {
    const project = { ...PHOENIX, 'fly.toml': 'app = "shop"' }
    async function generated(flag: string, directory: string) {
      const { files } = await init(t, project, { flag })
      return Object.entries(files).map(([file, text]) => [file.replace('rollcall', directory), text])
    }
    const earlier = [...(await generated('staging', 'rollcall-staging')), ...(await generated('shop', 'rollcall.old'))]
    const { output } = await init(t, { ...project, ...Object.fromEntries(earlier) })
    assert.match(
      output,
      /in rollcall-staging\/fly\.toml, rollcall\.old\/fly\.toml\. These files assume shop-rollcall\./,
    )
  })

  it('and then says which names Fly.io needs, although one of the files has them', async (t) => {
    const project = { ...PHOENIX, 'fly.toml': 'app = "shop"', [ENV]: 'RELEASE_NODE=shop@$FLY_PRIVATE_IP' }
    const { output } = await init(t, { ...project, [ARGS]: '-proto_dist inet6_tcp\n-name shop@127.0.0.1' })
    assert.match(output, /The nodes need IPv6 and long names/)
  })
})

describe('rollcall init, for an image with the IPv6 distribution,', () => {
  const IMAGE = { ...PHOENIX, Dockerfile: 'ENV LANG=C ERL_AFLAGS="-proto_dist inet6_tcp"' }
  const IPV4 = '-proto_dist inet_tcp'
  const platforms = {
    'compose.yaml': compose({ ERL_AFLAGS: IPV4 }),
    'app.yaml': deployment('shop', `{ name: ERL_AFLAGS, value: ${IPV4} }`),
    'fly.toml': `app = "shop"\n[env]\n  ERL_AFLAGS = "${IPV4}"`,
  }
  for (const [file, text] of Object.entries(platforms)) {
    it(`says that ${file} overrides it`, async (t) => {
      const { output } = await init(t, { ...IMAGE, [file]: text })
      assert.match(output, new RegExp(`${file}.* overrides the .* in Dockerfile: IPv4 instead of IPv6`))
      assert.doesNotMatch(output, /disagrees|nodes use IPv6/)
    })
  }

  it('asks for AAAA records unless the platform replaces the variable with the flag', async (t) => {
    for (const [environment, types] of [
      [{ ERL_AFLAGS: IPV4 }, undefined],
      [{ ERL_AFLAGS: '+S 2' }, undefined],
      [{ ERL_AFLAGS: '-proto_dist inet6_tcp +S 2' }, ['AAAA']],
      [{ ERL_AFLAGS: '${FLAGS}' }, ['AAAA']],
      [{ ERL_FLAGS: '+S 2' }, ['AAAA']],
    ]) {
      const result = await init(t, { ...IMAGE, 'compose.yaml': compose(environment) })
      assert.deepEqual(sourceOf(result).dns.types, types, JSON.stringify(environment))
      assert.equal(result.output.includes('overrides'), types === undefined)
    }
  })

  it('reports a disagreement if another variable asks for IPv4', async (t) => {
    const { output } = await init(t, { ...IMAGE, 'compose.yaml': compose({ ERL_FLAGS: IPV4 }) })
    assert.match(output, /disagrees about the distribution protocol .* in Dockerfile, compose\.yaml/)
    assert.match(output, /The source assumes IPv6/)
  })
})

describe('rollcall init sees no disagreement', () => {
  it('where one file is meant to override the other, or the values can be the same', async (t) => {
    const long = { 'compose.yaml': compose({ RELEASE_DISTRIBUTION: 'name', ERL_AFLAGS: '-proto_dist inet_tcp' }) }
    for (const project of [
      { ...PHOENIX, ...long, Dockerfile: 'ENV RELEASE_DISTRIBUTION=sname' },
      { ...PHOENIX, ...long, [ENV]: 'export RELEASE_DISTRIBUTION="${RELEASE_DISTRIBUTION:-sname}"' },
      { ...PHOENIX, 'compose.yaml': compose({ RELEASE_COOKIE: 'a' }, { env_file: 'env' }), env: 'RELEASE_COOKIE=b' },
      { ...PHOENIX, [ENV]: 'RELEASE_NODE=<%= @release.name %>@$(hostname -i)', [ARGS]: '-name shop@${POD_IP}' },
      { ...PHOENIX, 'fly.toml': 'app = "shop"', [CONFIG]: polling('ams.shop.internal.') },
      { ...REBAR, ...long, 'config/vm.args': '-name a', 'config/vm.args.src': '-sname b' },
    ]) {
      assert.doesNotMatch((await init(t, project)).output, /disagrees|overrides/)
    }
  })

  it("where a script replaces the platform's value, but says so and does not use that value", async (t) => {
    const first = await init(t, {
      ...PHOENIX,
      'fly.toml': 'app = "shop"\n[env]\nDNS_CLUSTER_QUERY = "ams.shop.internal"',
      [ENV]: 'export DNS_CLUSTER_QUERY=shop.internal',
    })
    assert.match(first.output, /rel\/env\.sh\.eex overrides the DNS query in fly\.toml/)
    assert.doesNotMatch(first.output, /disagrees/)
    assert.deepEqual(sourceOf(first), { dns: { query: 'shop.internal' } })
  })
})
