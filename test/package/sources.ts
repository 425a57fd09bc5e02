import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { TestContext } from 'node:test'
import { allSources } from '../../agent/plugins/open.ts'
import { startCli } from '../support/cli-process.ts'
import { startConsulAgent } from '../support/consul-agent.ts'
import { startKubernetesServer } from '../support/kubernetes-server.ts'
import { metadataService } from '../support/rancher-metadata.ts'
import { serveLoopback } from '../support/loopback.ts'
import { exampleAt, HTTP_KINDS } from '../support/source-examples.ts'
import { startUpstream } from '../support/upstream.ts'
import { type Call, ec2Page, type Reply, serveAws } from '../support/aws-server.ts'
import { type Command, serveNames, type Shell, withLongTimeout } from './command.ts'
import type { Surroundings } from './surroundings.ts'

const OWN = `import { basename } from 'node:path'
import { hosts } from './hosts.mjs'
export const source = ({
  look: async (options, { source, now }) => ({
    source, at: now(), outcome: 'complete', members: hosts.map((host) => ({ node: basename('/x/app') + '@' + host, status: 'up' })),
  }),
})
`

/** One source of each kind that can be queried, each with a server on the loopback, and the nodes that they list. */
export async function openEverySource(
  t: TestContext,
  { shell, functionUrl, surroundings }: { shell: Shell; functionUrl: string; surroundings: Surroundings },
): Promise<{ sources: (string | object)[]; nodes: string[] }> {
  const { tls, epmd, alone, postgres } = surroundings
  const basename = 'app'
  const upstream = await startUpstream()
  t.after(() => upstream.close())
  upstream.say('web.test', ['10.0.0.3'])
  const aws = await serveAws(t, answerAws)
  const kubernetes = await startKubernetesServer({
    tls: { cert: readFileSync(tls.cert, 'utf8'), key: readFileSync(tls.key, 'utf8') },
  })
  t.after(() => kubernetes.close())
  kubernetes.accept('a-token')
  kubernetes.put(SLICE)
  const rancher = await serveLoopback(t, metadataService(ENVIRONMENT))
  const api = await serveLoopback(t, (_request, response) => void response.end('[{"ip":"10.0.0.12"}]'))
  const consul = await startConsulAgent(t, { datacenters: { dc1: ['10.0.0.9'] } })
  // The source only listens, so a node has to announce itself.
  const announcing = setInterval(() => void postgres.query(`NOTIFY cluster, 'app@10.0.0.13'`), 1_000)
  t.after(() => clearInterval(announcing))
  await shell.write('hosts.mjs', "export const hosts = ['10.0.0.11']")
  await shell.write('own.mjs', OWN)
  await shell.write('typed.ts', OWN.replace('(options,', '(options: unknown,'))

  const region = { region: 'eu-west-1', basename, endpoint: aws.url }
  const sources: [source: object, node: string][] = [
    [{ static: { nodes: ['app@10.0.0.1'] } }, 'app@10.0.0.1'],
    [{ dns: { query: 'web.test.', types: ['A'], basename, server: await serveNames(t, '10.0.0.2') } }, 'app@10.0.0.2'],
    [{ dns: { name: 'doh', query: 'web.test.', types: ['A'], basename, server: upstream.server } }, 'app@10.0.0.3'],
    [{ ec2: { ...region, tags: {} } }, 'app@10.0.0.4'],
    [{ cloudmap: { ...region, namespace: 'prod', service: 'web' } }, 'app@10.0.0.5'],
    [{ function: { url: functionUrl, topology: 'listed' } }, 'app@10.0.0.6'],
    [
      {
        kubernetes: {
          service: 'app',
          namespace: 'web',
          basename,
          server: kubernetes.url,
          tokenFile: await shell.write('token', 'a-token'),
          caFile: tls.ca,
        },
      },
      'app@10.0.0.7',
    ],
    [{ rancher: { url: rancher.url, stack: 'shop', service: 'web', basename } }, 'app@10.0.0.8'],
    [{ consul: { url: consul.url, service: 'web', basename } }, 'app@10.0.0.9'],
    [{ http: { url: api.url, host: '{ip}', basename } }, 'app@10.0.0.12'],
    [{ postgres: { url: postgres.url } }, 'app@10.0.0.13'],
    [{ exec: { command: ['echo', 'app@10.0.0.10'] } }, 'app@10.0.0.10'],
    [{ './own.mjs': {} }, 'app@10.0.0.11'],
    [{ './typed.ts': {} }, 'app@10.0.0.11'],
    [{ epmd: { hosts: ['127.0.0.1'], port: epmd.port, match: 'alone' } }, alone.node],
  ]
  // `queryHttpSources` covers a source of an HTTP API that has no server here, and whole-command.ts has a test for gossip.
  const covered = [...sources.flatMap(([source]) => Object.keys(source)), ...HTTP_KINDS, 'gossip']
  const missing = Object.keys(allSources).filter((kind) => !covered.includes(kind))
  assert.deepEqual(missing, [], `Add a server for ${missing.join(', ')} to test/package/sources.ts.`)
  return { sources: ['none', ...sources.map(([source]) => source)], nodes: sources.map(([, node]) => node) }
}

/** Queries the example of each source of an HTTP API at a server that refuses it. Its status shows that the command has loaded and run the source. */
export async function queryHttpSources(t: TestContext, shell: Shell, command: Command): Promise<void> {
  const { url } = await serveLoopback(t, (_request, response) => void response.writeHead(418).end())
  const sources = HTTP_KINDS.map((kind) => withLongTimeout({ [kind]: exampleAt(kind, url) }))
  const config = await shell.write('refused.yaml', { node: 'app@10.0.0.1', topologies: { web: { sources } } })
  const options = { cwd: dirname(config), program: command.program(), env: command.env?.() ?? {} }
  const { stdout } = await startCli(['look', '--json', '--config', config], options).ended
  assert.deepEqual(
    JSON.parse(stdout).observations.map(({ source, error }) => [source, error?.code]),
    HTTP_KINDS.map((kind) => [kind, 'http_418']),
  )
}

const CLOUDMAP = JSON.stringify({
  Instances: [{ InstanceId: 'task-1', HealthStatus: 'HEALTHY', Attributes: { AWS_INSTANCE_IPV4: '10.0.0.5' } }],
  InstancesRevision: 1,
})

/** Answers like EC2 with an instance at 10.0.0.4, and like Cloud Map with one at 10.0.0.5. */
export function answerAws({ operation }: Call): Reply {
  return { body: operation === 'DescribeInstances' ? ec2Page([{ id: 'i-1', ip: '10.0.0.4' }]) : CLOUDMAP }
}

const SLICE = {
  metadata: { name: 'app-a', namespace: 'web', labels: { 'kubernetes.io/service-name': 'app' } },
  addressType: 'IPv4',
  endpoints: [
    {
      addresses: ['10.0.0.7'],
      conditions: { ready: true },
      targetRef: { kind: 'Pod', namespace: 'web', name: 'app-7', uid: 'uid-7' },
    },
  ],
}
const ENVIRONMENT = {
  stacks: [
    {
      name: 'shop',
      services: [{ name: 'web', containers: [{ name: 'web-1', uuid: 'u-1', state: 'running', ips: ['10.0.0.8'] }] }],
    },
  ],
}
