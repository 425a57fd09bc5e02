import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'
import { freeSince } from '../operator.ts'
import type { AgentView } from '../world.ts'

interface Wait {
  readonly since: number
  /** The largest number of peers without a connection in this time. All of them may be dead, and each dial to a dead peer takes long. */
  peers: number
}

/** Measures how long each peer without a connection waits for its next dial. */
export const turns: Invariant = {
  name: '(n) Every peer gets its turn to be dialled, however many dead nodes are listed.',
  watch({ time }, report) {
    const waits = new Map<NodeName, Map<NodeName, Wait>>()

    /** New peers and others take turns, so wait for two passes through all peers, and for the longest wait after a dial. */
    function boundMs({ policy, intervalMs }: AgentView, { peers }: Wait): number {
      const rounds = 2 * Math.ceil(peers / policy.dialsPerRound)
      return policy.maxWait + (rounds + 1) * policy.dialTimeout + intervalMs
    }

    return {
      agentStarted({ self }) {
        waits.delete(self)
      },
      planned(agent, _input, plan) {
        const { self, machine } = agent
        const waiting = plan.hold.filter(({ reason }) => reason === 'backoff' || reason === 'round_full')
        const before = waits.get(self)
        const now = time.now()
        const peers = plan.connect.length + plan.hold.length
        const next = new Map<NodeName, Wait>()
        for (const { node } of waiting) {
          const wait = before?.get(node) ?? { since: now, peers }
          wait.peers = Math.max(wait.peers, peers)
          next.set(node, wait)
          // A paused machine or agent dials no node.
          const waitedMs = now - Math.max(wait.since, machine.resumedAt, freeSince(agent))
          if (waitedMs <= boundMs(agent, wait)) continue
          report({
            message: `${self} has not dialled ${node} for ${Math.round(waitedMs / 1_000)} s, of ${wait.peers} peers`,
            plan,
          })
        }
        waits.set(self, next)
      },
    }
  },
}
