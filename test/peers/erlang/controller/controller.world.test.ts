import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { after, before, suite, test } from 'node:test'
import { type Controller, type ControlledMesh, COOKIE, openControlledMesh, seen } from './controller-mesh.ts'
import type { Peer } from '../erlang.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'

// One mesh lives through all tests of a suite, in their order.
suite('A controller', { skip: missingPrograms('erl', 'epmd'), timeout: 300_000 }, () => {
  let mesh: ControlledMesh
  let controller: Controller
  let nodes: Peer[]

  before(async () => {
    mesh = await openControlledMesh({ otp: defaultRelease })
    nodes = await Promise.all([2, 3, 4, 5, 6].map((last) => mesh.start(`n${last}@127.0.0.${last}`)))
  })
  after(() => mesh.end())

  const listed = (...peers: readonly Peer[]) => mesh.list(peers.map(({ node }) => node))
  const without = (peer: Peer) => nodes.filter((other) => other !== peer)

  test('connects five nodes that run alone, and no connection is made twice', async () => {
    controller = await mesh.control()
    await listed(...nodes)
    await mesh.untilFullMesh(nodes)
    assert.deepEqual(await seen(nodes), Array(5).fill('{4,0,0}'))
    await controller.emits('nodeup', 5)
    assert.deepEqual(controller.events('dial_failed'), [])
  })

  test('removes a node that left the list, and lets it in again when it is listed', async () => {
    const [first = assert.fail()] = nodes
    const others = without(first)
    await listed(...others)
    await mesh.untilFullMesh(others)
    await mesh.untilFullMesh([first])
    assert.deepEqual(await seen(others), Array(4).fill('{0,1,0}'))
    await listed(...nodes)
    await mesh.untilFullMesh(nodes)
    assert.deepEqual(await seen(others), Array(4).fill('{1,0,0}'))
  })

  test('keeps out one of two nodes that cannot connect to each other, names both, and the others do not notice it', async () => {
    const [, , third = assert.fail()] = nodes
    const last = await mesh.start('n8@127.0.0.8')
    await last.evaluate(`erlang:set_cookie('${third.node}', 'another')`)
    await third.evaluate(`erlang:set_cookie('${last.node}', 'other')`)
    await seen(nodes)
    await listed(...nodes, last)
    const error = await controller.emits('dial_failed', ({ code }) => code === 'pair_apart')
    assert.match(error.msg ?? '', new RegExp(`${last.node} and ${third.node} cannot connect .* different cookies`))
    await mesh.untilFullMesh(nodes)
    assert.deepEqual(await seen(nodes), Array(5).fill('{0,0,0}'))
    await last.evaluate(`erlang:set_cookie('${third.node}', '${COOKIE}')`)
    await third.evaluate(`erlang:set_cookie('${last.node}', '${COOKIE}')`)
    nodes = [...nodes, last]
    await mesh.untilFullMesh(nodes)
  })

  test('lets a node in while a member hangs, and that member too when it resumes', async () => {
    const [hanging = assert.fail()] = nodes
    await hanging.freeze()
    const added = await mesh.start('n9@127.0.0.9')
    await listed(...nodes, added)
    const others = [...without(hanging), added]
    const isIn = async (peer: Peer) => {
      const links = await peer.evaluate('nodes()')
      return others.every(({ node }) => node === peer.node || links.includes(node))
    }
    await until('the others to be connected', async () => (await Promise.all(others.map(isIn))).every(Boolean))
    hanging.signal('SIGCONT')
    nodes = [...nodes, added]
    await mesh.untilFullMesh(nodes)
  })

  test('fails over when it is killed, and when it hangs', async () => {
    await seen(nodes)
    const second = await mesh.control({ name: 'second@127.0.0.1' })
    await second.emits('nodeup', nodes.length)
    await controller.end('SIGKILL')
    const [first = assert.fail()] = nodes
    await first.kill()
    nodes = [...without(first), await mesh.start(first.node)]
    await mesh.untilFullMesh(nodes)
    assert.deepEqual((await seen(nodes)).slice(0, -1), Array(nodes.length - 1).fill('{1,1,0}'))
    const third = await mesh.control({ name: 'third@127.0.0.1' })
    await third.emits('nodeup', nodes.length)
    second.signal('SIGSTOP')
    const added = await mesh.start('n10@127.0.0.10')
    nodes = [...nodes, added]
    await listed(...nodes)
    await mesh.untilFullMesh(nodes)
    second.signal('SIGCONT')
    await second.end()
    await third.end()
    await mesh.untilFullMesh(nodes)
    assert.deepEqual((await seen(nodes)).slice(0, -1), Array(nodes.length - 1).fill('{1,0,0}'))
  })
})

test('a controller that starts while a member hangs watches that member once it resumes', {
  skip: missingPrograms('erl', 'epmd'),
  timeout: 300_000,
}, async (t) => {
  const mesh = await openControlledMesh({ otp: defaultRelease })
  t.after(() => mesh.end())
  const [running, hanging] = await Promise.all([2, 3].map((last) => mesh.start(`n${last}@127.0.0.${last}`)))
  await running.evaluate(`net_kernel:connect_node('${hanging.node}')`)
  const port = Number(await hanging.evaluate('element(2, erl_epmd:port_please("n3", {127,0,0,1}))'))
  // To the controller, the node hangs for the first connection and has resumed by the next.
  let connections = 0
  const proxy = createServer((socket) => {
    if (connections++ === 0) socket.on('error', () => socket.destroy()).resume()
    else pipeline(socket, connect(port, '127.0.0.3'), socket, () => socket.destroy())
  }).listen(0, '127.0.0.3')
  t.after(() => proxy.close())
  await once(proxy, 'listening')
  await mesh.list([running.node, { node: hanging.node, address: { host: '127.0.0.3', port: proxy.address().port } }])
  await mesh.control()
  const isWatched = async () => (await hanging.evaluate('is_pid(whereis(rollcall_controller))')) === 'true'
  await until('the watcher', isWatched)
})

suite('A rolling deploy under two controllers', { skip: missingPrograms('erl', 'epmd'), timeout: 300_000 }, () => {
  let mesh: ControlledMesh
  before(async () => {
    mesh = await openControlledMesh({ otp: defaultRelease })
  })
  after(() => mesh.end())

  itInFullRun('of four nodes connects each pair once, and loses no message', async () => {
    const old = await Promise.all([2, 3, 4, 5].map((last) => mesh.start(`n${last}@127.0.0.${last}`)))
    const nodes = [...old]
    const list = () => mesh.list(nodes.map(({ node }) => node))
    await list()
    // Both start at once, and share the nodes.
    await Promise.all(['one', 'two'].map((name) => mesh.control({ name: `${name}@127.0.0.1` })))
    await mesh.untilFullMesh(nodes)
    const ends: string[] = []
    for (const [index, leaving] of old.entries()) {
      nodes.push(await mesh.start(`n${index + 12}@127.0.0.${index + 12}`))
      await list()
      await mesh.untilFullMesh(nodes)
      ends.push(...(await seen([leaving])))
      nodes.shift()
      await leaving.kill()
      await list()
      await mesh.untilFullMesh(nodes)
    }
    assert.deepEqual(ends, ['{4,0,0}', '{5,1,0}', '{6,2,0}', '{7,3,0}'])
    assert.deepEqual(await seen(nodes), ['{7,4,0}', '{6,3,0}', '{5,2,0}', '{4,1,0}'])
  })
})
