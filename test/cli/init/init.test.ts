import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { announce } from '../../../beam/epmd/client.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { freePort } from '../../support/free-ports.ts'
import { serveOwnEpmd } from '../set-up.ts'
import { ARCHIVE, deployment, init, libcluster, modeOf, PHOENIX, sourceOf } from './projects.ts'

const MANIFESTS = new URL('../../../infra/kubernetes/controller/', import.meta.url)

describe('rollcall init finds the nodes as the project does', () => {
  const cases: Record<string, [code: string, source: object, mode?: string]> = {
    'Epmd, with comments, tabs, CRLF and a BOM': [
      '\uFEFFimport Config\r\n# x: [strategy: Cluster.Strategy.Gossip]\r\nconfig :libcluster,\r\n\ttopologies: [\r\n\t\tweb: [ # "quoted\r\n\t\t\tstrategy: Cluster.Strategy.Epmd,\r\n\t\t\tconfig: [hosts: [:"a@127.0.0.1", :b@h],\r\n\t\t\ttimeout: 5_000]]]\r\n',
      { static: { nodes: ['a@127.0.0.1', 'b@h'] } },
    ],
    DNSPoll: [
      libcluster('Cluster.Strategy.DNSPoll', 'query: "shop.internal", node_basename: "web", polling_interval: 5_000'),
      { dns: { query: 'shop.internal', basename: 'web' } },
    ],
    'Gossip, which needs agents that announce their nodes': [
      libcluster(
        'Cluster.Strategy.Gossip',
        'port: 45_893, secret: "it\'s, {a}: #secret", multicast_addr: {10, 0, 0, 255}, broadcast_only: true',
      ),
      {
        gossip: {
          wire: 'libcluster',
          port: 45_893,
          secret: '${GOSSIP_SECRET}',
          group: '10.0.0.255',
          broadcast: true,
        },
      },
      'sidecar',
    ],
    'Gossip with a secret of the environment': [
      libcluster('Cluster.Strategy.Gossip', 'secret: System.get_env("SECRET") || raise("no, it is [not] set")'),
      { gossip: { wire: 'libcluster', secret: '${SECRET}' } },
      'sidecar',
    ],
    'Postgres, without its password': [
      libcluster('LibclusterPostgres.Strategy', 'hostname: "db", password: "hunter2", channel_name: "shop"'),
      { postgres: { url: '${DATABASE_URL}', channel: 'shop' } },
      'sidecar',
    ],
    'EC2 with the Elixir prefix, and its default basename': [
      libcluster('Elixir.ClusterEC2.Strategy.Tags', 'ec2_tagname: "cluster", ec2_tagvalue: "web"'),
      { ec2: { tags: { cluster: 'web' }, basename: 'app' } },
    ],
    Consul: [
      libcluster(
        'Cluster.Strategy.Consul',
        'service: [name: "web"], node_basename: "web", list_using: [{Cluster.Strategy.Consul.Health, passing: true}]',
      ),
      { consul: { service: 'web', health: 'passing', basename: 'web' } },
    ],
    'Consul with a template for the names, which the nodes are asked for instead': [
      libcluster('Cluster.Strategy.Consul', 'service_name: "web", node_basename: "web", node_name_template: [:host]'),
      { consul: { service: 'web' } },
    ],
    'the topology for production, after one for development': [
      `if config_env() == :dev do\n  ${libcluster('Cluster.Strategy.Gossip')}else\n  ${libcluster('Cluster.Strategy.ErlangHosts')}end\n`,
      { epmd: { hostsFile: '.hosts.erlang' } },
    ],
  }
  for (const [what, [code, source, mode = 'controller']] of Object.entries(cases)) {
    it(`with libcluster: ${what}`, async (t) => {
      for (const file of ['config/runtime.exs', 'apps/web/config/prod.exs', 'lib/shop/application.ex']) {
        const first = await init(t, { [file]: code })
        assert.deepEqual(sourceOf(first), source)
        assert.equal(modeOf(first), mode)
        assert.ok(first.files['rollcall.yaml']?.includes(` in ${file}:`))
        assert.doesNotMatch(JSON.stringify(first), /hunter2/)
      }
    })
  }

  it('with dns_cluster, as Phoenix sets it up', async (t) => {
    const first = await init(t, PHOENIX, { env: { DNS_CLUSTER_QUERY: 'shop.internal' } })
    assert.deepEqual(sourceOf(first), { dns: { query: '${DNS_CLUSTER_QUERY}' } })
    assert.doesNotMatch(first.output, /export/)
    assert.match((await init(t, PHOENIX)).output, /^export DNS_CLUSTER_QUERY=\.\.\.\nrollcall agent$/m)
    const off = await init(t, { ...PHOENIX, 'config/runtime.exs': 'config :shop, dns_cluster_query: :ignore' })
    assert.deepEqual(sourceOf(off), { epmd: { hosts: ['127.0.0.1'] } })
    const written = await init(t, { ...PHOENIX, 'config/runtime.exs': 'dns_cluster_query: "a.internal"' })
    assert.deepEqual(sourceOf(written), { dns: { query: 'a.internal' } })
  })

  it('with the basename in a tuple of dns_cluster, unless the queries have different ones', async (t) => {
    const child = (query: string) => init(t, { 'lib/app.ex': `{DNSCluster, query: ${query}, log: :info}` })
    const setting = (query: string) =>
      init(t, { ...PHOENIX, 'config/runtime.exs': `config :shop, dns_cluster_query: ${query}` })
    for (const withQuery of [child, setting]) {
      const tuple = await withQuery('{"jobs", "jobs.internal"}')
      assert.deepEqual(sourceOf(tuple), { dns: { query: ['jobs.internal'], basename: 'jobs' } })
      assert.match(tuple.output, /lists only the nodes with the query's basename/)
      const list = await withQuery('["jobs", "jobs.internal"]')
      assert.deepEqual(sourceOf(list), { dns: { query: ['jobs', 'jobs.internal'] } })
      assert.doesNotMatch(list.output, /basename/)
      for (const query of ['["a.internal", {"b", "b.internal"}]', '[{"a", "a.io"}, {"b", "b.io"}]', '{name, "a.io"}']) {
        assert.throws((await withQuery(query)).config, /<fill in: query of DNSCluster/)
      }
    }
  })

  it('in files with a byte order mark and CRLF', async (t) => {
    const release = { ...PHOENIX, 'rel/env.sh.eex': 'export RELEASE_NODE=shop-$HOSTNAME@$POD_IP\nRELEASE_COOKIE=c\n' }
    for (const project of [
      { ...release, 'config/prod.exs': libcluster('Cluster.Strategy.DNSPoll', 'query: "a.io"\n') },
      { ...release, 'fly.toml': 'app = "shop"\n[env]\nDNS_CLUSTER_QUERY = "ams.shop.internal"\n' },
      { ...release, 'app.yaml': deployment('shop'), 'kustomization.yaml': 'namespace: a\nresources:\n- app.yaml\n' },
    ]) {
      const { files, output } = await init(t, project)
      const saved = Object.entries(project).map(([name, text]) => [name, `\uFEFF${text.replaceAll('\n', '\r\n')}`])
      const first = await init(t, Object.fromEntries(saved))
      assert.deepEqual([first.files, first.output], [files, output])
    }
  })

  it('except in a file that is not UTF-8, which it names', async (t) => {
    const text = `# Zürich\n${libcluster('Cluster.Strategy.DNSPoll', 'query: "a.io"')}`
    for (const encoding of ['utf16le', 'latin1'] as const) {
      const { output } = await init(t, { ...PHOENIX, 'config/prod.exs': Buffer.from(text, encoding) })
      assert.match(output, /config\/prod\.exs: it is not UTF-8 text/)
    }
  })

  it('and names the settings in rel/ that the config does not cover, but not those in comments', async (t) => {
    for (const [file, line, warning] of [
      ['rel/vm.args.eex', '-start_epmd false', /rel\/vm\.args\.eex can start nodes without the usual epmd/],
      ['rel/vm.args.eex', '-proto_dist inet_tls', /rel\/vm\.args\.eex can turn on TLS/],
      ['rel/env.sh.eex', 'export RELEASE_COOKIE=hunter2', /rel\/env\.sh\.eex sets the cookie/],
    ] as const) {
      for (const place of [{}, { place: 'fly' }, { place: 'kubernetes' }] as const) {
        const { output } = await init(t, { ...PHOENIX, [file]: line }, place)
        assert.match(output, warning)
        assert.doesNotMatch(output, /hunter2/)
      }
      assert.doesNotMatch((await init(t, { ...PHOENIX, [file]: `# ${line}` })).output, warning)
    }
  })

  it('and does not advise lines that would replace the sync_nodes settings of the release', async (t) => {
    for (const [file, line] of [
      ['rel/vm.args.eex', `-kernel sync_nodes_mandatory "['db@a.io']" -kernel sync_nodes_timeout 30000`],
      ['config/sys.config', "[{kernel, [{sync_nodes_optional, ['db@a.io']}, {sync_nodes_timeout, 5000}]}]."],
      ['config/prod.exs', 'config :kernel, sync_nodes_optional: [:"db@a.io"], sync_nodes_timeout: 5000'],
    ]) {
      for (const place of ['fly', 'kubernetes'] as const) {
        const { output } = await init(t, { ...PHOENIX, [file]: line }, { place })
        assert.ok(output.includes(`already has sync_nodes settings, in ${file}`), output)
        assert.doesNotMatch(output, /sync_nodes_timeout 1/)
        const commented = await init(
          t,
          { ...PHOENIX, [file]: `${file.endsWith('.config') ? '%' : '#'} ${line}` },
          { place },
        )
        assert.match(commented.output, /sync_nodes_timeout 1/)
      }
    }
  })

  it('and warns about PostgreSQL even if it found only the dependency', async (t) => {
    const { output } = await init(t, { 'mix.exs': '[{:libcluster_postgres, "~> 0.2"}]' })
    assert.match(output, /through PostgreSQL stop doing so/)
  })

  it('with a placeholder that the config check refuses for each computed option', async (t) => {
    for (const [option, written] of [
      ['secret', '[secret: key]'],
      ['port', '[port: port()]'],
      ['port', 'options'],
    ]) {
      const first = await init(t, { 'config/runtime.exs': `[strategy: Cluster.Strategy.Gossip, config: ${written}]` })
      assert.throws(first.config, new RegExp(`gossip\\.${option}: .*<fill in: ${option} of Cluster`))
      assert.match(first.output, new RegExp(`^  ${option}: <fill in`, 'm'))
    }
  })

  it('with a placeholder for its own strategy, rather than the topology for development', async (t) => {
    const first = await init(t, {
      'config/dev.exs': libcluster('Cluster.Strategy.Gossip'),
      'config/prod.exs': libcluster('MyApp.PostgresStrategy'),
      'config/runtime.exs/file': '',
    })
    assert.throws(first.config, /<fill in: a source .* replaces MyApp\.PostgresStrategy/)
    assert.match(first.output, /not used: Cluster\.Strategy\.Gossip .*config\/dev\.exs:1: only for development/)
    assert.match(first.output, /through PostgreSQL stop doing so/)
    assert.match(first.output, /config\/runtime\.exs: it is not a regular file/)
  })

  it('and writes a variable for a secret that the project has in plain text', async (t) => {
    const projects = [
      ['Gossip', 'secret: "hunter2"', 'GOSSIP_SECRET'],
      ['Gossip', 'secret: System.get_env("SECRET", "hunter2")', 'SECRET'],
      ['Gossip', 'secret: System.get_env("SECRET") || "hunter2"', 'SECRET'],
      ['Consul', 'service_name: "web", access_token: "hunter2"', 'CONSUL_TOKEN'],
      ['Consul', 'service_name: "web", base_url: "https://me:hunter2@consul"', 'CONSUL_URL'],
    ]
    for (const [strategy, options, variable] of projects) {
      const { files, output } = await init(t, {
        'config/prod.exs': libcluster(`Cluster.Strategy.${strategy}`, options),
      })
      assert.doesNotMatch(files['rollcall.yaml'] + output, /hunter2/)
      assert.ok(files['rollcall.yaml'].includes(`"\${${variable}}"`), options)
      assert.match(
        output,
        new RegExp(`${variable}: the \\w+ of Cluster.* in config/prod\\.exs:1[^]*export ${variable}=`),
      )
    }
  })

  it('and keeps control characters of the project out of the config', async (t) => {
    const first = await init(t, {
      'config/a\nb.exs': libcluster('Cluster.Strategy.Gossip', `if_addr: "it's, {a}\n\u001b: #b"`),
    })
    assert.deepEqual(sourceOf(first), { gossip: { wire: 'libcluster', bind: "it's, {a}\n\u001b: #b" } })
    assert.doesNotMatch(first.files['rollcall.yaml'] ?? '', /[^\n -~]/)
  })

  it('without anything, in the epmd of this machine', async (t) => {
    const first = await init(t, { 'mix.exs': 'app: :shop' })
    assert.deepEqual(sourceOf(first), { epmd: { hosts: ['127.0.0.1'] } })
    assert.match(first.output, /^No named node is running on this machine/)
  })

  it('in that epmd, those with one host and one cookie', async (t) => {
    const { epmd, startNode } = await serveOwnEpmd(t)
    const env = { ERL_EPMD_PORT: String(epmd.port), RELEASE_COOKIE: 'ours' }
    await startNode('web1@127.0.0.1', 'ours')
    await startNode('web2@127.0.0.1', 'ours')
    const alike = await init(t, {}, { env })
    assert.deepEqual(sourceOf(alike), { epmd: { hosts: ['127.0.0.1'] } })
    assert.equal(alike.output, 'Nodes running on this machine: web1@127.0.0.1, web2@127.0.0.1.\nrollcall agent')

    await startNode('jobs@127.0.0.1', 'theirs')
    const mixed = await init(t, {}, { env })
    assert.deepEqual(sourceOf(mixed), { epmd: { hosts: ['127.0.0.1'], match: ['web*'] } })
    assert.match(mixed.output, /^Excluded, .*host or cookie differs: jobs@127\.0\.0\.1\.$/m)
    await startNode('web3@localhost', 'ours')
    const named = await init(t, {}, { env })
    assert.deepEqual(sourceOf(named), { epmd: { hosts: ['127.0.0.1'], match: ['web1', 'web2'] } })
    const refused = await init(t, {}, { env: { ...env, RELEASE_COOKIE: 'wrong' } })
    assert.match(refused.output, /^export RELEASE_COOKIE=\.\.\.\nrollcall agent$/m)
  })

  it('in a list if they are named after localhost, and says so if none reports its name', async (t) => {
    const { epmd, startNode } = await serveOwnEpmd(t)
    const env = { ERL_EPMD_PORT: String(epmd.port), RELEASE_COOKIE: 'ours' }
    // Nobody listens there, so the node looks like one that has only another address, or TLS.
    const announcement = { basename: 'mute', port: await freePort(), hidden: false }
    const mute = await announce(announcement, { host: '127.0.0.1', port: epmd.port })
    t.after(() => mute.destroy())
    const silent = await init(t, {}, { env })
    assert.match(silent.output, /^These nodes did not report their full names, .*: mute\. Add their host to hosts\.$/m)
    const names = ['a@localhost', 'b@localhost']
    for (const name of names) await startNode(name, 'ours')
    assert.deepEqual(sourceOf(await init(t, {}, { env })), { static: { nodes: names } })
  })

  it('and comments each line of the config', async (t) => {
    const { files } = await init(t, {})
    const lines = files['rollcall.yaml']?.trimEnd().split('\n') ?? []
    assert.deepEqual([lines.length, lines.filter((line) => !/ # \w/.test(line))], [6, []])
  })
})

describe('rollcall init kubernetes', () => {
  const ENV = `{ name: RELEASE_NODE, value: shop@$(POD_IP) },
    { name: RELEASE_COOKIE, valueFrom: { secretKeyRef: { name: shop-secrets, key: erlang } } }`

  it('writes the manifests of infra/kubernetes/controller, with the tag of the tarball for the image', async (t) => {
    const { files, output } = await init(t, {}, { place: 'kubernetes' })
    const names = await readdir(MANIFESTS)
    const expected = ['Dockerfile', ...names].map((name) => `rollcall/${name}`)
    assert.deepEqual(Object.keys(files).toSorted(), expected.toSorted())
    for (const name of names) {
      const manifest = await readFile(new URL(name, MANIFESTS), 'utf8')
      assert.equal(files[`rollcall/${name}`], manifest.replace(/(?<=image: \S+:)\S+/, ARCHIVE.tag))
    }
    assert.match(output, /^docker build --platform linux\/amd64 -t \S+:1\.2\.3-abc rollcall$/m)
  })

  it('takes the labels, the names and the secret from the manifest of the release', async (t) => {
    const project = {
      'k8s/app.yaml': `${deployment('shop', ENV)}---\n${deployment('database')}`,
      'k8s/kustomization.yaml': 'namespace: live\nresources: [app.yaml]\n',
      'chart/templates/web.yaml': deployment('web', ENV).replace('metadata:', 'labels: *labels\nmetadata:'),
    }
    const first = await init(t, project)
    const selector = 'app.kubernetes.io/name=shop,tier=web'
    assert.deepEqual(sourceOf(first), { kubernetes: { resource: 'pods', selector } })
    assert.match(first.files['rollcall/kustomization.yaml'] ?? '', /^namespace: live$/m)
    assert.match(first.files['rollcall/statefulset.yaml'] ?? '', /secretName: shop-secrets\s+items:[^]*?key: erlang\b/)
    assert.match(
      first.output,
      /pods of Deployment shop in k8s\/app\.yaml\.\nThe deployment is named shop-rollcall\..*\nReplace registry/,
    )
  })

  it('takes no Helm template as a value', async (t) => {
    const first = await init(t, { 'chart/app.yaml': deployment('{{ .Values.name }}', ENV) })
    assert.throws(first.config, /selector: .*<fill in: the label selector/)
    assert.doesNotMatch(JSON.stringify(first.files), /\.Values/)
  })

  it('takes the namespace of the outermost overlay, and asks if overlays disagree', async (t) => {
    const project = {
      'k8s/base/app.yaml': deployment('shop', ENV),
      'k8s/base/kustomization.yaml': 'namespace: base\nresources: [app.yaml]\n',
      'k8s/overlays/live/kustomization.yaml': 'namespace: live\nresources: [../../base/]\n',
      'k8s/overlays/live/patch.yaml': 'kind: Deployment\nmetadata: { name: shop }\nspec: { replicas: 3 }\n',
    }
    const one = await init(t, project)
    assert.match(one.files['rollcall/kustomization.yaml'] ?? '', /^namespace: live$/m)
    assert.doesNotMatch(one.output, /fill in|may rename/)
    const test = 'namespace: test\nnamePrefix: test-\nbases: [../../base]\n'
    const two = await init(t, { ...project, 'k8s/overlays/test/kustomization.yml': test })
    assert.match(two.files['rollcall/kustomization.yaml'] ?? '', /^namespace: "<fill in: the namespace of /m)
    assert.match(two.output, /^ {2}namespace in rollcall\/kustomization\.yaml: <fill in/m)
    assert.match(two.output, /kustomize may rename the cookie secret/)
  })

  it('names the placeholders for the cookie secret', async (t) => {
    const env = ENV.replace('shop-secrets', '"${SECRET}"').replace('erlang', '"{{ .Values.key }}"')
    const { files, output } = await init(t, { 'app.yaml': deployment('shop', env) })
    assert.match(files['rollcall/statefulset.yaml'] ?? '', /secretName: "<fill in: [^]*key: "<fill in: /)
    assert.match(
      output,
      /^ {2}secretName in rollcall\/statefulset\.yaml: <fill in.*\n {2}key in rollcall\/statefulset/m,
    )
  })

  it('writes a pattern only if each pod has its own basename', async (t) => {
    for (const [node, basename] of [
      ['$(POD_NAME)@$(POD_IP)', '*'],
      ['$(HOSTNAME)', '*'],
      ['shop@$(POD_NAME).shop', undefined],
      ['shop-$(VERSION)@$(POD_IP)', undefined],
    ]) {
      const first = await init(t, { 'app.yaml': deployment('shop', `{ name: RELEASE_NODE, value: ${node} }`) })
      const selector = 'app.kubernetes.io/name=shop,tier=web'
      assert.deepEqual(sourceOf(first), { kubernetes: { resource: 'pods', selector, ...(basename && { basename }) } })
      assert.equal(first.output.includes('basename "*" makes one cluster'), basename !== undefined)
    }
  })

  it('warns unless the nodes are named after their addresses', async (t) => {
    const outputFor = async (script: string) =>
      (await init(t, { ...PHOENIX, 'app.yaml': deployment('shop'), 'rel/env.sh.eex': script })).output
    assert.match(await outputFor(''), /init found no RELEASE_NODE/)
    assert.match(await outputFor('export RELEASE_NODE="shop@$(hostname -f)"'), /RELEASE_NODE has a host name/)
    assert.doesNotMatch(await outputFor('export RELEASE_NODE="shop@${POD_IP}"'), /RELEASE_NODE/)
    for (const fromGuide of blocks(await readDocument('docs/guides/node-names.md'), 'eex')) {
      assert.doesNotMatch(await outputFor(fromGuide), /RELEASE_NODE|hostname -i/)
    }
  })

  it('gives no role to a controller that only asks DNS', async (t) => {
    const config = libcluster('Cluster.Strategy.Kubernetes.DNS', 'service: "shop-nodes", application_name: "shop"')
    const first = await init(t, { 'config/prod.exs': config })
    assert.deepEqual(sourceOf(first), { dns: { query: 'shop-nodes', basename: 'shop' } })
    assert.deepEqual(first.files['rollcall/rbac.yaml']?.match(/^kind: .*/gm), ['kind: ServiceAccount'])
  })

  it('searches three levels of directories, but neither dependencies nor hidden ones', async (t) => {
    const elsewhere = ['a/b/c/d/app.yaml', 'deps/x/app.yaml', 'web/node_modules/app.yaml', '.cache/app.yaml']
    const others = Object.fromEntries(elsewhere.map((path) => [path, deployment('other', ENV)]))
    const { output } = await init(t, { ...others, 'a/b/c/app.yml': deployment('shop', ENV) })
    assert.match(output, /shop in a\/b\/c\/app\.yml\./)
  })

  it('takes them from libcluster too, and says what it does not know', async (t) => {
    const config =
      'mode: :hostname, kubernetes_service_name: "web", kubernetes_node_basename: "shop", kubernetes_selector: "app=shop"'
    const first = await init(t, { 'config/prod.exs': libcluster('Cluster.Strategy.Kubernetes', config) })
    const options = {
      resource: 'endpointslices',
      selector: 'app=shop',
      basename: 'shop',
      host: 'hostname',
      service: 'web',
    }
    assert.deepEqual(sourceOf(first), { kubernetes: options })
    assert.match(first.files['rollcall/rbac.yaml'] ?? '', /\[discovery\.k8s\.io\]\s+resources: \[endpointslices\]/)
    const two = await init(t, { 'a.yml': deployment('one'), 'b.yml': deployment('two') }, { place: 'kubernetes' })
    assert.match(two.output, /label selector of your pods in rollcall\/rollcall\.yaml/)
  })
})

describe('rollcall init fly', () => {
  it('writes a small app beside the one in fly.toml', async (t) => {
    const toml = `\uFEFF# app = "old"\r\napp = 'shop-prod'\r\nprimary_region = "ams"\r\n[env]\r\n  app = "no"\r\n`
    const first = await init(t, { ...PHOENIX, 'fly.toml': toml }, { env: { DNS_CLUSTER_QUERY: 'x.internal' } })
    assert.deepEqual(Object.keys(first.files), ['rollcall/fly.toml', 'rollcall/Dockerfile', 'rollcall/rollcall.yaml'])
    assert.deepEqual(sourceOf(first), { dns: { query: 'shop-prod.internal' } })
    assert.match(first.files['rollcall/fly.toml'] ?? '', /^\[\[restart\]\]\n +policy = "always"$/m)
    assert.match(first.output, / fly deploy rollcall --app shop-prod-rollcall /)
    assert.equal(modeOf(first), 'controller')
    assert.match(first.files['rollcall/fly.toml'] ?? '', /^app = "shop-prod-rollcall"\nprimary_region = "ams"$/m)
  })

  it('keeps the builds in one cluster only if the old strategy did', async (t) => {
    const project = {
      'fly.toml': 'app = "shop"',
      'rel/env.sh.eex': 'export RELEASE_NODE="${FLY_APP_NAME}-${FLY_IMAGE_REF##*-}@${FLY_PRIVATE_IP}"',
    }
    assert.deepEqual(sourceOf(await init(t, { ...project, ...PHOENIX })), { dns: { query: 'shop.internal' } })
    const announced = await init(t, { ...project, 'config/prod.exs': libcluster('LibclusterPostgres.Strategy') })
    assert.deepEqual(sourceOf(announced), { dns: { query: 'shop.internal', basename: '*' } })
    assert.match(announced.output, /basename "\*" makes one cluster/)
  })

  it('groups the nodes by basename, unless the source makes one cluster of them', async (t) => {
    const groupByOf = async (project: Record<string, string>) => {
      const { files } = await init(t, { ...project, 'fly.toml': 'app = "shop"' })
      const origin = { file: 'rollcall.yaml', env: { RELEASE_COOKIE: 'a-cookie' } }
      return parseConfig(parse(files['rollcall/rollcall.yaml']), origin).topologies.app.groupBy
    }
    const perMachine = { 'rel/env.sh.eex': 'export RELEASE_NODE="shop-${FLY_MACHINE_ID}@${FLY_PRIVATE_IP}"' }
    const polling = libcluster('Cluster.Strategy.DNSPoll', 'query: "shop.internal", node_basename: "shop"')
    assert.equal(await groupByOf(PHOENIX), 'basename')
    assert.equal(await groupByOf({ ...PHOENIX, ...perMachine }), undefined)
    assert.equal(await groupByOf({ 'config/prod.exs': polling }), undefined)
  })

  it('does not take the query of a strategy for Kubernetes', async (t) => {
    const config = libcluster('Cluster.Strategy.Kubernetes.DNS', 'service: "shop-nodes"')
    const first = await init(t, { 'fly.toml': 'app = "shop"', 'config/prod.exs': config })
    assert.deepEqual(sourceOf(first), { dns: { query: 'shop.internal' } })
    assert.match(first.output, /not used: Cluster\.Strategy\.Kubernetes\.DNS/)
  })

  it('reads any valid fly.toml, and names the line of an invalid one', async (t) => {
    const toml = 'notes = """\n[env]\n"""\napp = "shop"\nenv = { DNS_CLUSTER_QUERY = "ams.shop.internal" }\n'
    const { files } = await init(t, { ...PHOENIX, 'fly.toml': toml })
    assert.match(files['rollcall/rollcall.yaml'], /query: ams\.shop\.internal/)
    const { output } = await init(t, { ...PHOENIX, 'fly.toml': '# shop\napp = “shop”\n' })
    assert.match(output, /fly\.toml: line 2 is not valid TOML/)
  })

  it('says what to write if no fly.toml names the app', async (t) => {
    const unnamed = { ...PHOENIX, 'fly.toml': '[processes]\n  app = "server"\n' }
    const { output } = await init(t, unnamed, { place: 'fly' })
    assert.match(output, /^No app name found in fly\.toml, .* --app <name>/m)
  })
})
