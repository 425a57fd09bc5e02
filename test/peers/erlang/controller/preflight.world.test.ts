import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { after, before, suite, test, type TestContext } from 'node:test'
import { runPreflight, readHandshakeRules } from '../../../../agent/distributions/erlang/preflight.ts'
import { dial } from '../../../../beam/dial.ts'
import { announce, lookUpPort } from '../../../../beam/epmd/client.ts'
import { createNode } from '../../../../beam/node.ts'
import { basenameOf } from '../../../../core/model/node-name.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { freePort } from '../../../support/free-ports.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { type ControlledMesh, COOKIE, openControlledMesh, seen } from './controller-mesh.ts'

const HOST = '127.0.0.1'
const CONTROLLER = `rollcall@${HOST}`
const RECORD_HIDDEN = `
  Caller = self(),
  spawn(fun() ->
    ets:new(hidden, [named_table]), ok = net_kernel:monitor_nodes(true, [{node_type, hidden}]), Caller ! recording,
    (fun Loop() -> receive {_, Node, _} -> ets:insert(hidden, {Node}) end, Loop() end)()
  end),
  receive recording -> ok end`

for (const otp of joinReleases) {
  for (const carrier of ['TCP', 'TLS']) {
    suite(`The preflight over ${carrier}, on OTP ${otp}`, {
      skip: missingReleases([otp], 'epmd', 'openssl'),
      timeout: 300_000,
    }, () => {
      let directory: Awaited<ReturnType<typeof temporaryDirectory>>
      let secure: ReturnType<typeof makeCertificates> | undefined
      let mesh: ControlledMesh
      let prober: Peer

      const start = (name: string, flags = secure?.flags ?? []) => mesh.start(`${name}@${HOST}`, { otp, flags })
      const listed = (peers: readonly Peer[]) => mesh.list(peers.map(({ node }) => node))

      before(async () => {
        directory = await temporaryDirectory()
        secure = carrier === 'TLS' ? makeCertificates(directory.path) : undefined
        mesh = await openControlledMesh({ otp })
        prober = await start('prober')
        // No query leaves this machine.
        await prober.evaluate('inet_db:set_lookup([file])')
      })
      after(async () => {
        await mesh?.end()
        await directory?.remove()
      })

      /** The step that fails in a dial of a peer with the same cookie. */
      async function failedStep(node: string, from = prober) {
        const options = { self: createNode(`test@${HOST}`), cookie: COOKIE, epmd: { port: mesh.epmd.port } }
        const connection = await dial(from.node, { ...options, tls: secure?.tls })
        try {
          const rules = await readHandshakeRules(connection, node, {})
          return await runPreflight(connection, { node, rules }, {})
        } finally {
          connection.close()
        }
      }

      /** Registers a name in epmd for this port, and returns the node name. */
      async function register(t: TestContext, basename: string, port: number): Promise<string> {
        const socket = await announce({ basename, port, hidden: false }, { host: HOST, port: mesh.epmd.port })
        t.after(() => socket.destroy())
        return `${basename}@${HOST}`
      }

      /** A proxy that accepts every connection, and has no node behind it. */
      async function proxy(t: TestContext, name: string, serve: (socket: Socket) => void): Promise<string> {
        const server = createServer((socket) => serve(socket.on('error', () => undefined))).listen(0, HOST)
        t.after(() => void server.close())
        await once(server, 'listening')
        return await register(t, name, (server.address() as AddressInfo).port)
      }

      test('lets a node join without a hidden connection to a member, and no node logs anything', async (t) => {
        const peers = await Promise.all([start('a'), start('b'), start('newcomer')])
        for (const peer of peers) await peer.evaluate(RECORD_HIDDEN)
        const members = peers.slice(0, 2)
        await listed(members)
        const controller = await mesh.control({ name: CONTROLLER, beam: { tls: secure?.tls } })
        t.after(() => controller.end())
        await mesh.untilFullMesh(members)
        await listed(peers)
        await mesh.untilFullMesh(peers)
        for (const peer of peers) {
          assert.equal(await peer.evaluate('ets:tab2list(hidden)'), `[{'${CONTROLLER}'}]`)
          await peer.evaluate('logger_std_h:filesync(default)')
          assert.doesNotMatch(peer.output(), /REPORT/)
        }
      })

      test('names name resolution, epmd or the port as the step that fails', async (t) => {
        assert.equal(await failedStep('app@unknown.invalid'), 'resolution')
        assert.equal(await failedStep(`unregistered@${HOST}`), 'epmd')
        assert.equal(await failedStep(await register(t, 'closed', await freePort())), 'port')
      })

      test('does not take the open port of a proxy for the peer', async (t) => {
        const step = carrier === 'TLS' ? 'tls' : 'handshake'
        assert.equal(await failedStep(await proxy(t, 'closing', (socket) => socket.destroy())), step)
        assert.equal(await failedStep(await proxy(t, 'silent', (socket) => socket.resume())), step)
      })

      test("does not take another node at the peer's port for the peer", async (t) => {
        const other = await start('other')
        const port = await lookUpPort(basenameOf(other.node), { host: HOST, port: mesh.epmd.port })
        assert.equal(await failedStep(other.node), undefined)
        assert.equal(await failedStep(await register(t, 'moved', port)), 'handshake')
      })

      // Over TLS, OTP allows every node on the host of an allowed one.
      if (carrier === 'TCP') {
        test('falls back to a hidden connection for nodes with an allow list, and keeps out one that is not on it', async (t) => {
          const [member, strict, newcomer] = await Promise.all([start('member'), start('strict'), start('late')])
          await strict.evaluate(`net_kernel:allow(['${CONTROLLER}', '${member.node}'])`)
          await listed([member, strict])
          const controller = await mesh.control({ name: CONTROLLER })
          t.after(() => controller.end())
          await mesh.untilFullMesh([member, strict])
          await seen([member, strict])
          await listed([member, strict, newcomer])
          await controller.emits('dial_failed', ({ node, code }) => node === newcomer.node && code === 'pair_apart')
          assert.deepEqual(await seen([member, strict]), ['{0,0,0}', '{0,0,0}'])
          await strict.evaluate(`net_kernel:allow(['${newcomer.node}'])`)
          await mesh.untilFullMesh([member, strict, newcomer])
          assert.doesNotMatch(strict.output(), /rollcall-probe/)
        })
      }

      if (carrier === 'TLS') {
        test('falls back to a hidden connection for a node with TLS options on its command line', async () => {
          const flags = [...(secure?.flags ?? []), '-ssl_dist_opt', 'client_depth', '2']
          const [from, to] = await Promise.all([start('from', flags), start('to')])
          await to.evaluate(RECORD_HIDDEN)
          assert.equal(await failedStep(to.node, from), undefined)
          await until(
            'a hidden connection',
            async () => (await to.evaluate(`ets:member(hidden, '${from.node}')`)) === 'true',
          )
          await until('its end', async () => (await to.evaluate('nodes(connected)')) === '[]')
        })

        test('names TLS if the certificate of the peer has another CA', async (t) => {
          const foreign = await temporaryDirectory()
          t.after(() => foreign.remove())
          const stranger = await start('stranger', makeCertificates(foreign.path).flags)
          assert.equal(await failedStep(stranger.node), 'tls')
        })
      }
    })
  }
}
