import type { NodeName } from '../../../core/model/node-name.ts'

/** The cookie file of each machine. */
export interface CookieFiles {
  read(node: NodeName): string
  /** Gives the cluster a new cookie. */
  rotate(): void
  /** Writes `WRONG_COOKIE` to one machine's file. Returns a function that corrects it. */
  spoil(node: NodeName): () => void
  /** When a machine's file was last corrected, or 0. */
  correctedAt(node: NodeName): number
}

/** A cookie that the cluster never has. */
export const WRONG_COOKIE = 'wrong'

/** Creates files that all have the same cookie. */
export function createCookieFiles(now: () => number): CookieFiles {
  const spoiled = new Set<NodeName>()
  const corrections = new Map<NodeName, number>()
  let cookie = 'cookie'
  return {
    read: (node) => (spoiled.has(node) ? WRONG_COOKIE : cookie),
    rotate() {
      cookie += '+'
    },
    spoil(node) {
      spoiled.add(node)
      return () => {
        spoiled.delete(node)
        corrections.set(node, now())
      }
    },
    correctedAt: (node) => corrections.get(node) ?? 0,
  }
}
