import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { CLI, startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { startEpmd, startErl } from '../erlang/erlang.ts'
import { startNamed } from '../dns/named.ts'
import { createNetwork, missingNamespaces, withResolvConf } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const COOKIE = 'pods'
const EPMD_PORT = 4369

/** Two pods and the DNS server of their cluster. The first nameserver in their resolv.conf does not exist. */
async function startPods(t: TestContext, family: 4 | 6) {
  const network = createNetwork(3, family)
  t.after(() => network.remove())
  const [dns, ...pods] = network.hosts
  assert.ok(dns)
  const records = pods.map(({ address }) => `app-headless.default.svc ${family === 4 ? 'A' : 'AAAA'} ${address}`)
  // It refuses all names outside the cluster, as if nobody served them.
  const named = await startNamed({ zones: { 'cluster.local': records }, host: dns, port: 53 })
  t.after(() => named.stop())

  const directory = await temporaryDirectory({
    'resolv.conf': [
      'search default.svc.cluster.local svc.cluster.local cluster.local corp.example',
      `nameserver ${family === 4 ? '10.77.0.99' : 'fd00:77::99'}`,
      `nameserver ${dns.address}`,
      'options ndots:5',
      '',
    ].join('\n'),
  })
  t.after(() => directory.remove())
  return await Promise.all(
    pods.map(async ({ address, enter }) => {
      const epmd = await startEpmd({ port: EPMD_PORT, enter })
      t.after(() => epmd.stop())
      const flags = family === 4 ? [] : ['-proto_dist', 'inet6_tcp']
      const node = await startErl({ name: `app@${address}`, cookie: COOKIE, epmdPort: EPMD_PORT, flags, enter })
      t.after(() => node.kill())
      const config = {
        node: node.node,
        distribution: { beam: { mode: 'sidecar', cookie: COOKIE } },
        topologies: { web: { sources: [{ dns: { query: 'app-headless.default.svc.cluster.local' } }] } },
      }
      const file = join(directory.path, `${address}.json`)
      await writeFile(file, JSON.stringify(config))
      const [program, ...args] = [...withResolvConf(enter, join(directory.path, 'resolv.conf')), process.execPath, CLI]
      const agent = startCli(['agent', '--config', file], { cwd: directory.path, program: [program, ...args] })
      t.after(async () => {
        agent.child.kill('SIGTERM')
        await agent.ended
      })
      return node
    }),
  )
}

for (const family of [4, 6] as const) {
  test(`two nodes in pods with only IPv${family} find each other although the first nameserver is dead`, {
    skip: missingPrograms('erl', 'epmd', 'named') || missingNamespaces(),
  }, async (t) => {
    const [one, two] = await startPods(t, family)
    assert.ok(one && two)
    await until('one node to list the other', async () => (await one.evaluate('nodes()')) === `['${two.node}']`)
    await until('the other node to list it too', async () => (await two.evaluate('nodes()')) === `['${one.node}']`)
  })
}
