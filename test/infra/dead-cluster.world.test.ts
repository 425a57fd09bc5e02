// Real nodes register with `rollcall serve`, which a real Prometheus scrapes. The full run has the rules as they ship,
// and the usual run shortens their five minutes. The times are printed, and not asserted.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { startClient } from '../peers/erlang/client/erlang-client.ts'
import type { Peer } from '../peers/erlang/erlang.ts'
import { openCluster } from '../support/cluster.ts'
import { untilFullMesh } from '../support/full-mesh.ts'
import { joinReleases, missingReleases } from '../support/otp.ts'
import { startServe } from '../support/serve-process.ts'
import { isFull } from '../support/suites.ts'
import { until } from '../support/until.ts'
import { startPrometheus } from './prometheus.ts'

const [OTP] = joinReleases
const ALERT = 'RollcallClusterNotConnected'
const FOR_S = isFull ? 300 : 60
const PATIENT = { timeoutMs: 600_000, intervalMs: 500 }
const sources = [{ registry: { store: 'memory' } }]
const topologies = {
  web: { sources },
  alive: { sources },
  scaled: { sources, policy: { minPeers: 0 } },
  unwatched: { sources, alert: false },
}

async function readRules(): Promise<string> {
  const shipped = await readFile(new URL('../../infra/monitoring/rules.yaml', import.meta.url), 'utf8')
  return isFull ? shipped : shipped.replaceAll('for: 5m', `for: ${FOR_S}s`)
}

test('Prometheus alerts when all nodes are killed, but not for a rolling deploy or an app that is scaled to zero', {
  skip: missingReleases([OTP], 'prometheus'),
  timeout: 1_200_000,
}, async (t) => {
  const { boot } = await openCluster(t, { otp: OTP })
  const { url } = await startServe(t, { auth: 'local', topologies })
  let started = 0

  async function start(topology: string): Promise<Peer> {
    const peer = await boot(`app${++started}@127.0.0.1`)
    await startClient(peer, `url => "${url}", topology => ${topology}, register => true`)
    return peer
  }

  const strictStatus = async () => (await fetch(`${url}/v1/topologies/web/health?strict`, { method: 'HEAD' })).status
  const [, scaled, ...peers] = await Promise.all(['alive', 'scaled', 'web', 'web', 'web'].map(start))
  await until('a connected cluster', async () => (await strictStatus()) === 200, PATIENT)
  const ask = await startPrometheus(t, [new URL(url).host], await readRules())
  const query = async (expression: string) => (await ask(`query?query=${encodeURIComponent(expression)}`)).result
  const isTrue = async (expression: string) => (await query(expression)).length > 0
  const untilConnected = () =>
    until('a connected cluster without a pending alert', () =>
      isTrue('rollcall_function_alert{topology="web"} == 0 unless on (topology) ALERTS'),
    )

  async function everFired(): Promise<string[]> {
    const series = await query('last_over_time(ALERTS{alertstate="firing"}[1h])')
    return series.map(({ metric }) => `${metric.alertname} ${metric.topology}`)
  }

  await untilConnected()
  await scaled.stop()
  // The deploys continue for longer than the rule waits, or they would prove nothing. There is one scrape a second.
  let deploys = 0
  do {
    for (const [index, old] of peers.entries()) {
      peers[index] = await start('web')
      await untilFullMesh([old, ...peers])
      await old.stop()
    }
    await untilConnected()
    deploys++
  } while (await isTrue(`count_over_time(up[1h]) < ${FOR_S + 10}`))
  assert.deepEqual(await everFired(), [])
  t.diagnostic(`${deploys} rolling deploys raised no alert`)

  await Promise.all(peers.map((peer) => peer.kill()))
  const killedAt = performance.now()
  await until('the alert', async () => (await everFired()).includes(`${ALERT} web`), PATIENT)
  t.diagnostic(`the alert fired ${Math.round((performance.now() - killedAt) / 1_000)} s after the kill`)
  // The loss of the nodes may have raised the alert for a degraded cluster too.
  const others = (await everFired()).filter((alert) => alert !== 'RollcallClusterDegraded web')
  assert.deepEqual(others, [`${ALERT} web`])
  assert.equal(await strictStatus(), 424)
})
