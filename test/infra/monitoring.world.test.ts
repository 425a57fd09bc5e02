import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startCli } from '../support/cli-process.ts'
import { COOKIE, LOOPBACK, openCluster } from '../support/cluster.ts'
import { serveLoopback } from '../support/loopback.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { until } from '../support/until.ts'
import { startPrometheus } from './prometheus.ts'

const DIRECTORY = join(import.meta.dirname, '../../infra/monitoring')

test('each panel shows data from real agents or a discovery function, and Prometheus raises an alert when the only source of the function fails', {
  skip: missingPrograms('erl', 'prometheus'),
  timeout: 300_000,
}, async (t) => {
  const cluster = await openCluster(t)
  const epmd = await cluster.epmd()
  const names = ['one@127.0.0.1', 'two@127.0.0.1']
  await Promise.all(names.map((name) => cluster.boot(name, { client: 'none' })))
  const targets: string[] = []
  // Only a controller has the metric of each node.
  for (const node of [...names, 'rollcall@127.0.0.1']) {
    const listen = `127.0.0.1:${await freePort()}`
    const config = {
      node,
      distribution: { beam: { cookie: COOKIE, mode: names.includes(node) ? 'sidecar' : 'controller' } },
      topologies: { web: { interval: '1s', sources: [{ static: { nodes: [...names, 'gone@127.0.0.1'] } }] } },
      agent: { listen, control: `${node}.sock` },
    }
    await writeFile(join(cluster.directory, `${node}.json`), JSON.stringify(config))
    const env = { ERL_EPMD_PORT: String(epmd.port) }
    await startCli(['agent', '--config', `${node}.json`], { cwd: cluster.directory, env }).says(/web is formed/)
    targets.push(listen)
  }
  let status = 200
  const { url } = await serveLoopback(t, (_request, response) => void response.writeHead(status).end('[]'))
  const served = { auth: 'local', topologies: { web: { sources: [{ http: { url, node: '{name}' } }] } } }
  const serving = await cluster.serve(LOOPBACK, served)
  targets.push(new URL(serving.url).host)

  const ask = await startPrometheus(t, targets, await readFile(join(DIRECTORY, 'rules.yaml'), 'utf8'))

  const { panels } = JSON.parse(await readFile(join(DIRECTORY, 'dashboard.json'), 'utf8'))
  for (const { title, targets } of panels) {
    for (const { expr } of targets) {
      // A healthy mesh has only zeros in some panels, which `> 0` hides.
      const query = expr.replaceAll('$job', '.*').replaceAll('$__rate_interval', '10s').replace(/ > 0$/, '')
      await until(`data for ${title}`, async () => {
        const { result = [] } = await ask(`query?query=${encodeURIComponent(query)}`)
        return result.length > 0
      })
    }
  }
  const alerts = async (labels: string) => {
    const query = `ALERTS{alertname="RollcallFunctionBlind",${labels}}`
    return (await ask(`query?query=${encodeURIComponent(query)}`)).result?.length
  }
  assert.equal(await alerts(''), 0)
  status = 500
  const failedAt = performance.now()
  await until('the alert', async () => (await alerts('alertstate="firing"')) === 1)
  t.diagnostic(`the alert fired after ${Math.round((performance.now() - failedAt) / 1_000)} s`)
  const { groups = [] } = await ask('rules')
  const rules = groups.flatMap((group) => group.rules)
  assert.ok(rules.length > 5)
  assert.deepEqual(
    rules.filter(({ health }) => health !== 'ok'),
    [],
  )
})
