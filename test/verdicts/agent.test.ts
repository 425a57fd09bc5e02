// situations.yaml against the agent's state machine, and against the health that follows from a sidecar's reports.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createRegistryReader } from '../../agent/plugins/function/registry.ts'
import { healthReportOf } from '../../agent/state/health-report.ts'
import { CLUSTER_ROLE, NODE_ROLE } from '../../agent/state/role.ts'
import { snapshotOf } from '../../agent/state/snapshot.ts'
import { createState, factsOf } from '../../agent/state/state.ts'
import { step } from '../../agent/state/step.ts'
import { healthOf } from '../../agent/state/verdicts.ts'
import { AnyCodeError } from '../../core/common/error.ts'
import { plan } from '../../core/plan/plan.ts'
import { configOf, createFakeLog, reportOf } from '../support/fakes.ts'
import { createFunction } from './discovery-function.ts'
import { assertVerdicts, CODES, SELF, SITUATIONS, TICK_MS } from './situations.ts'

const REFUSED = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })

/** The observation as the `function` source passes it on from a registry. */
function fromRegistry(observation, register: boolean) {
  const listing = { members: observation.members, sources: [{ source: 'registry' }] }
  const context = { self: SELF, log: createFakeLog(), registration: register ? 'done' : 'off' }
  return createRegistryReader()(observation, listing, context)
}

function createAgent(role, { minPeers, registry, register = true }) {
  const isController = role === CLUSTER_ROLE
  const { config } = configOf({ dns: {} }, { intervalMs: TICK_MS, policy: { minPeers } })
  const groupOf = isController ? () => 'web' : undefined
  let state

  return ({ now, peers, connected, observation, restarts }) => {
    const context = { config, role, now, random: () => 1, plan, groupOf }
    const links = isController ? [SELF, ...connected] : connected
    const warnings = []

    function post(input): void {
      for (const { type, purpose, event, info, fields } of step(state, input, context).effects) {
        if (type === 'continue') post({ type })
        if (type === 'list') post({ type: 'listed', purpose, result: reportOf(links) })
        if (type === 'warn') warnings.push(fields.type)
        if (type === 'emit' && info === undefined) warnings.push(event.type)
      }
    }

    if (state === undefined || restarts) {
      const saved = state?.planState
      state = createState(config)
      post({ type: 'start', self: isController ? 'controller@h' : SELF, saved })
    }
    post({
      type: 'observation',
      topology: 'web',
      observation: registry ? fromRegistry(observation, register) : observation,
    })
    post({ type: 'timer' })
    for (const { node, state: peerState } of peers) {
      const code = CODES[peerState]
      if (!code || !state.dials.running.has(node)) continue
      const cause = peerState === 'closed' ? REFUSED : undefined
      post({ type: 'dialled', node, failure: { thrown: new AnyCodeError(code, 'The dial has failed.', { cause }) } })
    }
    post({ type: 'timer' })

    const snapshot = snapshotOf(factsOf(state, context))
    return {
      ready: snapshot.ready.status === 'true',
      fine: healthOf(snapshot).status === 'true',
      warns: warnings.includes('dial_failed'),
      report: healthReportOf('web', { snapshot, state, config }),
    }
  }
}

for (const situation of SITUATIONS) {
  test(`agents: ${situation.name}`, async () => {
    const runSidecar = createAgent(NODE_ROLE, situation)
    const runController = createAgent(CLUSTER_ROLE, situation)
    const { judge } = createFunction(situation)
    await assertVerdicts(situation, async (tick) => {
      const { report, ...sidecar } = runSidecar(tick)
      const { fine, warns } = runController(tick)
      const health = await judge(tick, report && { ...report, version: '1' })
      return { sidecar, controller: { fine, warns }, health }
    })
  })
}

test('each difference between setups is one, and has a reason', () => {
  for (const { name, expect, sidecar, controller, client, health } of SITUATIONS) {
    for (const { why, ...verdicts } of [sidecar, controller, client, health].filter(Boolean)) {
      assert.ok(why, name)
      for (const [verdict, value] of Object.entries(verdicts)) assert.equal(value, !expect[verdict], name)
    }
  }
})
