import { readinessResponse, whyOutside } from '../../../../agent/server/http.ts'
import { renderStatus } from '../../../../agent/server/page/status.ts'
import { whyRoundFailed } from '../../../../agent/state/verdicts.ts'
import { metricsOf } from '../../../../agent/status/metrics.ts'
import { statusOf } from '../../../../agent/status/status.ts'
import type { StatusView } from '../../../../agent/status/view.ts'
import { traitsOf } from '../../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../../core/model/node-name.ts'
import { sourceOf } from '../../../../runtime/page/html.ts'
import type { Invariant } from '../invariant.ts'
import { answers } from '../machine.ts'
import type { AgentView } from '../world.ts'

// The errors of simulated dials that show no running node.
const ABSENT = new Set(['not_registered', 'epmd_unreachable', 'port_unreachable', 'node_stopping'])
// The agents are read this long after each step too, while they are reacting to it.
const DELAYS_MS = [300, 12_000]

/** Reads the agents as an operator does, and compares the readers with each other and with the last list that the driver returned. */
export const readersAgree: Invariant = {
  name: '(q) The status, the page, the metrics, both readiness routes and the result of `once` agree.',
  watch({ agents, scenario, time }, report) {
    /** The result of each agent's last list that has ended. Undefined if it failed. */
    const lists = new WeakMap<AgentView, readonly NodeName[] | undefined>()
    let turn = 0

    /** Reading every agent would take most of a run, so this reads those with a fault, and one of the others in turn. */
    function readSome(): void {
      const running = [...agents.values()].filter((agent) => lists.has(agent) && answers(agent.machine))
      const chosen = running[turn++ % running.length]
      for (const agent of running.filter((each) => each === chosen || each.faults.size > 0 || each.pauses > 0)) {
        void check(agent, lists.get(agent))
      }
    }

    async function check(agent: AgentView, listed: readonly NodeName[] | undefined): Promise<void> {
      const rules = rulesOf(await read(agent.controls.view), listed, agent.faults.size > 0)
      const [broken] = Object.entries(rules).find(([, holds]) => !holds) ?? []
      if (broken !== undefined) report({ message: `at ${agent.self} it is not true that ${broken}` })
    }

    for (const { at } of scenario.steps) for (const delayMs of DELAYS_MS) time.after(at + delayMs, readSome)
    return {
      called(agent, { name, result }) {
        if (name === 'list') void result.then((connected) => lists.set(agent, connected))
      },
      everyMinute: readSome,
    }
  },
}

async function read(live: StatusView) {
  const snapshot = live.snapshot()
  // A controller's live check sends packets, which would change the run.
  const view = { ...live, snapshot: () => snapshot, confirm: async () => {} }
  const status = statusOf(snapshot, view.events.recent())
  const metrics = new Map(metricsOf(live).map(({ name, samples }) => [name.replace('rollcall_', ''), samples]))
  const page = sourceOf(renderStatus(status, { sources: {}, mesh: '', search: '' }))
  const outside = await Promise.all(status.peers.map(({ node }) => whyOutside(node, view)))
  return {
    status,
    hasLeft: snapshot.plan?.leave === true,
    metric: (name: string) => metrics.get(name)[0][1],
    headline: /<\/h1>\s*<p class="(\w+)"/.exec(page)[1],
    isReady: readinessResponse(snapshot).status === 200,
    readyPeers: status.peers.filter((_, index) => outside[index] === undefined),
    hasRoundPassed: whyRoundFailed(snapshot) === undefined,
  }
}

/** What must hold between the readings. Of the agent's own definitions it uses only the table of dial errors. */
function rulesOf(
  readings: Awaited<ReturnType<typeof read>>,
  listed: readonly NodeName[] | undefined,
  mayHang: boolean,
) {
  const { status, hasLeft, metric, headline, isReady, readyPeers, hasRoundPassed } = readings
  const [isUp, isFormed, isHealthy] = [
    metric('distribution_up') === 1,
    metric('formed') === 1,
    status.health.status === 'true',
  ]
  const connected = status.peers.filter(({ state }) => state === 'connected')
  const missing = status.peers.filter(({ state }) => !['connected', 'leaving', 'not_chosen'].includes(state))
  const isRefused =
    status.controller === true && missing.some(({ lastError }) => traitsOf(lastError?.code).shows === 'running')
  const areAllAbsent = missing.every(({ state, lastError }) => state === 'silent' || ABSENT.has(lastError?.code))
  const isListIncomplete = Object.values(status.topologies.web?.sources ?? {}).some(
    ({ outcome }) => outcome !== 'complete',
  )
  const mayBeSplit = status.health.status === 'unknown' && (missing.length > 0 || isListIncomplete)
  const isFirstNode = status.health.code === 'not_formed' && !status.controller && !isFormed
  const names = (peers) => peers.map(({ node }) => node).join()
  return {
    'a failed list makes the connections unknown': listed !== undefined || !isUp || mayHang,
    'the status has an error while the connections are unknown': isUp === (status.error === undefined),
    'unknown connections are never fine': isUp || !(isFormed || isReady || isHealthy || hasRoundPassed),
    'the status shows the last list':
      !isUp ||
      !listed ||
      names(status.peers.filter(({ state }) => state === 'connected' || state === 'silent')) ===
        names(status.peers.filter(({ node }) => listed.includes(node))),
    'the metrics count the connected peers': metric('peers') === (isUp ? connected.length : 0),
    'rollcall_formed follows the status': isFormed === (isUp && status.topologies.web?.formed === true),
    '/readyz follows the status': isReady === (status.missing.length === 0),
    '/readyz follows rollcall_formed': status.controller
      ? isReady === isFormed
      : hasLeft
        ? !isReady
        : isReady || !isFormed,
    '/readyz/<node> follows the status':
      names(readyPeers) === names(isUp ? connected.filter(({ removal }) => removal?.reason !== 'leaving') : []),
    'status fails exactly if it is not ready, a running node refuses, it may be split, a sync hangs, or it was never formed':
      isHealthy === (isReady && !isRefused && !mayBeSplit && status.unsynced === undefined && !isFirstNode),
    'the headline is red exactly if status fails': (headline === 'bad') === !isHealthy,
    'the headline is green only if no peer is missing': headline !== 'ok' || missing.length === 0,
    "a node's round passes exactly if it is ready": status.controller || hasRoundPassed === isReady,
    "a controller's round passes only if no running node is missing":
      !status.controller || !hasRoundPassed || (areAllAbsent && (isReady || connected.length > 0)),
    "absent nodes do not fail a formed cluster's round":
      !status.controller || !(isReady && areAllAbsent) || hasRoundPassed,
  }
}
