// A machine resumes after its peers have given it up, so it has a stale connection to each of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_LINGER } from '../erlang.ts'
import { LAB_TEST as options, openLab } from './names-lab.ts'

// No tick ends a stale connection.
const NO_TICKS = { flags: ['-kernel', 'net_ticktime', '3600'] }
const RECORD_CHANGES = `register(changes, spawn(fun() -> net_kernel:monitor_nodes(true), timer:sleep(infinity) end))`
const SUSPEND_APP = 'spawn(fun() -> erlang:suspend_process(whereis(controller_app)), timer:sleep(infinity) end)'
const CHANGES = `[Change || {Change, _} <- element(2, process_info(whereis(changes), messages))]`
const DROP_RESETS = 'table ip resets { chain in { type filter hook input priority 0; tcp flags rst drop; }; }'

for (const [situation, prepare] of Object.entries({
  'that the controller reaches': () => {},
  'behind a firewall that drops resets': (lab) => lab.on(1, ['nft', DROP_RESETS]),
  'that only the members reach': (lab) => lab.network.split([lab.hosts[0]], [lab.hosts[1]]),
})) {
  test(`a resumed node ${situation} loses all stale connections before it rejoins`, options, async (t) => {
    const lab = await openLab(t, 4)
    const nodes = await Promise.all([1, 2, 3, 4].map((number) => lab.start(number, 'app', NO_TICKS)))
    const [resumed, ...healthy] = nodes
    const first = await lab.control({ basename: 'app' })
    await lab.untilFullMesh(nodes)
    await first.end()
    for (const { evaluate } of nodes) {
      // The application's own messages would reset the connections.
      await evaluate(SUSPEND_APP)
      await evaluate(RECORD_CHANGES)
      await evaluate(NO_LINGER)
    }
    const reconnect = lab.network.split([lab.hosts[1]], lab.hosts.slice(2))
    for (const { evaluate } of healthy) await evaluate(`erlang:disconnect_node('${resumed.node}')`)
    await lab.untilFullMesh(healthy)
    await prepare(lab)
    assert.equal(await resumed.evaluate('length(nodes())'), '3')
    reconnect()

    await lab.control({ basename: 'app' })
    await lab.untilFullMesh(nodes)
    assert.equal(await resumed.evaluate(CHANGES), '[nodedown,nodedown,nodedown,nodeup,nodeup,nodeup]')
    for (const { evaluate } of healthy) assert.equal(await evaluate(CHANGES), '[nodedown,nodeup]')
  })
}
