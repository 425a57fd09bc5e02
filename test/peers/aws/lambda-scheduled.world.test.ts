import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { Discovery } from '../../../agent/run/discover.ts'
import { bundle } from '../../../infra/aws/bundle.ts'
import { ec2Page, serveAws } from '../../support/aws-server.ts'
import { startConsulAgent } from '../../support/consul-agent.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { metadataService } from '../../support/rancher-metadata.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang/erlang.ts'
import { type LambdaHost, missingLambda, startHandler } from './lambda.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const COOKIE = 'a-cookie-of-32-random-characters'
const NODES = [1, 2, 3, 4, 5].map((number) => `app${number}@127.0.0.1`)
const LATE = 'late@127.0.0.1'
// The handler as a user writes it. It also measures each call.
const ENTRY = `import { createHandler } from ${JSON.stringify(join(import.meta.dirname, '../../../agent/lambda.ts'))}
const round = await createHandler()
export async function handler(event, context) {
  const [startedAt, before] = [Date.now(), process.cpuUsage()]
  const result = await round(event, context)
  const { user, system } = process.cpuUsage(before)
  return { ...result, cost: { ms: Date.now() - startedAt, cpuMs: (user + system) / 1000, mb: process.memoryUsage.rss() >> 20 } }
}`

describe('the controller in the runtime client of Lambda', {
  skip: missingLambda() || missingPrograms('erl', 'epmd'),
}, () => {
  let epmd: Epmd
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  let lambda: LambdaHost
  const peers: Peer[] = []

  function startWith(source: object, groupBy?: string): Promise<LambdaHost> {
    const config = {
      distribution: { beam: { mode: 'controller', cookie: '${RELEASE_COOKIE}', epmd: { port: epmd.port } } },
      topologies: { web: { sources: [source], groupBy, policy: { disconnect: 'absent' } } },
    }
    return startHandler(directory.path, {
      ROLLCALL_CONFIG: JSON.stringify(config),
      RELEASE_COOKIE: COOKIE,
      AWS_ACCESS_KEY_ID: 'test',
      AWS_SECRET_ACCESS_KEY: 'test',
    })
  }
  const call = (host = lambda) => host.invoke({ source: 'aws.events' }) as Promise<Discovery & { cost: object }>
  const responses = async (code: string) =>
    [...new Set(await Promise.all(peers.map((peer) => peer.evaluate(code))))].join()

  before(async () => {
    epmd = await startEpmd()
    directory = await temporaryDirectory({ 'entry.mjs': ENTRY })
    await bundle(directory.path, join(directory.path, 'entry.mjs'))
    await Promise.all(
      NODES.map(async (name) => peers.push(await startErl({ name, cookie: COOKIE, epmdPort: epmd.port }))),
    )
    lambda = await startWith({ static: { nodes: [...NODES, LATE] } })
  })
  after(async () => {
    await lambda?.close()
    await Promise.all(peers.map((peer) => peer.kill()))
    await epmd?.stop()
    await directory?.remove()
  })

  it('connects five nodes without an agent in one call, and names a listed one that does not run', async (t) => {
    assert.equal(await responses('nodes(connected)'), '[]')
    const { connected, errors, cost } = await call()
    assert.equal(await responses('length(nodes())'), '4')
    assert.deepEqual(connected.toSorted(), NODES)
    assert.deepEqual(
      errors.map(({ node, code }) => [node, code]),
      [[LATE, 'not_registered']],
    )
    t.diagnostic(`forms the mesh: ${JSON.stringify(cost)}, ${lambda.logs().length} bytes of log`)
  })

  it('has a fixed name, costs the nodes no atom at later calls, and leaves no connection of its own', async (t) => {
    assert.equal(await responses('is_atom(list_to_existing_atom("remsh-rollcall@lambda"))'), 'true')
    await call()
    const atoms = await responses('erlang:system_info(atom_count)')
    t.diagnostic(`finds the mesh formed: ${JSON.stringify((await call()).cost)}`)
    assert.equal(await responses('erlang:system_info(atom_count)'), atoms)
    await until('no hidden connection', async () => (await responses('nodes(hidden)')) === '[]')
  })

  it('removes no node that is missing from the source', async (t) => {
    const other = await startWith({ static: { nodes: NODES.slice(1) } })
    t.after(other.close)
    await call(other)
    assert.equal(await responses('length(nodes())'), '4')
  })

  it('asks the addresses of each kind of source for their nodes, and connects those that match a pattern', async (t) => {
    const ip = '127.0.0.1'
    const instances = JSON.stringify({ Instances: [{ InstanceId: 'task-1', Attributes: { AWS_INSTANCE_IPV4: ip } }] })
    const stacks = [{ name: 'shop', services: [{ name: 'web', containers: [{ state: 'running', ips: [ip] }] }] }]
    const [aws, consul, rancher, api] = await Promise.all([
      serveAws(t, ({ operation }) => ({
        body: operation === 'DescribeInstances' ? ec2Page([{ id: 'i-1', ip }]) : instances,
      })),
      startConsulAgent(t, { datacenters: { dc1: [ip] } }),
      serveLoopback(t, metadataService({ stacks })),
      serveLoopback(t, (_request, response) => void response.end(JSON.stringify([{ ip }]))),
    ])
    const region = { region: 'eu-west-1', endpoint: aws.url }
    for (const [kind, options] of Object.entries({
      ec2: { ...region, tags: { cluster: 'web' } },
      cloudmap: { ...region, namespace: 'prod', service: 'web' },
      consul: { url: consul.url, service: 'web' },
      rancher: { url: rancher.url, stack: 'shop', service: 'web' },
      http: { url: api.url, host: '{ip}' },
    })) {
      const names = [`${kind}-old@${ip}`, `${kind}-new@${ip}`]
      const builds = await Promise.all(names.map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port })))
      t.after(() => Promise.all(builds.map((peer) => peer.kill())))
      for (const [basename, peersOfOld] of [
        [undefined, '[]'],
        [`${kind}-*`, `['${names[1]}']`],
      ]) {
        const host = await startWith(
          { [kind]: { ...options, basename } },
          basename === undefined ? 'basename' : undefined,
        )
        t.after(host.close)
        const { connected } = await call(host)
        assert.deepEqual(
          names.filter((name) => !connected.includes(name)),
          [],
        )
        assert.equal(await builds[0].evaluate('nodes()'), peersOfOld)
      }
      await Promise.all(builds.map((peer) => peer.kill()))
    }
  })

  it('fails with the cause if a node that runs stays outside', async (t) => {
    const late = await startErl({ name: LATE, cookie: 'another', epmdPort: epmd.port })
    t.after(() => late.kill())
    await assert.rejects(call(), /late@127.*cookie/)
    assert.equal(await responses('length(nodes())'), '4')
    assert.ok(!lambda.logs().includes(COOKIE))
  })
})
