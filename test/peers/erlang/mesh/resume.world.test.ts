import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CLI, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { type Lab, labSuite, openLab } from '../client/client-lab.ts'
import { lossesOf } from '../client/erlang-client.ts'
import type { Peer } from '../erlang.ts'

const HOSTS = [1, 2, 3]
// A tick would close the stale connections too.
const NO_TICKS = ['-kernel', 'net_ticktime', '3600']
const RECORD_CHANGES = `
  Test = self(),
  Record = fun() -> Test ! net_kernel:monitor_nodes(true), timer:sleep(infinity) end,
  register(changes, spawn(Record)),
  receive ok -> ok end`
const CHANGES = '[Change || {Change, _} <- element(2, process_info(whereis(changes), messages))]'

/** Makes two nodes give up the third without its knowledge, as during a suspension. */
async function giveUp(lab: Lab, healthy: readonly Peer[], { node }: Peer): Promise<void> {
  const heal = lab.split([3], [1, 2])
  // Such a socket sends one reset when it closes, and never repeats it.
  const dropOnClose = `
    Socket = proplists:get_value('${node}', erlang:system_info(dist_ctrl)),
    ok = inet:setopts(Socket, [{linger, {true, 0}}])`
  for (const peer of healthy) await peer.evaluate(dropOnClose)
  for (const peer of healthy) await peer.evaluate(`erlang:disconnect_node('${node}')`)
  await untilFullMesh(healthy)
  heal()
}

async function startSidecar(t: TestContext, lab: Lab): Promise<void> {
  const config = {
    node: lab.name(1),
    distribution: { beam: { cookie: COOKIE } },
    topologies: { web: { sources: [{ static: { nodes: HOSTS.map(lab.name) } }] } },
  }
  const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
  t.after(() => directory.remove())
  const [program, ...args] = [...lab.host(1).enter, process.execPath, CLI]
  startCli(['agent'], { cwd: directory.path, program: [program, ...args] })
}

for (const otp of joinReleases) {
  describe(`a resumed node, on OTP ${otp}`, labSuite(otp), () => {
    for (const dialler of ['sidecar', 'client']) {
      it(`closes its stale connections before a ${dialler} dials it, so its peers stay connected`, async (t) => {
        const lab = await openLab(t, otp, { listed: HOSTS, flags: NO_TICKS })
        const peers = await Promise.all([lab.boot(1), lab.boot(2), lab.boot(3, { client: 'none' })])
        const [first, second, resumed] = peers
        for (const { node } of [second, resumed]) await first.evaluate(`net_kernel:connect_node('${node}')`)
        await untilFullMesh(peers)
        await resumed.evaluate(RECORD_CHANGES)
        await giveUp(lab, [first, second], resumed)
        await (dialler === 'client' ? lab.start(first) : startSidecar(t, lab))
        await untilFullMesh(peers)
        assert.equal(await resumed.evaluate(CHANGES), '[nodedown,nodedown,nodeup,nodeup]')
        assert.equal(await lossesOf([first, second]), 2)
      })
    }
  })
}
