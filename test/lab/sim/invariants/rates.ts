import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'

// The plans in a minute in which nothing happens: a wait, a drain or a retry is over.
const IDLE_PLANS = 20
// A controller that reaches no node tries again after 0.5 to 5 s. Then it hears from each node that it is back.
const LOST_PLANS = 20
const BACK_PLANS = 4
// Each response can cause one event about a node or source. Dials that end cause a few more.
const IDLE_EVENTS = 3

interface Minute {
  plans: number
  answers: number
  /** The number of connections that changed, and of dials that ended. */
  changes: number
  /** The changes in the minute before: a wait that began with one of them may be over now. */
  readonly earlier: number
  readonly events: Map<string, number>
}

/** Counts the plans and the events of each agent, and compares them with the responses, dials and connections of that minute. */
export const rates: Invariant = {
  name: '(m) Plans and events are made only when something happens.',
  watch({ scenario: { controllers = [] }, machines }, report) {
    const minutes = new Map<NodeName, Minute>()

    function minuteOf(node: NodeName): Minute {
      const minute = minutes.get(node) ?? { plans: 0, answers: 0, changes: 0, earlier: 0, events: new Map() }
      minutes.set(node, minute)
      return minute
    }

    return {
      linkChanged(a, b) {
        for (const node of [a, b, ...controllers]) minuteOf(node).changes++
      },
      called({ self }, { name }) {
        // A leave that fails wakes the loop, and so does its next attempt.
        if (name === 'leave') minuteOf(self).changes++
      },
      planned({ self }, { topologies, outcomes = [] }, { events }) {
        const minute = minuteOf(self)
        minute.plans++
        minute.answers += topologies.web?.observations.length ?? 0
        minute.changes += outcomes.length
        for (const { type, source = '', node = '' } of events) {
          const key = `${type} ${source} ${node}`
          minute.events.set(key, (minute.events.get(key) ?? 0) + 1)
        }
      },
      everyMinute() {
        for (const [self, { plans, answers, changes, earlier, events }] of minutes) {
          const why = `${answers} answers, ${changes} changes of connections and dials`
          const idle = IDLE_PLANS + (controllers.includes(self) ? LOST_PLANS + BACK_PLANS * machines.size : 0)
          if (plans > idle + answers + 2 * changes + earlier)
            report({ message: `${self} plans ${plans} times a minute: ${why}` })
          minutes.set(self, { plans: 0, answers: 0, changes: 0, earlier: changes, events: new Map() })
          for (const [event, count] of events) {
            // Mass-removal protection counts connected members, so a changed connection can raise it.
            const causes = answers + (/^(guard|limit)_/.test(event) ? changes : 0)
            if (count > IDLE_EVENTS + causes)
              report({ message: `${self} reports "${event}" ${count} times a minute: ${why}` })
          }
        }
      },
    }
  },
}
