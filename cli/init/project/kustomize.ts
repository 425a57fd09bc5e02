import { posix } from 'node:path'
import { fieldsOf } from '../../../core/sources/kubernetes.ts'

/** A parsed YAML document, and its file. */
export interface YamlDocument {
  readonly file: string
  readonly content: unknown
}

/** What kustomize makes of a manifest in one overlay. */
export interface Kustomized {
  /** Undefined if no kustomization sets one. */
  readonly namespace: unknown
  /** Whether the names of secrets in the cluster can differ from those in the manifest. */
  readonly renames: boolean
}

const RENAMING = ['namePrefix', 'nameSuffix', 'secretGenerator']

/** Whether a file is a kustomization, by its name. */
export function isKustomization(file: string): boolean {
  return /(^|\/)kustomization\.ya?ml$/.test(file)
}

/** One result for each outermost kustomization that includes a file. An overlay's namespace overrides that of its base. */
export function kustomized(path: string, kustomizations: readonly YamlDocument[]): Kustomized[] {
  const including = kustomizations.filter((each) => resourcesOf(each).includes(path))
  if (including.length === 0) return [{ namespace: undefined, renames: false }]
  return including.flatMap((kustomization) => {
    const fields = fieldsOf(kustomization.content)
    // Without this one, so that a cycle ends.
    const rest = kustomizations.filter((each) => each !== kustomization)
    return kustomized(posix.dirname(kustomization.file), rest).map(({ namespace, renames }) => ({
      namespace: namespace ?? fields['namespace'],
      renames: renames || RENAMING.some((key) => key in fields),
    }))
  })
}

function resourcesOf({ file, content }: YamlDocument): string[] {
  const { resources, bases } = fieldsOf(content)
  return [resources, bases]
    .flat()
    .filter((entry) => typeof entry === 'string')
    .map((entry) => posix.join(posix.dirname(file), entry).replace(/\/$/, ''))
}
