import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { suite, type TestContext, test } from 'node:test'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { CLI, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { type Peer, type PeerOptions, startEpmd, startErl } from '../erlang.ts'
import { createNetwork, type Host, missingNamespaces } from '../../../support/namespaces.ts'
import { environmentOf, missingReleases, joinReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const cookie = 'probe'
const log = { debug() {}, info() {}, warn() {}, error() {} }
// Each host has a network of its own, so no port is taken.
const PORT = 9100

/** A discovery module for which the name of a node has its port: p9101@host. */
const PORT_IN_NAME = `
-module(port_in_name).
-export([start_link/0, register_node/3, listen_port_please/2, port_please/2, address_please/3]).
start_link() -> ignore.
register_node(_Name, _Port, _Family) -> {ok, 1}.
listen_port_please(Name, _Host) -> {ok, port(Name)}.
port_please(Name, _Address) -> {port, port(Name), 6}.
address_please(_Name, Host, Family) -> inet:getaddr(Host, Family).
port(Name) when is_atom(Name) -> port(atom_to_list(Name));
port([$p | Digits]) -> list_to_integer(Digits).
`

/** Drops the packets to a host that match. Returns whether one was dropped. */
function firewall({ enter: [program = '', ...args] }: Host, match: string): () => boolean {
  const nft = (command: string) => String(execFileSync(program, [...args, 'nft', command]))
  nft('add table ip one; add chain ip one in { type filter hook input priority 0; }')
  nft(`add rule ip one in ${match} counter drop`)
  return () => /counter packets [1-9]/.test(nft('list table ip one'))
}

const isConnected = async (a: Peer, b: Peer) => (await a.evaluate(`lists:member('${b.node}', nodes())`)) === 'true'

for (const otp of joinReleases) {
  suite(`The agent opens the port of a peer before its node dials, on OTP ${otp}`, {
    skip: missingReleases([otp]) || missingNamespaces() || missingPrograms('nft', 'erlc', 'openssl'),
    timeout: 600_000,
  }, () => {
    async function prepare(t: TestContext, count: number) {
      const network = createNetwork(count)
      const directory = await temporaryDirectory({ 'port_in_name.erl': PORT_IN_NAME })
      const peers: Peer[] = []
      t.after(async () => {
        await directory.remove()
        await Promise.all(peers.map((peer) => peer.kill()))
        network.remove()
      })
      async function startNode({ address, enter }: Host, options: Partial<PeerOptions> = {}): Promise<Peer> {
        const flags = ['-erl_epmd_port', String(PORT)]
        const peer = await startErl({ name: `app@${address}`, cookie, epmdPort: 4369, otp, enter, flags, ...options })
        peers.push(peer)
        return peer
      }
      async function startAgent({ address, enter }: Host, { node }: Peer): Promise<void> {
        const config = {
          node,
          distribution: { beam: { cookie, port: PORT } },
          topologies: { web: { sources: [{ static: { nodes: peers.map((peer) => peer.node) } }] } },
        }
        await writeFile(join(directory.path, `${address}.json`), JSON.stringify(config))
        const [program, ...args] = [...enter, process.execPath, CLI]
        startCli(['agent', '--config', `${address}.json`], { cwd: directory.path, program: [program, ...args] })
      }
      return { hosts: network.hosts as [Host, Host, Host], directory: directory.path, startNode, startAgent }
    }

    test('so a node that nobody can dial is in the mesh, because it can dial the others', async (t) => {
      const { hosts, startNode, startAgent } = await prepare(t, 3)
      const hasDropped = firewall(hosts[0], 'ip saddr 10.77.0.2-10.77.0.3 tcp flags & (syn | ack) == syn')
      const [outboundOnly, b, c] = await Promise.all([startNode(hosts[0]), startNode(hosts[1]), startNode(hosts[2])])
      await startAgent(hosts[1], b)
      await startAgent(hosts[2], c)
      await until('the others to connect, and to dial it', async () => (await isConnected(b, c)) && hasDropped())
      // A node refuses a peer while its own dial of that peer hangs.
      for (const { evaluate } of [b, c])
        assert.equal(await evaluate(`ets:member(sys_dist, '${outboundOnly.node}')`), 'false')
      await startAgent(hosts[0], outboundOnly)
      await until(
        'the full mesh',
        async () => (await isConnected(outboundOnly, b)) && (await isConnected(outboundOnly, c)),
      )
    })

    test('but a node with a discovery module of its own dials, although the port of the config is silent', async (t) => {
      const { hosts, directory, startNode, startAgent } = await prepare(t, 2)
      execFileSync('erlc', ['port_in_name.erl'], { cwd: directory, env: environmentOf(otp) })
      firewall(hosts[1], `tcp dport ${PORT}`)
      const flags = ['-pa', directory, '-epmd_module', 'port_in_name']
      const a = await startNode(hosts[0], { name: `p${PORT}@${hosts[0].address}`, flags })
      const b = await startNode(hosts[1], { name: `p${PORT + 1}@${hosts[1].address}`, flags })
      await startAgent(hosts[0], a)
      await until('the connection', () => isConnected(a, b), { timeoutMs: 60_000 })
    })

    test('but a node dials a peer that its agent in another network cannot reach', async (t) => {
      const { hosts, startNode, startAgent } = await prepare(t, 3)
      firewall(hosts[1], `ip saddr ${hosts[2].address}`)
      const [a, b] = await Promise.all([startNode(hosts[0]), startNode(hosts[1])])
      await startAgent(hosts[2], a)
      await until('the connection', () => isConnected(a, b), { timeoutMs: 60_000 })
    })

    test('and a peer with TLS accepts the dial after it, and logs nothing', async (t) => {
      const [epmd, directory] = await Promise.all([startEpmd(), temporaryDirectory()])
      t.after(() => Promise.all([epmd.stop(), directory.remove()]))
      const { tls, flags } = makeCertificates(directory.path)
      const start = (name: string) => startErl({ name, cookie, epmdPort: epmd.port, otp, flags })
      const [a, b] = await Promise.all([start('a@127.0.0.1'), start('b@127.0.0.1')])
      const config = { mode: 'sidecar' as const, cookie, tls, epmd: { port: epmd.port } }
      const agent = createSidecar(config, { self: a.node, log, env: {} })
      t.after(() => Promise.all([agent.close(), a.kill(), b.kill()]))
      await agent.connect(b.node, { signal: t.signal })
      assert.ok(await isConnected(a, b))
      await b.evaluate('logger_std_h:filesync(default)')
      assert.doesNotMatch(b.output(), /REPORT|TLS/)
    })
  })
}
