// One release is made with the quickstart's steps, and started as each platform's guide says. Network namespaces stand
// in for hosts, pods and machines. first-deploy.world.test.ts has AWS.
import assert from 'node:assert/strict'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, it, type TestContext } from 'node:test'
import { parse } from 'yaml'
import { directoryWith } from '../cli/set-up.ts'
import { createControlPlane } from '../peers/kubernetes/control-plane.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { nodesIn, untilFullMesh } from '../support/full-mesh.ts'
import { missingNamespaces } from '../support/namespaces.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { missingPrograms } from '../support/programs.ts'
import { startServe } from '../support/serve-process.ts'
import { HANG_MS, until } from '../support/until.ts'
import { shell } from './cloud-account.ts'
import { installPackage } from './installed.ts'
import { buildImage, createApp, openHosts, replaceIn } from './phoenix-app.ts'

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

/** The first block of a guide that contains these words. */
async function blockOf(guide: string, words: string, language = 'sh'): Promise<string> {
  const page = await readDocument(`docs/guides/${guide}.md`)
  return blocks(page, language).find((block) => block.includes(words)) ?? assert.fail(`${guide} has no ${words}.`)
}

/** Takes steps 2 and 3, for Workers and Elixir. Each `deploy` serves the project's config with a new registry. */
async function followQuickstart(t: TestContext) {
  const quickstart = (await readDocument('docs/guides/quickstart.md')).replaceAll('rollcall-serve', 'rollcall-worker')
  const app = await createApp(t)
  const [init] = /rollcall init worker.*/.exec(quickstart)
  const printed = await shell(`${installed.directory}/node_modules/.bin/${init}`, app)
  await replaceIn(join(app, 'mix.exs'), /# \{:dep_from_hexpm.*/, /\{:rollcall, path.*?\}/.exec(quickstart)[0])
  await replaceIn(join(app, 'lib/shop/application.ex'), /# \{Shop.Worker.*/, blocks(quickstart, 'elixir')[0])
  await appendFile(join(app, 'rel/env.sh.eex'), linesBelow(printed, 'In rel/env.sh.eex').join('\n'))
  const [copyClient] = blocks(quickstart, 'dockerfile')[0].split('\n')
  await replaceIn(join(app, 'Dockerfile'), /^(?=RUN mix deps.get)/m, `${copyClient}\n`)

  const config = await readFile(join(app, 'rollcall-worker/rollcall.yaml'), 'utf8')
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(printed)
  async function deploy(t: TestContext) {
    const { url } = await startServe(t, parse(config.replace('durable-object', 'memory')))
    return { url, exported: [`ROLLCALL_URL=${url}`, `ROLLCALL_TOKEN=${token}`] }
  }
  return { release: await buildImage(t, app), deploy }
}

/** Runs the guide's `rpc` command on the first host. */
async function assertListsPeer(guide: string, [first, second]): Promise<void> {
  const [command] = /bin\/shop rpc '.*'/.exec(await blockOf(guide, 'Node.list'))
  assert.deepEqual(nodesIn(await first.exec(command)), [second.node])
}

async function runInContainers(t: TestContext, { release, deploy }): Promise<void> {
  const { url, exported } = await deploy(t)
  const script = `${await blockOf('containers', 'RELEASE_COOKIE')}cat shop.env`
  const variables = (await shell(script, await directoryWith(t), exported)).trim().split('\n')
  const hosts = await openHosts(t, 2)
  for (const host of hosts) await host.start(release, { url, variables })
  await untilFullMesh(hosts, HANG_MS)
  await assertListsPeer('containers', hosts)

  const [first, second] = hosts
  await first.exec(`NEW_COOKIE=0new\n${await blockOf('operations', 'set_cookie')}`)
  await first.stop()
  await first.start(release, { url, variables: [...variables, 'RELEASE_COOKIE=0new'] })
  await untilFullMesh(hosts, HANG_MS)
  assert.deepEqual(second.lost(), [first.node])
}

async function runOnKubernetes(t: TestContext, { release, deploy }): Promise<void> {
  const { url, exported } = await deploy(t)
  t.after(() => plane.kill())
  const directory = await directoryWith(t)
  const plane = await createControlPlane(directory)
  await plane.start()
  const admin = [`KUBECONFIG=${directory}/kubeconfig`, `HOME=${directory}`]
  await shell(await blockOf('kubernetes', 'create secret'), directory, [...admin, ...exported])
  await plane.kubectl('create', 'deployment', 'shop', '--image=shop')
  const container = { name: 'shop', ...parse(await blockOf('kubernetes', 'envFrom', 'yaml')) }
  const patch = JSON.stringify({ spec: { template: { spec: { containers: [container] } } } })
  await plane.kubectl('patch', 'deployment', 'shop', '--warnings-as-errors', '--patch', patch)

  async function startPod(host): Promise<void> {
    const { data } = await plane.call(
      'GET',
      `/api/v1/namespaces/default/secrets/${container.envFrom[0].secretRef.name}`,
    )
    const variables = Object.entries(data).map(([name, value]) => `${name}=${atob(value)}`)
    await host.start(release, { url, variables })
  }
  const probe = container.readinessProbe.exec.command.map((word) => `'${word.replace('/app/', '')}'`).join(' ')
  const [late, ...pods] = await openHosts(t, 3)
  for (const pod of pods) await startPod(pod)
  await untilFullMesh(pods, HANG_MS)
  await until('the probe to pass', async () => (await pods[1].exec(probe)) === '')
  await assertListsPeer('kubernetes', pods)

  await shell(await blockOf('kubernetes', 'patch secret'), directory, [...admin, 'NEW_TOKEN=-unknown'])
  await startPod(late)
  const askNode = await blockOf('troubleshooting', 'rollcall.status')
  await until('the refused token', async () => /unauthenticated/.test(await late.exec(askNode)), { hint: late.output })
  await assert.rejects(late.exec(probe), /MatchError/)
}

async function runOnFly(t: TestContext, { release, deploy }): Promise<void> {
  const { url, exported } = await deploy(t)
  const copy = await directoryWith(t)
  await shell(`cp -r ${join(release, '../..')}/. .`, copy)
  const linesOfFlyLaunch = await blockOf('fly', 'RELEASE_NODE')
  await writeFile(join(copy, 'releases/0.1.0/env.sh'), linesOfFlyLaunch)
  const calls = await shell(`fly() { echo "$@"; }\n${await blockOf('fly', 'fly secrets')}`, copy, exported)
  const machines = await openHosts(t, 2, 6)
  for (const [build, machine] of machines.entries()) {
    const own = ['FLY_APP_NAME=shop', `FLY_IMAGE_REF=shop:deployment-${build}`, `FLY_PRIVATE_IP=${machine.address}`]
    machine.node = `shop-${build}@${machine.address}`
    await machine.start(join(copy, 'bin/shop'), { url, variables: [...own, ...calls.match(/\w+=\S+/g)] })
  }
  await untilFullMesh(machines, HANG_MS)
  await assertListsPeer('fly', machines)
}

it("a release with the quickstart's edits forms a cluster", {
  skip: installed.missing || missingPrograms('elixir', 'openssl') || missingNamespaces(),
}, async (t) => {
  const app = await followQuickstart(t)
  await t.test('in containers, and stays one while its cookie changes', (t) => runInContainers(t, app))
  await t.test('on Fly.io, with only IPv6 and across builds', (t) => runOnFly(t, app))
  const skip = missingPrograms('kube-apiserver', 'kubectl')
  await t.test('on Kubernetes, where a wrong token fails the probe', { skip }, (t) => runOnKubernetes(t, app))
})
