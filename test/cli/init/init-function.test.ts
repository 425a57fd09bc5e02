import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import {
  checkWorker,
  readDeployment,
  readScheduled,
  readWorkerConfig,
  type WorkerSettings,
} from '../../../cli/deploy/index.ts'
import type { ProjectConfig } from '../../../cli/init/function-directory.ts'
import { lambdaFiles as generateLambda } from '../../../cli/init/lambda.ts'
import { openProject } from '../../../cli/init/project/project-files.ts'
import { workerFiles as generateWorker } from '../../../cli/init/worker.ts'
import manifest from '../../../package.json' with { type: 'json' }
import tools from '../../package.json' with { type: 'json' }
import { directoryWith } from '../set-up.ts'
import { ARCHIVE, NEW_CONFIG } from './projects.ts'

const STATIC = 'static: { nodes: [a@h] }'
const CONTROLLER = 'distribution: { beam: { mode: controller, cookie: "${RELEASE_COOKIE}" } }'
const origin = { file: 'rollcall.yaml', env: {}, files: openProject(import.meta.dirname), flag: 'shop' }
const workerFiles = (config: ProjectConfig) => generateWorker(config, ARCHIVE)
const lambdaFiles = (config: ProjectConfig) => generateLambda(config, ARCHIVE)

function given(source: string, rest = 'auth: none') {
  return { ...origin, raw: parse(`topologies: { web: { sources: [{ ${source} }] } }\n${rest}`) }
}

function manyNodes(count: number): string {
  return `static: { nodes: [${Array.from({ length: count }, (_, index) => `app@host${index}`).join()}] }`
}

for (const [host, filesOf] of Object.entries({ worker: workerFiles, lambda: lambdaFiles })) {
  describe(`rollcall init ${host}`, () => {
    it('makes a token for the nodes and a read-only one, and writes only their hashes', () => {
      const { files, tokens } = filesOf({ ...origin, raw: NEW_CONFIG })
      const printed = tokens.join('\n').match(/[\w-]{43}$/gm)
      const { auth } = parse(files[`rollcall-${host}/rollcall.yaml`])
      assert.deepEqual(
        auth.map(({ sha256, verbs }) => [sha256, verbs.join()]),
        printed.map((token, index) => [
          createHash('sha256').update(token).digest('hex'),
          index ? 'read' : 'read,plan,register',
        ]),
      )
      for (const token of printed) assert.ok(!Object.values(files).join().includes(token))
    })

    it('installs rollcall from the tarball in its directory, and requires the same Node.js', () => {
      const { files, archives } = filesOf(given(STATIC))
      const { dependencies, engines } = JSON.parse(files[`rollcall-${host}/package.json`] ?? '')
      assert.equal(dependencies.rollcall, `file:${ARCHIVE.file}`)
      assert.deepEqual(engines, manifest.engines)
      assert.deepEqual(archives, { [`rollcall-${host}/${ARCHIVE.file}`]: ARCHIVE.bytes })
    })

    it('leaves out the cookie of the agents', () => {
      const { files } = filesOf(
        given(STATIC, 'auth: none\ndistribution: { beam: { mode: controller, cookie: hunter2 } }'),
      )
      assert.doesNotMatch(Object.values(files).join(), /hunter2/)
    })

    it('writes a variable for each literal secret, and says which ones to set', () => {
      const headers = '{ X-Key: first-hunter2, Authorization: "Bearer ${OWN:-hunter2}", Accept: application/json }'
      const token = '{ url: "https://h.test", headers: { X-Key: second-hunter2 }, query: { key: "${HTTP_KEY}" } }'
      const http = `http: { url: "https://h.test", node: "{name}", headers: ${headers}, query: { key: 12345 }, token: ${token} }`
      const { files, notes, next } = filesOf({ ...given(http), env: { HTTP_KEY: 'set' } })
      const written = Object.values(files).join()
      assert.doesNotMatch([written, ...notes, ...next].join(), /hunter2|12345/)
      assert.match(written, /Bearer \$\{OWN\}/)
      assert.match(written, /application\/json/)
      const names = ['HTTP_X_KEY', 'OWN', 'HTTP_KEY_2', 'HTTP_X_KEY_2']
      assert.deepEqual(
        next.filter((line) => line.startsWith('export')),
        names.map((name) => `export ${name}=...`),
      )
      assert.ok(notes.includes('  HTTP_X_KEY_2: topologies.web.sources[0].http.token.headers.X-Key in rollcall.yaml'))
    })

    it('refuses a config with which the function could not run', () => {
      for (const [config, message] of [
        [given('dns: { query: app.internal }'), /basename/],
        [given('registry: { store: memory }'), /\bmemory\b/],
        [given('kubernetes: { service: app }'), /kubernetes/],
        ...(host === 'lambda' ? [[given(manyNodes(400)), /at most \d+ bytes/] as const] : []),
      ] as const) {
        assert.throws(() => filesOf(config), { code: 'config', message })
      }
    })
  })
}

describe('both deployment checks', () => {
  function checksOf(http: object, auth: unknown = 'none') {
    const source = { http: { url: 'https://h.test', node: '{name}', ...http } }
    const text = JSON.stringify({ auth, topologies: { web: { sources: [source] } } })

    function onWorker() {
      const warnings = []
      checkWorker({ vars: { ROLLCALL_CONFIG: text } }, origin, (message) => warnings.push(message))
      return warnings
    }

    return [onWorker, () => readDeployment(text, origin).warnings]
  }

  it('refuse a literal secret without showing it', () => {
    for (const http of [
      { headers: { 'X-Api-Key': 'hunter2' } },
      { headers: { 'X-Auth-Key': 'hunter2-hunter2' } },
      { headers: { Authorization: 'Bearer ${UNSET:-hunter2}' } },
      { query: { token: 'hunter2' } },
    ]) {
      const message = /^(?!.*hunter2).*plain text.*\$\{NAME\}/
      for (const check of checksOf(http)) assert.throws(check, { code: 'config', message })
    }
  })

  it('only warn about a header whose name does not tell', () => {
    for (const check of checksOf({ headers: { 'X-Tenant': 'production' } }))
      assert.match(check().join(), /may be a secret/)
  })

  it('refuse auth: local', () => {
    for (const check of checksOf({}, 'local'))
      assert.throws(check, { code: 'config', message: /only with rollcall serve/ })
  })
})

it('both deployment checks warn about a registry that no token may register with, or that has no hosts', () => {
  for (const [verbs, hosts, expected] of [
    [['read'], ['10.0.0.0/8'], /^.*no token may register.*\n.*no token may register.*$/],
    [['register'], undefined, /^.*without hosts.*private address.*\n.*without hosts.*$/],
    [['register'], ['10.0.0.0/8'], /^$/],
  ]) {
    const auth = [{ name: 'nodes', sha256: 'a1'.repeat(32), verbs }]
    const configWith = (registry) => JSON.stringify({ auth, topologies: { web: { sources: [{ registry }], hosts } } })
    const { warnings = [] } = readDeployment(configWith({ store: 'dynamodb', table: 'leases' }), origin)
    const worker = {
      vars: { ROLLCALL_CONFIG: configWith({ store: 'durable-object' }) },
      durable_objects: { bindings: [{ name: 'REGISTRY' }], code_update_strategy: { mode: 'immediate' } },
    }
    checkWorker(worker, origin, (message) => warnings.push(message))
    assert.match(warnings.join('\n'), expected)
  }
})

it("a function's directory has no files of the scheduled controller", () => {
  const scheduledFiles = (config) =>
    Object.keys(lambdaFiles(config).files).filter((path) => /schedule|network/.test(path))
  assert.deepEqual(scheduledFiles(given(STATIC)), [])
  assert.equal(scheduledFiles(given(STATIC, CONTROLLER)).length, 3)
})

describe('the directory for a Worker', () => {
  const check = (source: string, { vars, ...settings }: WorkerSettings = {}, env = {}) => {
    const ROLLCALL_CONFIG = JSON.stringify(given(source).raw)
    checkWorker({ ...settings, vars: { ROLLCALL_CONFIG, ...vars } }, { ...origin, env })
  }

  it('has the wrangler of the tests', () => {
    const { dependencies } = JSON.parse(workerFiles(given(STATIC)).files['rollcall-worker/package.json'] ?? '')
    assert.equal(dependencies.wrangler, tools.devDependencies.wrangler)
  })

  it('keeps every string as it is, and a config that no variable has room for', async (t) => {
    for (const source of [`static: { name: "''' $& \\\\ é #", nodes: [a@h] }`, manyNodes(3_000)]) {
      const file = join(await directoryWith(t, workerFiles(given(source)).files), 'rollcall-worker/rollcall.yaml')
      assert.deepEqual(await readWorkerConfig({}, { file, env: {} }, assert.fail), given(source).raw)
    }
  })

  it("bundles its rollcall.yaml without an agent's cookie, and names the line of an error", async (t) => {
    const valid = `topologies: { web: { sources: [{ ${STATIC} }] } }\r\nauth: none\r\n`
    const directory = await directoryWith(t, {
      'shared.yaml': `\uFEFF${valid}distribution: { beam: { cookie: hunter2 } }`,
      'wrong.yaml': `${valid}log: { level: loud }`,
    })
    const read = (name) => readWorkerConfig({}, { file: join(directory, name), env: {} })
    assert.deepEqual(await read('shared.yaml'), given(STATIC).raw)
    await assert.rejects(read('wrong.yaml'), { code: 'config', message: /wrong\.yaml, line 3\b.*log\.level/ })
    await assert.rejects(read('missing.yaml'), { code: 'config', message: /missing\.yaml \(ENOENT\)/ })
  })

  it('validates each environment with the config that it runs, and says where ROLLCALL_CONFIG wins', async (t) => {
    const file = join(
      await directoryWith(t, { 'rollcall.yaml': given('static: { nodes: "${NODES}" }').raw }),
      'rollcall.yaml',
    )
    const withVariable = { vars: { ROLLCALL_CONFIG: JSON.stringify(given(STATIC).raw) } }
    const warnings = []
    const read = (settings) => readWorkerConfig(settings, { file, env: {} }, (message) => warnings.push(message))
    assert.equal(await read(withVariable), null)
    assert.match(warnings.join(), /^wrangler\.toml: ROLLCALL_CONFIG is deployed instead of .*rollcall\.yaml/)
    await assert.rejects(read({ ...withVariable, env: { qa: {} } }), /uses NODES, .* in wrangler\.toml, env\.qa\./)
    assert.ok(await read({ ...withVariable, env: { qa: { vars: { NODES: 'a@h' } } } }))
  })

  it('gets a warning if it has a Durable Object and has chosen no update strategy', () => {
    function warningsOf(source, code_update_strategy) {
      const vars = { ROLLCALL_CONFIG: JSON.stringify(given(source).raw) }
      const durable_objects = { bindings: [{ name: 'REGISTRY' }], code_update_strategy }
      const warnings = []
      checkWorker({ vars, durable_objects }, origin, (message) => warnings.push(message))
      return warnings.filter((message) => !message.includes('without hosts'))
    }
    const registry = 'registry: { store: durable-object }'
    assert.match(warningsOf(registry).join(), /"immediate" under \[durable_objects\.code_update_strategy\]/)
    assert.deepEqual(warningsOf(registry, { mode: 'deferred', max_delay: 10 }), [])
    assert.deepEqual(warningsOf(STATIC), [])
  })

  it('names its secrets', () => {
    const http = (token: string) =>
      given(`http: { url: "https://h.test", basename: a, host: "{ip}", headers: { authorization: "${token}" } }`)
    const { files, next } = workerFiles(http('Bearer ${KEY}'))
    assert.match(files['rollcall-worker/wrangler.toml'] ?? '', /^required = \["KEY"\]$/m)
    assert.ok(next.includes('npx wrangler deploy --config wrangler.toml --secrets-file .dev.vars'))
  })

  it('may have 5,120 bytes in its variable, and no more', () => {
    const padded = (bytes: number) => ({ vars: { ROLLCALL_CONFIG: JSON.stringify(given(STATIC).raw).padEnd(bytes) } })
    check(STATIC, padded(5_120))
    assert.throws(() => check(STATIC, padded(5_121)), /5121 bytes .*at most 5120 bytes/)
  })

  it('needs each variable in its settings, not only on the machine that deploys', () => {
    const [source, values, secrets] = ['static: { nodes: "${NODES}" }', { NODES: 'a@h,b@h' }, { required: ['NODES'] }]
    check(source, { vars: values })
    check(source, { secrets }, values)
    assert.throws(() => check(source, {}, values), /NODES.* under \[vars\] or \[secrets\]/)
    assert.throws(() => check(source, { secrets }), /a secret \(NODES\), export any valid value/)
    assert.throws(
      () => check(source, { secrets }, { NODES: 'a' }),
      ({ message }: Error) => !message.includes('export'),
    )
  })

  it('stores its log', () => {
    assert.match(
      workerFiles(given(STATIC)).files['rollcall-worker/wrangler.toml'],
      /^\[observability\]\nenabled = true$/m,
    )
  })

  it('needs JSON, the binding for a registry, and DNS over HTTPS', () => {
    assert.throws(() => check(STATIC, { vars: { ROLLCALL_CONFIG: '{"a":1,}' } }), /line 1,? column 8\b/)
    assert.throws(() => check('registry: { store: durable-object }'), /REGISTRY/)
    assert.throws(() => check('dns: { query: a.test, basename: a, server: "udp://127.0.0.1:53" }'), /an https:/)
    check('dns: { query: a.test, basename: a, server: "https://dns.test/q" }')
    check('dns: { query: a.test, basename: a }')
  })
})

describe('the directory for a controller on Lambda', () => {
  it('asks for its network and its cookie, and has no state', () => {
    const { files, next } = lambdaFiles(given(STATIC, `${CONTROLLER}\nagent: { state: state.json }`))
    assert.deepEqual(parse(files['rollcall-lambda/rollcall.yaml'] ?? ''), given(STATIC, CONTROLLER).raw)
    assert.deepEqual(JSON.parse(files['rollcall-lambda/cdk.json'] ?? '').context.subnets, [])
    assert.match(next.join('\n'), /--name \/shop-rollcall-controller\/RELEASE_COOKIE --value "\$RELEASE_COOKIE"/)
  })

  it('gets a variable for a literal cookie, which the stack would refuse', () => {
    for (const cookie of ['hunter2', '${RELEASE_COOKIE:-hunter2}']) {
      const config = given(STATIC, CONTROLLER.replace('${RELEASE_COOKIE}', cookie))
      const { files, next } = lambdaFiles(config)
      assert.equal(parse(files['rollcall-lambda/rollcall.yaml']).distribution.beam.cookie, '${RELEASE_COOKIE}')
      assert.ok(next.includes('export RELEASE_COOKIE=...'))
      assert.throws(() => readScheduled(JSON.stringify(config.raw), origin), { message: /literal cookie/ })
    }
  })

  it('is refused with what the bundle lacks', () => {
    for (const [config, message] of [
      [given(STATIC, CONTROLLER.replace('mode', 'tls: { ca: ca.pem }, mode')), /tls cannot be deployed/],
      [given('exec: { command: [ls] }', CONTROLLER), /cannot query the exec source/],
      [given('./mine.ts: {}', CONTROLLER), /the plugin \.\/mine\.ts cannot be deployed/],
      [given('"@acme/nomad": {}', CONTROLLER), /the plugin @acme\/nomad cannot be deployed/],
      [
        given('function: { url: "https://h.test", caFile: ca.pem }', CONTROLLER),
        /caFile of the function source cannot be deployed/,
      ],
    ] as const) {
      assert.throws(() => lambdaFiles(config), { code: 'config', message })
    }
  })
})
