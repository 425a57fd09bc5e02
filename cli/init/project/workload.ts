import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { listFiles } from './list-files.ts'

/** What a manifest says about the pods in which the nodes run. */
export interface Workload {
  readonly file: string
  readonly namespace: string | undefined
  /** The labels of its pods, as a selector: `app=web`. */
  readonly selector: string
  /** The part before the `@` in RELEASE_NODE. */
  readonly basename: string | undefined
  /** The secret with the cookie. */
  readonly secret: { readonly name: string; readonly key: string } | undefined
}

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } }
}
interface Manifest {
  readonly kind?: string
  readonly metadata?: { readonly name?: string; readonly namespace?: string }
  readonly spec?: {
    readonly selector?: { readonly matchLabels?: Readonly<Record<string, string>> }
    readonly template?: { readonly spec?: { readonly containers?: readonly { readonly env?: readonly Variable[] }[] } }
  }
}

// Manifests are rarely deeper, and a project can have many other files.
const SEARCH = { depth: 3, skip: ['node_modules', 'deps', '_build', 'vendor', 'rollcall'] }
const WORKLOAD = /^kind:\s*["']?(Deployment|StatefulSet)\b/m

/** Finds the Deployments and StatefulSets in a folder. Templates that are no YAML, as those of Helm, are left out. */
export function findWorkloads(folder: string): Workload[] {
  const files = listFiles(folder, SEARCH).filter((file) => /\.ya?ml$/.test(file))
  return files.flatMap((file) => {
    const text = readFileSync(join(folder, file), 'utf8')
    if (!WORKLOAD.test(text)) return []
    return parseAllDocuments(text, { logLevel: 'silent' }).flatMap((document) => {
      try {
        return workloadIn(document.toJS() as Manifest | null, file)
      } catch {
        // It is a template that only looks like a manifest: an alias has no anchor, or a list is something else.
        return []
      }
    })
  })
}

function workloadIn(manifest: Manifest | null, file: string): Workload[] {
  const { kind = '', metadata, spec } = manifest ?? {}
  const labels = spec?.selector?.matchLabels
  if (!/^(Deployment|StatefulSet)$/.test(kind) || labels === undefined) return []
  // In YAML, `{{ .Values.name }}` is a mapping.
  if (Object.values(labels).some((value) => typeof value === 'object')) return []
  const env = (spec?.template?.spec?.containers ?? []).flatMap((container) => container.env ?? [])
  const variable = (wanted: string) => env.find(({ name }) => name === wanted)
  return [
    {
      file,
      namespace: metadata?.namespace,
      selector: Object.entries(labels)
        .map(([label, value]) => `${label}=${value}`)
        .join(),
      basename: /^([\w.-]+)@/.exec(variable('RELEASE_NODE')?.value ?? '')?.[1],
      secret: variable('RELEASE_COOKIE')?.valueFrom?.secretKeyRef,
    },
  ]
}
