import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse, stringify } from 'yaml'
import { deployment, GLEAM, init, libcluster, PHOENIX, REBAR, sourceOf } from './projects.ts'

const FLY = { 'fly.toml': 'app = "shop"\n' }
const ELIXIR = /rel\/|\.eex|RELEASE_NODE|RELEASE_DISTRIBUTION|IO\.puts| rpc /

describe('rollcall init knows the language', () => {
  it('of a Gleam or rebar3 project, and prints nothing for Elixir', async (t) => {
    for (const [project, flags] of [
      [GLEAM, /ERL_FLAGS="\$\{ERL_FLAGS:-\} -name shop@\$\{FLY_PRIVATE_IP\} -setcookie \S+ -proto_dist inet6_tcp"/],
      [REBAR, /vm\.args\.src.*\n {2}-name server@\$\{FLY_PRIVATE_IP\}\n {2}-setcookie /],
    ] as const) {
      const { output } = await init(t, { ...project, ...FLY })
      assert.match(output, flags)
      assert.doesNotMatch(output, ELIXIR)
      assert.doesNotMatch((await init(t, project, { place: 'kubernetes' })).output, ELIXIR)
    }
  })

  it('and asks for no change if the nodes already have the right name', async (t) => {
    const args = '-name shop@${FLY_PRIVATE_IP}\n-setcookie ${RELEASE_COOKIE}\n-proto_dist inet6_tcp\n'
    const { output } = await init(t, { ...REBAR, ...FLY, 'config/vm.args.src': args })
    assert.doesNotMatch(output, /Check:|need IPv6/)
  })

  it('of an app in a subdirectory, beside the files that deploy it', async (t) => {
    const below = Object.entries({ ...REBAR, 'config/vm.args': '-proto_dist inet_tls' })
    const project = {
      ...Object.fromEntries(below.map(([file, text]) => [`server/${file}`, text])),
      'client/gleam.toml': '',
    }
    const { output } = await init(t, { ...project, 'compose.yaml': 'services: { app: { build: ./server } }' })
    assert.match(
      output,
      /^init read the app in server\/\.[^]*server\/config\/vm\.args can turn on TLS[^]*boot@shop-rollcall/,
    )
    assert.doesNotMatch((await init(t, project)).output, /server/)
  })

  it('or says that it does not', async (t) => {
    const { output } = await init(t, FLY)
    assert.match(output, /does not know the language/)
    assert.doesNotMatch(output, / rpc /)
  })
})

describe('rollcall init knows the platform', () => {
  const strategy = libcluster('Cluster.Strategy.Kubernetes.DNS', 'service: "shop-discovery", application_name: "shop"')

  it('by its own file, although the strategy is one for Kubernetes', async (t) => {
    for (const [file, name] of [
      ['render.yaml', 'Render'],
      ['.railway/railway.ts', 'Railway'],
      ['config/deploy.yml', 'Kamal'],
      ['elixir_buildpack.config', 'Gigalixir or Heroku'],
      ['shop.nomad.hcl', 'Nomad'],
      ['stack.yml', 'Docker Swarm'],
    ]) {
      const { files, output } = await init(t, { 'config/runtime.exs': strategy, [file]: '' })
      assert.deepEqual(Object.keys(files), ['rollcall.yaml'])
      assert.ok(
        output.includes(`${name} (${file}). To run a controller there, see examples/container-platforms.md`),
        output,
      )
    }
  })

  it('from a Fly.io config with another name, which the commands pass on', async (t) => {
    const { next } = await init(t, { ...PHOENIX, 'fly.dev.toml': 'app = "a"', 'fly.production.toml': 'app = "shop"' })
    assert.match(next.at(-1), /fly deploy --app shop --config fly\.production\.toml$/)
  })

  it('or says that it does not', async (t) => {
    const guessed = await init(t, { 'config/runtime.exs': strategy })
    assert.match(guessed.output, /only Cluster\.Strategy\.Kubernetes\.DNS points to Kubernetes/)
    assert.match((await init(t, PHOENIX)).output, /does not know where production runs/)
  })
})

describe('rollcall init names a setting of the distribution', () => {
  const withFlags = (flags: string): Record<string, Record<string, string>> => ({
    'rel/vm.args.eex': { 'rel/vm.args.eex': flags },
    'rel/env.sh.eex': { 'rel/env.sh.eex': `export ELIXIR_ERL_OPTIONS="${flags.replaceAll('"', '\\"')}" # flags` },
    Dockerfile: { Dockerfile: `env A=b \\\n  ERL_AFLAGS="${flags.replaceAll('"', '\\"')}"` },
    'start.sh': { Dockerfile: 'CMD ["/start.sh"]', 'start.sh': `ERL_FLAGS='${flags}' exec bin/shop start` },
    'fly.toml': { 'fly.toml': `app = "shop"\n[env]\n  ERL_AFLAGS = '''${flags}'''` },
    'app.yaml': { 'app.yaml': deployment('shop', `{ name: ERL_ZFLAGS, value: ${JSON.stringify(flags)} }`) },
    'compose.yaml': { 'compose.yaml': stringify({ services: { app: { environment: [`ERL_FLAGS=${flags}`] } } }) },
  })

  for (const [flags, warning] of [
    ['-proto_dist   inet_tls', 'can turn on TLS'],
    ['-proto_dist\t"inet6_tls"', 'can turn on TLS'],
    ["-start_epmd 'false'", 'can start nodes without the usual epmd'],
    ['-proto_dist quic', 'sets -proto_dist to a value'],
    ['-hidden', 'can start hidden nodes'],
    ['-kernel dist_auto_connect never', 'restricts dist_auto_connect'],
    ['-kernel inet_dist_use_interface {127,0,0,1}', 'limits the addresses'],
    ['-setcookie  hunter2', 'sets the cookie'],
  ]) {
    it(`in every file that can have it: ${flags}`, async (t) => {
      for (const [file, project] of Object.entries(withFlags(flags))) {
        const { output } = await init(t, { ...PHOENIX, ...project })
        assert.ok(output.includes(`${file} ${warning}`), `${file}\n${output}`)
        assert.doesNotMatch(output, /hunter2/)
      }
    })
  }

  it('that is a variable, or stands in sys.config, mix.exs or the code', async (t) => {
    for (const [file, text, warning] of [
      ['rel/env.sh.eex', 'export ERL_EPMD_PORT="4400"', 'changes the port of epmd'],
      ['Dockerfile', 'ENV ERL_DIST_PORT 9000', 'can start nodes without the usual epmd'],
      ['rel/env.sh.eex', "export RELEASE_DISTRIBUTION='none'", 'can turn off the distribution'],
      ['rel/env.sh.eex', 'export RELEASE_NODE=shop@$(hostname -i)', 'uses hostname -i'],
      ['rel/env.sh.eex', 'if [ -n "$A" ]; then\n  RELEASE_NODE=a\nfi', 'has conditions'],
      ['config/sys.config', '[{kernel, [{connect_all,  false}]}].', 'sets connect_all to false'],
      ['mix.exs', '[app: :shop, releases: [shop: [cookie: "hunter2"]]]', 'sets the cookie'],
      ['Dockerfile', 'COPY mix.exs .\nRUN mix release\nCOPY --from=build /app/_build/prod/rel .', 'does not copy rel/'],
      ['Dockerfile', 'FROM elixir:1.15 AS build\nFROM erlang:22', 'seems to use an OTP before 25'],
      ['Dockerfile', 'ARG OTP_VERSION="24.3"', 'seems to use an OTP before 25'],
      ['Dockerfile', 'FROM elixir:1.9.0-alpine', 'seems to use an OTP before 25'],
      ['lib/shop.ex', 'cookie |> Node.set_cookie', 'can start the distribution or set the cookie'],
      ['lib/shop.ex', 'Node.start(:a, :shortnames)', 'can start the distribution'],
    ]) {
      const { output } = await init(t, { ...PHOENIX, [file]: text })
      assert.ok(output.includes(`${file} ${warning}`), `${text}\n${output}`)
    }
  })

  it('but not one that changes nothing, or is only for the build or for development', async (t) => {
    const usual = (await init(t, PHOENIX)).output
    for (const other of [
      { 'rel/env.sh.eex': 'export ERL_EPMD_PORT=4369 # -hidden\nexport RELEASE_COOKIE="${RELEASE_COOKIE}"' },
      { Dockerfile: 'RUN erl -hidden -setcookie build' },
      { Dockerfile: 'FROM hexpm/elixir:1.13.4-erlang-25.1-debian-bullseye' },
      ...['. .', '--chown=app \\\n rel rel', 'lib ./rel/ ./'].map((paths) => ({
        Dockerfile: `COPY mix.exs .\nCOPY ${paths}\nRUN mix release`,
      })),
      { Dockerfile: 'CMD run.sh', 'run.sh': 'iex --hidden --name a@127.0.0.1 --remsh shop' },
      { 'config/dev.vm.args': '-setcookie dev', 'Dockerfile.dev': 'ENV RELEASE_COOKIE=dev' },
    ]) {
      assert.equal((await init(t, { ...PHOENIX, ...other })).output, usual)
    }
  })
})

describe('rollcall init kubernetes reads the pods', () => {
  const COOKIE = '{ name: RELEASE_COOKIE, valueFrom: { secretKeyRef: { name: secrets, key: erlang } } }'
  const web = parse(deployment('web', COOKIE))
  const labels = web.spec.selector.matchLabels
  const selected = { kubernetes: { resource: 'pods', selector: 'app.kubernetes.io/name=web,tier=web' } }
  const withContainer = (container: object, pod = {}) =>
    stringify({ ...web, spec: { ...web.spec, template: { spec: { containers: [container], ...pod } } } })

  it('of any kind of workload, also in a list, in JSON or in a hidden directory', async (t) => {
    const { template } = web.spec
    for (const [file, text] of [
      ['app.yaml', stringify({ kind: 'List', items: [{ kind: 'Service' }, web] })],
      ['app.json', JSON.stringify(web)],
      ['.k8s/app.yaml', stringify(web).replace('kind:', '"kind" :')],
      ...['DaemonSet', 'ReplicaSet', 'Rollout'].map((kind) => ['app.yaml', stringify({ ...web, kind })]),
      ['app.yaml', stringify({ kind: 'DeploymentConfig', spec: { selector: labels, template } })],
      ['app.yaml', stringify({ kind: 'Pod', metadata: { labels }, ...template })],
    ]) {
      const first = await init(t, { [file]: text })
      assert.deepEqual(sourceOf(first), selected, text)
      assert.match(first.files['rollcall/statefulset.yaml'], /secretName: secrets\b/)
    }
  })

  it('of a workload whose pod comes from a Helm template', async (t) => {
    const text =
      'kind: Deployment\nmetadata: { name: shop }\nspec:\n  selector: { matchLabels: { app: web } }\n  template:\n    {{ include "pod" . }}\n'
    const first = await init(t, { ...PHOENIX, 'app.yaml': text })
    assert.deepEqual(sourceOf(first), { kubernetes: { resource: 'pods', selector: 'app=web' } })
  })

  it('and says what it lacks: a selector, or a cookie that stays the same', async (t) => {
    const text = deployment('shop')
    const withoutSelector = await init(t, { ...PHOENIX, 'app.yaml': text.replace(/ {2}selector.*\n/, '') })
    assert.match(withoutSelector.output, /app\.yaml: .* Kubernetes workload that gets its selector from kustomize/)
    assert.match((await init(t, { ...PHOENIX, 'app.yaml': text })).output, /as RELEASE_COOKIE, or each build/)
  })

  it('but not those of a Job', async (t) => {
    const job = stringify({ kind: 'Job', metadata: { name: 'migrate' }, spec: { template: web.spec.template } })
    const first = await init(t, { 'app.yaml': stringify(web), 'job.yaml': job })
    assert.deepEqual(sourceOf(first), selected)
    assert.match(first.output, /Job migrate in job\.yaml: it does not look like the release/)
  })

  it('with the variables of a ConfigMap or a Secret, and names those that it cannot read', async (t) => {
    const envFrom = ['configMapRef', 'secretRef'].map((reference) => ({ [reference]: { name: 'env' } }))
    const app = withContainer({ image: 'shop', envFrom })
    const secret = 'kind: Secret\nmetadata: { name: env }\nstringData: { RELEASE_COOKIE: hunter2 }'
    for (const variables of [
      { 'env.yaml': 'kind: ConfigMap\nmetadata: { name: env }\ndata: { RELEASE_NODE: $(POD_NAME)@$(POD_IP) }' },
      { 'kustomization.yaml': 'configMapGenerator: [{ name: env, literals: [RELEASE_NODE=$(POD_NAME)@$(POD_IP)] }]' },
    ]) {
      const first = await init(t, { ...PHOENIX, 'app.yaml': app, 'secret.yaml': secret, ...variables })
      assert.equal(sourceOf(first).kubernetes.basename, '*')
      assert.match(first.files['rollcall/statefulset.yaml'], /secretName: env\s+items:[^]*?key: RELEASE_COOKIE\b/)
      assert.doesNotMatch(JSON.stringify(first), /hunter2|cannot read/)
    }
    const unread = await init(t, { ...PHOENIX, 'app.yaml': app })
    assert.match(unread.output, /Deployment web gets variables that init cannot read, from: ConfigMap env, Secret env/)
  })

  it("and knows a variable that holds the pod's address, whatever its name", async (t) => {
    const env = [{ name: 'HOSTNAME', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } }]
    const script = { 'rel/env.sh.eex': 'export RELEASE_NODE=<%= @release.name %>@${HOSTNAME}' }
    const { output } = await init(t, { ...PHOENIX, ...script, 'app.yaml': withContainer({ image: 'shop', env }) })
    assert.doesNotMatch(output, /RELEASE_NODE/)
  })

  it('and names what keeps them from joining at boot, or what a patch changes', async (t) => {
    const short = {
      env: [
        { name: 'RELEASE_NODE', value: 'shop' },
        { name: 'RELEASE_DISTRIBUTION', value: 'sname' },
      ],
    }
    const patch = stringify({ kind: 'Deployment', spec: { template: { spec: { containers: [short] } } } })
    const { output } = await init(t, { 'app.yaml': withContainer(short, { hostNetwork: true }), 'patch.yaml': patch })
    for (const note of [/patch\.yaml: it is a patch/, /uses the host's network/, /have short names/]) {
      assert.match(output, note)
    }
  })
})
