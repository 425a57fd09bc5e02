import type { Member } from './member.ts'
import { matches } from '../common/glob.ts'

/**
 * Which members a node connects to by itself. `full`: all of them. `to`: those that match one of the entries. `degree`: about so many, so
 * that all nodes are connected with each other over a few others.
 */
export type MeshShape = 'full' | { readonly to: readonly MemberPattern[] } | { readonly degree: number }

/** Node names in which `*` stands for any characters, or such patterns for `meta`: all of them must match. */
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
