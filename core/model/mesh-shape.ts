import type { Member } from './member.ts'
import { matches } from '../common/glob.ts'

/**
 * Which members a node dials. `full`: all of them. `to`: those that match one of the entries. `degree`: about that many, chosen so that every
 * node can reach every other in a few hops.
 */
export type MeshShape = 'full' | { readonly to: readonly MemberPattern[] } | { readonly degree: number }

/** A node name with `*` wildcards, or a map of such patterns for `meta`, all of which must match. */
export type MemberPattern = string | Readonly<Record<string, string>>

/** Whether `to` of the mesh matches a member. */
export function matchesMeshTarget({ node, meta = {} }: Member, mesh: MeshShape): boolean {
  if (mesh === 'full' || !('to' in mesh)) return false
  return mesh.to.some((entry) => {
    if (typeof entry === 'string') return matches(entry, node)
    return Object.entries(entry).every(
      ([key, pattern]) => Object.hasOwn(meta, key) && matches(pattern, meta[key] ?? ''),
    )
  })
}
