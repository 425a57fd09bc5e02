import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'

const WINDOW_MS = 60_000
// A known limit (rule 5): a node that was forgotten and is listed again is dialled with the shortest waits again. If
// every second answer lists it, every 5 s, this happens seven times a minute at most, with six dials each time.
const ALLOWED_IF_FORGOTTEN = 42

/** Counts the dials of each peer in the last minute, and the dials that run at the same time. */
export const dialRate: Invariant = {
  name: '(g) A peer is not dialled more often than the policy allows.',
  watch({ time }, report) {
    // For each agent and peer: the times of its dials, and of new connections. A new connection ends the wait.
    const dials = new Map<string, number[]>()
    const ups = new Map<string, number[]>()
    const forgotten = new Map<string, number[]>()
    const renewals = new Map<string, number[]>()

    function recent(all: Map<string, number[]>, key: string): number[] {
      const kept = (all.get(key) ?? []).filter((at) => at > time.now() - WINDOW_MS)
      all.set(key, kept)
      return kept
    }

    function noteUp(node: NodeName, peer: NodeName): void {
      recent(ups, `${node} ${peer}`).push(time.now())
    }

    return {
      agentStarted({ self }) {
        for (const key of dials.keys()) if (key.startsWith(`${self} `)) dials.delete(key)
      },
      linkChanged(a, b, up) {
        if (!up) return
        noteUp(a, b)
        noteUp(b, a)
      },
      planned({ self, policy }, _input, plan) {
        const underWay = plan.connect.length + plan.hold.filter(({ reason }) => reason === 'dialling').length
        if (underWay > policy.dialsPerRound) report({ message: `${self} has ${underWay} dials under way`, plan })
        for (const { type, node } of plan.events) {
          if (type === 'member_forgotten') recent(forgotten, `${self} ${node}`).push(time.now())
          if (type === 'member_renewed') recent(renewals, `${self} ${node}`).push(time.now())
        }
        for (const { node } of plan.connect) {
          const key = `${self} ${node}`
          const made = recent(dials, key)
          made.push(time.now())
          // The first six waits add up to less than `maxWait`. Each later wait is at least half of it.
          // A node that is listed with a new id has restarted, so it gets the short waits once more.
          const quick = recent(renewals, key).length > 0 ? 14 : 7
          const usual = quick + WINDOW_MS / (policy.maxWait / 2) + 2 * recent(ups, key).length
          const allowed = recent(forgotten, key).length > 0 ? Math.max(usual, ALLOWED_IF_FORGOTTEN) : usual
          if (made.length > allowed)
            report({ message: `${self} dialled ${node} ${made.length} times in a minute`, plan })
        }
      },
    }
  },
}
