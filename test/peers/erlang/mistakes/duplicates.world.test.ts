// A replacement starts under the name of a member that still runs.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { labSuite, untilStatus } from '../client/client-lab.ts'
import { lossesOf } from '../client/erlang-client.ts'
import { openNameLab, type Setup, untilSays } from './lab.ts'

const SHARED = { name: 'app@service.internal', registers: true }
const DUPLICATE = /More than one running node is named app@service\.internal/
const STAYS_OUT = /Another running node named app@service\.internal is in the cluster/

/** Starts the nodes of `hosts`, one with the shared name, and then its replacement. */
async function startOverlap(t: TestContext, setup: Setup, { hosts = [1, 2], options = '' } = {}) {
  const lab = await openNameLab(t, setup, 4)
  const central = await lab.startCentral({ registry: { store: 'memory', ttl: '9s' } })
  const started = await Promise.all(hosts.map((host) => lab.startNode(host, { registers: true })))
  const others = started.map(({ peer }) => peer)
  const old = await lab.startNode(3, SHARED, options)
  await untilFullMesh([...others, old.peer])
  return { lab, central, others, old, replacement: await lab.startNode(4, SHARED, options) }
}

describe('two running nodes with one name', labSuite(defaultRelease), () => {
  for (const setup of ['client', 'sidecars'] as const) {
    itInFullRunOr(setup === 'client')(
      `cost no connection, and the new one is ready and joins after the old one: ${setup}`,
      async (t) => {
        const { lab, others, old, replacement } = await startOverlap(t, setup)
        await untilSays(replacement.log, STAYS_OUT)
        for (const read of [old.log, replacement.log, old.status, lab.health]) await untilSays(read, DUPLICATE)
        assert.equal(await lossesOf([...others, old.peer]), 0)
        assert.equal(await replacement.peer.evaluate('nodes()'), '[]')
        if (setup === 'client') await untilSays(replacement.status, /^(?=.*joined => true)(?=.*ready => true)/)
        else {
          const [program, ...args] = lab.enter(4)
          execFileSync(program, [...args, 'curl', '-fsS', '--noproxy', '*', 'http://127.0.0.1:8788/readyz'])
        }

        lab.pointService(4)
        await old.stop()
        await untilFullMesh([...others, replacement.peer])
        await untilSays(lab.health, /web: connected/)
      },
    )

    itInFullRun(`are degraded after a minute, and both warn: ${setup}`, async (t) => {
      const { lab, old, replacement } = await startOverlap(t, setup)
      const warning = /(WARNING REPORT.*\n|"level":40).*More than one running node/
      for (const { log } of [old, replacement]) await untilSays(log, warning)
      await untilSays(lab.health, /web: degraded\n {2}More than one/)
    })
  }

  itInFullRun(
    'stop displacing each other without the join check, and the pause ends while the function is down',
    async (t) => {
      const overlap = await startOverlap(t, 'client', { hosts: [1], options: ', join_check => false' })
      const { central, others, old, replacement } = overlap
      const isPaused = ({ log }) => STAYS_OUT.test(log())
      await until('a pause', () => [old, replacement].some(isPaused))
      const [paused, connected] = isPaused(old) ? [old, replacement] : [replacement, old]
      await untilStatus(paused.peer, 'ready', 'true')

      await central.stop()
      // Only the paused node can dial now.
      await others[0].evaluate('ok = supervisor:terminate_child(kernel_sup, rollcall)')
      await connected.stop()
      await untilFullMesh([...others, paused.peer])
    },
  )

  itInFullRun('are not found in fifty quick restarts', async (t) => {
    const lab = await openNameLab(t, 'client', 4)
    await lab.startCentral({ registry: { store: 'memory' } })
    const { peer } = await lab.startNode(1, { registers: true })
    for (let run = 0; run < 50; run++) {
      const node = await lab.startNode(3, SHARED)
      await untilFullMesh([peer, node.peer])
      assert.doesNotMatch(node.log() + (await lab.health()), /running node/)
      await node.stop()
    }
  })
})
