import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'

// The lists in a minute without any input: waits that end, and a retry every 2.5 to 5 s while the list fails. A busy loop makes 3,000.
const IDLE_LISTS = 60
// A controller also hears from each node that it is back, and who owns it.
const LISTS_PER_NODE = 4

/** Compares each agent's lists of connections with its inputs in that minute. Unlike (m), it also sees the rounds that make no plan. */
export const noBusyLoop: Invariant = {
  name: '(p) No round is due in the past, and the calls to the distribution are bounded by the inputs.',
  watch({ scenario: { controllers = [] }, machines }, report) {
    const counts = new Map<NodeName, { lists: number; inputs: number; earlier: number }>()

    function countOf(node: NodeName) {
      if (!counts.has(node)) counts.set(node, { lists: 0, inputs: 0, earlier: 0 })
      return counts.get(node)
    }

    return {
      warned({ self }, message) {
        if (message.includes('due in the past')) report({ message: `${self} logs: ${message}` })
      },
      // Each other call ends with an input.
      called: ({ self }, { name }) => void countOf(self)[name === 'list' ? 'lists' : 'inputs']++,
      planned: ({ self }, { topologies }) => void (countOf(self).inputs += topologies.web?.observations.length ?? 0),
      linkChanged(a, b) {
        for (const node of [a, b, ...controllers]) countOf(node).inputs++
      },
      everyMinute() {
        for (const [self, { lists, inputs, earlier }] of counts) {
          const idle = IDLE_LISTS + (controllers.includes(self) ? LISTS_PER_NODE * machines.size : 0)
          if (lists > idle + 2 * inputs + earlier) {
            report({ message: `${self} lists its connections ${lists} times in a minute with ${inputs} inputs` })
          }
          counts.set(self, { lists: 0, inputs: 0, earlier: inputs })
        }
      },
    }
  },
}
