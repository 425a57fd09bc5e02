import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { parse } from 'yaml'
import { blocks, readDocument } from '../../support/documents.ts'
import { missingReleases } from '../../support/otp.ts'
import { buildRelease, ELIXIR_OTP } from '../elixir/releases.ts'
import { assertOneCluster, SINGLETON_APP, startOf } from '../elixir/singleton-app.ts'
import { NODEDOWNS } from '../erlang/erlang.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { readKustomization } from '../../infra/manifests.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import { apply, type AppPod, CONTROLLERS, deployControllers, hasJoined, isCluster } from './controller-lab.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { itInFullRun } from '../../support/suites.ts'

const COOKIE = 'cluster'
const HOUR_MS = 3_600_000
const skip = missingPrograms('kube-apiserver', 'openssl')
const skipWithErlang = skip || missingPrograms('erl', 'epmd', 'named') || missingNamespaces()

let directory: Awaited<ReturnType<typeof temporaryDirectory>>
let plane: ControlPlane

before(async () => {
  if (skip) return
  directory = await temporaryDirectory()
  plane = await createControlPlane(directory.path, { controllers: ['statefulset-controller'] })
  await plane.start()
  await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
})
after(async () => {
  await plane?.kill()
  await directory?.remove()
})

for (const name of ['kubernetes', 'kubernetes/controller']) {
  test(`an API server that admits only restricted pods accepts infra/${name}`, { skip }, async () => {
    const given = await readKustomization(name)
    const namespace = name.replace('/', '-')
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } })
    await apply(plane, given, namespace)
    // Pod Security only warns about a workload. It refuses the pods.
    const { metadata, spec } = given.workload.template
    const pod = { metadata: { ...metadata, name: 'pod' }, spec }
    await plane.call('POST', `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod)
  })
}

test('with the files of init, each release of a rolling update joins at boot, and a rollout continues without the controllers', {
  skip: skip || missingReleases([ELIXIR_OTP], 'elixir', 'named') || missingNamespaces(),
  timeout: 900_000,
}, async (t) => {
  const lab = await deployControllers(t, plane, { namespace: 'mesh', directory: directory.path, cookie: COOKIE })
  const { space } = lab
  const release = await buildRelease(SINGLETON_APP, lab.vmArgs)
  t.after(() => release.remove())

  const [probe, limitedProbe] = blocks(await readDocument('docs/guides/boot.md'), 'yaml')
    .filter((block) => block.includes('readinessProbe'))
    .map((block) => parse(block).readinessProbe.exec.command.slice(1))
  const limitedTo = (ms: number) => limitedProbe.map((word) => word.replace('30_000', String(ms)))

  /** Starts a release in the next pod. As with a kubelet, the API server learns the pod's address only afterwards. */
  async function startPod() {
    const { address, enter } = await lab.nextHost()
    const options = { node: `app@${address}`, cookie: COOKIE, enter }
    const running = release.run(options)
    const start = await startOf(running)
    const name = `app-${address.replaceAll('.', '-')}`
    await space.pod(name, { ips: [address] })
    const passes = async (command: string[]) => (await release.run(options, command).ended) === 0
    return { ...running, ...start, name, passes, rpc: (code: string) => release.run(options, ['rpc', code]) }
  }

  const pods = await Promise.all([startPod(), startPod(), startPod()])
  await assertOneCluster(pods)
  assert.equal(pods.filter(({ isLeader }) => isLeader).length, 1)
  for (let replaced = 0; replaced < 3; replaced++) {
    const added = await startPod()
    assert.equal(added.isLeader, !pods.some(({ isLeader }) => isLeader))
    assert.ok(await added.passes(probe))
    pods.push(added)
    await assertOneCluster(pods)
    const oldest = pods.shift() ?? assert.fail()
    await space.terminate(oldest.name)
    await oldest.kill()
    await space.remove(oldest.name)
    await assertOneCluster(pods)
  }
  // The controllers are named after their pods, so their names survive a restart.
  const hidden = pods[0].rpc('IO.inspect(Enum.sort(Node.list(:hidden)))')
  await hidden.ended
  assert.match(hidden.lines.join(''), /remsh-rollcall@rollcall-0.*remsh-rollcall@rollcall-1/)

  await lab.kubelet.stop()
  const alone = await startPod()
  assert.deepEqual([alone.hasJoined, await alone.passes(probe)], [false, false])
  assert.deepEqual([await alone.passes(limitedTo(HOUR_MS)), await alone.passes(limitedTo(1))], [false, true])
})

const lossesOf = (pods: readonly AppPod[]) =>
  Promise.all(pods.map(async (pod) => Number(await pod.evaluate(NODEDOWNS))))

itInFullRun(
  'a cookie rotation keeps the old pods connected, and ends with one cluster and no restart of a controller',
  {
    skip: skipWithErlang,
    timeout: 600_000,
  },
  async (t) => {
    const lab = await deployControllers(t, plane, { namespace: 'rotation', directory: directory.path, cookie: COOKIE })
    const { kubelet } = lab
    const old = await Promise.all([lab.startApp(), lab.startApp(), lab.startApp()])
    for (const pod of old) await lab.untilReady(pod)
    await lab.until('a cluster of the old pods', () => isCluster(old))
    await lab.untilStatus({ readyReplicas: 2 })
    const controllers = CONTROLLERS.map(kubelet.container)

    // A new pod has the new cookie at once. A kubelet updates the file of a running pod up to a minute later.
    await lab.setCookie('rotated')
    const early = await lab.startApp()
    assert.deepEqual([await hasJoined(early), await isCluster([early])], [false, true])
    async function updateFile(name: string): Promise<void> {
      const { syncVolumes, agent } = kubelet.container(name)
      await syncVolumes()
      await agent.says(/cookie_changed/)
    }
    // Each kubelet has its own schedule. One controller with the new cookie is enough, even if it is not the one that
    // nodes call first.
    await updateFile('rollcall-1')
    await lab.until('the early pod to join', () => hasJoined(early))
    await updateFile('rollcall-0')

    const added: AppPod[] = []
    while (old.length > 0) {
      const pod = added.length === 0 ? early : await lab.startApp()
      assert.ok(await hasJoined(pod), 'a later pod joins at boot')
      await lab.untilReady(pod)
      added.push(pod)
      assert.deepEqual([await isCluster(old), await isCluster(added)], [true, true])
      // Each old pod has lost only the pods that were deleted.
      assert.deepEqual(await lossesOf(old), Array(old.length).fill(added.length - 1))
      await old.shift()?.remove()
      await lab.until('the old pods to lose the deleted one', () => isCluster(old))
    }

    for (const { get } of controllers)
      await lab.until('a complete mesh', async () => (await get('/readyz')).status === 200)
    assert.ok(await isCluster(added))
    assert.deepEqual(await lossesOf(added), [0, 0, 0])
    assert.deepEqual(CONTROLLERS.map(kubelet.container), controllers)
    for (const { agent, readiness } of controllers) {
      assert.deepEqual([agent.child.exitCode, agent.child.signalCode, readiness], [null, null, [false, true]])
    }
  },
)

itInFullRun(
  'the controllers work while they wait for the app, and a wrong selector stops their rollout at the first replica',
  {
    skip: skipWithErlang,
    timeout: 600_000,
  },
  async (t) => {
    const lab = await deployControllers(t, plane, { namespace: 'selector', directory: directory.path, cookie: COOKIE })
    const { kubelet } = lab
    for (const name of CONTROLLERS) {
      await lab.untilLookup(name)
      assert.ok(await kubelet.container(name).hasStarted(), 'the startup probe passes without the app')
      assert.equal((await kubelet.container(name).probe()).status, 503)
      // An unready controller does not block a drain.
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }
      await plane.call('POST', `/api/v1/namespaces/selector/pods/${name}/eviction?dryRun=All`, eviction)
    }
    const first = await lab.startApp()
    assert.ok(await hasJoined(first), 'the first pod joins at boot, through controllers that are not ready')
    const pods = [first, await lab.startApp()]
    await lab.untilStatus({ readyReplicas: 2 })
    await lab.until('a cluster of two pods', () => isCluster(pods))
    const working = kubelet.container('rollcall-0')

    const misspelled = lab.config.replace('app=app', 'app=ap')
    assert.notEqual(misspelled, lab.config)
    await lab.rollOut(misspelled)
    await lab.untilStatus({ replicas: 2, updatedReplicas: 1, readyReplicas: 1 })
    await lab.untilLookup('rollcall-1')
    const broken = kubelet.container('rollcall-1')

    // One pod calls both controllers at boot. The other calls none, so only a source can find it.
    pods.push(await lab.startApp())
    assert.ok(await hasJoined(pods[2] ?? assert.fail()), 'a pod joins at boot while the rollout is stopped')
    pods.push(await lab.startApp({ callsAtBoot: false }))
    await lab.until('a cluster of four pods', () => isCluster(pods))
    assert.deepEqual([(await broken.probe()).status, broken.readiness], [503, [false]])
    await lab.untilStatus({ replicas: 2, updatedReplicas: 1, readyReplicas: 1 })
    assert.equal(kubelet.container('rollcall-0'), working)

    // A corrected config replaces both, and nobody has to delete the unready pod.
    await lab.rollOut(`${lab.config}# corrected\n`)
    await lab.untilStatus({ updatedReplicas: 2, readyReplicas: 2 })
    assert.ok(await isCluster(pods))
    assert.deepEqual(await lossesOf(pods), [0, 0, 0, 0])
  },
)
