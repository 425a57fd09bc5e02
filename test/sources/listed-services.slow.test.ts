// Real sources with `port` behind a discovery function, as the services that join it see them.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { buildApp } from '../../functions/api/app.ts'
import { createCloudmapSource } from '../../sources/aws/cloudmap.ts'
import { createHttpSource } from '../../sources/http.ts'
import { openServices } from '../clients/typescript/services.ts'
import { withCredentials } from '../support/aws-credentials.ts'
import { until } from '../support/until.ts'

withCredentials()

const LOADERS = {
  cloudmap: async () => createCloudmapSource({ env: { AWS_EC2_METADATA_DISABLED: 'true' } }),
  http: async () => createHttpSource(),
}

/** The function has this source and a registry. The source's API responds with `body`. */
function openWith(t, source, body) {
  const transports = { fetch: async () => Response.json(body) }
  const build = (options) => buildApp({ ...options, loaders: LOADERS, transports })
  return openServices(t, { topology: { sources: [source, { registry: {} }], hosts: undefined }, build })
}

it('a gateway that joins gets each instance of Cloud Map, without a warning', async (t) => {
  const addresses = [
    { host: '10.0.0.5', port: 32_768 },
    { host: '10.0.0.6', port: 32_768 },
    { host: '10.0.0.5', port: 32_769 },
  ]
  const Instances = addresses.map(({ host, port }, index) => ({
    InstanceId: `task-${index}`,
    Attributes: { AWS_INSTANCE_IPV4: host, AWS_INSTANCE_PORT: String(port) },
  }))
  const cloudmap = { namespace: 'prod', service: 'orders', region: 'eu-west-1', port: 'listed', timeout: '3m' }
  const world = openWith(t, { cloudmap }, { Instances })
  await until('the first list', async () => (await world.client.members()).members.length > 0)
  const { cluster, log } = await world.start(0, { address: null })
  assert.deepEqual(
    cluster.peers.map(({ address }) => address),
    addresses,
  )
  assert.deepEqual(
    log.lines.filter(({ level }) => level === 'warn'),
    [],
  )
})

it('services that are listed and join under a name of their own see only the registration of the other', async (t) => {
  const hosts = ['10.0.0.2', '10.0.0.3']
  const http = { url: 'http://api.test', host: '{ip}', port: 3000 }
  const world = openWith(
    t,
    { http },
    hosts.map((ip) => ({ ip })),
  )
  const services = []
  for (const host of hosts) services.push(await world.start(3000, { name: 'shop', address: { host, port: 3000 } }))
  await world.clock.advance(60_000)
  const names = services.map(({ cluster }) => cluster.peers.map(({ name }) => name))
  assert.deepEqual(names, [['shop@10.0.0.3'], ['shop@10.0.0.2']])
  assert.equal((await world.client.health()).status, 'connected')
})
