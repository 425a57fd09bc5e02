import assert from 'node:assert/strict'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { after, before, test } from 'node:test'
import { parse } from 'yaml'
import { firstFiles } from '../../../cli/init/platform.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { missingReleases } from '../../support/otp.ts'
import { startNamed } from '../dns/named.ts'
import { buildRelease, ELIXIR_OTP } from '../elixir/releases.ts'
import { assertOneCluster, SINGLETON_APP, startOf } from '../elixir/singleton-app.ts'
import { PATIENT_S } from '../erlang/boot/boot-lab.ts'
import { startCli, temporaryFolder } from '../../support/cli-process.ts'
import { type ManifestFolder, readKustomization, type Workload } from '../../infra/manifests.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import { startEpmd } from '../erlang/erlang.ts'
import { createNamespace } from './namespace.ts'
import { enterPod, lendPort } from './pod.ts'
import { createNetwork, type Host, missingNamespaces, withResolvConf } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const CLI = new URL('../../../cli/main.ts', import.meta.url).pathname
const COOKIE = 'cluster'
const HOUR_MS = 3_600_000
const skip = missingPrograms('kube-apiserver', 'openssl')

let folder: Awaited<ReturnType<typeof temporaryFolder>>
let plane: ControlPlane

before(async () => {
  if (skip) return
  folder = await temporaryFolder()
  plane = await createControlPlane(folder.path)
  await plane.start()
  await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
})
after(async () => {
  await plane?.kill()
  await folder?.remove()
})

/** Creates everything in a folder of manifests, as `kubectl apply -k` does. An unknown field is an error. */
async function apply({ manifests }: ManifestFolder, namespace: string): Promise<void> {
  for (const { apiVersion, kind, ...given } of manifests) {
    const group = apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`
    const plural = `${kind.toLowerCase().replace(/y$/, 'ie')}s`
    const subjects = given.subjects?.map((subject) => ({ ...subject, namespace }))
    const body = { apiVersion, kind, ...given, ...(subjects && { subjects }) }
    await plane.call('POST', `${group}/namespaces/${namespace}/${plural}?fieldValidation=Strict`, body)
  }
}

for (const name of ['kubernetes', 'kubernetes/controller']) {
  test(`an API server that admits only restricted pods accepts infra/${name}`, { skip }, async () => {
    const given = await readKustomization(name)
    const namespace = name.replace('/', '-')
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } })
    await apply(given, namespace)
    // The controllers of Kubernetes make the pods, and do not run here.
    const { metadata, spec } = given.workload.template
    const pod = { metadata: { ...metadata, name: 'pod' }, spec }
    await plane.call('POST', `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod)
  })
}

/** Writes the files of `rollcall init kubernetes`. Returns them with the lines that it prints for `vm.args`. */
async function init(): Promise<{ given: ManifestFolder; vmArgs: string[] }> {
  const project = join(folder.path, 'project')
  await mkdir(join(project, 'rollcall'), { recursive: true })
  const pack = async () => ({ tag: 'test', file: 'rollcall.tgz', bytes: Buffer.of() })
  const { files, notes } = await firstFiles('kubernetes', { folder: project, env: {}, pack })
  for (const [path, text] of Object.entries(files)) await writeFile(join(project, path), text)
  const vmArgs = notes.filter((line) => line.includes('-kernel'))
  return { given: await readKustomization(pathToFileURL(join(project, 'rollcall/'))), vmArgs }
}

/** Creates the pods of the StatefulSet, not yet ready. Returns the records that the cluster's DNS would have for them. */
async function createControllerPods({ workload }: ManifestFolder, hosts: readonly Host[]): Promise<string[]> {
  const core = '/api/v1/namespaces/mesh'
  const { template, serviceName } = workload as Workload & { serviceName: string }
  for (const [index, { address }] of hosts.entries()) {
    const name = `rollcall-${index}`
    const spec = { ...template.spec, nodeName: 'worker', hostname: name, subdomain: serviceName }
    await plane.call('POST', `${core}/pods`, { metadata: { ...template.metadata, name }, spec })
    await plane.call('PATCH', `${core}/pods/${name}/status`, {
      status: { phase: 'Running', podIP: address, podIPs: [{ ip: address }] },
    })
  }
  let addresses: { hostname: string; ip: string }[] = []
  await until('the endpoints of the Service', async () => {
    const { subsets } = await plane.call('GET', `${core}/endpoints/${serviceName}`)
    addresses = (subsets as { addresses: typeof addresses }[]).flatMap((subset) => subset.addresses)
    return addresses.length === hosts.length
  })
  return addresses.map(({ hostname, ip }) => `${hostname}.${serviceName}.mesh.svc A ${ip}`)
}

test('with the files of init, each release of a rolling update joins at boot, and a rollout goes on without the controllers', {
  skip: skip || missingReleases([ELIXIR_OTP], 'elixir', 'named') || missingNamespaces(),
  timeout: 900_000,
}, async (t) => {
  const space = await createNamespace(plane, 'mesh', folder.path)
  const { given, vmArgs } = await init()
  await apply(given, 'mesh')
  const asked = { spec: { expirationSeconds: 3_600 } }
  const answer = await plane.call('POST', '/api/v1/namespaces/mesh/serviceaccounts/rollcall/token', asked)
  const serviceAccount = join(folder.path, 'rollcall')
  await cp(space.inCluster.serviceAccount, serviceAccount, { recursive: true })
  await writeFile(join(serviceAccount, 'token'), (answer.status as { token: string }).token)

  const release = await buildRelease(SINGLETON_APP, [...vmArgs, `-kernel net_setuptime ${PATIENT_S}`])
  const network = createNetwork(10)
  t.after(() => release.remove().finally(() => network.remove()))
  const [dns = assert.fail(), ...rest] = network.hosts
  const [controllerHosts, podHosts] = [rest.slice(0, 2), rest.slice(2)]
  const named = await startNamed({
    zones: { 'cluster.local': await createControllerPods(given, controllerHosts) },
    host: dns,
    port: 53,
  })
  t.after(() => named.stop())
  const resolvConf = join(folder.path, 'resolv.conf')
  await writeFile(
    resolvConf,
    `search mesh.svc.cluster.local svc.cluster.local cluster.local\nnameserver ${dns.address}\noptions ndots:5\n`,
  )

  const agents = await Promise.all(
    controllerHosts.map(async (host, index) => {
      await lendPort(t, host, Number(new URL(plane.url).port))
      const POD_NAME = `rollcall-${index}`
      const program = [...enterPod(host, { serviceAccount, hostname: POD_NAME }), process.execPath, CLI]
      const agent = startCli(['agent'], {
        cwd: fileURLToPath(given.url),
        env: { ...(space.inCluster.env as Record<string, string>), RELEASE_COOKIE: COOKIE, POD_NAME },
        program: program as [string, ...string[]],
      })
      t.after(() => agent.child.kill('SIGKILL'))
      await agent.says(/listening for boot calls/)
      return agent
    }),
  )

  const probeBlock = blocks(await readDocument('docs/boot.md'), 'yaml').find((block) => block.includes('startupProbe'))
  const [, ...probe] = parse(probeBlock ?? '').startupProbe.exec.command

  /** Starts a release in the next pod. As with a kubelet, the API server learns the pod's address only afterwards. */
  async function startPod() {
    const { address, enter } = podHosts.shift() ?? assert.fail()
    const epmd = await startEpmd({ port: 4369, enter })
    t.after(() => epmd.stop())
    const options = { node: `app@${address}`, cookie: COOKIE, enter: withResolvConf(enter, resolvConf) }
    const running = release.run(options)
    const start = await startOf(running)
    const name = `app-${address.replaceAll('.', '-')}`
    await space.pod(name, { ips: [address] })
    const passes = async (limitMs: number) =>
      (await release.run(
        options,
        probe.map((word) => word.replace('30_000', String(limitMs))),
      ).ended) === 0
    return { ...running, ...start, name, passes, rpc: (code: string) => release.run(options, ['rpc', code]) }
  }

  const pods = await Promise.all([startPod(), startPod(), startPod()])
  await assertOneCluster(pods)
  assert.equal(pods.filter(({ isLeader }) => isLeader).length, 1)
  for (let replaced = 0; replaced < 3; replaced++) {
    const added = await startPod()
    assert.equal(added.isLeader, !pods.some(({ isLeader }) => isLeader))
    assert.ok(await added.passes(HOUR_MS))
    pods.push(added)
    await assertOneCluster(pods)
    const oldest = pods.shift() ?? assert.fail()
    await space.terminate(oldest.name)
    await oldest.kill()
    await space.remove(oldest.name)
    await assertOneCluster(pods)
  }
  // The names of the controllers are made of their pods' names, and so outlast a restart.
  const hidden = pods[0].rpc('IO.inspect(Enum.sort(Node.list(:hidden)))')
  await hidden.ended
  assert.match(hidden.lines.join(''), /remsh-rollcall@rollcall-0.*remsh-rollcall@rollcall-1/)

  for (const { child } of agents) child.kill('SIGKILL')
  await Promise.all(agents.map(({ ended }) => ended))
  const alone = await startPod()
  assert.deepEqual([alone.hasJoined, await alone.passes(HOUR_MS), await alone.passes(1)], [false, false, true])
})
