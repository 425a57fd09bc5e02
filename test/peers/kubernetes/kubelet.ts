// A stand-in for the scheduler and the kubelet, for the pods of the controllers. It runs what the API server has in each pod's spec: the command line
// with its variables and volumes, and the readiness probe. So the real StatefulSet controller decides when a pod is replaced.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, readlink, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { isIPv6 } from 'node:net'
import { basename, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { PodSpec, Volume } from '../../infra/manifests.ts'
import { CLI, type Running, startCli } from '../../support/cli-process.ts'
import type { Host } from '../../support/namespaces.ts'
import type { ControlPlane } from './control-plane.ts'
import { enterPod, type Probed, startHttpClient } from './pod.ts'

// A kubelet probes every 10 s. That would only make the tests slower.
const SYNC_MS = 200

interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string }
  readonly spec: PodSpec
}

/** The container of a pod. It is never restarted: a new one means a new pod. */
export interface RunningContainer {
  readonly agent: Running
  /** Each value that the pod's Ready condition has had. */
  readonly readiness: readonly boolean[]
  /** Requests a path from the port of the readiness probe, from outside the pod. */
  readonly get: (path: string) => Promise<Probed>
  /** Runs the startup probe, unless it has passed before. Until it does, the pod is not ready. */
  readonly hasStarted: () => Promise<boolean>
  /** Runs the readiness probe now. */
  readonly probe: () => Promise<Probed>
  /** Updates the mounted Secrets and ConfigMaps. A real kubelet does so about once a minute. */
  readonly syncVolumes: () => Promise<void>
}

export interface Kubelet {
  /** Throws if the pod does not run. */
  readonly container: (pod: string) => RunningContainer
  /** The end of each container's log, and the kubelet's last error. */
  readonly logs: () => string
  /** Kills all containers, and starts no more. */
  readonly stop: () => Promise<void>
}

export interface KubeletOptions {
  readonly namespace: string
  /** For the volumes. */
  readonly directory: string
  /** The host that sends the probes. */
  readonly worker: Host
  /** The pods to run, by name, each with its host. */
  readonly hosts: ReadonlyMap<string, Host>
}

/** Runs the pods in `hosts` on the node `worker`, whenever the API server has them. */
export function startKubelet(plane: ControlPlane, { namespace, directory, worker, hosts }: KubeletOptions): Kubelet {
  const core = `/api/v1/namespaces/${namespace}`
  const client = startHttpClient(worker)
  const containers = new Map<string, RunningContainer & { readiness: boolean[] }>()
  const logs = new Map<string, string>()
  const stopped = new AbortController()

  async function filesOf(volume: Volume, { spec }: Pod): Promise<Record<string, string> | undefined> {
    const read = async (path: string) => (await plane.call('GET', `${core}/${path}`)).data as Record<string, string>
    if (volume.configMap) return await read(`configmaps/${volume.configMap.name}`)
    if (volume.secret) {
      const data = await read(`secrets/${volume.secret.secretName}`)
      return Object.fromEntries(volume.secret.items.map(({ key, path }) => [path, atob(data[key] ?? assert.fail(key))]))
    }
    // The API server adds this volume for the service account.
    if (!('projected' in volume)) return undefined
    const request = { spec: { expirationSeconds: 3_600 } }
    const { status } = await plane.call('POST', `${core}/serviceaccounts/${spec.serviceAccountName}/token`, request)
    return { token: (status as { token: string }).token, namespace, 'ca.crt': plane.ca }
  }

  async function start(pod: Pod, host: Host): Promise<void> {
    const { name, uid } = pod.metadata
    const { args, env, ports, startupProbe, readinessProbe, volumeMounts, workingDir } =
      pod.spec.containers[0] ?? assert.fail()
    const directoryOf = (volume: string) => join(directory, uid, volume)
    async function syncVolumes(): Promise<void> {
      for (const volume of pod.spec.volumes) {
        await mkdir(directoryOf(volume.name), { recursive: true })
        const files = await filesOf(volume, pod)
        if (files) await writeVolume(directoryOf(volume.name), files)
      }
    }
    await syncVolumes()
    await plane.call('POST', `${core}/pods/${name}/binding`, { metadata: { name }, target: { name: 'worker' } })
    const status = { phase: 'Running', podIP: host.address, podIPs: [{ ip: host.address }], ...readyCondition(false) }
    await plane.call('PATCH', `${core}/pods/${name}/status`, { status })

    const all = volumeMounts.map(({ name, mountPath }) => ({ directory: directoryOf(name), mountPath }))
    // The working directory is below /etc, where a test must not create a mount point.
    const cwd = all.find(({ mountPath }) => mountPath === workingDir)?.directory ?? assert.fail()
    const mounts = all.filter(({ mountPath }) => mountPath !== workingDir)
    const variables = env.map((variable) => {
      assert.equal(variable.valueFrom?.fieldRef?.fieldPath, 'metadata.name')
      return [variable.name, name] as const
    })
    const server = new URL(plane.url)
    const agent = startCli(args, {
      cwd,
      env: {
        KUBERNETES_SERVICE_HOST: server.hostname,
        KUBERNETES_SERVICE_PORT: server.port,
        ...Object.fromEntries(variables),
      },
      program: [...enterPod(host, { hostname: name, mounts }), process.execPath, CLI] as unknown as [
        string,
        ...string[],
      ],
    })
    logs.delete(name)
    for (const stream of [agent.child.stdout, agent.child.stderr]) {
      stream?.on('data', (chunk: string) => logs.set(name, `${logs.get(name) ?? ''}${chunk}`.slice(-8_000)))
    }
    const { containerPort } = ports.find((port) => port.name === readinessProbe.httpGet.port) ?? assert.fail()
    const get = (path: string) =>
      client.get(`http://${isIPv6(host.address) ? `[${host.address}]` : host.address}:${containerPort}${path}`)
    assert.equal(startupProbe.httpGet.port, readinessProbe.httpGet.port)
    let hasPassed = false
    async function hasStarted(): Promise<boolean> {
      hasPassed ||= (await get(startupProbe.httpGet.path)).status === 200
      return hasPassed
    }
    const probe = () => get(readinessProbe.httpGet.path)
    containers.set(name, { agent, readiness: [false], get, hasStarted, probe, syncVolumes })
  }

  async function syncPod(pod: Pod, host: Host): Promise<void> {
    const { name, deletionTimestamp } = pod.metadata
    const container = containers.get(name)
    if (deletionTimestamp !== undefined) {
      containers.delete(name)
      container?.agent.child.kill('SIGTERM')
      await container?.agent.ended
      await plane.call('DELETE', `${core}/pods/${name}?gracePeriodSeconds=0`)
      return
    }
    if (container === undefined) return await start(pod, host)
    if (!(await container.hasStarted())) return
    const isReady = (await container.probe()).status === 200
    if (isReady === container.readiness.at(-1)) return
    await plane.call('PATCH', `${core}/pods/${name}/status`, { status: readyCondition(isReady) })
    container.readiness.push(isReady)
  }

  async function run(): Promise<void> {
    while (!stopped.signal.aborted) {
      try {
        for (const pod of (await plane.call('GET', `${core}/pods`)).items as Pod[]) {
          const host = hosts.get(pod.metadata.name)
          if (host) await syncPod(pod, host)
        }
      } catch (error) {
        logs.set('kubelet', String(error))
      }
      await setTimeout(SYNC_MS)
    }
  }

  const running = run()
  return {
    container: (pod) => containers.get(pod) ?? assert.fail(`${pod} does not run`),
    logs: () => [...logs].map(([name, text]) => `${name}:\n${text}`).join('\n'),
    async stop() {
      stopped.abort()
      await running
      client.stop()
      for (const { agent } of containers.values()) agent.child.kill('SIGKILL')
      await Promise.all([...containers.values()].map(({ agent }) => agent.ended))
    },
  }
}

function readyCondition(isReady: boolean): object {
  const lastTransitionTime = new Date().toISOString()
  return { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }] }
}

/** Writes a volume as a kubelet does. Each file is a symlink into `..data`, and one rename points that symlink at a new directory. */
async function writeVolume(directory: string, files: Record<string, string>): Promise<void> {
  const data = join(directory, '..data')
  const previous = await readlink(data).catch(() => undefined)
  const next = await mkdtemp(`${directory}/..version-`)
  for (const [name, text] of Object.entries(files)) await writeFile(join(next, name), text)
  await symlink(basename(next), `${data}_tmp`)
  await rename(`${data}_tmp`, data)
  if (previous !== undefined) return await rm(join(directory, previous), { recursive: true })
  for (const name of Object.keys(files)) await symlink(`..data/${name}`, join(directory, name))
}
