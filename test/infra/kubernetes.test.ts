// test/peers/kubernetes/controller.world.test.ts applies these manifests to a real API server, which enforces the restricted level of Pod Security.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import { get } from 'node:http'
import { dirname, join } from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { parse } from 'yaml'
import { serveHealth } from '../../agent/server/http.ts'
import { createFakeLog, createFakeView } from '../support/fakes.ts'
import { createKubernetesSource } from '../../agent/plugins/kubernetes/source.ts'
import { isController, parseConfig } from '../../core/config/config.ts'
import { controlPathOf } from '../../core/config/control-path.ts'
import { kubernetesKinds, kubernetesOptionsSchema, type KubernetesResource } from '../../core/sources/kubernetes.ts'
import { type Asked, startKubernetesServer } from '../support/kubernetes-server.ts'
import { readKustomization } from './manifests.ts'

const ENV = { RELEASE_COOKIE: 'secret', POD_NAME: 'rollcall-0' }

const dockerfile = await readFile(new URL('../../infra/docker/Dockerfile', import.meta.url), 'utf8')
const sidecars = await openFolder('kubernetes')
const controller = await openFolder('kubernetes/controller')

async function openFolder(name: string) {
  const manifests = await readKustomization(name)
  const raw: unknown = parse(await readFile(new URL('rollcall.yaml', manifests.url), 'utf8'))
  const config = parseConfig(raw, { file: 'rollcall.yaml', env: ENV })
  return { name, ...manifests, config, pod: manifests.workload.template.spec }
}

type Folder = typeof sidecars

function container({ pod }: Folder, name = 'rollcall') {
  return pod.containers.find((each) => each.name === name) ?? assert.fail(`expected a container ${name}`)
}

function sourceOptions({ config }: Folder): Record<string, unknown> {
  const [source, ...others] = Object.values(config.topologies).flatMap(({ sources }) => sources)
  assert.deepEqual([source?.kind, others], ['kubernetes', []])
  return source?.options ?? {}
}

function numbersFrom(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}

/** The permissions that a Role needs for these requests, one line each. */
function needed(asked: readonly Asked[]): string[] {
  return asked.map(({ verb, path }) => {
    const [, group = '', resource] = /^\/(?:api|apis\/([^/]+))\/v1\/namespaces\/[^/]+\/([^/]+)$/.exec(path) ?? []
    return `${verb} ${resource}.${group}`
  })
}

function allowed({ rules }): string[] {
  return rules.flatMap(({ apiGroups, resources, verbs }) =>
    apiGroups.flatMap((group) => resources.flatMap((resource) => verbs.map((verb) => `${verb} ${resource}.${group}`))),
  )
}

/** The requests of a source that lists and watches. */
async function requestsOf(t: TestContext, given: Record<string, unknown>): Promise<Asked[]> {
  const resource = (given.resource ?? 'endpointslices') as KubernetesResource
  const server = await startKubernetesServer({ resource, namespace: 'default' })
  t.after(() => server.close())
  const options = kubernetesOptionsSchema.parse({ ...given, namespace: 'default', server: server.url })
  const ended = new AbortController()
  t.after(() => ended.abort())
  const context = {
    source: 'k',
    self: 'app@10.0.0.1',
    signal: ended.signal,
    now: Date.now,
    log: createFakeLog(),
    fetch,
  }
  const stream = createKubernetesSource().watch?.(options, context)[Symbol.asyncIterator]()
  await stream?.next()
  await server.requests(2)
  return server.asked
}

for (const manifests of [sidecars, controller]) {
  const { name, kustomization, config, pod, workload, one } = manifests
  describe(`the manifests in infra/${name}`, () => {
    test('are all in the kustomization', async () => {
      const named = [...kustomization.resources, ...kustomization.configMapGenerator.flatMap(({ files }) => files)]
      const entries = await readdir(manifests.url, { withFileTypes: true })
      const files = entries.filter((entry) => entry.isFile()).map((entry) => entry.name)
      assert.deepEqual(files.sort(), [...named, 'kustomization.yaml'].sort())
    })

    test('allow the requests of the source, and nothing else', async (t) => {
      const asked = await requestsOf(t, sourceOptions(manifests))
      assert.deepEqual(allowed(one('Role')).sort(), [...new Set(needed(asked))].sort())
    })

    test("bind the Role to the pods' service account, in their namespace", () => {
      const { subjects, roleRef } = one('RoleBinding')
      assert.deepEqual(subjects, [{ kind: 'ServiceAccount', name: pod.serviceAccountName }])
      assert.equal(one('ServiceAccount').metadata.name, pod.serviceAccountName)
      assert.deepEqual([roleRef.kind, roleRef.name], ['Role', one('Role').metadata.name])
      // Without a namespace here, the subject has none, and the API server refuses it.
      assert.match(kustomization.namespace, /./)
    })

    test('probe rollcall at an address that the kubelet can reach', async (t) => {
      const { livenessProbe, readinessProbe, ports } = container(manifests)
      const [, host = '', port] = /^(.+):(\d+)$/.exec(config.agent.listen ?? '') ?? []
      // An incomplete mesh must not block a controller's rollout.
      const expected = manifests === controller ? '/readyz/sources' : '/readyz'
      assert.deepEqual([livenessProbe.httpGet.path, readinessProbe.httpGet.path], ['/healthz', expected])
      for (const { httpGet } of [livenessProbe, readinessProbe]) {
        assert.equal(ports.find((each) => each.name === httpGet.port)?.containerPort, Number(port))
      }
      const ended = new AbortController()
      const { url, closed } = await serveHealth(`${host}:0`, { view: createFakeView(), signal: ended.signal })
      t.after(async () => {
        ended.abort()
        await closed
      })
      // The kubelet uses the address of the pod.
      const options = { headers: { Host: `10.1.2.3:${port}` }, agent: false }
      const [response] = await once(get(`${url.replace('[::]', '127.0.0.1')}/healthz`, options), 'response')
      assert.equal(response.resume().statusCode, 200)
    })

    test('give rollcall minutes to start, whatever the state of the cluster', () => {
      const { startupProbe, livenessProbe } = container(manifests)
      assert.deepEqual(startupProbe.httpGet, livenessProbe.httpGet)
      assert.ok(startupProbe.periodSeconds * startupProbe.failureThreshold >= 120)
    })

    test("run the image's command, with the config in its working directory and the state in /dev/shm", () => {
      const [generator] = kustomization.configMapGenerator
      const { args, volumeMounts, securityContext } = container(manifests)
      const mounted = (path: string) =>
        pod.volumes.find((volume) => volume.name === volumeMounts.find(({ mountPath }) => mountPath === path)?.name)
      const workdir = /^WORKDIR (\S+)$/m.exec(dockerfile.slice(dockerfile.lastIndexOf('\nFROM ')))?.[1] ?? ''
      assert.deepEqual(args, ['agent'])
      assert.match(dockerfile, /ln -s \S+\/cli\.js \S+\/bin\/rollcall/)
      assert.deepEqual(generator?.files, ['rollcall.yaml'])
      assert.equal(mounted(workdir)?.configMap?.name, generator?.name)
      // `rollcall leave` and `rollcall status` find the agent at the second path.
      for (const path of [config.agent.state, controlPathOf(config.agent)]) {
        assert.equal(dirname(path ?? ''), '/dev/shm/rollcall')
      }
      assert.equal(securityContext.readOnlyRootFilesystem, true)
    })

    test('have no emptyDir, for which kubectl drain refuses a pod', () => {
      assert.deepEqual(
        pod.volumes.filter((volume) => 'emptyDir' in volume),
        [],
      )
    })

    test('select their own pods', () => {
      assert.deepEqual(workload.selector.matchLabels, workload.template.metadata.labels)
    })
  })
}

describe('the sidecar manifests', () => {
  const { workload, config, one } = sidecars
  const { template } = workload

  test('explain in a comment what the other resources need', async (t) => {
    const comment = (await readFile(new URL('rbac.yaml', sidecars.url), 'utf8')).replaceAll(/\n# /g, ' ')
    for (const resource of ['pods', 'endpoints'] as const) {
      const [, watched] = needed(await requestsOf(t, { resource, selector: 'app=app' }))
      assert.equal(watched, `watch ${resource}.${kubernetesKinds[resource].group}`)
      assert.ok(comment.includes(`\`resource: ${resource}\`, use apiGroups [""] and resources [${resource}]`), comment)
    }
  })

  test('list the pods of the deployment through a headless Service, ready or not', () => {
    const { metadata, spec: service } = one('Service')
    assert.deepEqual([service.clusterIP, service.publishNotReadyAddresses], ['None', true])
    assert.deepEqual(service.selector, template.metadata.labels)
    assert.equal(sourceOptions(sidecars).service, metadata.name)
  })

  test('use the address that the source lists in the name of each node, in both containers', () => {
    for (const name of ['app', 'rollcall']) {
      const { env } = container(sidecars, name)
      const names = env.map((each) => each.name)
      const value = (wanted: string) => env.find((each) => each.name === wanted)
      assert.equal(value('RELEASE_NODE')?.value, 'app@$(POD_IP)')
      // Kubernetes only replaces variables that are defined earlier in the list.
      assert.ok(names.indexOf('POD_IP') < names.indexOf('RELEASE_NODE'))
      assert.equal(value('POD_IP')?.valueFrom?.fieldRef?.fieldPath, 'status.podIP')
      assert.equal(typeof value('RELEASE_COOKIE')?.valueFrom?.secretKeyRef?.name, 'string')
    }
    assert.equal(sourceOptions(sidecars).host, 'ip')
    assert.partialDeepStrictEqual(config.distribution, { beam: { mode: 'sidecar', cookie: 'secret' } })
  })

  test('make the node leave the cluster before it stops', () => {
    assert.deepEqual(container(sidecars).lifecycle.preStop.exec?.command, ['rollcall', 'leave'])
    // The node must still run at that time.
    assert.ok((container(sidecars, 'app').lifecycle.preStop.sleep?.seconds ?? 0) > 0)
  })

  test("restrict epmd and the distribution ports to the deployment's pods, and leave all other ports open", () => {
    const { podSelector, policyTypes, ingress } = one('NetworkPolicy').spec
    const pods = { matchLabels: template.metadata.labels }
    assert.deepEqual([podSelector, policyTypes], [pods, ['Ingress']])
    const [mesh, others, ...more] = ingress
    assert.deepEqual([mesh?.from, others?.from, more], [[{ podSelector: pods }], undefined, []])
    const flags = container(sidecars, 'app').env.find(({ name }) => name === 'ERL_FLAGS')?.value ?? ''
    const [, first, last] = /inet_dist_listen_min (\d+) inet_dist_listen_max (\d+)/.exec(flags) ?? []
    const guarded = [4369, ...numbersFrom(Number(first), Number(last))]
    const open = (rule) =>
      (rule?.ports ?? [])
        .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
        .flatMap(({ port, endPort = port }) => numbersFrom(port, endPort))
    assert.ok(guarded.length > 2, 'a remote shell needs a port too')
    assert.deepEqual(open(mesh), guarded)
    assert.deepEqual(
      open(others),
      numbersFrom(1, 65_535).filter((port) => !guarded.includes(port)),
    )
  })

  test('replace no pod before the new one is ready', () => {
    assert.deepEqual(workload.strategy, { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } })
  })

  test('run nothing as root, and the image has a numeric user', () => {
    assert.match(dockerfile.split('\n').findLast((line) => line.startsWith('USER ')) ?? '', /^USER [1-9]\d*(:\d+)?$/)
  })
})

describe('the controller manifests', () => {
  const { workload, config, one } = controller

  test('run two controllers, which have no name in their config: each is named after its host', () => {
    assert.deepEqual([one('StatefulSet').metadata.name, workload.replicas], ['rollcall', 2])
    assert.ok(isController(config))
    assert.equal(config.node, undefined)
  })

  test('require no particular node names', () => {
    assert.equal(sourceOptions(controller).basename, undefined)
  })

  test('read the cookie from a file that the kubelet updates when the Secret changes', () => {
    const { env, volumeMounts } = container(controller)
    // `rollcall init` writes the name of the Secret into the first volume.
    const { name, secret } = controller.pod.volumes[0] ?? assert.fail()
    const { mountPath, subPath } = volumeMounts.find((mount) => mount.name === name) ?? assert.fail()
    const { cookieFile } = config.distribution.beam
    assert.deepEqual(
      secret?.items.map(({ path }) => join(mountPath, path)),
      [cookieFile],
    )
    assert.equal(subPath, undefined)
    assert.deepEqual(
      env.map((each) => each.name),
      ['POD_NAME'],
    )
  })

  test('start both controllers and publish their names while neither is ready', () => {
    const { podManagementPolicy } = one('StatefulSet').spec
    const { publishNotReadyAddresses } = one('Service').spec
    assert.deepEqual([podManagementPolicy, publishNotReadyAddresses], ['Parallel', true])
  })

  test('let a drain evict one ready controller at a time, and an unready one always', () => {
    assert.deepEqual(one('PodDisruptionBudget').spec, {
      maxUnavailable: 1,
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
      selector: { matchLabels: workload.template.metadata.labels },
    })
  })

  test("open a controller's health port to everyone, and its boot listener only to its namespace", () => {
    const { podSelector, policyTypes, ingress } = one('NetworkPolicy').spec
    const { ports } = container(controller)
    assert.deepEqual([podSelector, policyTypes], [{ matchLabels: workload.template.metadata.labels }, ['Ingress']])
    const [health, ...boot] = ports.map(({ containerPort }) => ({ port: containerPort }))
    assert.deepEqual(ingress, [{ ports: [health] }, { from: [{ podSelector: {} }], ports: boot }])
    assert.deepEqual(boot, [{ port: 4369 }, { port: 4370 }])
  })
})
