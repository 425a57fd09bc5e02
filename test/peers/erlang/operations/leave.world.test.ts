import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { until } from '../../../support/until.ts'
import { listing, sidecarOf, skip, startNodes } from './cluster.ts'

const OVERLAY = fileURLToPath(new URL('overlay.erl', import.meta.url))
const PEERS = ['x@127.0.0.1', 'y@127.0.0.1']

/** Starts a node whose sidecar has connected it to two peers in the overlay. */
async function startOverlay(t, disconnect: string) {
  const { mesh, nodes } = await startNodes(t, 1)
  const [node] = nodes
  await node.evaluate(`{ok, _, Code} = compile:file("${OVERLAY}", [binary]), code:load_binary(overlay, "", Code)`)
  const functions = { connect: ['overlay', 'connect'], disconnect: ['overlay', disconnect], list: ['overlay', 'list'] }
  const sidecar = await mesh.control({ ...sidecarOf(node, functions), ...listing(PEERS) })
  await sidecar.emits('nodeup', 2)
  return { sidecar, peerCount: () => node.evaluate('length(overlay:list())') }
}

for (const hasAgent of [true, false]) {
  const setup = hasAgent ? 'with a sidecar' : 'without an agent'

  test(`${setup}, leave calls a custom disconnect`, { skip }, async (t) => {
    const { sidecar, peerCount } = await startOverlay(t, 'disconnect')
    if (!hasAgent) await sidecar.end()
    const { code, stderr } = await sidecar.run('leave')
    assert.doesNotMatch(stderr, /Warning/)
    assert.deepEqual([code, await peerCount()], [0, '0'])
  })

  test(`${setup}, leave names the peers that are still connected, and exits with 0`, { skip }, async (t) => {
    const { sidecar, peerCount } = await startOverlay(t, hasAgent ? 'ignore' : 'undefined_function')
    if (!hasAgent) await sidecar.end()
    const { code, stderr } = await sidecar.run('leave')
    assert.match(stderr, /^Warning: n1@\S+ is still connected to x@.*y@/m)
    assert.deepEqual([code, await peerCount()], [0, '2'])
  })
}

test('leave succeeds for a node that has stopped, and its next start joins', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 2)
  await nodes[0].kill()
  const alone = await mesh.run(['leave'], sidecarOf(nodes[0]))
  const sidecar = await mesh.control(sidecarOf(nodes[0]))
  await until('the control socket', () => sidecar.events().some(({ msg }) => msg === 'control socket listening'))
  for (const { code, stderr } of [alone, await sidecar.run('leave')]) {
    assert.match(stderr, /n1@127.0.0.1 is not running/)
    assert.equal(code, 0)
  }
  await mesh.untilFullMesh([await mesh.start(names[0]), nodes[1]])
})
