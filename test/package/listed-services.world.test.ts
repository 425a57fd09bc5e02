// The project of `init lambda` with a source that has `port`, unedited, gives the printed lines of a caller its peers.
import assert from 'node:assert/strict'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it } from 'node:test'
import { ServiceDiscovery } from '@aws-sdk/client-servicediscovery'
import { CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { missingLambda } from '../peers/aws/lambda.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { startNamed } from '../peers/dns/named.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { missingPrograms } from '../support/programs.ts'
import { startFunctionUrl, synth } from './function-hosts.ts'
import { installPackage, installProject, run } from './installed.ts'

// These keep the tools off the network.
Object.assign(process.env, CREDENTIALS, { AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' })
Object.assign(process.env, { npm_config_prefer_offline: 'true', npm_config_audit: 'false' })

const bin = dirname(process.execPath)
const installed = await installPackage(bin)
after(installed.remove)

const peerAt = (host, port, meta = {}) => ({ name: `service-${port}@${host}`, address: { host, port }, meta })

/** Runs `init lambda` in a JavaScript project, and starts the function. Returns what a read-only caller then gets. */
async function deployAndRead(t, source, environment = {}) {
  const cwd = await mkdtemp(join(installed.directory, 'project-'))
  await writeFile(join(cwd, 'package.json'), '{ "name": "shop" }')
  const rollcall = join(installed.directory, 'node_modules/.bin/rollcall')
  const printed = await run([rollcall, 'init', 'lambda', '--app', 'shop', '--source', source], { cwd, bin })
  const project = { cwd: join(cwd, 'rollcall-lambda'), bin }
  await installProject(project)
  const { code, variables } = await synth(project, 'shop-rollcall')
  const url = await startFunctionUrl(t, code, { ...variables, ...CREDENTIALS, ...environment })

  const report = 'console.log(JSON.stringify({ peers, error: error?.message, health: await client.health() }))'
  await writeFile(join(cwd, 'caller.mjs'), [...linesBelow(printed, 'In the program'), report].join('\n'))
  const [token] = linesBelow(printed, 'Read-only')
  return JSON.parse(
    await run(['env', `ROLLCALL_URL=${url}`, `ROLLCALL_TOKEN=${token}`, 'node', 'caller.mjs'], { cwd, bin }),
  )
}

async function registerTasks(endpoint, tasks) {
  const cloudMap = new ServiceDiscovery({ endpoint })
  await cloudMap.createHttpNamespace({ Name: 'prod' })
  const { Namespaces } = await cloudMap.listNamespaces({})
  const { Service } = await cloudMap.createService({
    Name: 'orders',
    NamespaceId: Namespaces[0].Id,
    HealthCheckCustomConfig: { FailureThreshold: 1 },
  })
  for (const [index, [{ address, meta }, Status]] of tasks.entries()) {
    const instance = { ServiceId: Service.Id, InstanceId: `task-${index}` }
    const Attributes = { AWS_INSTANCE_IPV4: address.host, AWS_INSTANCE_PORT: String(address.port), ...meta }
    await cloudMap.registerInstance({ ...instance, Attributes })
    await cloudMap.updateInstanceCustomHealthStatus({ ...instance, Status })
  }
  cloudMap.destroy()
}

describe('a caller gets its peers from the project of init lambda', {
  skip: installed.missing || missingLambda() || missingPrograms('moto_server', 'named'),
}, () => {
  it("with the addresses and attributes of Cloud Map's healthy instances", async (t) => {
    const moto = await startMoto()
    t.after(() => moto.kill())
    const healthy = [
      peerAt('10.0.0.5', 32_768, { stage: 'blue' }),
      peerAt('10.0.0.6', 32_768),
      peerAt('10.0.0.5', 32_769, { stage: 'green' }),
    ]
    await registerTasks(moto.url, [...healthy.map((peer) => [peer, 'HEALTHY']), [peerAt('10.0.0.7', 80), 'UNHEALTHY']])
    const source = 'cloudmap: { namespace: prod, service: orders, port: listed, timeout: 20s }'
    const { peers, error, health } = await deployAndRead(t, source, { AWS_ENDPOINT_URL: moto.url })
    assert.deepEqual([peers, error, health.status], [healthy, undefined, 'connected'])
  })

  it('with the addresses and ports of SRV records', async (t) => {
    const services = ['8001 a', '8002 a', '8001 b'].map((target) => `_http._tcp.orders SRV 0 0 ${target}`)
    const named = await startNamed({ zones: { test: [...services, 'a A 10.0.0.5', 'b AAAA fd00::6'] } })
    t.after(() => named.stop())
    const source = `dns: { query: _http._tcp.orders.test, port: listed, server: "${named.server}" }`
    const { peers, error, health } = await deployAndRead(t, source)
    const expected = [peerAt('10.0.0.5', 8001), peerAt('fd00::6', 8001), peerAt('10.0.0.5', 8002)]
    assert.deepEqual([peers, error, health.status], [expected, undefined, 'connected'])
  })
})
