import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLI, type Running, startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { createControlPlane } from './control-plane.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang/erlang.ts'
import { createNamespace } from './namespace.ts'
import { lendPort } from './pod.ts'
import { createNetwork, missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const COOKIE = 'cluster'
const EPMD_PORT = 4369
const CONFIG = JSON.stringify({
  distribution: { beam: { mode: 'sidecar', cookie: COOKIE } },
  topologies: { app: { sources: [{ kubernetes: { service: 'app' } }] } },
})
// Mounts the service account as a kubelet does. The mounts disappear when the program exits.
const WITH_ACCOUNT = `
  folder=/run/secrets/kubernetes.io/serviceaccount
  mount -t tmpfs none /run && mkdir -p $folder && mount --bind "$0" $folder && exec "$@"`

test('Erlang nodes in pods find each other through the API server, and lose only the pod that is deleted or replaced', {
  skip: missingPrograms('kube-apiserver', 'openssl', 'erl', 'epmd') || missingNamespaces(),
  timeout: 600_000,
}, async (t) => {
  const directory = await temporaryDirectory({ 'rollcall.yaml': CONFIG })
  t.after(() => directory.remove())
  const plane = await createControlPlane(directory.path)
  t.after(() => plane.kill())
  await plane.start()
  await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
  const namespace = await createNamespace(plane, 'mesh', directory.path)
  const network = createNetwork(3)
  t.after(() => network.remove())
  const agents: Running[] = []

  async function startPod(index: number): Promise<{ node: Peer; stop(): Promise<void> }> {
    const host = network.hosts[index] ?? assert.fail()
    const { address, enter } = host
    const node = await startErl({ name: `app@${address}`, cookie: COOKIE, epmdPort: EPMD_PORT, enter })
    t.after(() => node.kill())
    await node.evaluate(COUNT_NODEDOWN)
    await namespace.pod(`app-${index}`, { ips: [address] })
    const program = [...enter, 'sh', '-c', WITH_ACCOUNT, namespace.inCluster.serviceAccount, process.execPath, CLI]
    const env = { ...(namespace.inCluster.env as Record<string, string>), RELEASE_NODE: node.node }
    const options = { cwd: directory.path, env, program: program as [string, ...string[]] }
    const agent = startCli(['agent'], options)
    agents.push(agent)
    async function stop(): Promise<void> {
      await namespace.terminate(`app-${index}`)
      agent.child.kill('SIGTERM')
      await agent.ended
      await node.kill()
      await namespace.remove(`app-${index}`)
    }
    t.after(() => agent.child.kill('SIGKILL'))
    return { node, stop }
  }

  async function isMesh(...nodes: Peer[]): Promise<boolean> {
    const lists = await Promise.all(nodes.map((peer) => peer.evaluate('lists:sort([node() | nodes()])')))
    const all = `[${nodes.map(({ node }) => `'${node}'`).join()}]`
    return lists.every((list) => list === all)
  }

  for (const host of network.hosts) {
    await lendPort(t, host, Number(new URL(plane.url).port))
    const epmd = await startEpmd({ port: EPMD_PORT, enter: host.enter })
    t.after(() => epmd.stop())
  }
  const [one, two, three] = [await startPod(0), await startPod(1), await startPod(2)]
  await until('a mesh of three nodes', () => isMesh(one.node, two.node, three.node))

  await three.stop()
  await until('a mesh of two nodes', () => isMesh(one.node, two.node))

  // As in a StatefulSet, the new pod has the old pod's name. Here it also has the same address.
  await two.stop()
  const next = await startPod(1)
  await until('a mesh with the new pod', () => isMesh(one.node, next.node))
  assert.deepEqual([await one.node.evaluate(NODEDOWNS), await next.node.evaluate(NODEDOWNS)], ['2', '0'])
})
