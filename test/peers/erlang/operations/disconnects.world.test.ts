import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { HOLD_LOCK, introduce, POLLERS, reconnectDuringSync, SYNCERS } from '../hanging-sync.ts'
import { findings, sidecarOf, skip, startNodes, untilFinding, urlOf } from './cluster.ts'

const agent = { listen: '127.0.0.1:0' }
const IS_JOINED = 'persistent_term:get(rollcall_joined, false)'

for (const setup of ['controller', 'sidecar']) {
  test(`${setup}: each disconnect has its reason, and doctor names a node that keeps dropping`, { skip }, async (t) => {
    const { mesh, nodes, names } = await startNodes(t, 3)
    const topology = { policy: { maxWait: '1s' } }
    const running = await mesh.control({ ...(setup === 'sidecar' && sidecarOf(nodes[0])), agent, topology })
    const about = (type: string) => running.events(type).filter(({ node }) => node === names[2])
    for (let drops = 1; drops <= 3; drops++) {
      await mesh.untilFullMesh(nodes)
      await until('the agent to see the node', () => about('nodeup').length >= drops)
      await nodes[2].evaluate('global:disconnect()')
      await until('the agent to see the loss', () => about('nodedown').length >= drops)
    }
    // Only the end that closes a connection knows more than that it was closed.
    const reasons = about('nodedown').map(({ reason }) => reason)
    assert.ok(
      reasons.every((reason) => reason === 'disconnect' || reason === 'connection_closed'),
      reasons.join(),
    )
    await mesh.untilFullMesh(nodes)
    assert.match((await findings(running, 'node_flapping')).join(), /^n3@\S+ keeps disconnecting.* times in 10 min/)

    // With a third node, `global` could close the connection before the peer's end of it arrives.
    const dropCount = about('nodedown').length
    await nodes[2].kill()
    await until('the loss of the third node', () => about('nodedown').length > dropCount)
    await nodes[1].kill()
    const { reason } = await running.emits('nodedown', ({ node }) => node === names[1])
    assert.equal(reason, 'connection_closed')
    assert.match((await running.run('status')).stdout, /^ +n2@\S+ +.* ago \(connection_closed/m)
    const metrics = await (await fetch(`${await urlOf(running)}/metrics`)).text()
    const closed = running.events('nodedown').filter((event) => event.reason === reason).length
    assert.ok(metrics.includes(`rollcall_disconnects_total{reason="connection_closed"} ${closed}\n`), metrics)
  })

  itInFullRunOr(setup === 'controller')(
    `${setup}: doctor names tick times that differ, and a frozen node times out`,
    { skip },
    async (t) => {
      const { mesh, nodes, names } = await startNodes(t, 1)
      const short = await mesh.start('short@127.0.0.1', { flags: ['-kernel', 'net_ticktime', '8'] })
      await mesh.list([...names, short.node])
      const running = await mesh.control(setup === 'sidecar' ? sidecarOf(short) : {})
      await mesh.untilFullMesh([...nodes, short])
      assert.match(
        (await findings(running, 'ticktime_differs')).join(),
        /net_ticktime differs: 8 s on short@.* 60 s on n1@/,
      )
      await running.emits('nodeup', setup === 'sidecar' ? 1 : 2)
      await nodes[0].freeze()
      assert.equal((await running.emits('nodedown')).reason, 'net_tick_timeout')
    },
  )
}

test('a JavaScript node reports the reason in the words of OTP', { skip }, async (t) => {
  const { mesh, nodes } = await startNodes(t, 1)
  const member = await mesh.control({ name: 'js@127.0.0.1', beam: { mode: 'member' } })
  await member.emits('nodeup')
  await nodes[0].kill()
  assert.equal((await member.emits('nodedown')).reason, 'connection_closed')
})

/** Lists a new node while a member blocks every sync. */
async function startBlockedJoin(t: TestContext) {
  const { mesh, nodes, names } = await startNodes(t, 2)
  const [member, newcomer] = nodes
  await mesh.list([member.node])
  const controller = await mesh.control()
  await until('the first node to join', async () => (await member.evaluate(IS_JOINED)) === 'true')
  await member.evaluate(HOLD_LOCK)
  await mesh.list(names)
  return { controller, member, newcomer }
}

/** Asserts that the node does not join, but waits in one of these processes. */
async function assertWaitsIn(node: Peer, processes: string): Promise<void> {
  const isDecided = `${processes} =/= [] orelse ${IS_JOINED}`
  await until('the node to wait or join', async () => (await node.evaluate(isDecided)) === 'true')
  assert.equal(await node.evaluate(IS_JOINED), 'false')
}

test('a node is not joined while its global:sync hangs, and is once that ends', { skip }, async (t) => {
  const { controller, member, newcomer } = await startBlockedJoin(t)
  await controller.emits(undefined, ({ code, msg }) => code === 'not_joined' && msg.includes('global:sync'))
  assert.equal(await newcomer.evaluate(`{length(nodes()), ${IS_JOINED}}`), '{1,false}')
  assert.match(await untilFinding(controller, 'not_joined'), /global:sync has not ended: n1@/)

  await newcomer.evaluate(reconnectDuringSync(member.node))
  await assertWaitsIn(newcomer, POLLERS)

  await member.evaluate('exit(whereis(lock_holder), kill)')
  await until('the new node to join', async () => (await newcomer.evaluate(IS_JOINED)) === 'true')
  await until('the warning to end', async () => !(await controller.run('status')).stdout.includes('global:sync'))
})

test('a node syncs again with a peer that has reconnected, even if global knows it', { skip }, async (t) => {
  const { member, newcomer } = await startBlockedJoin(t)
  await assertWaitsIn(newcomer, SYNCERS)
  await newcomer.evaluate(reconnectDuringSync(member.node))
  await assertWaitsIn(newcomer, POLLERS)
  await introduce(newcomer, member)
  await assertWaitsIn(newcomer, SYNCERS)
})

itInFullRun('a sidecar warns while global:sync hangs, and its function names the node', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 2)
  const topologies = { web: { sources: [{ static: { nodes: names } }] } }
  const { url, close } = await serve({
    config: parseConfig({ auth: 'local', topologies, log: { level: 'silent' } }),
    port: 0,
  })
  t.after(close)
  const health = async () => await (await fetch(`${url}/v1/topologies/web/health`)).json()
  const statusOfNode = async () => (await health()).members[1].status
  await nodes[0].evaluate(HOLD_LOCK)
  const sidecar = await mesh.control({ ...sidecarOf(nodes[1]), topology: { sources: [{ function: { url } }] } })

  await sidecar.emits(undefined, ({ code }) => code === 'not_joined')
  assert.equal(await nodes[1].evaluate(`{length(nodes()), length(${SYNCERS})}`), '{1,1}')
  await until('the health to name the node', async () => (await statusOfNode()) === 'degraded')
  assert.match((await sidecar.run('status')).stdout, /global:sync has not ended: n1@/)
  assert.match((await health()).message, /^Restart n2@/)

  await nodes[0].evaluate('exit(whereis(lock_holder), kill)')
  await until('the health to recover', async () => (await statusOfNode()) === 'connected')
})

test("a sidecar's reasons reach its discovery function, also after a reload", { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 2)
  const topologies = { web: { interval: '500ms', sources: [{ registry: { store: 'memory' } }] } }
  const { url, close } = await serve({
    config: parseConfig({ auth: 'local', topologies, log: { level: 'silent' } }),
    port: 0,
  })
  t.after(close)
  const topology = { sources: [{ function: { url, register: true } }] }
  const [sidecar] = await Promise.all(nodes.map((node) => mesh.control({ ...sidecarOf(node), topology })))
  await sidecar.emits('nodeup')
  assert.equal((await sidecar.run('reload')).code, 0)
  await nodes[1].kill()
  const line = `${names[0]}  1 connection_closed, last from ${names[1]}`
  await until(line, async () => (await sidecar.run('status', '--url', url)).stdout.includes(line))
  assert.deepEqual(sidecar.events('registration_failed'), [])
})
