import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { get } from 'node:https'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { createAgent } from '../../../agent/agent.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { createKubernetesSource } from '../../../agent/plugins/kubernetes/source.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { type ControlPlane, createControlPlane } from '../../peers/kubernetes/control-plane.ts'
import { createNamespace, type Namespace } from '../../peers/kubernetes/namespace.ts'
import { missingPrograms } from '../../support/programs.ts'
import { startNode } from './child.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { memoryOf } from './memory.ts'

const SELF = 'app@10.0.0.0'
const PER_SLICE = 100
const MOST = 50 * PER_SLICE
const ROUNDS = 40
const WARMUP = 20
// More than the 20 ms that an agent waits between two plans: this measures a single event, not many at once.
const APART_MS = 60
// Long enough for the list, the first plans and the garbage collections after them.
const SETTLE_MS = 10_000
const SLICES = '/apis/discovery.k8s.io/v1/namespaces'

interface Place {
  readonly root: string
  readonly directory: string
}

/**
 * The time from the write of an EndpointSlice to the plan that includes its new member, compared with the time until a bare watch of the same
 * API server gets the event. Then the memory of an agent with thousands of endpoints.
 */
export async function kubernetesFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingPrograms('kube-apiserver', 'openssl')
  if (missing !== false) return [{ name: 'Kubernetes', skipped: missing }]
  const plane = await createControlPlane(place.directory)
  try {
    await plane.start()
    const figures: Figure[] = []
    for (const size of [PER_SLICE, MOST]) {
      const namespace = await createNamespace(plane, `bench-${size}`, place.directory)
      for (let first = 0; first < size; first += PER_SLICE) {
        await plane.call('POST', `${SLICES}/${namespace.name}/endpointslices`, sliceOf(first, first))
      }
      figures.push(await eventFigure(plane, namespace, size))
      if (size === MOST) figures.push(await memoryFigure(plane, namespace, place))
    }
    return figures
  } finally {
    await plane.kill()
  }
}

async function eventFigure(plane: ControlPlane, namespace: Namespace, size: number): Promise<Figure> {
  const topologies = { bench: { interval: '10m', sources: [{ kubernetes: { service: 'app' } }] } }
  const raw = { node: SELF, topologies, log: { level: 'silent' } }
  const agent = createAgent(parseConfig(raw, { file: 'bench', env: {} }), {
    distribution: createFakeMesh(SELF),
    loadSource: async () => createKubernetesSource({ inCluster: namespace.inCluster }),
  })
  const subjects: number[] = []
  const floors: number[] = []
  const bare = await watchBare(plane, namespace)
  try {
    await agent.start()
    // When all nodes are connected, the initial dials are over.
    while ((agent.plan()?.hold.length ?? 1) > 0 || !agent.hasRun) await delay(APART_MS)
    for (let round = -WARMUP; round < ROUNDS; round++) {
      // One member is replaced with another.
      const planned = new Promise<bigint>((resolve) => {
        const off = agent.on('member_listed', () => {
          off()
          resolve(process.hrtime.bigint())
        })
      })
      const received = bare.next()
      const start = process.hrtime.bigint()
      const changed = sliceOf(0, size + round + WARMUP)
      const written = plane.call('PATCH', `${SLICES}/${namespace.name}/endpointslices/app-0`, changed)
      const [floor, subject] = await Promise.all([received, planned, written])
      await delay(APART_MS)
      if (round < 0) continue
      floors.push(Number(floor - start) / 1e6)
      subjects.push(Number(subject - start) / 1e6)
    }
  } finally {
    bare.close()
    await agent.stop()
  }
  const [subjectMs, floorMs] = [median(subjects), median(floors)]
  return {
    name: `Kubernetes: a write, until it is in a plan, ${size} endpoints`,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs / floorMs,
    unit: 'x',
  }
}

/** A slice with `head` as its first endpoint, followed by the endpoints after `first`. No controller changes it. */
function sliceOf(first: number, head: number): object {
  const hosts = [head, ...Array.from({ length: PER_SLICE - 1 }, (_, index) => first + index + 1)]
  return {
    metadata: { name: `app-${first}`, labels: { 'kubernetes.io/service-name': 'app' } },
    addressType: 'IPv4',
    endpoints: hosts.map((host) => ({
      addresses: [addressOf(host)],
      conditions: { ready: true, serving: true, terminating: false },
      targetRef: { kind: 'Pod', namespace: 'bench', name: `app-${host}`, uid: `00000000-0000-0000-0000-${host}` },
    })),
  }
}

function addressOf(host: number): string {
  return `10.${host >> 16}.${(host >> 8) & 255}.${host & 255}`
}

/** A client that reads without parsing. The promise of `next` resolves when the next changed slice arrives. */
async function watchBare({ url, ca }: ControlPlane, { name, inCluster }: Namespace) {
  const token = await readFile(join(inCluster.serviceAccount, 'token'), 'utf8')
  const target = `${url}${SLICES}/${name}/endpointslices?watch=true&labelSelector=kubernetes.io/service-name=app`
  const asked = get(target, { agent: false, ca, headers: { Authorization: `Bearer ${token}` } })
  const [stream] = await once(asked, 'response')
  let changed = Promise.withResolvers<bigint>()
  stream.on('data', (chunk: Buffer) => {
    if (chunk.includes('"MODIFIED"')) changed.resolve(process.hrtime.bigint())
  })
  stream.on('error', () => undefined)
  return {
    next() {
      changed = Promise.withResolvers()
      return changed.promise
    },
    close: () => asked.destroy(),
  }
}

/** The built agent with the most endpoints, all of them connected, beside an idle Node. */
async function memoryFigure(
  plane: ControlPlane,
  { name, inCluster }: Namespace,
  { root, directory }: Place,
): Promise<Figure> {
  await promisify(execFile)('npm', ['run', 'build', '--silent'], { cwd: root })
  const nodes = join(directory, 'nodes')
  await writeFile(nodes, Array.from({ length: MOST }, (_, host) => `app@${addressOf(host)}\n`).join(''))
  const [tokenFile, caFile] = ['token', 'ca.crt'].map((file) => join(inCluster.serviceAccount, file))
  const kubernetes = { service: 'app', namespace: name, server: plane.url, tokenFile, caFile }
  const config = {
    node: SELF,
    distribution: { exec: { connect: ['true'], disconnect: ['true'], list: ['cat', nodes] } },
    topologies: { web: { sources: [{ kubernetes }] } },
  }
  const file = join(directory, 'endpoints.json')
  await writeFile(file, JSON.stringify(config))
  const programs = [
    ['dist/agent/cli.js', 'agent', '--config', file],
    ['-e', 'setInterval(() => {}, 60_000)'],
  ]
  const started = programs.map((args) => startNode(args, { root }))
  try {
    await delay(SETTLE_MS)
    const [subject, floor] = (await Promise.all(started.map(memoryOf))).map(({ resident }) => resident) as [
      number,
      number,
    ]
    return {
      name: `resident memory of an agent with ${MOST} endpoints, beyond an idle Node`,
      subject: `${subject.toFixed(1)} MB`,
      floor: `${floor.toFixed(1)} MB`,
      value: subject - floor,
      unit: 'MB',
      // 120 MB in all.
      aim: { atMost: 120 - floor },
    }
  } finally {
    for (const each of started) await each.end()
  }
}
