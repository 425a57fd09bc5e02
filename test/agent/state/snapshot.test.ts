import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { configuredGroups } from '../../../agent/state/groups.ts'
import { reachOf } from '../../../agent/state/reach.ts'
import { CLUSTER_ROLE, NODE_ROLE } from '../../../agent/state/role.ts'
import { snapshotOf } from '../../../agent/state/snapshot.ts'
import { healthOf, readinessOfNode, whyRoundFailed } from '../../../agent/state/verdicts.ts'
import { markRegistered, portUnreachable } from '../../../beam/dial.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { up } from '../../../core/model/member.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { plan } from '../../../core/plan/plan.ts'

const [SELF, A, B, C] = ['self@10.0.0.9', 'app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.3']
const CODES = { refuses: 'cookie_rejected', stopped: 'not_registered', silent: 'epmd_unreachable', pending: 'timeout' }
const DOWN = { code: 'not_registered', message: 'The node is down.' }

/** The facts after one plan. `nodes` has the reach of each listed node. With `areNamed: false`, those that do not respond have no name. */
function factsOf(role, nodes, { areNamed = true, policy: given = {}, leaving = [], ...input } = {}) {
  const policy = { ...defaultPolicy, ...given }
  const entries = Object.entries(nodes)
  const links = entries.flatMap(([node, reach]) => (reach === 'responds' ? node : []))
  const failed = entries.filter(([node, reach]) => reach !== 'responds' && !leaving.includes(node))
  const errorOf = (node, reach) => ({ code: CODES[reach], message: `${node} is ${reach}.`, since: 0 })
  const unnamed = areNamed
    ? []
    : failed.map(([node, reach]) => ({ host: node.slice(4), reach, ...errorOf(node, reach) }))
  const members = (areNamed ? Object.keys(nodes) : links).map((node) =>
    leaving.includes(node) ? { node, status: 'leaving' } : up(node),
  )
  const notices = unnamed.length > 0 ? [{ kind: 'warning', code: 'address_without_node', message: 'No member.' }] : []
  const observations = [{ source: 'dns', at: 1_000, outcome: 'complete', members, notices }]
  const isController = role === CLUSTER_ROLE
  const topologies = { web: { sources: ['dns'], intervalMs: 5_000, policy, observations } }
  return {
    now: 1_000,
    self: SELF,
    role,
    topologies: { web: { policy, sources: [{ id: 'dns' }] } },
    plan: plan(undefined, { self: SELF, isController, now: 1_000, links, topologies, ...input }),
    links: new Set(links),
    failures: new Map(
      failed.map(([node, reach]) => [node, { reach, error: { ...errorOf(node, reach), at: 0, attempt: 1 } }]),
    ),
    unnamed,
    groupOf: isController ? () => 'web' : undefined,
  }
}

describe("a controller's verdicts are the same whether or not the failing nodes have names", () => {
  for (const [reaches, formed, health, passes, policy] of [
    [['responds'], true, true, true],
    [['responds', 'responds', 'responds'], true, true, true],
    [['responds', 'responds', 'refuses'], true, false, false],
    [['responds', 'responds', 'stopped'], true, true, true],
    [['responds', 'responds', 'silent'], true, true, true],
    [['responds', 'responds', 'pending'], true, true, false],
    [['responds', 'stopped'], false, false, true],
    [['responds', 'stopped', 'stopped'], false, false, true],
    [['responds', 'stopped', 'silent'], false, false, false],
    [['responds', 'stopped'], false, false, false, { minPeers: 1 }],
    [['responds', 'refuses'], true, false, false, { minPeers: 0 }],
    [['stopped'], false, false, false],
    [['stopped'], false, false, false, { minPeers: 0 }],
    [['stopped', 'stopped', 'stopped'], false, false, false],
  ]) {
    test(`${reaches.join(', ')}${policy ? ` with minPeers ${policy.minPeers}` : ''}`, () => {
      for (const areNamed of [true, false]) {
        const nodes = Object.fromEntries(reaches.map((reach, index) => [[A, B, C][index], reach]))
        const snapshot = snapshotOf(factsOf(CLUSTER_ROLE, nodes, { areNamed, policy }))
        const failure = whyRoundFailed(snapshot)
        assert.deepEqual(
          [snapshot.formed.get('web'), snapshot.ready, healthOf(snapshot)]
            .map(({ status }) => status === 'true')
            .concat(failure === undefined),
          [formed, formed, health, passes],
        )
        const connected = reaches.filter((reach) => reach === 'responds').length
        assert.equal(snapshot.allConnected.status, String(connected === reaches.length))
        if (failure !== undefined) assert.match(failure, new RegExp(` ${connected} of ${reaches.length} `))
        for (const [node, reach] of Object.entries(nodes))
          assert.equal(readinessOfNode(snapshot, node).code, CODES[reach])
      }
    })
  }
})

describe('a controller whose nodes are each alone with their basename', () => {
  const NUMBERED = ['app1@10.0.0.1', 'app2@10.0.0.2', 'app3@10.0.0.3']

  /** The snapshot with a source that lists only addresses. The `stopped` nodes have no name. */
  function snapshotWith(nodes, { stopped = [], basename, groupBy, ended = [], role = CLUSTER_ROLE } = {}) {
    const reaches = [...nodes.map((node) => [node, 'responds']), ...stopped.map((node) => [node, 'stopped'])]
    const facts = factsOf(role, Object.fromEntries(reaches), { areNamed: false })
    const sources = [{ id: 'dns', takesBasename: true, options: { basename } }]
    const topologies = { web: { ...facts.topologies.web, sources, groupBy } }
    const groupOf = facts.groupOf && configuredGroups({ topologies })
    return snapshotOf({ ...facts, topologies, groupOf, ended: new Set(ended) })
  }

  test('is not formed with three of them, and says to set basename or groupBy', () => {
    const snapshot = snapshotWith(NUMBERED)
    const verdicts = [snapshot.formed.get('web'), snapshot.ready, healthOf(snapshot)]
    for (const message of [...verdicts.map((verdict) => verdict.message), whyRoundFailed(snapshot)]) {
      assert.match(message, /app1@10.0.0.1, app2@10.0.0.2, app3@10.0.0.3 .*basename: "app\*".*groupBy: basename/)
    }
  })

  test('is not formed beside a real cluster either, and suggests a pattern that includes it', () => {
    assert.match(snapshotWith([...NUMBERED, 'web@10.0.0.4', 'web@10.0.0.5']).ready.message, /basename: "\*"/)
  })

  test('fails its round although another node has stopped', () => {
    assert.match(whyRoundFailed(snapshotWith(NUMBERED, { stopped: ['app@10.0.0.4'] })), /groupBy/)
  })

  for (const [when, nodes, options] of [
    ['with groupBy', NUMBERED, { groupBy: 'basename' }],
    ['with a pattern', NUMBERED, { basename: 'app*' }],
    ['with two of them', [...NUMBERED.slice(1), A, 'app@10.0.0.4']],
    ['if the third has shut down', NUMBERED, { ended: [NUMBERED[2]] }],
  ] as const) {
    test(`is formed ${when}`, () => {
      const snapshot = snapshotWith(nodes, options)
      assert.deepEqual([snapshot.ready, whyRoundFailed(snapshot)], [{ status: 'true' }, undefined])
    })
  }

  test('differs from a sidecar, which connects to all of them', () => {
    assert.equal(snapshotWith(NUMBERED, { role: NODE_ROLE }).ready.status, 'true')
  })
})

test('a disputed disconnect is shown as a hold, and not as a disconnect', () => {
  const facts = factsOf(NODE_ROLE, { [A]: 'responds', [B]: 'responds' })
  const disconnect = [A, B].map((node) => ({ node, reason: 'absent' }))
  const shown = snapshotOf({ ...facts, plan: { ...facts.plan, disconnect }, disputes: new Map([[B, 61_000]]) }).plan
  assert.deepEqual(shown.disconnect, [{ node: A, reason: 'absent' }])
  assert.deepEqual(shown.hold, [{ node: B, reason: 'disputed', until: 61_000 }])
})

test('a peer that refuses is no failure of a sidecar, and silent peers do not excuse one that is alone', () => {
  const refused = snapshotOf(factsOf(NODE_ROLE, { [A]: 'responds', [B]: 'refuses' }))
  assert.deepEqual([healthOf(refused).status, whyRoundFailed(refused)], ['true', undefined])
  assert.match(whyRoundFailed(snapshotOf(factsOf(NODE_ROLE, { [A]: 'silent' }))), /has not joined.* 0 of 1 /)
})

test('a new node with few peers waits for its queued dials, unless none will be made', () => {
  const nodes = { [A]: 'responds', [B]: 'pending', [C]: 'pending' }
  const facts = { ...factsOf(NODE_ROLE, nodes, { policy: { dialsPerRound: 0 } }), failures: new Map() }
  assert.match(snapshotOf(facts).ready.message, /only 1 connected peer, and is still dialling app@10.0.0.2, /)
  assert.equal(snapshotOf({ ...facts, isPaused: true }).ready.status, 'true')
  assert.equal(snapshotOf({ ...facts, isDryRun: true }).ready.status, 'true')
})

test('a node is ready beside stopped peers only on current and complete evidence', () => {
  const facts = factsOf(NODE_ROLE, { [A]: 'stopped', [B]: 'stopped' })
  const readiness = (more) => snapshotOf({ ...facts, ...more }).ready.status
  assert.equal(readiness({}), 'true')
  assert.equal(readiness({ epmdNames: new Map([[A, ['app']]]) }), 'true')
  assert.equal(readiness({ epmdNames: new Map([[A, ['old']]]) }), 'false')
  assert.equal(readiness({ epmdNames: new Map([[A, 'unknown']]) }), 'false')
  assert.equal(readiness({ pendingTopologies: new Set(['web']) }), 'false')
  assert.equal(readiness({ watchedSince: 1 }), 'false')
  for (const outcome of ['partial', 'failed']) {
    facts.plan.state.topologies.web.sources.dns.outcome = outcome
    assert.equal(readiness({}), 'false')
  }
})

test('neither another node at a listed name nor one with its own name keeps a node unready', () => {
  function verdicts(code) {
    const facts = factsOf(NODE_ROLE, { [A]: 'stopped', [B]: 'refuses' })
    const failure = facts.failures.get(B)
    const failures = new Map(facts.failures).set(B, { ...failure, error: { ...failure.error, code } })
    const snapshot = snapshotOf({ ...facts, failures })
    return [snapshot.ready.status, healthOf(snapshot).status]
  }
  assert.deepEqual(verdicts('cookie_rejected'), ['false', 'false'])
  assert.deepEqual(verdicts('wrong_node'), ['true', 'false'])
  assert.deepEqual(verdicts('duplicate_name'), ['true', 'false'])
})

test('an app is not scaled to zero if its list is from an earlier run, or has only invalid entries', () => {
  const policy = { minPeers: 0 }
  const stored = { ...factsOf(CLUSTER_ROLE, {}, { policy }), pendingTopologies: new Set(['web']) }
  assert.equal(snapshotOf(stored).ready.status, 'false')
  assert.equal(snapshotOf(factsOf(CLUSTER_ROLE, { 'no name': 'stopped' }, { policy })).ready.status, 'false')
})

for (const role of [NODE_ROLE, CLUSTER_ROLE]) {
  const healthy = { ...factsOf(role, { [A]: 'responds', [B]: 'responds' }), wasFormed: new Set(['web']) }

  test(`every condition of a ${role.kind} is unknown while its connections are, and the last values stay`, () => {
    const snapshot = snapshotOf({ ...healthy, linksError: DOWN })
    const { connections, formed, ready, allConnected, members } = snapshot
    for (const condition of [
      connections,
      formed.get('web'),
      ready,
      allConnected,
      members.get(A).connected,
      healthOf(snapshot),
      readinessOfNode(snapshot, A),
    ]) {
      assert.deepEqual(condition, { status: 'unknown', ...DOWN })
    }
    assert.match(whyRoundFailed(snapshot), /The node is down/)
    assert.deepEqual([snapshot.peers[0].state, snapshot.plan.topologies.web.formed], ['connected', true])
  })

  test(`a ${role.kind} whose planning fails stays ready, but its health is unknown`, () => {
    const snapshot = snapshotOf({ ...healthy, planError: { code: 'plan_contradiction', message: 'No plan.' } })
    assert.deepEqual(
      [snapshot.ready, snapshot.allConnected, healthOf(snapshot)].map(({ status }) => status),
      ['true', 'unknown', 'unknown'],
    )
  })

  test(`a ${role.kind} stays ready while a global:sync is overdue, but is not healthy`, () => {
    const snapshot = snapshotOf({ ...healthy, unsynced: [A] })
    assert.deepEqual([snapshot.ready.status, healthOf(snapshot).code], ['true', 'not_joined'])
  })

  test(`a ${role.kind} without a plan is not ready`, () => {
    assert.equal(snapshotOf({ ...healthy, plan: undefined, links: undefined }).ready.status, 'unknown')
  })
}

test('a member is not expected if it is leaving or has sent a leave notice', () => {
  const nodes = { [A]: 'responds', [B]: 'responds', [C]: 'stopped' }
  const { expected, members, allConnected } = snapshotOf(
    factsOf(NODE_ROLE, nodes, { leaving: [B], farewells: { [C]: 0 } }),
  )
  assert.deepEqual([...expected.get('web')], [SELF, A])
  assert.deepEqual(
    [...members.values()].map(({ isListed, isExpected }) => [isListed, isExpected]),
    [
      [true, true],
      [false, false],
      [true, false],
    ],
  )
  assert.equal(allConnected.status, 'true')
})

test('a snapshot changes none of its facts', () => {
  const facts = factsOf(CLUSTER_ROLE, { [A]: 'responds', [B]: 'refuses' }, { policy: { minPeers: 3 } })
  const before = structuredClone(facts.plan)
  assert.deepEqual(snapshotOf(facts), snapshotOf(facts))
  assert.deepEqual(facts.plan, before)
})

test('only a reply shows that a node has stopped, and its epmd that it runs', () => {
  const socket = (code) => Object.assign(new Error(code), { code })
  const port = (code) => portUnreachable(A, 9_100, socket(code))
  const epmd = (code) => new RollcallError('epmd_unreachable', '', { cause: socket(code) })
  const wrapped = (cause) => new RollcallError(cause.code, '', { cause })
  for (const [error, reach] of [
    [new RollcallError('not_registered', ''), 'stopped'],
    [epmd('ECONNREFUSED'), 'stopped'],
    [port('ECONNREFUSED'), 'stopped'],
    [epmd('ETIMEDOUT'), 'silent'],
    [port('ETIMEDOUT'), 'silent'],
    [markRegistered(epmd('ETIMEDOUT')), 'silent'],
    [markRegistered(port('ETIMEDOUT')), 'refuses'],
    [wrapped(markRegistered(port('ECONNREFUSED'))), 'refuses'],
    [new RollcallError('handshake_timeout', ''), 'refuses'],
    [new RollcallError('connection_lost', ''), 'pending'],
    [socket('ECONNREFUSED'), 'pending'],
    [undefined, 'pending'],
  ]) {
    assert.equal(reachOf(error), reach, String(error))
  }
})
