// Two apps deploy the files of `rollcall init kubernetes` to one namespace with the real kubectl. The network has only IPv6, and both apps have the
// same cookie and basename, so nothing but the generated names keeps them apart.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { createNetwork, missingNamespaces, withResolvConf } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { startNamed } from '../dns/named.ts'
import { PATIENT_S } from '../erlang/boot/boot-lab.ts'
import { COUNT_NODEDOWN, NODEDOWNS, startEpmd, startErl } from '../erlang/erlang.ts'
import { createControlPlane } from './control-plane.ts'
import { hasJoined, init, isCluster, recordsOf } from './controller-lab.ts'
import { startKubelet } from './kubelet.ts'
import { createNamespace } from './namespace.ts'
import { lendPort } from './pod.ts'

const APPS = ['shop', 'blog']
const CONTROLLERS = APPS.flatMap((app) => [`${app}-rollcall-0`, `${app}-rollcall-1`])
const NODES_PER_APP = 2
// Without it, kubectl waits forever.
const LIMIT = '--timeout=3m'
const [namespace, cookie, epmdPort] = ['shared', 'the-same-cookie', 4369]

test('two apps in one namespace keep their own controllers, form separate clusters, and let a drain pass', {
  skip: missingPrograms('kube-apiserver', 'kubectl', 'openssl', 'erl', 'epmd', 'named') || missingNamespaces(),
  timeout: 600_000,
}, async (t) => {
  const temporary = await temporaryDirectory()
  const directory = temporary.path
  const controllers = ['statefulset-controller', 'disruption-controller']
  const plane = await createControlPlane(directory, { controllers, family: 6 })
  const network = createNetwork(1 + CONTROLLERS.length + APPS.length * NODES_PER_APP, 6)
  const [worker = assert.fail(), ...free] = network.hosts
  const hosts = new Map(CONTROLLERS.map((name) => [name, free.shift() ?? assert.fail()]))
  for (const host of hosts.values()) await lendPort(t, host, Number(new URL(plane.url).port))
  const kubelet = startKubelet(plane, { namespace, directory, worker, hosts })
  t.after(async () => {
    await kubelet.stop()
    await plane.kill()
    network.remove()
    await temporary.remove()
  })
  await plane.start()
  await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
  const space = await createNamespace(plane, namespace, directory)
  const kubectl = (...args: string[]) => plane.kubectl('--namespace', namespace, ...args)

  const records: string[] = []
  for (const app of APPS) {
    const project = join(directory, app)
    await mkdir(project)
    await writeFile(join(project, 'mix.exs'), `def project, do: [app: :${app}]`)
    const { bootLines } = await init(project, { app, namespace })
    await writeFile(join(project, 'vm.args'), [...bootLines, `-kernel net_setuptime ${PATIENT_S}`].join('\n'))
    await kubectl('create', 'secret', 'generic', `${app}-cookie`, `--from-literal=cookie=${cookie}`)
    // kubectl says "configured" or "unchanged" for an object that the other app has created.
    assert.match(await kubectl('apply', '-k', join(project, 'rollcall')), /^(\S+ created\n)+$/)
    records.push(...(await recordsOf(plane, { namespace, service: `${app}-rollcall` }, kubelet.logs)))
  }
  const named = await startNamed({ zones: { 'cluster.local': records }, host: worker, port: 53 })
  t.after(() => named.stop())
  const resolvConf = join(directory, 'resolv.conf')
  await writeFile(resolvConf, `search ${namespace}.svc.cluster.local\nnameserver ${worker.address}\noptions ndots:5\n`)
  for (const name of CONTROLLERS) await kubelet.container(name).agent.says(/"boot":"boot@[^"]+","port":\d+/)

  async function startPod(app: string) {
    const { address, enter } = free.shift() ?? assert.fail()
    const epmd = await startEpmd({ port: epmdPort, enter })
    t.after(() => epmd.stop())
    const flags = ['-proto_dist', 'inet6_tcp', '-args_file', join(directory, app, 'vm.args')]
    const name = `app@${address}`
    const peer = await startErl({ name, cookie, epmdPort, flags, enter: withResolvConf(enter, resolvConf) })
    t.after(() => peer.kill())
    assert.ok(await hasJoined(peer), `${name} joins at boot\n${kubelet.logs()}`)
    await peer.evaluate(COUNT_NODEDOWN)
    await space.pod(`${app}-${free.length}`, { app, ips: [address] })
    return peer
  }

  const clusters = []
  for (const app of APPS) clusters.push([await startPod(app), await startPod(app)])
  for (const app of APPS) await kubectl('rollout', 'status', `statefulset/${app}-rollcall`, LIMIT)
  for (const name of CONTROLLERS) {
    const isFormed = async () => (await kubelet.container(name).get('/readyz')).status === 200
    await until(`${name} to report a cluster`, isFormed, { hint: kubelet.logs })
    const state = `/proc/${kubelet.container(name).agent.child.pid}/root/dev/shm/rollcall/state.json`
    await until(`${name} to write its state`, async () => existsSync(state), { hint: kubelet.logs })
  }
  for (const peers of clusters) assert.ok(await isCluster(peers))

  // The stand-in for the scheduler puts each replacement on the same node. The budget admits the second eviction once the first one is ready.
  const before = CONTROLLERS.map(kubelet.container)
  await plane.kubectl('drain', 'worker', '--pod-selector=app=shop-rollcall', LIMIT)
  assert.deepEqual(
    before.map(({ agent }) => agent.child.exitCode),
    [0, 0, null, null],
  )
  for (const peers of clusters) assert.ok(await isCluster(peers))
  for (const peer of clusters.flat()) assert.equal(await peer.evaluate(NODEDOWNS), '0')
})
