import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FAILING } from '../../../core/model/member.ts'
import { createCloudmapSource } from '../../../sources/aws/cloudmap.ts'
import { observe } from '../../../sources/source.ts'
import { flooding, nowhere } from '../../support/loopback.ts'
import { badBodies, type OpenFixture, sourceContract } from '../../contract/source-contract.ts'
import { withCredentials } from '../../support/aws-credentials.ts'
import { type AwsServer, cloudmapError, type Reply, serveAws } from '../../support/aws-server.ts'
import { serviceAt } from '../../support/listed-services.ts'
import { contextOf } from '../../support/observations.ts'

const NODES = ['app@10.0.0.1', 'app@10.0.0.2', 'app@fd00::3']
const INSTANCES = [
  {
    InstanceId: 'task-1',
    HealthStatus: 'HEALTHY',
    Attributes: { AWS_INSTANCE_IPV4: '10.0.0.1', AWS_INSTANCE_PORT: '80' },
  },
  {
    InstanceId: 'task-2',
    HealthStatus: 'UNKNOWN',
    Attributes: { AWS_INSTANCE_IPV4: '10.0.0.2', AWS_INSTANCE_IPV6: 'fd00::2' },
  },
  { InstanceId: 'task-3', HealthStatus: 'HEALTHY', Attributes: { AWS_INSTANCE_IPV6: 'fd00:0:0::3' } },
]
const env = { AWS_EC2_METADATA_DISABLED: 'true' }
const SERVICE = { namespace: 'prod', service: 'web', region: 'eu-west-1' }

withCredentials()

function list(instances: readonly unknown[], revision?: number): Reply {
  return { body: JSON.stringify({ Instances: instances, InstancesRevision: revision }) }
}

/** A fixture in which Cloud Map gives the same response to each call. */
function responding(reply: Parameters<typeof serveAws>[1], rest: object = {}): OpenFixture {
  return async (t) => {
    const { url, asked } = await serveAws(t, reply)
    return { options: { ...SERVICE, endpoint: url }, nodes: NODES, asked, ...rest }
  }
}

const listing = (instances: readonly unknown[]) => responding(() => list(instances))

sourceContract({
  name: 'cloudmap',
  kind: 'cloudmap',
  load: () => createCloudmapSource({ env }),
  http: { key: 'endpoint', options: { ...SERVICE, timeout: '3m' } },
  good: { ...SERVICE, health: 'all', attributes: { stage: 'blue' }, basename: 'app', timeout: '2s' },
  bad: {
    namespace: '',
    service: 5,
    region: 'eu-west-1.evil.test',
    health: 'well',
    attributes: { stage: 5 },
    basename: '',
    endpoint: 'ftp://a',
    timeout: 'soon',
  },
  lists: listing([...INSTANCES, ...INSTANCES.slice(1)]),
  empty: listing([]),
  invalidEntries: {
    'an instance without an address': listing([
      ...INSTANCES,
      { InstanceId: 'task-9', Attributes: { AWS_INSTANCE_CNAME: 'a.test' } },
    ]),
    'an instance with a broken address': listing([
      ...INSTANCES,
      { InstanceId: 'task-9', Attributes: { AWS_INSTANCE_IPV4: '10.0.0' } },
    ]),
    'an instance without an id': listing([{ Attributes: { AWS_INSTANCE_IPV4: '10.0.0.9' } }, ...INSTANCES]),
    'entries that are not instances': listing([null, 5, 'a', [], {}, ...INSTANCES]),
    'a response as long as there can be': responding(() =>
      list(Array.from({ length: 1_000 }, (_, index) => INSTANCES[index % 3])),
    ),
  },
  failing: {
    'a throttled call': responding(() => cloudmapError('ThrottlingException'), { code: 'throttled' }),
    'too many requests': responding(() => cloudmapError('RequestLimitExceeded'), { code: 'throttled' }),
    'an expired token': responding(() => cloudmapError('ExpiredTokenException'), { code: 'credentials_refused' }),
    'unknown credentials': responding(() => cloudmapError('UnrecognizedClientException'), {
      code: 'credentials_refused',
    }),
    'a missing permission': responding(() => cloudmapError('AccessDeniedException'), { code: 'forbidden' }),
    'a service that there is not': responding(() => cloudmapError('ServiceNotFound'), { code: 'no_service' }),
    'a namespace that there is not': responding(() => cloudmapError('NamespaceNotFound'), { code: 'no_service' }),
    'an error of its own': responding(() => cloudmapError('InternalFailure', 500), { code: 'http_500' }),
    'a 503 of something between': responding(() => ({ status: 503, body: '<html>busy</html>' }), { code: 'http_503' }),
    'half a list': responding(() => ({ body: list(INSTANCES).body.slice(0, -40) }), { code: 'bad_answer' }),
    'a response without a list': responding(() => ({ body: '{"InstancesRevision":5}' }), { code: 'bad_answer' }),
    'a list that is none': responding(() => ({ body: '{"Instances":{"0":{"InstanceId":"a"}}}' }), {
      code: 'bad_answer',
    }),
    'a connection that breaks': responding(() => (_, response) => response.destroy(), { code: 'unreachable' }),
    'a response that comes too late': async (t) => {
      const fixture = await responding(() => () => undefined, { code: 'timeout' })(t)
      return { ...fixture, options: { ...fixture.options, timeout: '50ms' } }
    },
    'no server at the endpoint': async () => ({
      options: { ...SERVICE, endpoint: await nowhere() },
      code: 'unreachable',
    }),
    ...badBodies((body) => responding(() => ({ body }), { code: 'bad_answer' })),
  },
  hangs: responding(() => () => undefined),
  floods: responding(() => flooding('{"Instances":['), { code: 'bad_answer' }),
})

function lookWith(
  source: ReturnType<typeof createCloudmapSource>,
  { url }: Pick<AwsServer, 'url'>,
  options: object = {},
  at = 1_000,
) {
  const given = source.options.parse({ ...SERVICE, endpoint: url, basename: 'app', timeout: '3m', ...options })
  return observe(source, given, contextOf('cloudmap', { now: () => at }))
}

describe('the cloudmap source', { timeout: 600_000 }, () => {
  it('queries all instances with the attributes, as many as one response can have, or only the healthy ones', async (t) => {
    const server = await serveAws(t, () => list(INSTANCES))
    const seen = await lookWith(createCloudmapSource({ env }), server, { attributes: { stage: 'blue' } })
    assert.deepEqual(seen, {
      source: 'cloudmap',
      at: 1_000,
      outcome: 'complete',
      members: NODES.map((node, index) => ({ node, status: 'up', id: `task-${index + 1}` })),
    })
    const healthy = await lookWith(createCloudmapSource({ env }), server, { health: 'healthy' })
    // A change of health is seen after this time.
    assert.equal(healthy.holdsMs, 30_000)
    const common = { NamespaceName: 'prod', ServiceName: 'web', MaxResults: 1_000 }
    assert.deepEqual(
      server.calls.map(({ operation, input }) => ({ operation, ...input })),
      [
        { operation: 'DiscoverInstances', ...common, HealthStatus: 'ALL', QueryParameters: { stage: 'blue' } },
        { operation: 'DiscoverInstances', ...common, HealthStatus: 'HEALTHY' },
      ],
    )
    assert.match(server.calls[0]?.headers.authorization ?? '', /\/eu-west-1\/servicediscovery\//)
  })

  it('lists unhealthy instances as up', async (t) => {
    const server = await serveAws(t, () => list([{ ...INSTANCES[0], HealthStatus: 'UNHEALTHY' }]))
    const { members } = await lookWith(createCloudmapSource({ env }), server)
    assert.deepEqual(members, [{ node: 'app@10.0.0.1', status: 'up', id: 'task-1' }])
  })

  it('queries only the revision while that stays the same, and the whole list after a change', async (t) => {
    let revision = 7
    const server = await serveAws(t, ({ operation }) =>
      operation === 'DiscoverInstances'
        ? list(INSTANCES.slice(0, revision - 6), revision)
        : { body: JSON.stringify({ InstancesRevision: revision }) },
    )
    const source = createCloudmapSource({ env })
    const counts = []
    for (const [at, next] of [
      [1_000, 7],
      [6_000, 7],
      [11_000, 8],
      [16_000, 8],
      // The revision can decrease. Consul documents this for its index too:
      // https://developer.hashicorp.com/consul/api-docs/features/blocking
      [21_000, 7],
    ] as const) {
      revision = next
      const { outcome, at: observed, members } = await lookWith(source, server, {}, at)
      assert.deepEqual([outcome, observed], ['complete', at])
      counts.push(members?.length)
    }
    assert.deepEqual(counts, [1, 1, 2, 2, 1])
    assert.deepEqual(
      server.calls.map(({ operation }) => operation.replace('DiscoverInstances', '') || 'All'),
      ['All', 'Revision', 'Revision', 'All', 'Revision', 'Revision', 'All'],
    )
  })

  it('queries the whole list every 30 s, because health does not change the revision, and after the clock was set back', async (t) => {
    const server = await serveAws(t, () => list(INSTANCES, 7))
    const source = createCloudmapSource({ env })
    for (const at of [1_000, 30_999, 31_000, 36_000, 5_000]) {
      assert.equal((await lookWith(source, server, {}, at)).outcome, 'complete')
    }
    assert.deepEqual(
      server.calls.map(({ operation }) => operation.replace('DiscoverInstances', '') || 'All'),
      ['All', 'Revision', 'All', 'Revision', 'All'],
    )
  })

  it('with port, sees a change of health at the next lookup, although the revision stays the same', async (t) => {
    let HealthStatus = 'HEALTHY'
    const server = await serveAws(t, () => list([{ ...INSTANCES[0], HealthStatus }], 7))
    const source = createCloudmapSource({ env })
    const options = { basename: undefined, port: 'listed' }
    const service = { ...serviceAt('10.0.0.1', 80), meta: {} }
    assert.deepEqual((await lookWith(source, server, options, 1_000)).members, [service])
    HealthStatus = 'UNHEALTHY'
    assert.deepEqual((await lookWith(source, server, options, 2_000)).members, [{ ...service, ...FAILING }])
  })

  it('fails if the revision cannot be read, and keeps its list', async (t) => {
    let isThrottled = false
    const server = await serveAws(t, ({ operation }) =>
      isThrottled && operation === 'DiscoverInstancesRevision'
        ? cloudmapError('ThrottlingException')
        : list(INSTANCES, 7),
    )
    const source = createCloudmapSource({ env })
    await lookWith(source, server)
    isThrottled = true
    const failed = await lookWith(source, server, {}, 6_000)
    assert.deepEqual(failed.outcome === 'failed' && [failed.error.code, failed.error.retryAfterMs], [
      'throttled',
      15_000,
    ])
    isThrottled = false
    const { members } = await lookWith(source, server, {}, 11_000)
    assert.equal(members?.length, 3)
    assert.equal(server.calls.filter(({ operation }) => operation === 'DiscoverInstances').length, 1)
  })

  it('stays partial while the revision of a full response stays the same', async (t) => {
    const full = Array.from({ length: 1_000 }, (_, index) => INSTANCES[index % 3])
    const server = await serveAws(t, () => list(full, 7))
    const source = createCloudmapSource({ env })
    for (const at of [1_000, 6_000]) assert.equal((await lookWith(source, server, {}, at)).outcome, 'partial')
  })

  it('uses an endpoint from the environment, without a prefix for its host', async (t) => {
    const server = await serveAws(t, () => list(INSTANCES))
    process.env['AWS_ENDPOINT_URL_SERVICEDISCOVERY'] = server.url
    t.after(() => delete process.env['AWS_ENDPOINT_URL_SERVICEDISCOVERY'])
    const source = createCloudmapSource()
    const options = source.options.parse({ ...SERVICE, basename: 'app' })
    const seen = await observe(source, options, contextOf('cloudmap'))
    assert.equal(seen.outcome, 'complete', JSON.stringify(seen))
    assert.equal(server.calls[0]?.headers.host, new URL(server.url).host)
  })

  it('queries AWS at the host with the prefix for data', async () => {
    const source = createCloudmapSource({ env })
    const hosts: string[] = []
    const fetch = async (url: unknown) => {
      hosts.push(new URL(String(url)).host)
      return new Response(list(INSTANCES).body)
    }
    const options = source.options.parse({ ...SERVICE, basename: 'app' })
    const seen = await observe(source, options, contextOf('cloudmap', { fetch }))
    assert.equal(seen.outcome, 'complete', JSON.stringify(seen))
    assert.deepEqual(hosts, ['data-servicediscovery.eu-west-1.amazonaws.com'])
  })
})
