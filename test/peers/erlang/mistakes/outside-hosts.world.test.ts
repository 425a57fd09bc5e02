// Two real nodes register with host names, which the private ranges of a new project do not allow.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PRIVATE_HOSTS } from '../../../../core/model/allowlist.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { labSuite } from '../client/client-lab.ts'
import { openNameLab, untilSays } from './lab.ts'

const REGISTRY = { registry: { store: 'memory', ttl: '9s' } }
const ADVICE = /app@web1\.internal,? is outside the topology's hosts.* under hosts: - \\?"\*\.internal\\?"/
const named = (host: number) => ({ name: `app@web${host}.internal`, registers: true })

describe('a node outside hosts', labSuite(defaultRelease), () => {
  it('with the client is not ready until the line that it logs is added', async (t) => {
    const lab = await openNameLab(t, 'client', 4)
    const central = await lab.startCentral(REGISTRY, { hosts: PRIVATE_HOSTS })
    const nodes = await Promise.all([1, 2].map((host) => lab.startNode(host, named(host))))
    await untilSays(nodes[0].log, ADVICE)
    await untilSays(lab.health, /degraded\n.*app@web1\.internal, app@web2\.internal are outside.*- "\*\.internal"/)
    for (const { peer } of nodes) {
      assert.equal(await peer.evaluate('{nodes(), maps:get(ready, rollcall:status())}'), '{[],false}')
    }

    await central.stop()
    const [, added] = /under hosts: - "(.*?)"/.exec(nodes[0].log())
    await lab.startCentral(REGISTRY, { hosts: [...PRIVATE_HOSTS, added] })
    await untilFullMesh(nodes.map(({ peer }) => peer))
    for (const { status } of nodes) await untilSays(status, /ready => true.*troubles => #{}/s)
    await untilSays(lab.health, /All 2 members are connected to each other\.\n/)
  })

  it('with the client is advised the naming script if it is named after its container', async (t) => {
    const lab = await openNameLab(t, 'client', 4)
    await lab.startCentral(REGISTRY, { hosts: PRIVATE_HOSTS })
    const node = await lab.startNode(1, { name: 'app@3f2a9c1b7d4e', registers: true })
    await untilSays(node.log, /app@3f2a9c1b7d4e, is outside the topology's hosts.* naming script/)
    assert.doesNotMatch(node.log(), /under hosts/)
  })

  itInFullRun('with a sidecar is not ready alone, and connects to a node inside hosts', async (t) => {
    const lab = await openNameLab(t, 'sidecars', 4)
    await lab.startCentral(REGISTRY, { hosts: PRIVATE_HOSTS })
    const first = await lab.startNode(1, named(1))
    await untilSays(first.log, ADVICE)
    await untilSays(first.status, /not ready.*outside the topology's hosts.*exit code 1$/s)
    await untilSays(lab.health, /degraded\n.*app@web1\.internal is outside/)

    const inside = await lab.startNode(2, { registers: true })
    await untilFullMesh([first.peer, inside.peer])
    for (const { status } of [first, inside]) await untilSays(status, /exit code 0$/)
  })
})
