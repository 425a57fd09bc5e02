import type { Invariant } from '../invariant.ts'

const WINDOW_MS = 60_000
// A disconnected node dials again, after longer and longer waits: six times in the first seconds, and then every 5 s at most.
const ALLOWED = 19

/** Counts how often an agent asks to disconnect the same node within a minute. */
export const cutRate: Invariant = {
  name: '(k) No connection is closed and reopened endlessly.',
  watch({ time }, report) {
    const cuts = new Map<string, number[]>()
    return {
      cutRequested(self, node) {
        const key = `${self} ${node}`
        const recent = (cuts.get(key) ?? []).filter((at) => at > time.now() - WINDOW_MS)
        cuts.set(key, recent)
        if (recent.push(time.now()) <= ALLOWED) return
        report({ message: `${self} asks to remove ${node} ${recent.length} times in a minute` })
      },
    }
  },
}
