// A cluster with one node in a guest, as app.service, and its peers beside the guest. The peers run no agent, so every
// connection is the work of the guest's units.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pack } from '../../package/installed.ts'
import { createNetwork } from '../../support/namespaces.ts'
import { until } from '../../support/until.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang/erlang.ts'
import { GUEST_ADDRESS, GUEST_HANG_MS, startGuest } from '../guest/guest.ts'

export type Cluster = Awaited<ReturnType<typeof startCluster>>

export const APP = `app@${GUEST_ADDRESS}`
export const BOOT = `boot@${GUEST_ADDRESS}`
export const COOKIE = 'a-long-random-string'

const FLAGS = '+S 1 +sbwt none +sbwtdcpu none +sbwtdio none -kernel net_setuptime 120 net_ticktime 600'
const APP_UNIT = `[Unit]
Wants=network-online.target
After=network-online.target

[Service]
User=app
ExecStart=erl -noinput -name ${APP} -setcookie ${COOKIE} ${FLAGS} \\
  -kernel sync_nodes_optional "['${BOOT}']" sync_nodes_timeout 1 \\
  -eval "persistent_term:put(peers_at_start, length(nodes()))"
Restart=on-failure

[Install]
WantedBy=multi-user.target
`

/** Starts the guest and two peers. app.service is enabled, but does not run yet. `defer` gets each cleanup. */
export async function startCluster(defer: (cleanUp: () => unknown) => void) {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-guest-'))
  defer(() => rm(directory, { recursive: true, force: true }))
  const network = createNetwork(4)
  defer(() => network.remove())
  const { tarball } = await pack()
  const guest = await startGuest({ directory, network, tarball })
  defer(() => guest.stop())
  const peers: Peer[] = []

  async function addPeer(): Promise<void> {
    const { address, enter } = network.hosts[peers.length]
    const epmd = await startEpmd({ port: 4369, enter })
    defer(() => epmd.stop())
    const flags = FLAGS.split(' ')
    const peer = await startErl({ name: `app@${address}`, cookie: COOKIE, epmdPort: epmd.port, enter, flags })
    defer(() => peer.kill())
    await peer.evaluate(COUNT_NODEDOWN)
    peers.push(peer)
  }

  const askPeers = (expression: string) => Promise.all(peers.map((peer) => peer.evaluate(expression)))

  /** Calls a function in the guest's node. Rejects if it is not connected, because the call would connect it. */
  function callApp(module: string, name: string, args = ''): Promise<string> {
    return peers[0].evaluate(
      `true = lists:member('${APP}', nodes()), erpc:call('${APP}', ${module}, ${name}, [${args}])`,
    )
  }

  /** Like `until`, with the journal in its error. */
  async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
    try {
      await until(what, condition, { timeoutMs: GUEST_HANG_MS, intervalMs: 1_000 })
    } catch (cause) {
      const journal = await guest.run('journalctl --lines 60 -u rollcall -u app -u epmd')
      throw new Error(`Timed out waiting for ${what}.\n${journal}`, { cause })
    }
  }

  const peersAtStart = async () => Number(await callApp('persistent_term', 'get', 'peers_at_start'))

  /** Waits for a full mesh with the current process of app.service, and until that has booted. */
  async function untilConnected(): Promise<void> {
    await waitFor('a full mesh', async () => {
      const counts = await askPeers('length(nodes())')
      if (counts.some((count) => Number(count) !== peers.length)) return false
      await peersAtStart()
      return (await callApp('os', 'getpid')) === `"${await guest.run('systemctl show --value -p MainPID app')}"`
    })
  }

  await addPeer()
  await addPeer()
  await guest.write('/etc/systemd/system/app.service', APP_UNIT)
  await guest.run('useradd --create-home app; systemctl enable app')

  return {
    guest,
    addPeer,
    callApp,
    waitFor,
    untilConnected,
    /** The number of peers that the guest's node had when its application started. */
    peersAtStart,
    nodes: () => [APP, ...peers.map(({ node }) => node)],
    /** The number of connections that each peer has lost. */
    nodedowns: async () => (await askPeers(NODEDOWNS)).map(Number),
  }
}
