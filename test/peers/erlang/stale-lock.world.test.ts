// Which grants of `global`'s lock count as abandoned. The Erlang client and the sidecar each implement the rule.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ABANDONED_GRANTS } from '../../../agent/distributions/sidecar/stale-lock.ts'
import { missingReleases, joinReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { sharedClient } from './client/erlang-client.ts'
import { startNodes } from './operations/cluster.ts'

const RULES = { client: 'rollcall_global:abandoned_grants()', sidecar: ABANDONED_GRANTS }
const SLEEP = 'receive after infinity -> ok end'

// An owner locks n1, and then does `next`. It runs on n2, unless it is local. The `global` of n3 does not respond.
const EXAMPLES = [
  { owner: 'has given up', next: SLEEP, isAbandoned: true },
  { owner: 'also holds the lock of its own node', next: `Lock(node()), ${SLEEP}` },
  { owner: 'waits for a third node', next: "Lock('n3@127.0.0.1')" },
  { owner: 'is busy', next: '(fun Spin() -> Spin() end)()', status: 'running|runnable' },
  { owner: 'is on a silent node', next: SLEEP, isSilent: true },
  { owner: 'is on the same node', next: SLEEP, isLocal: true },
]

for (const otp of joinReleases) {
  describe(`the lock of global, on OTP ${otp}`, { skip: missingReleases([otp], 'erlc', 'epmd') }, () => {
    for (const { owner, next, status = 'waiting', isAbandoned = false, isSilent, isLocal } of EXAMPLES) {
      test(`is ${isAbandoned ? '' : 'not '}abandoned if its owner ${owner}`, async (t) => {
        const { mesh, nodes, names } = await startNodes(t, 3, otp)
        const [node, peer, third] = nodes
        await node.evaluate(`true = code:add_patha("${await sharedClient(otp)}")`)
        for (const name of names) await node.evaluate(`true = net_kernel:connect_node('${name}')`)
        await mesh.untilFullMesh(nodes)
        await third.evaluate('sys:suspend(global_name_server)')

        const home = isLocal ? node : peer
        await home.evaluate(`Caller = self(),
          Lock = fun(Node) -> true = global:set_lock({global, self()}, [Node]) end,
          register(owner, spawn(fun() -> Lock('${node.node}'), Caller ! locked, ${next} end)),
          receive locked -> ok end`)
        const statusOfOwner = () => home.evaluate('process_info(whereis(owner), status)')
        await until(`the owner to be ${status}`, async () => new RegExp(status).test(await statusOfOwner()))
        if (isSilent) await peer.freeze()

        for (const [name, rule] of Object.entries(RULES)) {
          assert.equal(await node.evaluate(`length(begin ${rule} end)`), isAbandoned ? '1' : '0', name)
        }
      })
    }
  })
}
