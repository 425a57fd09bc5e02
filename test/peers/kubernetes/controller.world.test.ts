import assert from 'node:assert/strict'
import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { after, before, test } from 'node:test'
import { startCli, temporaryFolder } from '../../support/cli-process.ts'
import { type ManifestFolder, readKustomization } from '../../infra/manifests.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import { startEpmd, startErl } from '../erlang/erlang.ts'
import { createNamespace } from './namespace.ts'
import { enterPod, lendPort } from './pod.ts'
import { createNetwork, missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const CLI = new URL('../../../cli/main.ts', import.meta.url).pathname
const COOKIE = 'cluster'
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

test('two controllers in pods, with nothing but their manifests, connect the nodes of an app, and have names that last', {
  skip: skip || missingPrograms('erl', 'epmd') || missingNamespaces(),
  timeout: 600_000,
}, async (t) => {
  const space = await createNamespace(plane, 'mesh', folder.path)
  const given = await readKustomization('kubernetes/controller')
  await apply(given, 'mesh')
  const asked = { spec: { expirationSeconds: 3_600 } }
  const answer = await plane.call('POST', '/api/v1/namespaces/mesh/serviceaccounts/rollcall/token', asked)
  const serviceAccount = join(folder.path, 'rollcall')
  await cp(space.inCluster.serviceAccount, serviceAccount, { recursive: true })
  await writeFile(join(serviceAccount, 'token'), (answer.status as { token: string }).token)

  const network = createNetwork(4)
  t.after(() => network.remove())
  const [one = assert.fail(), two = assert.fail(), ...controllers] = network.hosts
  const nodes = await Promise.all(
    [one, two].map(async ({ address, enter }) => {
      const epmd = await startEpmd({ port: 4369, enter })
      t.after(() => epmd.stop())
      const node = await startErl({ name: `app@${address}`, cookie: COOKIE, epmdPort: 4369, enter })
      t.after(() => node.kill())
      await space.pod(`app-${address.replaceAll('.', '-')}`, { ips: [address] })
      return node
    }),
  )
  for (const [index, host] of controllers.entries()) {
    await lendPort(t, host, Number(new URL(plane.url).port))
    const program = [...enterPod(host, { serviceAccount, hostname: `rollcall-${index}` }), process.execPath, CLI]
    const agent = startCli(['agent'], {
      cwd: fileURLToPath(given.url),
      env: { ...(space.inCluster.env as Record<string, string>), RELEASE_COOKIE: COOKIE },
      program: program as [string, ...string[]],
    })
    t.after(() => agent.child.kill('SIGKILL'))
  }

  const linksOf = (type: string) =>
    Promise.all(nodes.map((node) => node.evaluate(`lists:sort(nodes(${type}))`))).then((lists) => lists.join(' '))
  await until('the nodes to be connected', async () => {
    return (await linksOf('visible')) === `['app@${two.address}'] ['app@${one.address}']`
  })
  const both = "['remsh-rollcall@rollcall-0','remsh-rollcall@rollcall-1']"
  await until('both controllers at each node', async () => (await linksOf('hidden')) === `${both} ${both}`)
})
