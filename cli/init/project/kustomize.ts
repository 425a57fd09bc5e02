import { posix } from 'node:path'
import { fieldsOf } from '../../../core/common/json.ts'
import type { YamlDocument } from './yaml.ts'

/** What kustomize makes of a manifest in the overlays that include it. */
export interface Kustomized {
  /** The different namespaces, each with a file that sets it. Undefined stands for an overlay that sets none. */
  readonly namespaces: readonly ({ readonly file: string; readonly value: unknown } | undefined)[]
  /** Whether the names of secrets in the cluster can differ from those in the manifest. */
  readonly renames: boolean
  /** Whether an overlay adds a prefix or suffix to all names, which lets environments share a namespace. */
  readonly hasAffix: boolean
}

const UNCHANGED: Kustomized = { namespaces: [undefined], renames: false, hasAffix: false }
// Enough to show that the overlays disagree, also if one of them sets no namespace.
const MAX_NAMESPACES = 3
const AFFIXES = ['namePrefix', 'nameSuffix']
const RENAMING = [...AFFIXES, 'secretGenerator']

/** Whether a file is a kustomization, by its name. */
export function isKustomization(file: string): boolean {
  return /(^|\/)kustomization\.ya?ml$/.test(file)
}

/** Returns a function that follows a manifest to its outermost kustomizations. An overlay's namespace overrides that of its base. */
export function createKustomizer(kustomizations: readonly YamlDocument[]): (file: string) => Kustomized {
  const inclusions = kustomizations.flatMap((by) => resourcesOf(by).map((path) => ({ path, by })))
  const byPath = Map.groupBy(inclusions, ({ path }) => path)
  const known = new Map<string, Kustomized>()

  return function kustomized(path): Kustomized {
    const including = byPath.get(path)
    if (including === undefined || known.has(path)) return known.get(path) ?? UNCHANGED
    // So that a cycle ends.
    known.set(path, UNCHANGED)
    const overlays = including.map(({ by }) => ({
      file: by.file,
      fields: fieldsOf(by.content),
      outer: kustomized(posix.dirname(by.file)),
    }))
    const namespaces = overlays.flatMap(({ file, fields, outer }) => {
      const own = 'namespace' in fields ? { file, value: fields['namespace'] } : undefined
      return outer.namespaces.map((each) => each ?? own)
    })
    const distinct = new Map(namespaces.map((each) => [each?.value, each]))
    const renames = overlays.some(({ fields, outer }) => outer.renames || RENAMING.some((key) => key in fields))
    const hasAffix = overlays.some(({ fields, outer }) => outer.hasAffix || AFFIXES.some((key) => key in fields))
    const result = { namespaces: [...distinct.values()].slice(0, MAX_NAMESPACES), renames, hasAffix }
    known.set(path, result)
    return result
  }
}

function resourcesOf({ file, content }: YamlDocument): string[] {
  const { resources, bases } = fieldsOf(content)
  return [resources, bases]
    .flat()
    .filter((entry) => typeof entry === 'string')
    .map((entry) => posix.join(posix.dirname(file), entry).replace(/\/$/, ''))
}
