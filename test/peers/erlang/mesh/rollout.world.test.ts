import assert from 'node:assert/strict'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parse } from 'yaml'
import { type Running, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { type Peer, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const skip = missingPrograms('erl')
const INFRA = new URL('../../../../infra/kubernetes/', import.meta.url)

interface Deployment {
  readonly replicas: number
  readonly strategy?: { readonly rollingUpdate?: { readonly maxSurge?: number; readonly maxUnavailable?: number } }
  readonly template: {
    readonly spec: { readonly containers: { name: string; readinessProbe?: { httpGet: { path: string } } }[] }
  }
}

/** A version of the deployment. Two versions can have the same cookie. */
interface Version {
  readonly cookie: string
}

interface Pod {
  readonly version: Version
  readonly node: Peer
  readonly agent: Running
  /** Sends the request of the readiness probe. */
  probe(): Promise<Response>
}

/** The deployment of infra/kubernetes, with real nodes and agents as its pods, and a controller that replaces them as Kubernetes does. */
async function deploy(t: TestContext, first: Version) {
  const manifest = parse(await readFile(new URL('deployment.yaml', INFRA), 'utf8')) as { spec: Deployment }
  const { replicas, strategy, template } = manifest.spec
  // The defaults of Kubernetes: a quarter, rounded up and down.
  const { maxSurge = Math.ceil(replicas / 4), maxUnavailable = Math.floor(replicas / 4) } =
    strategy?.rollingUpdate ?? {}
  const path = template.spec.containers.flatMap(({ readinessProbe }) => readinessProbe?.httpGet.path ?? [])[0]
  const { topologies } = parse(await readFile(new URL('rollcall.yaml', INFRA), 'utf8')) as {
    topologies: { app: { policy?: object } }
  }
  const { policy } = topologies.app
  const directory = await temporaryDirectory()
  const [port, endpoints] = [await freePort(), join(directory.path, 'endpoints')]
  let pods: Pod[] = []
  let started = 0
  t.after(async () => {
    await Promise.all(pods.map(({ node }) => node.kill()))
    await directory.remove() // and ends the agents
  })

  /**
   * Sets the pods that the headless service lists, ready or not. It replaces the file atomically, because the agents can read it at any
   * time.
   */
  async function list(names: readonly string[]): Promise<void> {
    await writeFile(`${endpoints}.new`, names.join('\n'))
    await rename(`${endpoints}.new`, endpoints)
  }

  async function add(version: Version): Promise<void> {
    const name = `app@127.0.0.${61 + started++}`
    const listen = `127.0.0.1:${await freePort()}`
    const config = {
      node: name,
      distribution: { beam: { ...version, port } },
      topologies: {
        app: { interval: '1s', sources: [{ exec: { command: ['cat', endpoints] } }], ...(policy && { policy }) },
      },
      agent: { listen },
    }
    const file = join(directory.path, `${name}.json`)
    await writeFile(file, JSON.stringify(config))
    // All nodes have the basename app, but one epmd accepts each name only once. So they run without epmd, on the same port of different
    // addresses.
    const flags = ['-erl_epmd_port', String(port)]
    const node = await startErl({ name, ...version, epmdPort: await freePort(), flags })
    await list([...pods.map((pod) => pod.node.node), name])
    const agent = startCli(['agent', '--config', file], { cwd: directory.path })
    pods.push({ version, node, agent, probe: () => fetch(`http://${listen}${path}`) })
    await agent.says(/http server listening/)
  }

  async function remove(pod: Pod): Promise<void> {
    pods = pods.filter((other) => other !== pod)
    await list(pods.map(({ node }) => node.node))
    pod.agent.child.kill('SIGTERM')
    await pod.agent.ended
    await pod.node.kill()
  }

  async function readyPods(): Promise<Pod[]> {
    const responses = await Promise.all(pods.map(async (pod) => ((await pod.probe()).ok ? [pod] : [])))
    return responses.flat()
  }

  /** Makes the controller's next step towards pods of this version. */
  async function step(wanted: Version): Promise<'add' | 'remove' | 'wait' | 'done'> {
    const old = pods.filter((pod) => pod.version !== wanted)
    const ready = await readyPods()
    const isMissing = pods.length - old.length < replicas
    if (isMissing && pods.length < replicas + maxSurge) {
      await add(wanted)
      return 'add'
    }
    const [oldest] = old
    if (oldest === undefined) return ready.length === replicas ? 'done' : 'wait'
    const left = ready.filter((pod) => pod !== oldest).length
    if (left < replicas - maxUnavailable) return 'wait'
    await remove(oldest)
    return 'remove'
  }

  for (let count = 0; count < replicas; count++) await add(first)
  await until('all pods to be ready', async () => (await readyPods()).length === replicas)
  return { replicas, pods: () => pods, readyPods, step }
}

test('a rollout whose pods join the mesh replaces all of them', { skip }, async (t) => {
  const [before, after] = [{ cookie: 'rollout' }, { cookie: 'rollout' }]
  const { replicas, pods, step } = await deploy(t, before)
  await until('the end of the rollout', async () => (await step(after)) === 'done')
  assert.deepEqual(
    pods().map(({ version }) => version === after),
    Array.from({ length: replicas }, () => true),
  )
})

test('a rollout with a wrong cookie stops at its first pod, and loses none of the old ones', { skip }, async (t) => {
  const [before, after] = [{ cookie: 'rollout' }, { cookie: 'a typo' }]
  const { replicas, pods, readyPods, step } = await deploy(t, before)
  const old = [...pods()]
  assert.equal(await step(after), 'add')
  const newest = pods().at(-1)
  assert.ok(newest)
  await until('the new pod to say why it is not ready', async () => {
    const { missing } = (await (await newest.probe()).json()) as { missing?: string[] }
    const causes = missing?.join() ?? ''
    return old.length === replicas && causes.includes('cookie') && old.every(({ node }) => causes.includes(node.node))
  })
  for (let time = 0; time < 10; time++) assert.equal(await step(after), 'wait')
  assert.deepEqual(await readyPods(), old)
})
