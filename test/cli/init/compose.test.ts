import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse, stringify } from 'yaml'
import { GLEAM, init, libcluster, PHOENIX, sourceOf } from './projects.ts'

const DATABASE = { db: { image: 'postgres:17' } }
const compose = (services: object, more = {}) => stringify({ services: { ...services, ...DATABASE }, ...more })
const project = (app: object, more = {}) => ({
  ...PHOENIX,
  Dockerfile: 'FROM hexpm/elixir\nCMD ["/app/bin/shop", "start"]\n',
  'compose.yaml': compose({ app: { build: '.', ...app } }),
  ...more,
})
const controllerOf = ({ files }) => parse(files['rollcall/compose.yaml']).services['shop-rollcall']
const bootOf = ({ config }) => config().distribution.beam.boot
const isCompose = ({ files }) => 'rollcall/compose.yaml' in files

describe('rollcall init compose', () => {
  it('needs no change for the default names of a Mix release', async (t) => {
    const first = await init(t, project({}))
    assert.deepEqual([sourceOf(first), bootOf(first)], [{ dns: { query: 'app.' } }, 'boot@shop-rollcall'])
    assert.doesNotMatch(first.output, /Check:|Skipped:|fill in|RELEASE_NODE/)
  })

  it('is chosen for each name of a Compose file, and passes it on unless it is the default', async (t) => {
    const { 'compose.yaml': text, ...rest } = project({})
    for (const [file, command] of [
      ['docker-compose.yml', 'docker compose up'],
      ['compose.yml', 'docker compose up'],
      ['docker-compose.prod.yaml', 'docker compose -f docker-compose.prod.yaml up'],
    ]) {
      assert.ok((await init(t, { ...rest, [file]: text })).output.includes(command), file)
    }
    const below = await init(t, { ...rest, 'docker/compose.yaml': text.replace('build: .', 'build: ..') })
    assert.match(below.output, /- \.\.\/rollcall\/compose\.yaml[^]*>> docker\/\.env/)
  })

  it('takes the file for production or that in COMPOSE_FILE, and names the others', async (t) => {
    const files = project({}, { 'compose.prod.yaml': compose({ web: { image: 'ghcr.io/acme/shop:1' } }) })
    const production = await init(t, files)
    assert.deepEqual(sourceOf(production), { dns: { query: 'web.' } })
    assert.match(production.output, /The app is also in compose\.yaml, /)
    const chosen = await init(t, files, { env: { COMPOSE_FILE: './compose.yaml' } })
    assert.deepEqual(sourceOf(chosen), { dns: { query: 'app.' } })
    const merged = await init(t, files, { env: { COMPOSE_FILE: 'compose.yaml:compose.prod.yaml' } })
    assert.match(merged.output, /docker compose -f compose\.yaml -f compose\.prod\.yaml up/)
  })

  it('takes a file for CI only if there is no other, or if COMPOSE_FILE names it', async (t) => {
    const text = compose({ runner: { image: 'shop' } })
    const main = { ...PHOENIX, 'docker/compose.yaml': compose({ app: { image: 'shop' } }) }
    for (const file of ['docker-compose.ci.yml', 'ci/compose.yaml', 'compose.prod-test.yaml']) {
      const first = await init(t, { ...main, [file]: text })
      assert.deepEqual(sourceOf(first), { dns: { query: 'app.' } })
      assert.ok(first.output.includes(`${file}: it seems to be for CI`))
      const named = await init(t, { ...main, [file]: text }, { env: { COMPOSE_FILE: `${file}:docker/compose.yaml` } })
      const alone = await init(t, { ...PHOENIX, [file]: text })
      for (const each of [named, alone]) assert.deepEqual(sourceOf(each), { dns: { query: 'runner.' } })
    }
    assert.ok(!isCompose(await init(t, { ...PHOENIX, 'compose.yaml': compose({}), 'compose.ci.yaml': text })))
  })

  it('is not chosen for a database, a development shell, or an app that runs elsewhere', async (t) => {
    for (const other of [
      { 'compose.yaml': compose({}) },
      { 'compose.yaml': compose({ app: { build: '.', command: 'mix phx.server' } }) },
      { Dockerfile: 'FROM nginx\n' },
      { 'fly.toml': 'app = "shop"' },
      { 'config/runtime.exs': libcluster('ClusterEC2.Strategy.Tags', 'ec2_tagname: "cluster"') },
      { 'config/runtime.exs': libcluster('Cluster.Strategy.DNSPoll', 'query: "shop.example.com"') },
    ]) {
      const first = await init(t, project({}, other))
      assert.ok(!isCompose(first), JSON.stringify(other))
      assert.match(first.output, /Docker Compose \(compose\.yaml\)\. .*rollcall init compose/)
    }
  })

  it('is chosen if a strategy for Kubernetes only looks up the service', async (t) => {
    const config = libcluster('Cluster.Strategy.Kubernetes.DNS', 'service: "app", application_name: "shop"')
    assert.ok(isCompose(await init(t, project({}, { 'config/runtime.exs': config }))))
  })

  it('lists each service that runs the app, but not a migration', async (t) => {
    const services = {
      web: { build: { context: './' }, image: 'acme', environment: ['RELEASE_NODE=web'] },
      jobs: { extends: 'web', environment: { RELEASE_NODE: 'jobs' } },
      more: { image: 'acme', depends_on: { setup: { condition: 'service_completed_successfully' } } },
      setup: { image: 'acme' },
      migrate: { image: 'acme', command: ['/app/bin/migrate'] },
    }
    const first = await init(t, project({}, { 'compose.yaml': compose(services) }))
    assert.deepEqual(sourceOf(first), { dns: { query: ['web.', 'jobs.', 'more.'], basename: '*' } })
    assert.match(first.output, /the service migrate in compose\.yaml: it does not seem to start a node/)
  })

  it('gives nodes with long names a boot name with a dot, wherever that is set', async (t) => {
    const node = 'shop@${CONTAINER_IP}'
    for (const files of [
      project({ environment: ['RELEASE_DISTRIBUTION=name', `RELEASE_NODE=${node}`] }),
      project({ env_file: [{ path: '.env.prod' }] }, { '.env.prod': "RELEASE_DISTRIBUTION='name'\n" }),
      project({}, { Dockerfile: 'FROM elixir\nENV RELEASE_DISTRIBUTION name\n' }),
      project({}, { 'rel/env.sh.eex': 'export RELEASE_DISTRIBUTION="${RELEASE_DISTRIBUTION:-name}"' }),
      project({ command: `iex --name  "${node}" -S mix` }),
      project({ entrypoint: '/run.sh' }, { 'docker/run.sh': `exec erl \\\n  -name ${node}` }),
    ]) {
      const first = await init(t, files)
      assert.equal(bootOf(first), 'boot@shop-rollcall.internal', JSON.stringify(files))
      assert.deepEqual(controllerOf(first).networks.default.aliases, ['shop-rollcall.internal'])
    }
    const overridden = project(
      { environment: { RELEASE_DISTRIBUTION: 'sname' } },
      { Dockerfile: 'FROM elixir\nRUN find . -name "*.beam"\nENV A=b RELEASE_DISTRIBUTION=name\n' },
    )
    assert.equal(bootOf(await init(t, overridden)), 'boot@shop-rollcall')
  })

  it("joins the app's own network rather than that of a proxy", async (t) => {
    const networks = { proxy: { external: true }, back: null }
    const text = compose({ app: { build: '.', networks: ['proxy', 'back'] } }, { networks })
    const first = await init(t, project({}, { 'compose.yaml': text }))
    assert.deepEqual(Object.keys(controllerOf(first).networks), ['back'])
  })

  it("reads the cookie from the app's variable, and makes a new one only if the app has none", async (t) => {
    for (const [cookie, variable, isNew] of [
      [undefined, 'RELEASE_COOKIE', true],
      ['${ERLANG_COOKIE}', 'ERLANG_COOKIE', true],
      ['${ERLANG_COOKIE:-hunter2}', 'ERLANG_COOKIE', false],
      ['hunter2', 'RELEASE_COOKIE', false],
    ]) {
      const first = await init(t, project({ environment: { RELEASE_COOKIE: cookie } }))
      assert.ok(controllerOf(first).environment.RELEASE_COOKIE.startsWith(`\${${variable}:?`))
      assert.equal(first.output.includes('openssl rand'), isNew)
      assert.equal(first.output.includes(`${variable} in .env must be the cookie`), !isNew)
      assert.doesNotMatch(JSON.stringify(first), /hunter2/)
    }
  })

  it('names each setting of the service that keeps replicas from forming a cluster', async (t) => {
    for (const [settings, warning] of [
      [{ hostname: 'shop' }, /All replicas of app would have the same node name/],
      [{ container_name: 'shop' }, /only one container/],
      [{ ports: ['127.0.0.1:80:4000'] }, /only one container/],
      [{ network_mode: 'host' }, /query: <fill in[^]*has a network_mode/],
      [{ environment: { RELEASE_DISTRIBUTION: 'name' } }, /host name has no dot/],
      [{ environment: { ERL_AFLAGS: '-proto_dist inet6_tcp' } }, /enable_ipv6/],
      [{ extends: { file: 'base.yaml', service: 'app' } }, /extends a service/],
      [{ deploy: { endpoint_mode: 'vip' } }, /Swarm/],
    ] as const) {
      assert.match((await init(t, project(settings))).output, warning)
    }
    const environment = { HOSTNAME: 'app.local', RELEASE_NODE: 'shop@${HOSTNAME}', RELEASE_DISTRIBUTION: 'name' }
    assert.doesNotMatch((await init(t, project({ environment }))).output, /has no dot/)
    assert.doesNotMatch((await init(t, project({ ports: ['4000', '4000-4003:4000'] }))).output, /Check:/)
  })

  it('says if the services share no network, or if their image is built elsewhere', async (t) => {
    const text = compose({ dev: { image: 'shop', networks: ['dev'] }, live: { image: 'shop' } })
    const { output } = await init(t, project({}, { 'compose.yaml': text }))
    assert.match(output, /dev and live share no network[^]*does not build the app/)
  })

  it('prints the flags that name the nodes of a Gleam shipment', async (t) => {
    const first = await init(t, {
      ...GLEAM,
      Dockerfile: 'FROM erlang',
      'compose.yaml': compose({ app: { build: '.' } }),
    })
    assert.ok(first.output.includes('export ERL_FLAGS="${ERL_FLAGS:-} -sname shop -setcookie ${RELEASE_COOKIE}"'))
  })

  it('asks for the service if it finds none, and says why it could not read a file', async (t) => {
    const first = await init(t, { ...PHOENIX, 'compose.yaml': 'services:\n\tapp: [' }, { place: 'compose' })
    assert.throws(first.config, /<fill in: the Compose service/)
    assert.match(first.output, /compose\.yaml: it is not valid YAML/)
  })
})
