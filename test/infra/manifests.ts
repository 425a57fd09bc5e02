import { readFile } from 'node:fs/promises'
import { parse, parseAllDocuments } from 'yaml'

/** The parts of a Kubernetes object that the tests read. */
export interface Manifest {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly rules: { readonly apiGroups: string[]; readonly resources: string[]; readonly verbs: string[] }[]
  readonly subjects: { readonly kind: string; readonly name: string }[]
  readonly roleRef: { readonly kind: string; readonly name: string }
  readonly spec: object
}

export interface Container {
  readonly name: string
  readonly args: string[]
  readonly workingDir?: string
  readonly env: {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: Record<string, Record<string, string>>
  }[]
  readonly ports: { readonly name: string; readonly containerPort: number }[]
  readonly startupProbe: Probe & { readonly periodSeconds: number; readonly failureThreshold: number }
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
  readonly lifecycle: {
    readonly preStop: { readonly exec?: { readonly command: string[] }; readonly sleep?: { readonly seconds: number } }
  }
  readonly securityContext: Record<string, unknown>
  readonly volumeMounts: { readonly name: string; readonly mountPath: string; readonly subPath?: string }[]
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
}

export interface Volume {
  readonly name: string
  readonly configMap?: { readonly name: string }
  readonly secret?: { readonly secretName: string; readonly items: { readonly key: string; readonly path: string }[] }
}

export interface PodSpec {
  readonly serviceAccountName: string
  readonly containers: Container[]
  readonly volumes: Volume[]
}

/** The spec of a Deployment or a StatefulSet. */
export interface Workload {
  readonly replicas: number
  readonly selector: { readonly matchLabels: object }
  readonly strategy: object
  readonly template: { readonly metadata: { readonly labels: object }; readonly spec: PodSpec }
}

interface Kustomization {
  readonly namespace: string
  readonly resources: string[]
  readonly configMapGenerator: { readonly name: string; readonly files: string[] }[]
}

/** A directory in infra/ that `kubectl apply -k` applies. */
export interface ManifestDirectory {
  readonly url: URL
  readonly kustomization: Kustomization
  readonly manifests: readonly Manifest[]
  /** The only manifest of a kind. Throws unless there is exactly one. */
  readonly one: (...kinds: string[]) => Manifest
  /** The Deployment or the StatefulSet. */
  readonly workload: Workload
}

/** Reads a directory in infra/, such as `kubernetes`, or one at a URL. */
export async function readKustomization(name: string | URL): Promise<ManifestDirectory> {
  const url = typeof name === 'string' ? new URL(`../../infra/${name}/`, import.meta.url) : name
  const read = (file: string) => readFile(new URL(file, url), 'utf8')
  const kustomization = parse(await read('kustomization.yaml')) as Kustomization
  const texts = await Promise.all(kustomization.resources.map(read))
  const manifests = texts.flatMap((text) => parseAllDocuments(text).map((document) => document.toJS() as Manifest))
  function one(...kinds: string[]): Manifest {
    const [found, ...more] = manifests.filter(({ kind }) => kinds.includes(kind))
    if (found === undefined || more.length > 0) throw new Error(`expected one ${kinds.join(' or ')} in ${url.pathname}`)
    return found
  }
  return { url, kustomization, manifests, one, workload: one('Deployment', 'StatefulSet').spec as Workload }
}
