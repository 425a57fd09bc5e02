import type { Invariant } from '../invariant.ts'
import type { Call } from '../operator.ts'
import type { AgentView } from '../world.ts'

// A leave is announced within 2 s. It then repeats its calls for 10 s, and the last list and the last call have 10 s each.
const DEADLINES_MS = { disconnect: 10_000, 'discover command': 30_000, 'leave command': 33_000 }
// A list that hangs is given up after 10 s, and repeated within 5 s. It has no signal, so only the next list shows that.
const NEXT_LIST_MS = 15_000
// Between two timers of one machine.
const SLACK_MS = 100

/** Watches each call of an agent to its driver, and each command of an operator. */
export const obeys: Invariant = {
  name: '(r) A paused agent starts no dial or disconnect, and every command and call ends within its deadline.',
  watch({ agents, time }, report) {
    const lastLists = new WeakMap<AgentView, Call>()

    /** A machine that sleeps runs no timer, so the time counts only if it has been awake throughout. */
    function checkAfter(agent: AgentView, ms: number, call: Call, isLate: () => boolean): void {
      const startedAt = time.now()
      const cancel = time.after(ms + SLACK_MS, () => {
        const { paused, resumedAt } = agent.machine
        if (agents.get(agent.self) !== agent || paused || resumedAt > startedAt || !isLate()) return
        report({ message: `${agent.self} has waited for ${call.name} for more than ${ms} ms` })
      })
      void call.result.then(cancel)
    }

    return {
      called(agent, call) {
        const { name } = call
        if (agent.pauses > 0 && (name === 'connect' || name === 'disconnect')) {
          report({ message: `${agent.self} is paused, and calls ${name}` })
        }
        if (name === 'list') {
          lastLists.set(agent, call)
          if (agent.faults.size > 0) checkAfter(agent, NEXT_LIST_MS, call, () => lastLists.get(agent) === call)
          return
        }
        const ms = name === 'connect' ? agent.policy.dialTimeout : DEADLINES_MS[name]
        if (ms !== undefined) checkAfter(agent, ms, call, () => !call.isOver())
      },
    }
  },
}
