import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { awsSources } from '../../../../core/sources/aws-sources.ts'
import { parseFunctionConfig, functionSourceSchemas } from '../../../../core/config/function-config.ts'
import { buildApp } from '../../../../functions/api/app.ts'
import { createHandler } from '../../../../functions/lambda-host.ts'
import { stores } from '../../../../functions/stores/index.ts'
import { createTopologyCache } from '../../../../functions/cache/topology-cache.ts'
import { portableSources } from '../../../../sources/portable.ts'
import type { SourceContext } from '../../../../sources/source.ts'
import { transports } from '../../../../sources/shared/transports.ts'
import { certificateFiles, serveTls, withoutTls } from '../../../support/tls-servers.ts'
import { withCredentials } from '../../../support/aws-credentials.ts'
import { ec2Page, serveAws } from '../../../support/aws-server.ts'
import { createClock, createMemoryLog, topologiesOf } from '../../../support/scripted.ts'

const run = promisify(execFile)
const EC2 = { ec2: { region: 'eu-west-1', tags: { cluster: 'web' }, basename: 'app', timeout: '3m' } }
const CLOUDMAP = {
  cloudmap: { region: 'eu-west-1', namespace: 'prod', service: 'web', basename: 'app', timeout: '3m' },
}
const origin = { file: 'ROLLCALL_CONFIG', env: {} }

withCredentials()

function withSources(...sources: object[]): { topologies: object } {
  return { topologies: { web: { sources } } }
}

/** The cache of a topology, as on a host with all portableSources. Its `refresh` waits until each query has ended. */
function cacheOf(sources: object[], transports: Partial<SourceContext> = {}) {
  const config = topologiesOf({ web: { interval: '5s', sources } })['web']
  assert.ok(config)
  const clock = createClock()
  const context = { now: clock.now, log: createMemoryLog(), fetch, ...transports }
  const options = { topology: 'web', config, loaders: portableSources, context, freshWaitMs: Infinity }
  return { clock, cache: createTopologyCache(options) }
}

async function serveCloudmap(t: TestContext) {
  const instance = { InstanceId: 'a', Attributes: { AWS_INSTANCE_IPV4: '10.0.0.1' } }
  return await serveAws(t, () => ({ body: JSON.stringify({ Instances: [instance], InstancesRevision: 7 }) }))
}

describe('a host', { timeout: 600_000 }, () => {
  it('on Lambda accepts ec2 and cloudmap in its config', () => {
    const { topologies } = parseFunctionConfig(withSources(EC2, CLOUDMAP), origin, {
      ...functionSourceSchemas,
      ...awsSources,
    })
    assert.deepEqual(
      topologies['web']?.sources.map(({ kind }) => kind),
      ['ec2', 'cloudmap'],
    )
  })

  it('at the edge refuses them, and lists the kinds that it has', () => {
    for (const source of [EC2, CLOUDMAP]) {
      assert.throws(() => parseFunctionConfig(withSources(source), origin), {
        code: 'config',
        message: new RegExp(`sources\\[0\\].*unknown source.*${Object.keys(source).join()}.*static, dns, `),
      })
    }
  })

  it('refuses sources without a basename at its start, because a function has no node name', () => {
    for (const source of [{ ec2: { tags: {} } }, { cloudmap: { namespace: 'prod', service: 'web' } }]) {
      assert.throws(() => cacheOf([source]), { code: 'config', message: /basename is required/ })
    }
  })

  it('trusts the CA in caFile, and no other', { skip: withoutTls }, async (t) => {
    const { ca, otherCa } = certificateFiles()
    const instances = [{ InstanceId: 'a', Attributes: { AWS_INSTANCE_IPV4: '10.0.0.1' } }]
    const body = JSON.stringify({ Instances: instances })
    const { url } = await serveTls(t, 'good', (_request, response) => void response.end(body))
    const outcomes = [ca, otherCa].map(async (caFile) => {
      const { cache } = cacheOf([{ cloudmap: { ...CLOUDMAP.cloudmap, endpoint: url, caFile } }], transports)
      await cache.refresh()
      const [observation] = cache.observations()
      return observation?.outcome === 'failed' ? observation.error.code : observation?.outcome
    })
    assert.deepEqual(await Promise.all(outcomes), ['complete', 'tls_untrusted'])
  })

  it('trusts the CA in caFile for the leases in DynamoDB', { skip: withoutTls }, async (t) => {
    const { ca, otherCa } = certificateFiles()
    const { url, asked } = await serveTls(t, 'good', (_request, response) => void response.end('{"Items":[]}'))
    for (const [caFile, count] of [
      [otherCa, 0],
      [ca, 1],
    ] as const) {
      const registry = { store: 'dynamodb', table: 't', region: 'eu-west-1', endpoint: url, caFile }
      const config = parseFunctionConfig({ ...withSources({ registry }), auth: 'none' }, { file: 'test', env: {} })
      const app = buildApp({ ...config, loaders: portableSources, stores, transports, log: createMemoryLog() })
      const { status } = await app.fetch(new Request('http://app/v1/topologies/web/members'))
      assert.deepEqual([status, asked()], [count === 0 ? 503 : 200, count])
    }
  })

  it('registers a node although DynamoDB throttles writes, and its connection has died', async (t) => {
    const faults = ['ProvisionedThroughputExceededException', 'dead', 'ThrottlingException']
    const { url, calls } = await serveAws(t, ({ operation }, index) => {
      // The registry counts its nodes first.
      if (index === 0) return (request) => void request.socket.destroy()
      const fault = /^(Put|Transact)/.test(operation) ? faults.shift() : undefined
      if (fault === undefined) return { body: '{}' }
      if (fault === 'dead') return (request) => void request.socket.destroy()
      return { status: 400, body: JSON.stringify({ __type: `com.amazonaws.dynamodb.v20120810#${fault}` }) }
    })
    const registry = { store: 'dynamodb', table: 't', region: 'eu-west-1', endpoint: url }
    const config = parseFunctionConfig({ ...withSources({ registry }), auth: 'none' }, origin)
    const app = buildApp({ ...config, loaders: portableSources, stores, transports, log: createMemoryLog() })
    const address = 'http://app/v1/topologies/web/members/app@10.0.0.1'
    const { status } = await app.fetch(new Request(address, { method: 'PUT', body: '{"id":"a"}' }))
    assert.deepEqual([status, faults], [200, []])
    // The table is empty, and another instance may write the same node.
    assert.match(
      JSON.stringify(calls.findLast(({ operation }) => operation !== 'Query')?.input),
      /attribute_not_exists/,
    )
  })

  it('on Lambda answers behind a named stage of API Gateway, which is in the path', async () => {
    const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify({ ...withSources(), auth: 'none' }) })
    for (const [stage, rawPath, status] of [
      ['prod', '/prod/healthz', 200],
      ['prod', '/healthz', 200],
      ['$default', '/healthz', 200],
      ['$default', '/prod/healthz', 404],
    ] as const) {
      const requestContext = { stage, domainName: 'a.test', http: { method: 'GET', path: rawPath } }
      const event = { version: '2.0', rawPath, rawQueryString: '', headers: {}, requestContext, isBase64Encoded: false }
      const { statusCode } = await handler(event as never)
      assert.equal(statusCode, status, `${stage} ${rawPath}`)
    }
  })

  it('refuses a duration without a unit, and logs that when it starts', async (t) => {
    const lines: string[] = []
    for (const method of ['log', 'warn', 'error'] as const)
      t.mock.method(console, method, (line: unknown) => lines.push(JSON.stringify(line)))
    const topologies = { web: { sources: [], policy: { grace: 300 } } }
    await createHandler({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    assert.equal(lines.filter((line) => /"error.*300 has no unit/.test(line)).length, 1)
  })

  it('without files refuses caFile at its start', () => {
    assert.throws(() => cacheOf([{ ec2: { ...EC2.ec2, caFile: 'ca.pem' } }]), {
      code: 'config',
      message: /topologies\.web: source ec2: .*caFile/,
    })
  })

  it('lets a source remember its list: the next query asks only for the revision', async (t) => {
    const { url, calls } = await serveCloudmap(t)
    const { clock, cache } = cacheOf([{ cloudmap: { ...CLOUDMAP.cloudmap, endpoint: url } }])
    await cache.refresh()
    clock.pass(5_000)
    await cache.refresh()
    assert.deepEqual(
      calls.map(({ operation }) => operation),
      ['DiscoverInstances', 'DiscoverInstancesRevision'],
    )
    assert.equal(cache.observations()[0]?.outcome, 'complete')
  })

  it('keeps the last list, and does not query AWS, while it is throttled', async (t) => {
    let isThrottled = false
    const page = ec2Page([{ id: 'i-1', ip: '10.0.0.1' }])
    const throttled = {
      status: 503,
      body: '<Response><Errors><Error><Code>RequestLimitExceeded</Code></Error></Errors></Response>',
    }
    const { url, calls } = await serveAws(t, () => (isThrottled ? throttled : { body: page }))
    const { clock, cache } = cacheOf([{ ec2: { ...EC2.ec2, endpoint: url } }])
    await cache.refresh()
    isThrottled = true
    for (const ms of [5_000, 5_000, 5_000, 5_000]) {
      clock.pass(ms)
      await cache.refresh()
      const [observation] = cache.observations()
      assert.deepEqual(
        [observation?.outcome, observation?.members?.map(({ node }) => node)],
        ['failed', ['app@10.0.0.1']],
      )
    }
    assert.equal(calls.length, 3)
  })

  for (const [name, host] of [
    ['the function on Lambda', 'test/peers/aws/handler.ts'],
    ['an agent', 'agent/plugins/open.ts'],
    ['the command line', 'agent/config/read.ts'],
  ] as const) {
    it(`loads no client of AWS or PostgreSQL with ${name}`, async () => {
      assert.deepEqual(await loadedWith(`await import('./${host}')`), [])
    })
  }

  it('loads the client of a service at its first query', async () => {
    const asks = `const { portableSources } = await import('./sources/portable.ts')
      const source = await portableSources.ec2()
      if (loaded.length > 0) throw new Error('too early')
      const options = source.options.parse({ region: 'eu-west-1', tags: {}, basename: 'app', endpoint: 'http://127.0.0.1:9' })
      await source.look(options, { source: 'ec2', signal: AbortSignal.timeout(20_000), now: () => 1, log: console, fetch }).catch(() => {})`
    const loaded = await loadedWith(asks)
    assert.ok(loaded.some((url) => url.includes('@aws-sdk/client-ec2')))
    assert.ok(!loaded.some((url) => url.includes('@aws-sdk/client-servicediscovery')))
  })
})

/** Runs `code` in its own process. Returns the modules of the clients of AWS and PostgreSQL that are loaded afterwards. */
async function loadedWith(code: string): Promise<string[]> {
  const program = `
    import { registerHooks } from 'node:module'
    const loaded = []
    registerHooks({ load(url, context, next) {
      if (/node_modules\\/(@aws-sdk|@smithy|pg[\\w-]*)\\//.test(url)) loaded.push(url)
      return next(url, context)
    } })
    ${code}
    console.log(JSON.stringify(loaded))`
  const cwd = new URL('../../../..', import.meta.url)
  const config = withSources({ static: { nodes: ['a@h'] } }, EC2)
  const env = { ...process.env, ROLLCALL_CONFIG: JSON.stringify({ ...config, log: { level: 'silent' } }) }
  const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program], { cwd, env })
  return JSON.parse(stdout) as string[]
}
