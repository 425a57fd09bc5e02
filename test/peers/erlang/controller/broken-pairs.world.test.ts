// Several newcomers at once, each of which cannot connect to one member for another reason. faults.world.test.ts has dropped packets.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFile, cp, readFile, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { makeCertificates } from '../../../support/certificates.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { compile } from '../client/erlang-client.ts'
import type { Peer } from '../erlang.ts'
import { openControlledMesh, seen } from './controller-mesh.ts'

const HOST = '127.0.0.1'
const CONTROLLER = `rollcall@${HOST}`
// An epmd module that gives the port of a proxy for some names.
const DETOUR = `
  -module(detour).
  -export([start_link/0, register_node/3, port_please/2, listen_port_please/2, names/1]).
  start_link() -> erl_epmd:start_link().
  register_node(Name, Port, Family) -> erl_epmd:register_node(Name, Port, Family).
  listen_port_please(Name, Host) -> erl_epmd:listen_port_please(Name, Host).
  names(Host) -> erl_epmd:names(Host).
  port_please(Name, Ip) ->
    case persistent_term:get({detour, Name}, none) of none -> erl_epmd:port_please(Name, Ip); Port -> {port, Port, 6} end.`
const PROXIES: Record<string, (socket: Socket) => unknown> = {
  closing: (socket) => socket.setTimeout(20, () => socket.destroy()),
  late: (socket) => socket.setTimeout(1_000, () => socket.destroy()),
  silent: () => undefined,
}

/** Sends the dials between two nodes, in both directions, to a proxy that has no node behind it. */
async function intercept(
  t: TestContext,
  [a, b]: readonly [Peer, Peer],
  serve: (socket: Socket) => unknown,
): Promise<void> {
  const server = createServer((socket) => serve(socket.on('error', () => undefined).resume())).listen(0, HOST)
  t.after(() => void server.close())
  await once(server, 'listening')
  const detour = ({ node }: Peer) =>
    `persistent_term:put({detour, "${node.split('@')[0]}"}, ${(server.address() as AddressInfo).port})`
  await Promise.all([a.evaluate(detour(b)), b.evaluate(detour(a))])
}

/** Flags for three kinds of nodes: `member` has a certificate of another CA, which `usual` nodes trust and `wary` ones do not. */
async function certificatesIn(t: TestContext) {
  const [usual, member, wary] = await Promise.all([temporaryDirectory(), temporaryDirectory(), temporaryDirectory()])
  t.after(() => Promise.all([usual, member, wary].map((directory) => directory.remove())))
  const [ofUsual, ofMember] = [makeCertificates(usual.path), makeCertificates(member.path)]
  await cp(usual.path, wary.path, { recursive: true })
  const ofWary = makeCertificates(wary.path)
  await appendFile(ofUsual.tls.ca, await readFile(ofMember.tls.ca))
  await writeFile(ofMember.tls.ca, await readFile(ofUsual.tls.ca))
  return { tls: ofUsual.tls, usual: ofUsual.flags, member: ofMember.flags, wary: ofWary.flags }
}

for (const otp of joinReleases) {
  for (const carrier of ['TCP', 'TLS']) {
    test(`no member loses a connection to a newcomer that cannot reach one of them, over ${carrier} on OTP ${otp}`, {
      skip: missingReleases([otp], 'epmd', 'openssl'),
      timeout: 300_000,
    }, async (t) => {
      const mesh = await openControlledMesh({ otp })
      t.after(() => mesh.end())
      const directory = await temporaryDirectory({ 'detour.erl': DETOUR })
      t.after(() => directory.remove())
      await compile(otp, directory.path, join(directory.path, 'detour.erl'))
      const secure = carrier === 'TLS' ? await certificatesIn(t) : undefined
      const start = (name: string, flags = secure?.usual ?? []) =>
        mesh.start(`${name}@${HOST}`, { otp, flags: [...flags, '-pa', directory.path, '-epmd_module', 'detour'] })
      const members = await Promise.all([start('a', secure?.member), start('b'), start('c'), start('d')])
      const [member, ...others] = members
      await mesh.list(members.map(({ node }) => node))
      const controller = await mesh.control({ name: CONTROLLER, beam: { tls: secure?.tls } })
      await mesh.untilFullMesh(members)
      await seen(members)

      const causes = new Map<Peer, RegExp>()
      for (const [name, serve] of Object.entries(PROXIES)) {
        const peer = await start(name)
        await intercept(t, [peer, member], serve)
        causes.set(peer, secure === undefined ? /does not respond to the handshake/ : /TLS from/)
      }
      const [stranger, picky] = await Promise.all([start('stranger'), start('picky', secure?.wary)])
      await stranger.evaluate(`erlang:set_cookie('${member.node}', another)`)
      // Over TLS, an allow list admits every node on the host of an allowed one.
      if (secure === undefined)
        await picky.evaluate(`net_kernel:allow(['${CONTROLLER}', ${others.map(({ node }) => `'${node}'`).join()}])`)
      causes.set(stranger, /different cookies/).set(picky, secure === undefined ? /net_kernel:allow/ : /TLS from/)

      await mesh.list([...members, ...causes.keys()].map(({ node }) => node))
      for (const [peer, cause] of causes) {
        const { msg = '' } = await controller.emits(
          'dial_failed',
          ({ node, code }) => node === peer.node && code === 'pair_apart',
        )
        assert.match(msg, cause)
        assert.equal(await peer.evaluate('nodes()'), '[]')
      }
      assert.deepEqual(await seen(members), Array(4).fill('{0,0,0}'))
    })
  }
}
