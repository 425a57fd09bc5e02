import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { createEc2Source } from '../../../sources/aws/ec2.ts'
import { observe, type SourceContext } from '../../../sources/source.ts'
import { createDirectory } from '../../support/directory.ts'
import { setVariable } from '../../support/environment.ts'
import { flooding, nowhere } from '../../support/loopback.ts'
import { badBodies, type OpenFixture, sourceContract } from '../../contract/source-contract.ts'
import {
  type AwsServer,
  type Call,
  ec2Error,
  ec2Page,
  type Instance,
  serveAws,
  serveMetadata,
} from '../../support/aws-server.ts'
import { withCredentials } from '../../support/aws-credentials.ts'
import { contextOf, errorOf } from '../../support/observations.ts'

const NODES = ['app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.3']
const INSTANCES: Instance[] = [1, 2, 3].map((n) => ({ id: `i-0${n}`, ip: `10.0.0.${n}` }))
// With this setting, an unnecessary call of the metadata service fails at once instead of waiting.
const env = { AWS_EC2_METADATA_DISABLED: 'true' }

withCredentials()

/** A fixture in which EC2 gives the same response to each call. */
function responding(reply: Parameters<typeof serveAws>[1], rest: object = {}): OpenFixture {
  return async (t) => {
    const { url, asked } = await serveAws(t, reply)
    return { options: { region: 'eu-west-1', tags: {}, endpoint: url }, nodes: NODES, asked, ...rest }
  }
}

const listing = (instances: readonly Instance[]) => responding(() => ({ body: ec2Page(instances) }))

sourceContract({
  name: 'ec2',
  kind: 'ec2',
  load: () => createEc2Source({ env }),
  http: { key: 'endpoint', options: { region: 'eu-west-1', tags: {}, timeout: '3m' } },
  good: { region: 'eu-west-1', tags: { cluster: 'web', role: null }, address: 'ipv6', basename: 'app', timeout: '2s' },
  bad: {
    region: 'eu-west-1.evil.test',
    tags: { cluster: 5 },
    address: 'ip',
    basename: '',
    endpoint: 'ftp://a',
    timeout: 'soon',
  },
  lists: listing([...INSTANCES, ...INSTANCES.slice(1)]),
  empty: listing([]),
  invalidEntries: {
    'an instance without an address': listing([...INSTANCES, { id: 'i-09' }]),
    'an instance without an id': listing([{ ip: '10.0.0.9' }, ...INSTANCES]),
    'an instance in a state that nobody knows': listing([
      ...INSTANCES,
      { id: 'i-09', ip: '10.0.0.9', state: 'dreaming' },
    ]),
    'an instance with a broken address': listing([...INSTANCES, { id: 'i-09', ip: '10.0.0.900' }]),
    'a second page that is refused': responding((_, index) =>
      index === 0 ? { body: ec2Page(INSTANCES, 'page-2') } : ec2Error('InternalError', 500),
    ),
    'a second page that breaks off': responding((_, index) =>
      index === 0 ? { body: ec2Page(INSTANCES, 'page-2') } : { body: ec2Page(INSTANCES).slice(0, -200) },
    ),
    'pages without an end': responding(() => ({ body: ec2Page(INSTANCES, 'again') })),
  },
  failing: {
    'a throttled second page': responding(
      (_, index) => (index === 0 ? { body: ec2Page(INSTANCES, 'page-2') } : ec2Error('RequestLimitExceeded', 503)),
      { code: 'throttled' },
    ),
    'a throttled call': responding(() => ec2Error('RequestLimitExceeded', 503), { code: 'throttled' }),
    'an error of its own': responding(() => ec2Error('Unavailable', 503), { code: 'http_503' }),
    'a 503 of something between': responding(() => ({ status: 503, body: '<html>busy</html>' }), { code: 'http_503' }),
    'a 502 without a body': responding(() => ({ status: 502, body: '' }), { code: 'http_502' }),
    'expired credentials': responding(() => ec2Error('RequestExpired', 400), { code: 'credentials_refused' }),
    'an expired token': responding(() => ec2Error('ExpiredToken', 400), { code: 'credentials_refused' }),
    'unknown credentials': responding(() => ec2Error('AuthFailure', 401), { code: 'credentials_refused' }),
    'a missing permission': responding(() => ec2Error('UnauthorizedOperation', 403), { code: 'forbidden' }),
    'a redirect': responding(() => ({ status: 302, headers: { location: 'http://127.0.0.1:9/' }, body: '' }), {
      code: 'http_302',
    }),
    'half a page': responding(() => ({ body: ec2Page(INSTANCES).slice(0, -200) }), { code: 'bad_answer' }),
    'a page cut before its last tag': responding(
      () => ({ body: ec2Page(INSTANCES).replace('</DescribeInstancesResponse>', '') }),
      { code: 'bad_answer' },
    ),
    'a response without reservations': responding(
      () => ({ body: ec2Page([]).replace('<reservationSet></reservationSet>', '') }),
      { code: 'bad_answer' },
    ),
    'a deep nesting of XML': responding(() => ({ body: '<a>'.repeat(100_000) }), { code: 'bad_answer' }),
    'nothing but flaws': responding(() => ({ body: ec2Page([{ id: 'i-09' }]) }), { code: 'bad_answer' }),
    'a connection that breaks': responding(() => (_, response) => response.destroy(), { code: 'unreachable' }),
    'a body that breaks off': responding(
      () => (_, response) => {
        response.writeHead(200, { 'content-length': '100000' })
        response.write(ec2Page(INSTANCES).slice(0, 200), () => response.destroy())
      },
      { code: 'unreachable' },
    ),
    'a response that comes too late': async (t) => {
      const fixture = await responding(() => () => undefined, { code: 'timeout' })(t)
      return { ...fixture, options: { ...fixture.options, timeout: '50ms' } }
    },
    'no server at the endpoint': async () => ({
      options: { region: 'eu-west-1', tags: {}, endpoint: await nowhere() },
      code: 'unreachable',
    }),
    'no region': async (t) => {
      const { url } = await serveAws(t, () => ({ body: ec2Page(INSTANCES) }))
      return { options: { tags: {}, endpoint: url }, code: 'no_region' }
    },
    'the own tag where there is no metadata': async (t) => {
      const { url } = await serveAws(t, () => ({ body: ec2Page(INSTANCES) }))
      return { options: { region: 'eu-west-1', endpoint: url, tags: { cluster: null } }, code: 'no_metadata' }
    },
    ...badBodies((body) => responding(() => ({ body }), { code: 'bad_answer' })),
  },
  hangs: responding(() => () => undefined),
  floods: responding(() => flooding('<DescribeInstancesResponse><reservationSet>'), { code: 'bad_answer' }),
})

/** Queries the source once, without a node of its own. */
function lookWith(
  source: ReturnType<typeof createEc2Source>,
  { url }: Pick<AwsServer, 'url'>,
  options: object = {},
  context: Partial<SourceContext> = {},
) {
  const given = source.options.parse({ endpoint: url, tags: {}, basename: 'app', timeout: '3m', ...options })
  return observe(source, given, contextOf('ec2', context))
}

/** The filters of a call, by name. */
function filtersIn({ input }: Call): Record<string, string[]> {
  const names = Object.entries(input).filter(([key]) => key.endsWith('.Name'))
  return Object.fromEntries(
    names.map(([key, name]) => {
      const values = Object.keys(input).filter((each) => each.startsWith(key.replace('Name', 'Value.')))
      return [name, values.map((each) => String(input[each]))]
    }),
  )
}

const STATES = { 'instance-state-name': ['pending', 'running', 'shutting-down', 'stopping'] }
const web = () => ({ body: ec2Page(INSTANCES) })

describe('the ec2 source', { timeout: 600_000 }, () => {
  it('queries page after page until there is no token, with the tags and the relevant states', async (t) => {
    const server = await serveAws(t, (_, index) => ({
      body: ec2Page([INSTANCES[index] ?? {}], ['two', 'three'][index]),
    }))
    const seen = await lookWith(createEc2Source({ env }), server, {
      region: 'eu-west-1',
      tags: { cluster: 'web', role: 'a b' },
    })
    assert.deepEqual(seen, {
      source: 'ec2',
      at: 1_000,
      outcome: 'complete',
      members: NODES.map((node, index) => ({ node, status: 'up', id: `i-0${index + 1}` })),
    })
    assert.deepEqual(
      server.calls.map(({ operation, input }) => [operation, input['NextToken'], input['MaxResults']]),
      [undefined, 'two', 'three'].map((token) => ['DescribeInstances', token, '500']),
    )
    for (const call of server.calls) {
      assert.deepEqual(filtersIn(call), { 'tag:cluster': ['web'], 'tag:role': ['a b'], ...STATES })
    }
  })

  it('lists an address as up while one of its instances runs, though another one stops', async (t) => {
    const [ip, old] = ['10.0.0.1', { id: 'i-00', ip: '10.0.0.1', state: 'shutting-down' }]
    const server = await serveAws(t, () => ({ body: ec2Page([old, { id: 'i-01', ip }]) }))
    const { members } = await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1' })
    assert.deepEqual(members, [{ node: `app@${ip}`, status: 'up', id: 'i-01' }])
  })

  it('signs for the region, with the credentials of the environment', async (t) => {
    const server = await serveAws(t, web)
    await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1' })
    assert.match(
      server.calls[0]?.headers.authorization ?? '',
      /^AWS4-HMAC-SHA256 Credential=AKIATEST\/\d{8}\/eu-west-1\/ec2\//,
    )
    assert.equal(server.calls[0]?.headers['x-amz-security-token'], 'session')
  })

  it('uses the region in the environment before that of the instance', async (t) => {
    const server = await serveAws(t, web)
    const metadata = await serveMetadata(t, { 'placement/region': 'eu-north-1' })
    for (const [variables, region] of [
      [{ AWS_REGION: 'us-east-1', AWS_DEFAULT_REGION: 'us-east-2' }, 'us-east-1'],
      [{ AWS_REGION: '', AWS_DEFAULT_REGION: 'us-east-2' }, 'us-east-2'],
      [{}, 'eu-north-1'],
    ] as const) {
      const source = createEc2Source({ env: { ...metadata.env, ...variables } })
      assert.equal((await lookWith(source, server)).outcome, 'complete')
      assert.match(server.calls.at(-1)?.headers.authorization ?? '', new RegExp(`/${region}/ec2/`))
    }
    assert.deepEqual(metadata.paths, ['placement/region'])
  })

  it('refuses a region from the metadata that would be another host', async (t) => {
    const { env } = await serveMetadata(t, { 'placement/region': 'evil.test/' })
    const seen = await lookWith(createEc2Source({ env }), { url: await nowhere() })
    assert.equal(errorOf(seen).code, 'no_region')
  })

  it('reads the value of this instance from the metadata at each lookup, and uses it literally', async (t) => {
    const server = await serveAws(t, web)
    const paths = { 'tags/instance/cluster': 'web*?' }
    const metadata = await serveMetadata(t, paths)
    const source = createEc2Source({ env: metadata.env })
    const options = { region: 'eu-west-1', tags: { cluster: null, stage: 'prod-*' } }
    assert.equal((await lookWith(source, server, options)).outcome, 'complete')
    paths['tags/instance/cluster'] = 'blue'
    await lookWith(source, server, options)
    assert.deepEqual(server.calls.map(filtersIn), [
      { 'tag:cluster': ['web\\*\\?'], 'tag:stage': ['prod-*'], ...STATES },
      { 'tag:cluster': ['blue'], 'tag:stage': ['prod-*'], ...STATES },
    ])
  })

  it('queries EC2 for the value of this instance if the metadata has no tags, once a minute', async (t) => {
    const own = ec2Page([{ id: 'i-01', ip: '10.0.0.1', tags: { cluster: 'web' } }])
    const server = await serveAws(t, ({ input }) => ({ body: 'InstanceId.1' in input ? own : ec2Page(INSTANCES) }))
    const metadata = await serveMetadata(t, { 'instance-id': 'i-01' })
    const source = createEc2Source({ env: metadata.env })
    for (const now of [1_000, 6_000, 61_000]) {
      const seen = await lookWith(source, server, { region: 'eu-west-1', tags: { cluster: null } }, { now: () => now })
      assert.equal(seen.outcome, 'complete')
    }
    const asked = server.calls.map((call) => call.input['InstanceId.1'] ?? filtersIn(call)['tag:cluster']?.[0])
    assert.deepEqual(asked, ['i-01', 'web', 'web', 'i-01', 'web'])
  })

  it('fails if this instance does not have the tag, and does not list all instances', async (t) => {
    const own = ec2Page([{ id: 'i-01', tags: { other: 'web' } }])
    const server = await serveAws(t, () => ({ body: own }))
    const { env } = await serveMetadata(t, { 'instance-id': 'i-01' })
    const seen = await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1', tags: { cluster: null } })
    assert.equal(errorOf(seen).code, 'no_tag')
    assert.equal(server.calls.length, 1)
  })

  it('gives the usual cause if the metadata service does not respond', async (t) => {
    const refusing = await serveAws(t, () => ({ status: 403, body: '' }))
    for (const url of [refusing.url, await nowhere()]) {
      const source = createEc2Source({ env: { AWS_EC2_METADATA_SERVICE_ENDPOINT: url } })
      const seen = await lookWith(source, refusing, { region: 'eu-west-1', tags: { cluster: null } })
      assert.equal(errorOf(seen).code, 'no_metadata')
      assert.match(errorOf(seen).message, /hop limit of 2/)
    }
  })

  it('ends in time if the metadata service is too many hops away: it gets the request, and its token never arrives', async (t) => {
    const silent = await serveAws(t, () => () => undefined)
    const source = createEc2Source({ env: { AWS_EC2_METADATA_SERVICE_ENDPOINT: silent.url } })
    const options = { region: 'eu-west-1', tags: { cluster: null }, timeout: '50ms' }
    const seen = await lookWith(source, { url: await nowhere() }, options)
    assert.equal(errorOf(seen).code, 'no_metadata')
  })

  it('ends in time even if the credentials never arrive', async (t) => {
    const silent = await serveAws(t, () => () => undefined)
    setVariable(t, 'AWS_ACCESS_KEY_ID', undefined)
    setVariable(t, 'AWS_CONTAINER_CREDENTIALS_FULL_URI', `${silent.url}/role`)
    const seen = await lookWith(createEc2Source({ env }), silent, { region: 'eu-west-1', timeout: '100ms' })
    assert.equal(errorOf(seen).code, 'timeout')
  })

  it('gives the time to wait when it is throttled', async (t) => {
    for (const [headers, expected] of [
      [{}, 15_000],
      [{ 'retry-after': '40' }, 40_000],
    ] as const) {
      const server = await serveAws(t, () => ec2Error('RequestLimitExceeded', 503, headers))
      const seen = await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1' })
      assert.equal(errorOf(seen).retryAfterMs, expected)
      assert.equal(server.calls.length, 1)
    }
  })

  it('looks for new credentials after AWS has refused the old ones', async (t) => {
    const server = await serveAws(t, (_, index) =>
      index === 0 ? ec2Error('ExpiredToken', 400) : { body: ec2Page(INSTANCES) },
    )
    const source = createEc2Source({ env })
    assert.equal((await lookWith(source, server, { region: 'eu-west-1' })).outcome, 'failed')
    setVariable(t, 'AWS_ACCESS_KEY_ID', 'AKIAROTATED')
    assert.equal((await lookWith(source, server, { region: 'eu-west-1' })).outcome, 'complete')
    assert.match(server.calls[1]?.headers.authorization ?? '', /AKIAROTATED/)
  })

  it('reads the credentials file again after it was missing, and after its keys lacked the permission', async (t) => {
    const server = await serveAws(t, (_, index) =>
      index === 0 ? ec2Error('UnauthorizedOperation', 403) : { body: ec2Page(INSTANCES) },
    )
    const file = join(await createDirectory(t), 'credentials')
    setVariable(t, 'AWS_ACCESS_KEY_ID', undefined)
    setVariable(t, 'AWS_SHARED_CREDENTIALS_FILE', file)
    const source = createEc2Source({ env })
    const look = () => lookWith(source, server, { region: 'eu-west-1' })
    const writeKey = (id: string) => writeFile(file, `[default]\naws_access_key_id=${id}\naws_secret_access_key=x\n`)

    assert.equal(errorOf(await look()).code, 'no_credentials')
    await writeKey('AKIAWRONG')
    assert.equal(errorOf(await look()).code, 'forbidden')
    await writeKey('AKIARIGHT')
    await look()
    assert.match(server.calls[1]?.headers.authorization ?? '', /AKIARIGHT/)
  })

  it('uses the credentials of a container if the environment has none', async (t) => {
    const server = await serveAws(t, web)
    const container = await serveAws(t, () => ({
      body: JSON.stringify({
        AccessKeyId: 'AKIATASK',
        SecretAccessKey: 'secret',
        Token: 'token',
        Expiration: '2099-01-01T00:00:00Z',
      }),
    }))
    setVariable(t, 'AWS_ACCESS_KEY_ID', undefined)
    setVariable(t, 'AWS_CONTAINER_CREDENTIALS_FULL_URI', `${container.url}/role`)
    const source = createEc2Source({ env })
    for (const look of [1, 2]) {
      assert.equal((await lookWith(source, server, { region: 'eu-west-1' })).outcome, 'complete', `look ${look}`)
    }
    assert.match(server.calls[1]?.headers.authorization ?? '', /AKIATASK/)
    assert.equal(container.calls.length, 1)
  })

  it('fails without a query if there are no credentials at all', async (t) => {
    const server = await serveAws(t, web)
    setVariable(t, 'AWS_ACCESS_KEY_ID', undefined)
    const seen = await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1' })
    assert.equal(errorOf(seen).code, 'no_credentials')
    assert.equal(server.calls.length, 0)
  })

  it('requires a basename if there is no node name', async (t) => {
    const server = await serveAws(t, web)
    const seen = await lookWith(createEc2Source({ env }), server, { region: 'eu-west-1', basename: undefined })
    assert.equal(errorOf(seen).code, 'config')
  })
})
