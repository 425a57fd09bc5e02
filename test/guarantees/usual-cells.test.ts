import assert from 'node:assert/strict'
import { test } from 'node:test'
import { exceptionsOf } from './exceptions.ts'
import { cellsOf } from './scenario.ts'
import { SCENARIOS } from './scenarios/all.ts'
import { SETUPS } from './setups.ts'
import { isUsual, USUAL_CELLS } from './usual-cells.ts'

// A scenario shows a guarantee if it calls one of these checks, and has such a name.
const GUARANTEES = {
  Recovery: { checks: ['recovery'] },
  'No harm': { checks: ['noHarm'] },
  'Known peers reconnect': { checks: ['recovery'], names: /^restarts? .*(failed lookups|cut off)$/ },
  'Peers at the start': { checks: ['peersAtStart', 'noneStartedApart'] },
  'True reports': { checks: ['fine', 'notFine'] },
  'Readiness causes no outage': { checks: ['ready', 'notReady'] },
}

const cells = cellsOf(SCENARIOS, SETUPS)

function shows({ scenario, setup }, { checks, names = /./ }): boolean {
  const omitted = exceptionsOf({ setup: setup.name, scenario: scenario.name }).flatMap((each) => each.checks)
  const isMade = (check) => String(scenario.run).includes(`expect.${check}(`) && !omitted.includes(check)
  return names.test(scenario.name) && checks.some(isMade)
}

test('the usual run has each scenario', () => {
  const usual = new Set(cells.filter(isUsual).map(({ scenario }) => scenario.name))
  const missing = SCENARIOS.map(({ name }) => name).filter((name) => !usual.has(name))
  assert.deepEqual(missing, [], `Add these to usual-cells.ts: ${missing.join('; ')}`)
})

test('the usual run names only cells that exist', () => {
  const existing = new Set(cells.map(({ scenario, setup }) => `${scenario.name}: ${setup.name}`))
  const named = Object.entries(USUAL_CELLS).flatMap(([setup, names]) => names.map((name) => `${name}: ${setup}`))
  assert.deepEqual([...new Set(named).difference(existing)], [])
})

for (const [guarantee, evidence] of Object.entries(GUARANTEES)) {
  test(`the usual run checks "${guarantee}" in each setup that keeps it`, () => {
    const setupsOf = (some) => new Set(some.map(({ setup }) => setup.name))
    const showing = cells.filter((cell) => shows(cell, evidence))
    assert.ok(showing.length > 0)
    assert.deepEqual(setupsOf(showing.filter(isUsual)), setupsOf(showing))
  })
}
