import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { json } from 'node:stream/consumers'
import { after, describe, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type Deployment, readDeployment, readScheduled } from '../../cli/deploy/index.ts'
import { readNetwork } from '../../infra/aws/network.ts'
import { permissionsOf } from '../../infra/aws/permissions.ts'
import { TABLE } from '../../infra/aws/table.ts'
import { createFakeLog } from '../support/fakes.ts'
import { claim } from '../../core/registry/lease.ts'
import { nodeName } from '../../core/model/node-name.ts'
import { openDynamodbStore } from '../../functions/stores/dynamodb.ts'
import { serveLoopback } from '../support/loopback.ts'
import { itInFullRun } from '../support/suites.ts'
import { until } from '../support/until.ts'
import { directoryWith } from '../cli/set-up.ts'

const DIRECTORY = fileURLToPath(new URL('../../infra/aws/', import.meta.url))
const CDK = join(DIRECTORY, 'node_modules/.bin/cdk')
const run = promisify(execFile)

const OFFLINE = { AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' }

const TOKEN = 'a-token'
const SHA256 = createHash('sha256').update(TOKEN).digest('hex')
const AUTH = `auth: [{ name: agents, sha256: ${SHA256} }]`

const EC2 = 'ec2: { basename: app, tags: { role: app } }'
const CLOUDMAP = 'cloudmap: { basename: app, namespace: internal, service: app }'
const DNS = 'dns: { query: app.example.com, basename: app }'
const REGISTRY = 'registry: { store: dynamodb, table: "${ROLLCALL_TABLE}" }'

/**
 * Whether to skip the tests that need the CDK: `false`, or a line that says what to install. With `PEERS=required` a missing CDK is an
 * error.
 */
function missingCdk(): string | false {
  if (existsSync(CDK)) return false
  const line = 'needs the CDK: (cd infra/aws && npm ci)'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

function read(sources: readonly string[], { rest = AUTH, env = {} }: { rest?: string; env?: NodeJS.ProcessEnv } = {}) {
  const list = sources.map((source) => `      - ${source}\n`).join('')
  return readDeployment(`topologies:\n  web:\n    sources:\n${list}${rest}\n`, { file: 'rollcall.yaml', env })
}

describe('the part of a rollcall.yaml that goes to Lambda', () => {
  test('is the part that a function reads, without the keys for agents', () => {
    const { config } = read([DNS], {
      rest: `${AUTH}\nnode: app@h\nagent: { state: x }\ndistribution: { beam: { cookie: "\${COOKIE}" } }`,
    })
    assert.deepEqual(JSON.parse(config), {
      topologies: { web: { sources: [{ dns: { query: 'app.example.com', basename: 'app' } }] } },
      auth: [{ name: 'agents', sha256: SHA256 }],
    })
  })

  test('has only the names of variables, never their values', () => {
    const source = 'dns: { query: "${QUERY}.internal", basename: app, server: "udp://${DNS}:53" }'
    const { config, variables } = read([source], { env: { QUERY: 'hidden', DNS: '10.9.8.7' } })
    assert.deepEqual(variables, ['DNS', 'QUERY'])
    assert.doesNotMatch(config, /hidden|10\.9\.8\.7/)
  })

  test('skips the variables that Lambda or the stack sets', () => {
    const { variables, tables } = read([REGISTRY, 'ec2: { tags: {}, basename: app, region: "${AWS_REGION}" }'])
    assert.deepEqual([variables, tables], [[], ['${ROLLCALL_TABLE}']])
  })

  test('says how long the slowest source may take', () => {
    assert.equal(read([DNS]).longestAskMs, 5_000)
    assert.equal(read([DNS, 'ec2: { tags: {}, basename: app, timeout: 20s }']).longestAskMs, 20_000)
    assert.equal(read(['static: { nodes: [a@h] }']).longestAskMs, 0)
  })

  test('is refused, with the reason, if the deployed function would refuse it', () => {
    const refused: [sources: string[], RegExp, rest?: string, env?: NodeJS.ProcessEnv][] = [
      [[DNS], /\bauth\b.*rollcall token/, 'log: { level: info }'],
      [[DNS], /web\.alert needs a registry/, `    alert: true\n${AUTH}`],
      [[DNS], /agnet/, `${AUTH}\nagnet: {}`],
      [['kubernetes: { service: app }'], /kubernetes/],
      [['dns: { query: "${QUERY}", basename: app }'], /variable.*QUERY|QUERY.*not set/],
      [['registry: {}'], /needs a store.*dynamodb/],
      [['registry: { store: dynamodb, table: "${OTHER}" }'], /\btable\b.*ROLLCALL_TABLE/, AUTH, { OTHER: 'x' }],
      [['registry: { store: dynamodb, table: t, region: eu-west-1 }'], /\bregion\b/],
      [[`static: { nodes: [${'node@host.example.com, '.repeat(200)}] }`], /3,?600/],
    ]
    for (const [sources, message, rest = AUTH, env = {}] of refused) {
      assert.throws(() => read(sources, { rest, env }), { code: 'config', message })
    }
  })

  test('is refused with the position if it is invalid YAML, in one line that quotes nothing from it', () => {
    const message = /^(?!.*hunter2).*rollcall\.yaml.*line 1, column 12.*Missing closing "quote.*$/
    const origin = { file: 'rollcall.yaml', env: {} }
    assert.throws(() => readDeployment('a: "hunter2', origin), { code: 'config', message })
  })

  test('may allow every caller, if the config says so', () => {
    assert.equal(read([DNS], { rest: 'auth: none' }).isOpen, true)
    assert.equal(read([DNS]).isOpen, false)
  })
})

describe('the permissions of the function', () => {
  const allowed = (...sources: string[]) => permissionsOf(read(sources, { env: { NAME: 'x' } }).sources, 'eu-west-1')

  test('are none for DNS, lists and registries', () => {
    assert.deepEqual(allowed(DNS, 'static: { nodes: [a@h] }', REGISTRY, 'none'), [])
  })

  test('allow it to list the instances in the regions of its ec2 sources', () => {
    assert.deepEqual(allowed(EC2, 'ec2: { tags: {}, name: far, basename: app, region: us-west-2 }', DNS), [
      {
        Effect: 'Allow',
        Action: ['ec2:DescribeInstances'],
        Resource: '*',
        Condition: { StringLike: { 'ec2:Region': ['eu-west-1', 'us-west-2'] } },
      },
    ])
  })

  test('allow it to discover the services of its cloudmap sources', () => {
    assert.deepEqual(allowed(CLOUDMAP), [
      {
        Effect: 'Allow',
        Action: ['servicediscovery:DiscoverInstances', 'servicediscovery:DiscoverInstancesRevision'],
        Resource: '*',
        Condition: {
          StringLike: { 'servicediscovery:NamespaceName': ['internal'], 'servicediscovery:ServiceName': ['app'] },
        },
      },
    ])
  })

  test('allow any service if a variable has its name, and a name with a star only matches itself', () => {
    const [statement] = allowed('cloudmap: { basename: app, namespace: "a*", service: "${NAME}-b" }')
    assert.deepEqual(statement?.Condition, {
      StringLike: { 'servicediscovery:NamespaceName': ['a${*}'], 'servicediscovery:ServiceName': ['*'] },
    })
  })
})

describe('a source that cannot work on Lambda', () => {
  const scheduled = (sources: string[], more = '') => {
    const config = `distribution: { beam: { mode: controller, cookie: "\${COOKIE}"${more} } }
topologies: { web: { sources: [${sources.map((source) => `{ ${source} }`).join(', ')}] } }`
    return readScheduled(config, { file: 'rollcall.yaml', env: {} })
  }
  const obstacles = {
    'kubernetes: { service: app, basename: app }': /kubernetes.*Lambda.*\bserver\b/,
    'kubernetes: { service: app, basename: app, namespace: a, server: "https://k8s.test" }': /token ?file/i,
    'kubernetes: { service: app, basename: app, server: "http://k8s.test" }': /\bnamespace\b/,
    'consul: { service: app, basename: app }': /Consul agent/,
    'rancher: { basename: app }': /metadata service/,
    'ec2: { basename: app, tags: { stage: null } }': /tag "stage"/,
  }

  test('is refused, also beside one that works', () => {
    for (const [source, message] of Object.entries(obstacles)) {
      assert.throws(() => scheduled([source]), { code: 'config', message })
      assert.throws(() => scheduled([DNS, source]), { code: 'config', message })
    }
    assert.throws(() => read(['ec2: { basename: app, tags: { stage: null } }']), /tag "stage"/)
    assert.throws(() => read([DNS.replace(' }', ', server: "https://a.test", caFile: ca.pem }')]), /ca\.pem/)
  })

  test('is accepted with the options that it needs there', () => {
    const sources = [
      'kubernetes: { service: app, basename: app, namespace: a, server: "http://k8s.test" }',
      'consul: { service: app, basename: app, url: "http://consul.test" }',
      EC2,
    ]
    assert.equal(scheduled(sources).warnings, undefined)
    assert.equal(read([DNS.replace(' }', ', server: "https://a.test", caFile: /etc/ca.pem }')]).warnings, undefined)
  })

  test('is refused like boot, which nodes cannot call there', () => {
    assert.throws(() => scheduled([DNS], ', boot: boot@10.0.0.1'), { code: 'config', message: /Remove boot/ })
  })
})

test('the option ipv6 is true or false, and needs a network', () => {
  const network = { subnets: 'subnet-1', securityGroups: 'sg-1' }
  const ipv6Of = (options: Record<string, string | boolean>) =>
    readNetwork((key) => options[key])?.ipv6AllowedForDualStack
  assert.deepEqual(
    ['true', true, 'false', false].map((ipv6) => ipv6Of({ ...network, ipv6 })),
    [true, true, undefined, undefined],
  )
  assert.throws(() => ipv6Of({ ...network, ipv6: 'yes' }), /ipv6: expected true or false, got yes/)
  assert.throws(() => ipv6Of({ ipv6: true }), /Set subnets and securityGroups/)
})

test('the network of a controller needs the ids of both subnets and security groups', () => {
  const networkOf = (options: Record<string, string | string[]>) => readNetwork((key) => options[key])
  assert.equal(networkOf({}), undefined)
  assert.deepEqual(networkOf({ subnets: 'subnet-1, subnet-2', securityGroups: ['sg-3'] }), {
    subnetIds: ['subnet-1', 'subnet-2'],
    securityGroupIds: ['sg-3'],
  })
  assert.throws(() => networkOf({ subnets: 'subnet-1' }), {
    code: 'usage',
    message: /missing.*cdk\.json: "securityGroups": \["sg-/,
  })
  assert.throws(() => networkOf({ subnets: 'vpc-1' }), {
    code: 'usage',
    message: /vpc-1.*cdk\.json: "subnets": \["subnet-/,
  })
})

describe('the table of a registry', () => {
  test('has the keys that the store writes, and allows its operations', async (t) => {
    const requests = []
    const former = {
      member: { node: 'old@h', status: 'up', id: '1' },
      ttlMs: 30_000,
      expiresAt: -3_660_000,
      extendedMs: 0,
    }
    const Items = [{ node: { S: 'old@h' }, value: { S: JSON.stringify(former) } }]
    const respond = async (request, response) => {
      const [, target = ''] = /\.(\w+)$/.exec(String(request.headers['x-amz-target'])) ?? []
      requests.push({ target, body: await json(request) })
      response.writeHead(200, { 'content-type': 'application/x-amz-json-1.0' })
      response.end(target === 'Query' ? JSON.stringify({ Items }) : '{}')
    }
    const { url } = await serveLoopback(t, (request, response) => void respond(request, response))
    process.env.AWS_ACCESS_KEY_ID = 'a'
    process.env.AWS_SECRET_ACCESS_KEY = 'b'
    const options = { store: 'dynamodb', table: 't', region: 'eu-west-1', endpoint: url, ttl: 30_000 } as const
    const context = { now: () => 1_000, log: createFakeLog(), fetch }
    const store = await openDynamodbStore({ topology: 'web', options, context, timeoutMs: 60_000 })
    const node = nodeName('app', '10.0.0.5')
    await store.change(node, (current, clock) =>
      claim({ node, id: '1' }, current, { clock, now: 1_000, ttlMs: 30_000 }),
    )
    await store.read(new AbortController().signal)
    await until('the deletion', () => requests.some(({ target }) => target === 'DeleteItem'))
    const puts = requests.flatMap(({ body: { Item, TransactItems = [] } }) => [
      ...(Item === undefined ? [] : [Item]),
      ...TransactItems.map(({ Put }) => Put.Item),
    ])
    const [lease] = puts
    assert.deepEqual(Object.keys(lease ?? {}).toSorted(), [TABLE.expiry, TABLE.sortKey, TABLE.partitionKey, 'value'])
    const actions = requests.map(({ target }) => `dynamodb:${target === 'TransactWriteItems' ? 'PutItem' : target}`)
    assert.deepEqual([...new Set(actions)].toSorted(), TABLE.actions)
  })
})

describe('the stack', { skip: missingCdk() }, async () => {
  const { templateOf } = await import('./cdk-template.ts')
  const { discoveryFunction } = await import('../../infra/aws/discovery-function.ts')
  const { scheduledController } = await import('../../infra/aws/schedule.ts')
  const directory = await directoryWith({ after }, { 'code/index.mjs': 'export const handler = () => {}' })

  function template(deployment: Deployment, options = {}) {
    return templateOf(
      { name: 'rollcall', workload: discoveryFunction, deployment, code: join(directory, 'code'), ...options },
      join(directory, 'out'),
    )
  }

  /** The properties of each resource of a type. */
  function resources({ Resources }, type: string) {
    return Object.values(Resources).flatMap(({ Type, Properties }) => (Type === type ? Properties : []))
  }

  function only(found, type: string) {
    const [resource, ...others] = resources(found, type)
    assert.deepEqual(others, [])
    return resource ?? assert.fail(`expected ${type}`)
  }

  const idOf = ({ Resources }, type: string) => Object.keys(Resources).find((id) => Resources[id].Type === type)
  const statements = (found) => only(found, 'AWS::IAM::Policy').PolicyDocument.Statement
  const variablesOf = (found) => only(found, 'AWS::Lambda::Function').Environment.Variables

  test('uses the newest Node of Lambda, with more time than a source may take', () => {
    const made = template(read([DNS]))
    const lambda = only(made, 'AWS::Lambda::Function')
    assert.deepEqual(
      [lambda.Runtime, lambda.Architectures, lambda.Handler, lambda.Timeout, lambda.MemorySize],
      ['nodejs26.x', ['arm64'], 'index.handler', 15, 512],
    )
    assert.deepEqual(lambda.Environment, { Variables: { ROLLCALL_CONFIG: read([DNS]).config } })
    assert.equal('ReservedConcurrentExecutions' in lambda, false)
    const slow = template(read(['ec2: { tags: {}, basename: app, timeout: 19500ms }']), { concurrency: 10 })
    const { Timeout, ReservedConcurrentExecutions } = only(slow, 'AWS::Lambda::Function')
    assert.deepEqual([Timeout, ReservedConcurrentExecutions], [30, 10])
  })

  test('has a URL without signatures, for which a new URL needs two permissions', () => {
    const made = template(read([DNS]))
    assert.equal(only(made, 'AWS::Lambda::Url').AuthType, 'NONE')
    const permissions = resources(made, 'AWS::Lambda::Permission')
    assert.deepEqual(
      permissions.map(({ Action, FunctionUrlAuthType, InvokedViaFunctionUrl }) => [
        Action,
        FunctionUrlAuthType ?? InvokedViaFunctionUrl,
      ]),
      [
        ['lambda:InvokeFunctionUrl', 'NONE'],
        ['lambda:InvokeFunction', true],
      ],
    )
    assert.ok('Url' in made.Outputs)
  })

  test('lets a function with DNS sources write its own log, and nothing else', () => {
    const made = template(read([DNS]))
    const log = idOf(made, 'AWS::Logs::LogGroup')
    assert.deepEqual(statements(made), [
      {
        Action: ['logs:CreateLogStream', 'logs:PutLogEvents'],
        Effect: 'Allow',
        Resource: { 'Fn::GetAtt': [log, 'Arn'] },
      },
    ])
    assert.equal('ManagedPolicyArns' in only(made, 'AWS::IAM::Role'), false)
    assert.deepEqual(resources(made, 'AWS::DynamoDB::GlobalTable'), [])
  })

  test('keeps its log for a month, without the lines that Lambda writes about successful calls', () => {
    const made = template(read([DNS]))
    assert.equal(only(made, 'AWS::Logs::LogGroup').RetentionInDays, 30)
    const { LogGroup, ...config } = only(made, 'AWS::Lambda::Function').LoggingConfig
    assert.equal(made.Resources[LogGroup.Ref]?.Type, 'AWS::Logs::LogGroup')
    assert.deepEqual(config, { LogFormat: 'JSON', SystemLogLevel: 'WARN' })
  })

  test('allows the AWS calls of each source, in the region of the stack', () => {
    const made = statements(template(read([EC2, CLOUDMAP, DNS])))
    assert.deepEqual(made.slice(1), [
      {
        Action: 'ec2:DescribeInstances',
        Condition: { StringLike: { 'ec2:Region': [{ Ref: 'AWS::Region' }] } },
        Effect: 'Allow',
        Resource: '*',
      },
      {
        Action: ['servicediscovery:DiscoverInstances', 'servicediscovery:DiscoverInstancesRevision'],
        Condition: {
          StringLike: { 'servicediscovery:NamespaceName': ['internal'], 'servicediscovery:ServiceName': ['app'] },
        },
        Effect: 'Allow',
        Resource: '*',
      },
    ])
  })

  test('has a table for its registry that is paid by use, deletes old items and can be restored', () => {
    const made = template(read([REGISTRY]))
    const table = only(made, 'AWS::DynamoDB::GlobalTable')
    assert.deepEqual(
      [table.BillingMode, table.KeySchema, table.TimeToLiveSpecification],
      [
        'PAY_PER_REQUEST',
        [
          { AttributeName: TABLE.partitionKey, KeyType: 'HASH' },
          { AttributeName: TABLE.sortKey, KeyType: 'RANGE' },
        ],
        { AttributeName: TABLE.expiry, Enabled: true },
      ],
    )
    const [replica] = table.Replicas
    assert.deepEqual(replica?.PointInTimeRecoverySpecification, { PointInTimeRecoveryEnabled: true })
    const id = idOf(made, 'AWS::DynamoDB::GlobalTable')
    assert.deepEqual(variablesOf(made).ROLLCALL_TABLE, { Ref: id })
    const [, statement, ...others] = statements(made)
    assert.deepEqual(
      [statement?.Action, statement?.Resource, others],
      [TABLE.actions, { 'Fn::GetAtt': [id, 'Arn'] }, []],
    )
    const named = template(read(['registry: { store: dynamodb, table: leases }']))
    assert.equal(only(named, 'AWS::DynamoDB::GlobalTable').TableName, 'leases')
  })

  test('reads secrets from the parameters with their names, and contains none', () => {
    const source = 'dns: { query: app.internal, basename: app, server: "udp://${DNS}:53" }'
    const made = template(read([source], { env: { DNS: '10.9.8.7' } }), { name: 'blue' })
    assert.equal(variablesOf(made).ROLLCALL_PARAMETERS, '/blue/DNS')
    const [, statement, ...others] = statements(made)
    assert.deepEqual([statement?.Action, others], ['ssm:GetParameters', []])
    assert.match(JSON.stringify(statement?.Resource), /":parameter\/blue\/DNS"/)
    assert.doesNotMatch(JSON.stringify(made), /10\.9\.8\.7/)
  })

  test('raises an alarm if calls fail, get a 5xx, are throttled or take almost too long, and if the cluster is degraded', () => {
    const topic = 'arn:aws:sns:eu-west-1:123456789012:alarms'
    const made = template(read([DNS]), { alarmTopic: topic })
    const alarms = resources(made, 'AWS::CloudWatch::Alarm')
    assert.deepEqual(
      alarms.map(({ MetricName, Statistic, ExtendedStatistic, Threshold, TreatMissingData, AlarmActions }) => [
        MetricName,
        Statistic ?? ExtendedStatistic,
        Threshold,
        TreatMissingData,
        AlarmActions,
      ]),
      [
        ['Errors', 'Sum', 1, 'notBreaching', [topic]],
        ['Throttles', 'Sum', 1, 'notBreaching', [topic]],
        ['Duration', 'p99', 3_500, 'notBreaching', [topic]],
        ['Url5xxCount', 'Sum', 1, 'notBreaching', [topic]],
        ['Degraded', 'Sum', 1, 'notBreaching', [topic]],
      ],
    )
    const { Namespace, Dimensions } = alarms[3]
    const functionName = { Name: 'FunctionName', Value: { Ref: idOf(made, 'AWS::Lambda::Function') } }
    assert.deepEqual([Namespace, Dimensions], ['AWS/Lambda', [functionName]])
    const [{ FilterPattern, MetricTransformations }] = resources(made, 'AWS::Logs::MetricFilter')
    assert.equal(FilterPattern, '{ $.message = %type...cluster_degraded..$% }')
    assert.equal(MetricTransformations[0].MetricNamespace, alarms.at(-1).Namespace)
    const quiet = resources(template(read([DNS])), 'AWS::CloudWatch::Alarm')
    assert.deepEqual(
      quiet.map(({ AlarmActions }) => AlarmActions),
      alarms.map(() => undefined),
    )
  })

  test('checks each topology with a registry once a minute, and alarms after five without connected', () => {
    const topic = 'arn:aws:sns:eu-west-1:123456789012:alarms'
    const others = `  café: { sources: [{ ${REGISTRY} }], alert: true }\n  off: { sources: [{ ${REGISTRY} }], alert: false }`
    const made = template(read([REGISTRY], { rest: `${others}\n${AUTH}` }), { alarmTopic: topic })
    const { ScheduleExpression, Targets } = only(made, 'AWS::Events::Rule')
    assert.deepEqual([ScheduleExpression, Targets[0].Input], ['rate(1 minute)', undefined])
    const { FilterPattern, MetricTransformations } = resources(made, 'AWS::Logs::MetricFilter').at(-1)
    const [{ MetricName, MetricNamespace, MetricValue, Dimensions }] = MetricTransformations
    assert.deepEqual(
      [FilterPattern, MetricValue, Dimensions],
      ['{ $.message.alert >= 0 }', '$.message.alert', [{ Key: 'topology', Value: '$.message.topology' }]],
    )
    const alarms = resources(made, 'AWS::CloudWatch::Alarm').filter((alarm) => alarm.MetricName === MetricName)
    assert.deepEqual(
      alarms.map(({ AlarmDescription: _text, ...alarm }) => alarm),
      ['web', 'caf%C3%A9'].map((Value) => ({
        Namespace: MetricNamespace,
        MetricName,
        Dimensions: [{ Name: 'topology', Value }],
        Statistic: 'Minimum',
        Period: 60,
        EvaluationPeriods: 5,
        ComparisonOperator: 'GreaterThanOrEqualToThreshold',
        Threshold: 1,
        TreatMissingData: 'notBreaching',
        AlarmActions: [topic],
      })),
    )
    const withoutAlert = template(read([REGISTRY], { rest: `    alert: false\n${AUTH}` }))
    assert.doesNotMatch(JSON.stringify(withoutAlert), /NotConnected|AWS::Events|EventInvokeConfig/)
  })

  test('calls a controller in its network once a minute, without retries and without a URL', () => {
    const config = `distribution: { beam: { mode: controller, cookie: "\${COOKIE}" } }
topologies: { web: { sources: [{ ${EC2} }] } }`
    const network = { subnetIds: ['subnet-0123456789abcdef0'], securityGroupIds: ['sg-0123456789abcdef0'] }
    const made = template(readScheduled(config, { file: 'rollcall.yaml', env: { COOKIE: 'hunter2' } }), {
      workload: scheduledController(network),
    })
    const { VpcConfig, Timeout } = only(made, 'AWS::Lambda::Function')
    assert.deepEqual(
      [VpcConfig, Timeout],
      [{ SubnetIds: network.subnetIds, SecurityGroupIds: network.securityGroupIds }, 50],
    )
    assert.equal(only(made, 'AWS::Events::Rule').ScheduleExpression, 'rate(1 minute)')
    assert.equal(only(made, 'AWS::Lambda::EventInvokeConfig').MaximumRetryAttempts, 0)
    assert.equal(only(made, 'AWS::Lambda::Permission').Principal, 'events.amazonaws.com')
    assert.deepEqual(resources(made, 'AWS::Lambda::Url'), [])
    assert.match(JSON.stringify(statements(made)), /DescribeInstances.*rollcall\/COOKIE.*CreateNetworkInterface/)
    assert.doesNotMatch(JSON.stringify(made), /hunter2/)
  })

  test('lets a controller reach IPv6 nodes if its network says so', () => {
    const network = {
      subnetIds: ['subnet-0123456789abcdef0'],
      securityGroupIds: ['sg-0123456789abcdef0'],
      ipv6AllowedForDualStack: true,
    }
    const { VpcConfig } = only(
      template(read([DNS]), { workload: scheduledController(network) }),
      'AWS::Lambda::Function',
    )
    assert.equal(VpcConfig.Ipv6AllowedForDualStack, true)
  })

  test('has sources that pass the type check', async () => {
    const tsc = fileURLToPath(new URL('../../node_modules/.bin/tsc', import.meta.url))
    await run(tsc, ['-p', DIRECTORY])
  })

  describe('made by cdk synth', () => {
    const NODE_PATH = `${dirname(process.execPath)}${delimiter}${process.env.PATH}`

    async function synth(
      directory: string,
      config: string,
      env: Record<string, string> = {},
    ): Promise<{ stderr: string }> {
      const file = join(directory, 'rollcall.yaml')
      await writeFile(file, config)
      const options = ['--quiet', '--output', join(directory, 'out'), '-c', `config=${file}`]
      // Without credentials, home and region, because the command needs none of them.
      return await run(CDK, ['synth', ...options], {
        cwd: DIRECTORY,
        env: { PATH: NODE_PATH, HOME: directory, ...OFFLINE, ...env },
      })
    }

    /** Runs the template's bundle as Lambda does. Returns its response to a call. */
    async function invoke(directory: string, env: Record<string, string>) {
      const path = '/v1/topologies/web/members'
      const assets = (await readdir(join(directory, 'out'))).filter((name) => name.startsWith('asset.'))
      assert.equal(assets.length, 1)
      const event = {
        version: '2.0',
        rawPath: path,
        rawQueryString: '',
        headers: { authorization: `Bearer ${TOKEN}` },
        requestContext: {
          accountId: 'anonymous',
          domainName: 'h',
          http: { method: 'GET', path, sourceIp: '127.0.0.1' },
        },
      }
      const script = `import(process.argv[1]).then(({ handler }) => handler(${JSON.stringify(event)}, {}))
      .then((result) => console.log(JSON.stringify(result)))`
      const bundle = join(directory, 'out', assets[0] ?? '', 'index.mjs')
      const { stdout } = await run(process.execPath, ['-e', script, bundle], { env })
      return JSON.parse(stdout.trim().split('\n').at(-1) ?? '')
    }

    test('needs no network and no account, and its bundle uses the secrets in Parameter Store', async (t) => {
      const config = `topologies: { web: { sources: [{ static: { nodes: [app@10.0.0.5] } }] } }
auth: [{ name: agents, sha256: "\${AGENTS_SHA256}" }]`
      const directory = await directoryWith(t)
      await synth(directory, config, { AGENTS_SHA256: '0'.repeat(64) })
      const Variables = variablesOf(JSON.parse(await readFile(join(directory, 'out/rollcall.template.json'), 'utf8')))
      const requests: unknown[] = []
      const serveParameters = async (request, response) => {
        requests.push([request.headers['x-amz-target'], await json(request)])
        const parameters = [{ Name: '/rollcall/AGENTS_SHA256', Type: 'SecureString', Value: SHA256 }]
        response.writeHead(200, { 'content-type': 'application/x-amz-json-1.1' })
        response.end(JSON.stringify({ Parameters: parameters, InvalidParameters: [] }))
      }
      const { url } = await serveLoopback(t, (request, response) => void serveParameters(request, response))
      const keys = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', AWS_REGION: 'eu-west-1' }
      const response = await invoke(directory, { ...Variables, ...keys, AWS_ENDPOINT_URL_SSM: url })
      assert.deepEqual(requests, [
        ['AmazonSSM.GetParameters', { Names: ['/rollcall/AGENTS_SHA256'], WithDecryption: true }],
      ])
      assert.equal(response.statusCode, 200, response.body)
      assert.match(response.body, /app@10\.0\.0\.5/)
      // The function does not ask for a variable that its own environment already has.
      const given = await invoke(directory, { ...Variables, AGENTS_SHA256: '0'.repeat(64) })
      assert.deepEqual([given.statusCode, requests.length], [401, 1])
    })

    itInFullRun('says in one line what is wrong with the config', async (t) => {
      const failed = await synth(await directoryWith(t), 'topologies: { web: { sources: [none] } }').then(
        () => assert.fail('expected a refusal'),
        (error: { stderr: string }) => error.stderr,
      )
      assert.match(failed, /^.*rollcall\.yaml.*\bauth\b.*rollcall token.*$/m)
      assert.doesNotMatch(failed, /\n {4}at /)
    })
  })
})

test('the package of the stack has exact versions', async () => {
  const { devDependencies } = JSON.parse(await readFile(join(DIRECTORY, 'package.json'), 'utf8'))
  for (const [name, version] of Object.entries(devDependencies)) assert.match(version, /^\d+\.\d+\.\d+$/, name)
})
