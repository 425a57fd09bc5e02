import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { startMember } from '../../../../beam/member.ts'
import { startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { type ControlledMesh, COOKIE, openControlledMesh, seen } from './controller-mesh.ts'
import { type Epmd, type Peer, startEpmd } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { compileClient, startClient } from '../client/erlang-client.ts'
import { createNetwork, missingNamespaces } from '../../../support/namespaces.ts'
import { defaultRelease, missingReleases, joinReleases, releases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'

suite('A controller connects', { skip: missingPrograms('erl', 'epmd'), timeout: 400_000 }, () => {
  let epmd: Epmd
  let names = 0
  before(async () => {
    epmd = await startEpmd()
  })
  after(() => epmd.stop())

  /** Starts a node for each entry: with these flags, and on this release. */
  async function startAll(mesh: ControlledMesh, nodes: readonly { flags?: string[]; otp?: string }[]): Promise<Peer[]> {
    const peers = await Promise.all(
      nodes.map((options, index) => mesh.start(`n${++names}@127.0.0.${index + 2}`, options)),
    )
    await mesh.list(peers.map(({ node }) => node))
    return peers
  }

  const linksOf = async ({ evaluate }: Peer, kind = 'connected') =>
    [...(await evaluate(`lists:sort(nodes(${kind}))`)).matchAll(/n\d+@[\d.]+/g)].map(([name]) => name)

  /** Waits until each node is connected to all others in some way. */
  function linked(peers: readonly Peer[]): Promise<void> {
    return until('all pairs to be connected', async () => {
      const links = await Promise.all(peers.map((peer) => linksOf(peer)))
      return links.every((own, index) => peers.every(({ node }, at) => at === index || own.includes(node)))
    })
  }

  test('the Erlang nodes of a list that also has other names, and none of these becomes an atom', async (t) => {
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd })
    t.after(() => mesh.end())
    const peers = await startAll(mesh, [{}, {}])
    await mesh.list([...peers.map(({ node }) => node), 'odd#{1}@127.0.0.2', 'odd@127.0.0.2:4000'])
    const { stdout } = await mesh.run(['plan', '--connected', ''])
    assert.match(stdout, /skipped 2 .*not an Erlang node name/)
    assert.doesNotMatch(stdout, /^connect +odd/m)
    const controller = await mesh.control()
    await mesh.untilFullMesh(peers)
    await controller.emits('formed')
    assert.match((await controller.emits('members_skipped')).msg ?? '', /skipped 2 .*not an Erlang node name/)
    assert.deepEqual(controller.events('dial_failed'), [])
    for (const { evaluate } of peers)
      assert.equal(await evaluate('try list_to_existing_atom("odd@127.0.0.2:4000") catch _:_ -> none end'), 'none')
  })

  test('nodes of all releases of OTP in one mesh', { skip: missingReleases(releases) }, async (t) => {
    const mesh = await openControlledMesh({ otp: releases[0] ?? defaultRelease, epmd })
    t.after(() => mesh.end())
    const peers = await startAll(
      mesh,
      releases.map((otp) => ({ otp })),
    )
    await mesh.control()
    await linked(peers)
  })

  test('a hidden node, nodes that connect to nobody by themselves, and nodes that keep overlapping partitions', async (t) => {
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd })
    t.after(() => mesh.end())
    const peers = await startAll(mesh, [
      { flags: ['-hidden'] },
      { flags: ['-connect_all', 'false'] },
      { flags: ['-connect_all', 'false'] },
      { flags: ['-kernel', 'prevent_overlapping_partitions', 'false'] },
      { flags: ['-kernel', 'prevent_overlapping_partitions', 'false'] },
    ])
    const controller = await mesh.control()
    await linked(peers)
    await controller.emits('nodeup', 5)
    const [hidden = assert.fail(), ...others] = peers
    assert.deepEqual(await linksOf(hidden, 'visible'), [])
    for (const peer of others) assert.deepEqual(await linksOf(peer, 'hidden'), [hidden.node])
  })

  for (const otp of joinReleases) {
    test(`visible nodes that have a hidden connection to each other, on OTP ${otp}`, {
      skip: missingReleases([otp]),
    }, async (t) => {
      const mesh = await openControlledMesh({ otp, epmd })
      t.after(() => mesh.end())
      const peers = await startAll(mesh, [{ otp }, { otp }, { otp }])
      const [a, b] = peers as [Peer, Peer, Peer]
      assert.equal(await a.evaluate(`net_kernel:hidden_connect_node('${b.node}')`), 'true')
      await mesh.control()
      await mesh.untilFullMesh(peers)
      assert.deepEqual(await linksOf(a, 'hidden'), [])
    })
  }

  test('nodes over TLS', { skip: missingPrograms('openssl') }, async (t) => {
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd })
    const directory = await temporaryDirectory()
    t.after(() => Promise.all([mesh.end(), directory.remove()]))
    const { tls, flags } = makeCertificates(
      directory.path,
      [2, 3, 4].flatMap((last) => [`DNS:127.0.0.${last}`, `IP:127.0.0.${last}`]).join(),
    )
    const peers = await startAll(mesh, [{ flags }, { flags }, { flags }])
    const controller = await mesh.control({ beam: { tls } })
    await mesh.untilFullMesh(peers)
    // A node loads its TLS code at the first handshake. On a busy machine the dial can time out meanwhile.
    const refusals = controller.events('dial_failed').filter(({ msg = '' }) => !/\b\d+ ms\b/.test(msg))
    assert.deepEqual(refusals, [])
  })

  test('nodes that have only IPv6', { skip: missingNamespaces() }, async (t) => {
    const network = createNetwork(1, 6)
    const [{ address, enter } = assert.fail()] = network.hosts
    const own = await startEpmd({ enter })
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd: own })
    t.after(async () => {
      await mesh.end()
      await own.stop()
      network.remove()
    })
    const flags = ['-proto_dist', 'inet6_tcp']
    const peers = await Promise.all(['a', 'b', 'c'].map((name) => mesh.start(`${name}@${address}`, { enter, flags })))
    await mesh.list(peers.map(({ node }) => node))
    await mesh.control({ enter })
    await mesh.untilFullMesh(peers)
    // Only a node that joins later has a preflight.
    const all = [...peers, await mesh.start(`d@${address}`, { enter, flags })]
    await mesh.list(all.map(({ node }) => node))
    await mesh.untilFullMesh(all)
  })

  test('nodes to those that connect by themselves, and counts these too', async (t) => {
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd })
    t.after(() => mesh.end())
    const peers = await startAll(mesh, [{}, {}, {}])
    const [first = assert.fail()] = peers
    const member = await startMember({ name: 'js@127.0.0.1', cookie: COOKIE, epmd: { port: epmd.port } })
    t.after(() => member.stop())
    const all = [...peers.map(({ node }) => node), member.name]
    await mesh.list(all)
    const sidecar = await mesh.control({ name: first.node, beam: { mode: 'sidecar' } })
    await mesh.untilFullMesh(peers)
    await seen(peers)
    const controller = await mesh.control()
    const { msg = '' } = await controller.emits('dial_failed', ({ node }) => node === member.name)
    assert.match(msg, /connects to the others by itself, and this one has not yet/)
    for (const { node } of peers) await member.connect(node)
    await controller.emits('nodeup', 4)
    // The controller has no connection to the JavaScript node, and asks it through an Erlang node.
    const survey = await controller.run('status', '--mesh')
    assert.equal(survey.code, 0, survey.stdout)
    await sidecar.end()
    const added = await mesh.start('late@127.0.0.9')
    await mesh.list([...all, added.node])
    await mesh.untilFullMesh([...peers, added])
    assert.deepEqual(await seen(peers), Array(3).fill('{1,0,0}'))
  })

  itInFullRun('a node whose client for Erlang starts later, and both leave the connections as they are', async (t) => {
    const mesh = await openControlledMesh({ otp: defaultRelease, epmd })
    const client = await compileClient(defaultRelease)
    const port = await freePort()
    const config = {
      auth: 'local',
      topologies: { web: { interval: '500ms', sources: [{ registry: { store: 'memory' } }] } },
    }
    const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
    const serving = startCli(['serve', '--port', String(port)], { cwd: directory.path })
    t.after(async () => {
      await mesh.end()
      serving.child.kill()
      await serving.ended
      await client.remove()
      await directory.remove()
    })
    await serving.says(/serving/)
    const peers = await startAll(mesh, [{ flags: [...client.flags] }, {}, {}])
    const [first = assert.fail()] = peers
    await mesh.control()
    await mesh.untilFullMesh(peers)
    await seen(peers)
    await startClient(first, `url => "http://127.0.0.1:${port}", topology => web, register => true`)
    await until('the client to have a plan', async () =>
      (await first.evaluate('rollcall:status()')).includes('formed => true'),
    )
    const added = await mesh.start('later@127.0.0.9')
    await mesh.list([...peers, added].map(({ node }) => node))
    await mesh.untilFullMesh([...peers, added])
    assert.deepEqual(await seen(peers), Array(3).fill('{1,0,0}'))
  })
})
