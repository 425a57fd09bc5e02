import { isMember } from '../../../../agent/state/members.ts'
import { basenameOf } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'
import { answers } from '../machine.ts'
import { isSteady } from '../steadiness.ts'
import type { AgentView } from '../world.ts'

// A dead node's connections end within the tick time, and the next plan follows within the longest interval.
const STEADY_MS = 400_000

/** Looks at each dial, and each minute at what the controllers keep. watch.ts ends the run if a timer dials a forgotten node. */
export const leavesNothing: Invariant = {
  name: '(u) No dial crosses groups, and a forgotten node leaves no record, timer or previous cookie behind.',
  watch({ scenario, agents, machines, network, time }, report) {
    if (scenario.controllers === undefined) return {}
    // While running nodes switch their cookie, no controller can know each one's at every moment.
    const areCookiesFixed = scenario.steps.every((step) => step.do !== 'setCookie')
    const isWatched = (node) =>
      [...agents.values()].every(({ host }) => host.dialled.get(node)?.record.link.phase === 'open')

    function check({ self, plan, host }: AgentView): void {
      const records = Array.from(host.dialled.values(), ({ record }) => record).filter(
        ({ forgotten }) => !forgotten.aborted,
      )
      const names = new Set(records.map(({ node }) => node))
      for (const { node, failedPairs, probedBy } of records) {
        // An unlisted boot caller is kept while it runs.
        if (!isMember(plan?.state, node) && machines.get(node)?.power !== 'up')
          report({ message: `${self} keeps the record of ${node}` })
        const gone = [...failedPairs.keys(), ...probedBy].find((peer) => !names.has(peer))
        if (gone !== undefined) report({ message: `at ${self} the record of ${node} names ${gone}` })
      }
      const mayRun = (node) => machines.get(node)?.power === 'off' || !network.isWell()
      const has = (node, cookie) => machines.get(node)?.power === 'up' && machines.get(node).cookie === cookie
      for (const cookie of host.cookies.all().slice(1)) {
        const isNeeded = [...names].some((node) => has(node, cookie) || mayRun(node) || machines.get(node)?.paused)
        if (!isNeeded) report({ message: `${self} still accepts a cookie that no running node has` })
      }
    }

    return {
      dialled(from, to) {
        const differInName = scenario.isSplit && basenameOf(from) !== basenameOf(to)
        const differInCookie =
          areCookiesFixed && isWatched(to) && machines.get(from).cookie !== machines.get(to)?.cookie
        if (differInName || differInCookie) report({ message: `${from} dials ${to}, which is in another group` })
      },
      everyMinute() {
        if (!isSteady(scenario, time.now(), STEADY_MS)) return
        for (const agent of agents.values()) if (answers(agent.machine) && agent.faults.size === 0) check(agent)
      },
    }
  },
}
