import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, before, suite, test } from 'node:test'
import { type Controller, type ControlledMesh, openControlledMesh, seen } from './controller-mesh.ts'
import type { Peer } from '../erlang.ts'
import { createNetwork, type Host, missingNamespaces, type Network } from '../../../support/namespaces.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'

// The nodes run without epmd, each on a host of its own. A lost connection ends after 4 to 5 s.
const PORT = 9_100
const FLAGS = ['-erl_epmd_port', String(PORT), '-kernel', 'net_ticktime', '4']

suite('A controller in a network that breaks', {
  skip: missingNamespaces() || missingPrograms('erl', 'nft'),
  timeout: 400_000,
}, () => {
  let network: Network
  let mesh: ControlledMesh
  let controller: Controller
  let nodes: Peer[]

  const hostAt = (index: number): Host => network.hosts[index] ?? assert.fail()
  const listed = (peers: readonly Peer[]) => mesh.list(peers.map(({ node }) => node))
  const startAt = (index: number) => {
    const { address, enter } = hostAt(index)
    return mesh.start(`app@${address}`, { enter, flags: FLAGS })
  }
  const controlAt = (index: number) => {
    const { address, enter } = hostAt(index)
    return mesh.control({ name: `rollcall@${address}`, enter, beam: { epmd: undefined, port: PORT } })
  }

  before(async () => {
    network = createNetwork(7)
    mesh = await openControlledMesh({ otp: defaultRelease })
    nodes = await Promise.all([0, 1, 2, 3, 4].map(startAt))
    await listed(nodes)
    controller = await controlAt(5)
    await mesh.untilFullMesh(nodes)
    await controller.emits('nodeup', nodes.length)
    await seen(nodes)
  })
  after(async () => {
    await mesh?.end()
    network?.remove()
  })

  test('says that it has lost its own network, and reports no node as down', async () => {
    const before = controller.events('nodedown').length
    hostAt(5).plug(false)
    assert.equal((await controller.emits('distribution_unreachable')).code, 'no_node_answers')
    hostAt(5).plug(true)
    await controller.emits('distribution_recovered')
    assert.equal(controller.events('nodedown').length, before)
    await mesh.untilFullMesh(nodes)
    assert.deepEqual(await seen(nodes), Array(5).fill('{0,0,0}'))
  })

  test('lets in a node that nobody can dial, because it can dial the others', async () => {
    const { enter } = hostAt(4)
    const nft = (...args: string[]) => execFileSync(enter[0] ?? '', [...enter.slice(1), 'nft', ...args])
    nft('add table ip one; add chain ip one in { type filter hook input priority 0; }')
    nft(`add rule ip one in ip saddr 10.77.0.1-10.77.0.4 tcp flags & (syn | ack) == syn counter drop`)
    const outboundOnly = nodes.pop() ?? assert.fail()
    await outboundOnly.kill()
    nodes.push(await startAt(4))
    await mesh.untilFullMesh(nodes)
    const other = nodes.shift() ?? assert.fail()
    await other.kill()
    nodes.push(await startAt(0))
    await mesh.untilFullMesh(nodes)
    assert.match(String(nft('list table ip one')), /counter packets [1-9]/)
    nft('delete table ip one')
  })

  test('fails over when it loses its network, and only watches when it is back', async () => {
    const second = await controlAt(6)
    await second.emits('nodeup', nodes.length)
    await seen(nodes)
    hostAt(5).plug(false)
    const first = nodes.shift() ?? assert.fail()
    await first.kill()
    nodes.push(await startAt(1))
    await mesh.untilFullMesh(nodes)
    await controller.emits('distribution_unreachable', 2)
    hostAt(5).plug(true)
    await controller.emits('distribution_recovered', 2)
    await mesh.untilFullMesh(nodes)
    assert.deepEqual((await seen(nodes)).slice(0, -1), Array(4).fill('{1,1,0}'))
  })
})
