import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import type { Observation } from '../../../core/model/member.ts'
import { kubernetesOptionsSchema, type KubernetesResource } from '../../../core/sources/kubernetes.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { createApi } from '../../../agent/plugins/kubernetes/api.ts'
import { createKubernetesSource } from '../../../agent/plugins/kubernetes/source.ts'
import { observe } from '../../../sources/source.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import { createNamespace, type Namespace } from './namespace.ts'
import { missingPrograms } from '../../support/programs.ts'
import { itInFullRun } from '../../support/suites.ts'
import { until } from '../../support/until.ts'

const skip = missingPrograms('kube-apiserver', 'openssl')
const MAX_BACKOFF_MS = 5_000

let directory: Awaited<ReturnType<typeof temporaryDirectory>>
let plane: ControlPlane

before(async () => {
  if (skip) return
  directory = await temporaryDirectory()
  plane = await createControlPlane(directory.path)
  await plane.start()
  await createWorker()
})

after(async () => {
  await plane?.kill()
  await directory?.remove()
})

/** The EndpointSlice controller skips pods whose Node does not exist. */
async function createWorker(): Promise<void> {
  await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
}

function contextOf(self: string, signal: AbortSignal) {
  return { source: 'kubernetes', self, signal, now: Date.now, intervalMs: 5_000, log: createFakeLog(), fetch }
}

/** An observation as one line: the outcome, then the hosts or the error code. */
function outline(observation: Observation | undefined): string {
  if (observation === undefined) return ''
  if (observation.outcome === 'failed') return `failed ${observation.error.code}`
  const hosts = observation.members.map(
    ({ node, status }) => node.replace('app@', '') + (status === 'up' ? '' : ' leaving'),
  )
  return [observation.outcome, ...hosts].join(', ')
}

/** A running watch. */
function watch(t: TestContext, { inCluster }: Namespace, options: object = {}) {
  const ended = new AbortController()
  const context = contextOf('app@10.77.0.1', ended.signal)
  // The sleeps that completed, in ms. Cancelled timeouts are not included.
  const waits: number[] = []
  const sleep: Clock['sleep'] = async (ms, signal) => {
    await systemClock.sleep(ms, signal)
    if (!signal.aborted) waits.push(ms)
  }
  const source = createKubernetesSource({ inCluster, clock: { ...systemClock, sleep } })
  const told: Observation[] = []
  const done = (async () => {
    const given = kubernetesOptionsSchema.parse({ service: 'app', ...options })
    for await (const observation of source.watch?.(given, context) ?? []) told.push(observation)
  })()
  t.after(async () => {
    ended.abort()
    await done
  })
  /**
   * Waits until the last observation has this outline. Returns the source's longest backoff in that time, in ms. Unlike the elapsed
   * time, that does not depend on the load of the machine.
   */
  async function shows(line: string): Promise<number> {
    const { length } = waits
    await until(line, () => outline(told.at(-1)) === line, { hint: () => told.slice(-5).map(outline).join('\n') })
    return Math.max(0, ...waits.slice(length))
  }
  return { told, log: context.log, shows }
}

describe('a real API server', { skip, timeout: 1_200_000 }, () => {
  test('lists the same nodes for every resource and every host format', async () => {
    const namespace = await createNamespace(plane, 'forms', directory.path)
    await namespace.pod('app-0', { ips: ['10.77.0.10', 'fd77::10'] })
    await namespace.pod('app-1', { ips: ['10.77.0.11', 'fd77::11'], ready: false })
    await namespace.pod('app-2', { ips: ['10.77.0.12', 'fd77::12'] })
    await namespace.pod('app-3', { ips: ['10.77.0.13', 'fd77::13'], phase: 'Failed' })
    await namespace.terminate('app-2')
    const { signal } = new AbortController()
    const look = (resource: KubernetesResource, host: string, self: string) => {
      const by = resource === 'pods' ? { selector: 'app=app' } : { service: 'app' }
      const options = kubernetesOptionsSchema.parse({ resource, host, ...by })
      // It also tries the watch.
      const context = { ...contextOf(self, signal), listenOnly: true }
      return observe(createKubernetesSource({ inCluster: namespace.inCluster }), options, context)
    }
    const hosts = {
      ip: [(index: number) => `10.77.0.1${index}`, (index: number) => `fd77::1${index}`],
      dns: [
        (index: number) => `10-77-0-1${index}.forms.pod.cluster.local`,
        (index: number) => `fd77--1${index}.forms.pod.cluster.local`,
      ],
      hostname: Array(2).fill((index: number) => `app-${index}.app.forms.svc.cluster.local`),
    }
    for (const resource of ['endpointslices', 'pods', 'endpoints'] as const) {
      for (const [host, byFamily] of Object.entries(hosts)) {
        for (const [index, self] of ['app@10.77.0.1', 'app@fd77::1'].entries()) {
          // Endpoints have the first address family of the service only, and do not show that a pod is terminating.
          const isEndpoints = resource === 'endpoints'
          const of = byFamily[isEndpoints ? 0 : index] ?? assert.fail()
          const wanted = `complete, ${of(0)}, ${of(1)}, ${of(2)}${isEndpoints ? '' : ' leaving'}`
          let said = ''
          const isRight = async () => (said = outline(await look(resource, host, self))) === wanted
          await until(`${resource} ${host} for ${self}: ${wanted}`, isRight, { timeoutMs: 30_000, hint: () => said })
        }
      }
    }
  })

  test('reports a pod that starts, terminates, and is replaced with the same name and address', async (t) => {
    const namespace = await createNamespace(plane, 'lives', directory.path)
    await namespace.pod('app-0', { ips: ['10.77.1.10', 'fd77:1::10'] })
    const { shows, told } = watch(t, namespace)
    await shows('complete, 10.77.1.10')
    const [first] = told.at(-1)?.members ?? []
    await namespace.pod('app-1', { ips: ['10.77.1.11', 'fd77:1::11'] })
    await shows('complete, 10.77.1.10, 10.77.1.11')
    await namespace.terminate('app-0')
    await shows('complete, 10.77.1.10 leaving, 10.77.1.11')
    await namespace.remove('app-0')
    await shows('complete, 10.77.1.11')
    await namespace.pod('app-0', { ips: ['10.77.1.10', 'fd77:1::10'] })
    await shows('complete, 10.77.1.10, 10.77.1.11')
    const [second] = told.at(-1)?.members ?? []
    assert.notEqual(first?.id, second?.id)
  })

  test('accepts a watch from a compacted resource version, and reports 410 in the first event', async (t) => {
    const { inCluster, name } = await createNamespace(plane, 'old', directory.path)
    await plane.compact()
    // A server that has just started knows no older versions.
    await plane.kill()
    await plane.start()
    const { signal } = new AbortController()
    const options = kubernetesOptionsSchema.parse({ service: 'app' })
    const context = contextOf('app@10.77.0.1', signal)
    const api = createApi({ options, namespace: name, context, inCluster, clock: systemClock })
    t.after(() => api.close())
    for await (const event of await api.watch({ resourceVersion: '1' }, signal)) {
      assert.deepEqual([event.type, event.type === 'error' && event.status], ['error', 410])
    }
  })

  // It waits for two minutes.
  itInFullRun('gets two requests at the start, and at most one a minute when idle', async (t) => {
    const namespace = await createNamespace(plane, 'rest', directory.path)
    const requests = () => plane.requests('rest')
    await namespace.pod('app-0', { ips: ['10.77.2.10'] })
    const begin = performance.now()
    const { shows, told } = watch(t, namespace)
    await shows('complete, 10.77.2.10')
    await until('the watch', () => requests().length >= 2)
    assert.deepEqual(requests(), ['list', 'watch'])
    const { length } = told
    await until('two more observations', () => told.length >= length + 2, { timeoutMs: 600_000 })
    const minutes = (performance.now() - begin) / 60_000
    t.diagnostic(`${requests().length - 2} requests in ${minutes.toFixed(1)} idle minutes: ${requests().join()}`)
    assert.ok(requests().length - 2 <= minutes, requests().join())
  })

  test('is listed again after a refused token, a missing permission and an outage, with a backoff of at most 5 s', async (t) => {
    const namespace = await createNamespace(plane, 'refusals', directory.path)
    await namespace.pod('app-0', { ips: ['10.77.3.10'] })
    await writeFile(join(namespace.inCluster.serviceAccount, 'token'), 'a-wrong-token')
    const { shows } = watch(t, namespace)
    const waited: Record<string, number> = {}
    await shows('failed http_401')
    await namespace.renewToken()
    waited.token = await shows('complete, 10.77.3.10')

    // A watch is authorized at its start only, so the loss shows after the next outage.
    await namespace.forbid()
    await plane.kill()
    await shows('failed unreachable')
    await plane.start()
    await shows('failed http_403')
    await namespace.allow()
    waited.permission = await shows('complete, 10.77.3.10')

    await plane.kill()
    await shows('failed unreachable')
    await plane.start()
    waited.outage = await shows('complete, 10.77.3.10')
    t.diagnostic(JSON.stringify(waited))
    assert.ok(Math.max(...Object.values(waited)) <= MAX_BACKOFF_MS, JSON.stringify(waited))
  })

  itInFullRun('is listed again after a restore from backup, and after losing all data', async (t) => {
    const namespace = await createNamespace(plane, 'backup', directory.path)
    await namespace.pod('app-0', { ips: ['10.77.4.10'] })
    const { shows, log } = watch(t, namespace)
    await shows('complete, 10.77.4.10')
    await plane.kill()
    plane.backup()
    await plane.start()
    await shows('complete, 10.77.4.10')
    // The server writes some objects at its start. The old version must be ahead of them.
    for (let count = 0; count < 300; count++) {
      await plane.call('PATCH', '/api/v1/namespaces/backup', { metadata: { labels: { count: String(count) } } })
    }
    await namespace.pod('app-1', { ips: ['10.77.4.11'] })
    await shows('complete, 10.77.4.10, 10.77.4.11')
    await plane.kill()
    plane.restore('backup')
    await plane.start()
    await shows('complete, 10.77.4.10')
    const wentBack = () => log.lines.filter((line) => line.includes('source_went_back')).length
    assert.equal(wentBack(), 1, log.lines.join('\n'))

    await plane.kill()
    plane.restore('nothing')
    await plane.start()
    await shows('failed http_401')
    await createWorker()
    const next = await createNamespace(plane, 'backup', directory.path)
    await next.pod('app-0', { ips: ['10.77.4.20'] })
    await shows('complete, 10.77.4.20')
    assert.equal(wentBack(), 2, log.lines.join('\n'))
  })
})
