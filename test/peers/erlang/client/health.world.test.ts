// Real nodes with the Erlang client register at each host of the discovery function, whose health must name each fault.
// The times are printed, and not asserted: test/lab/bench/README.md has them.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it, type TestContext } from 'node:test'
import { VERSION } from '../../../../runtime/version.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { missingLambda } from '../../aws/lambda.ts'
import type { Peer } from '../erlang.ts'
import { HOLD_LOCK } from '../hanging-sync.ts'
import { filterPackets, type Lab, type LabOptions, labSuite, openLab } from './client-lab.ts'
import { startLambdaPair, startWorkerd } from './function-hosts.ts'

const [OTP] = joinReleases
const PORT = 9100
const FLAGS = ['-kernel', 'net_ticktime', '12', 'inet_dist_listen_min', `${PORT}`, 'inet_dist_listen_max', `${PORT}`]
const POLL_MS = 500
const HEALTH = '/v1/topologies/web/health'

/** Asks the function in the lab's network. */
async function readInLab(lab: Lab) {
  return JSON.parse((await lab.get(HEALTH)).body)
}

/** The nodes' requests go to the instances in turn. Without any, the lab runs `rollcall serve`. */
async function runFaults(t: TestContext, instances: readonly LabOptions['fetch'][] = []): Promise<void> {
  let calls = 0
  const fetch = (path: string, init: RequestInit) => instances[calls++ % instances.length](path, init)
  const lab = await openLab(t, OTP, { ...(instances.length > 0 && { fetch }), flags: FLAGS })
  const readAll = () =>
    Promise.all(
      instances.length > 0 ? instances.map(async (each) => await (await each(HEALTH, {})).json()) : [readInLab(lab)],
    )

  /** Waits until every instance has this verdict. */
  async function untilHealth(what: string, expected: RegExp): Promise<void> {
    const startedAt = performance.now()
    const seen = new Set<string>()
    async function fits(): Promise<boolean> {
      const verdicts = (await readAll()).map(({ status, message }) => `${status}: ${message}`)
      for (const verdict of verdicts) seen.add(verdict)
      return verdicts.every((verdict) => expected.test(verdict))
    }
    await until(what, fits, { intervalMs: POLL_MS, hint: () => [...seen].join('\n') })
    t.diagnostic(`${what}: ${Math.round((performance.now() - startedAt) / 1_000)} s`)
  }

  const peers = await lab.cluster([1, 2, 3, 4])
  const connected = (what: string) => untilHealth(what, /^connected: All 5 members/)
  async function join(number: number, cookie?: string): Promise<Peer> {
    const peer = await lab.boot(number, { cookie })
    await lab.start(peer, 'join_timeout => 0')
    return peer
  }

  const stranger = await join(5, 'another')
  await untilHealth('wrong cookie', /^degraded: app@10\.77\.0\.5 is out .*cookie_rejected/)
  assert.equal(await stranger.evaluate('nodes()'), '[]')
  await stranger.stop()
  const repaired = await join(5)
  await connected('wrong cookie repaired')
  assert.deepEqual(new Set((await readAll())[0].members.map(({ report }) => report.version)), new Set([VERSION]))

  await repaired.stop()
  // One direction is not enough: the node would dial its peers.
  const open = filterPackets(lab.host(5), `tcp dport ${PORT} drop; tcp sport ${PORT} drop`)
  peers.push(await join(5))
  await untilHealth('closed port', /^degraded: app@10\.77\.0\.5 is out .*port_unreachable/)
  open()
  await connected('closed port repaired')

  const heal = lab.split([1, 2], [3, 4, 5])
  await untilHealth('split', /^degraded: .* split into 3 and 2 members, with \S+1, \S+2 cut off/)
  heal()
  await connected('split repaired')
  await untilFullMesh(peers)

  let isDeployed = false
  let degraded: object | undefined
  async function hasEnded(): Promise<boolean> {
    const healths = await readAll()
    degraded ??= healths.find(({ status }) => status === 'degraded')
    return isDeployed && healths.every(({ status }) => status === 'connected')
  }
  async function deploy(): Promise<void> {
    for (const [index, peer] of peers.entries()) {
      await peer.stop()
      peers[index] = await join(index + 1)
      await untilFullMesh(peers)
    }
    isDeployed = true
  }
  await Promise.all([deploy(), until('the end of the deploy', hasEnded, { intervalMs: POLL_MS / 2 })])
  assert.equal(JSON.stringify(degraded), undefined)
}

describe("a function's health names each fault, and no rolling deploy", labSuite(OTP), () => {
  const skip = missingPrograms('curl')

  // test/guarantees/ covers this host in the usual run.
  itInFullRun('on Node.js', { skip }, (t) => runFaults(t))

  itInFullRun('on workerd', { skip }, async (t) => {
    const { fetch, logs } = await startWorkerd(t)
    await runFaults(t, [fetch])
    await until('the warning', () => logs().some(({ message }) => message.includes('"type":"cluster_degraded"')))
  })

  itInFullRun(
    'on two Lambda instances with DynamoDB',
    {
      skip: skip || missingLambda() || missingPrograms('moto_server'),
    },
    async (t) => {
      const instances = await startLambdaPair(t)
      await runFaults(
        t,
        instances.map((instance) => (path, init) => instance.fetch(path, init)),
      )

      await instances[0].fetch('/"type":"cluster_degraded"}')
      const stack = await readFile(new URL('../../../../infra/aws/discovery-function.ts', import.meta.url), 'utf8')
      const filter = new RegExp(/regexValue\('\$\.message', '=', '(.+)'\)/.exec(stack)[1])
      const events = instances.flatMap((instance) =>
        instance
          .logs()
          .match(/^{.*}$/gm)
          .map((line) => JSON.parse(line)),
      )
      const counted = events.filter(({ message }) => filter.test(message))
      assert.ok(counted.length > 0)
      for (const { message } of counted) assert.match(JSON.parse(message).message, /^cluster degraded: /)
    },
  )
})

describe("a client's report", labSuite(OTP), () => {
  it('has the time at which it is sent', async (t) => {
    const [peer] = await (await openLab(t, OTP, { listed: [1] })).cluster([1])
    const body = 'iolist_to_binary(rollcall_text:registration("1", true, rollcall_client:take_health_report()))'
    await until('the first report', async () => (await peer.evaluate(body)).includes('report'))
    assert.match(await peer.evaluate(body), /sentAt\\":\d{13},/)
  })

  it('makes the node degraded while its global:sync hangs', { skip: missingPrograms('curl') }, async (t) => {
    const lab = await openLab(t, OTP, { listed: [1, 2] })
    const [member] = await lab.cluster([1])
    await member.evaluate(HOLD_LOCK)
    const peer = await lab.boot(2)
    await lab.start(peer, 'join_timeout => 0')
    const untilStatus = (status: string) =>
      until(status, async () => (await readInLab(lab)).status === status, { intervalMs: POLL_MS })

    await untilStatus('degraded')
    const [{ code, nodes }] = (await readInLab(lab)).reasons
    assert.deepEqual([code, nodes], ['not_joined', [peer.node]])
    assert.equal(await peer.evaluate('{length(nodes()), maps:get(joined, rollcall:status())}'), '{1,false}')
    assert.match(await peer.evaluate('maps:get(troubles, rollcall:status())'), /global:sync has not ended/)

    await member.evaluate('exit(whereis(lock_holder), kill)')
    await untilStatus('connected')
    assert.equal(await peer.evaluate('maps:get(troubles, rollcall:status())'), '#{}')
  })
})
