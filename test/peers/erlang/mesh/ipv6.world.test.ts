import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { CLI, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { startNamed } from '../../dns/named.ts'
import { createNetwork, type Host, missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'six'
const LISTEN = 8_788

/** Takes the IPv4 address of a host, and gives it an IPv6 address instead. */
function giveIpv6({ enter }: Host, address: string): void {
  const [program, ...args] = [...enter, 'ip', 'addr']
  execFileSync(program, [...args, 'flush', 'dev', 'eth0'])
  execFileSync(program, [...args, 'add', `${address}/64`, 'dev', 'eth0', 'nodad'])
}

test('pods that have only IPv6 find each other in DNS, form their mesh, and are ready for a probe from outside', {
  skip: missingNamespaces() || missingPrograms('erl', 'epmd', 'named'),
  timeout: 600_000,
}, async (t) => {
  const directory = await temporaryDirectory()
  const network = createNetwork(3)
  t.after(async () => {
    network.remove()
    await directory.remove()
  })
  const [outside = assert.fail(), ...pods] = network.hosts
  const places = pods.map(({ enter }, index) => ({ enter, address: `fd00:77::${index + 1}` }))
  giveIpv6(outside, 'fd00:77::53')
  for (const [index, pod] of pods.entries()) giveIpv6(pod, places[index]?.address ?? '')
  const records = places.map(({ address }) => `web AAAA ${address}`)
  const host = { address: 'fd00:77::53', enter: outside.enter }
  const named = await startNamed({ zones: { 'example.test': records }, host })
  t.after(() => named.stop())

  const epmdPort = await freePort()
  const nodes = []
  for (const { address, enter } of places) {
    const epmd = await startEpmd({ port: epmdPort, enter })
    t.after(() => epmd.stop())
    const flags = ['-proto_dist', 'inet6_tcp']
    const node = await startErl({ name: `app@${address}`, cookie: COOKIE, epmdPort, flags, enter })
    t.after(() => node.kill())
    nodes.push(node)
    const config = {
      node: node.node,
      distribution: { beam: { cookie: COOKIE, epmd: { port: epmdPort } } },
      topologies: {
        web: { interval: '500ms', sources: [{ dns: { query: 'web.example.test', server: named.server } }] },
      },
      agent: { listen: `[::]:${LISTEN}` },
    }
    const file = join(directory.path, `${address}.json`)
    await writeFile(file, JSON.stringify(config))
    const program = [...enter, process.execPath, CLI] as unknown as readonly [string]
    const agent = startCli(['agent', '--config', file], { cwd: directory.path, program })
    t.after(() => agent.child.kill())
  }

  const [one = assert.fail(), two = assert.fail()] = nodes
  await until('the two nodes to be connected', async () => (await one.evaluate('nodes()')) === `['${two.node}']`)
  // As a kubelet does it, from the address of its machine.
  const probe = `fetch(process.argv[1]).then(({ status }) => console.log(status))`
  for (const { address } of places) {
    const [program, ...args] = [...outside.enter, process.execPath, '-e', probe, `http://[${address}]:${LISTEN}/readyz`]
    await until(`${address} to be ready`, async () => (await promisify(execFile)(program, args)).stdout === '200\n')
  }
})
