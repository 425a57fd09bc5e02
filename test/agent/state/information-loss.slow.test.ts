// Losing information never improves a verdict. Each seed settles the real `step` on a random cluster. The nodes then
// stay as they are, while the source, the list of connections and the dials fail in a random order.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLUSTER_ROLE, NODE_ROLE } from '../../../agent/state/role.ts'
import { snapshotOf } from '../../../agent/state/snapshot.ts'
import { createState, factsOf } from '../../../agent/state/state.ts'
import { step } from '../../../agent/state/step.ts'
import { healthOf, readinessOfNode } from '../../../agent/state/verdicts.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import { up } from '../../../core/model/member.ts'
import { basenameOf, hostOf } from '../../../core/model/node-name.ts'
import { plan } from '../../../core/plan/plan.ts'
import { randomFor } from '../../lab/sim/random.ts'
import { configOf, reportOf } from '../../support/fakes.ts'
import { isFull } from '../../support/suites.ts'

const SEEDS = isFull ? 5_000 : 150
const SELF = 'app@10.0.0.9'
const INTERVAL_MS = 30_000
// Short enough for the plan to forget nodes during a run.
const EXPIRY = { confirm: 2 * INTERVAL_MS, stale: 3 * INTERVAL_MS }
const ERROR = { code: 'timeout', message: 'No response.' }
const SILENT = { code: 'epmd_unreachable', reach: 'silent' }
const FAULTS = [
  SILENT,
  { code: 'not_registered', reach: 'stopped' },
  { code: 'cookie_rejected', reach: 'refuses' },
  { code: 'handshake_timeout', reach: 'refuses' },
]

function createCluster(role, pick) {
  const isController = role === CLUSTER_ROLE
  const basenames = isController ? pick([['app'], ['app', 'app', 'job']]) : ['app']
  const nodes = Array.from({ length: pick([1, 2, 3, 5]) }, (_, index) => {
    const fault = pick([undefined, undefined, ...FAULTS])
    const isUnnamed = isController && fault !== undefined && pick([false, false, true])
    const wasConnected = !isUnnamed && pick([false, true, true])
    return { name: `${pick(basenames)}@10.0.0.${index}`, fault, isUnnamed, wasConnected }
  })
  const policy = { ...EXPIRY, minPeers: pick([undefined, undefined, 0, 2]), readiness: pick(['latched', 'live']) }
  return { role, isController, nodes, policy, source: 'complete', canList: true, hasFaults: false }
}

function observe({ nodes, source, isController }, at) {
  if (source === 'failed') return { source: 'dns', at, outcome: source, error: ERROR }
  const listed = nodes.filter(({ isSkipped }) => !isSkipped)
  const names = listed.flatMap(({ name, isUnnamed }) => (isUnnamed ? [] : name))
  const unnamed = listed.flatMap(({ name, isUnnamed, fault }) =>
    isUnnamed ? { host: hostOf(name), message: 'No node.', since: 0, ...fault } : [],
  )
  const vacancy = { unnamed, notices: [{ kind: 'warning', code: 'address_without_node', message: 'No member.' }] }
  const members = (isController ? names : [SELF, ...names]).map((name) => up(name))
  return { source: 'dns', at, outcome: source, members, ...(unnamed.length > 0 && vacancy) }
}

/** Starts an agent. Returns a function that lets one interval pass, and returns the verdicts after it. */
function startAgent(cluster) {
  const { role, nodes, policy, isController } = cluster
  const { config } = configOf({ dns: {} }, { intervalMs: INTERVAL_MS, policy })
  const state = createState(config)
  const context = { config, role, now: 1_000, random: () => 1, plan, groupOf: isController ? basenameOf : undefined }

  function list() {
    if (!cluster.canList) return { thrown: new AnyCodeError(ERROR.code, ERROR.message) }
    const connected = nodes.filter(({ fault, wasConnected }) => !fault || (wasConnected && !cluster.hasFaults))
    const silent = new Map(connected.flatMap(({ name, isSilent }) => (isSilent ? [[name, 0]] : [])))
    return { ...reportOf(connected.map(({ name }) => name)), silent }
  }

  function post(input): void {
    for (const { type, node, purpose } of step(state, input, context).effects) {
      if (type === 'continue') post({ type })
      if (type === 'list') post({ type: 'listed', purpose, result: list() })
      if (type !== 'connect') continue
      const { fault } = nodes.find(({ name }) => name === node)
      post({ type: 'dialled', node, failure: { thrown: new AnyCodeError(fault.code, 'The dial has failed.') } })
    }
  }

  post({ type: 'start', self: SELF })
  return () => {
    context.now += INTERVAL_MS
    post({ type: 'observation', topology: 'web', observation: observe(cluster, context.now) })
    // The second round sees the dials of the first one.
    post({ type: 'timer' })
    post({ type: 'timer' })
    const snapshot = snapshotOf(factsOf(state, context))
    const ofNodes = Object.fromEntries(nodes.map(({ name }) => [name, readinessOfNode(snapshot, name)]))
    return { formed: snapshot.formed.get('web'), ready: snapshot.ready, health: healthOf(snapshot), ...ofNodes }
  }
}

const LOSSES = {
  source(cluster) {
    cluster.source = 'failed'
  },
  entry(cluster, node) {
    if (cluster.source === 'complete') cluster.source = 'partial'
    node.isSkipped = true
  },
  list(cluster) {
    cluster.canList = false
  },
  probe(cluster, node) {
    node.fault &&= SILENT
    node.isSilent = cluster.isController
  },
  dial(_cluster, node) {
    node.fault &&= { code: 'timeout', reach: 'pending' }
  },
}

for (const role of [NODE_ROLE, CLUSTER_ROLE]) {
  test(`failing sources, lists and probes improve no verdict of a ${role.words.agent.toLowerCase()}`, () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = randomFor(seed, role.kind)
      const pick = (choices) => choices[Math.floor(random() * choices.length)]
      const cluster = createCluster(role, pick)
      const pass = startAgent(cluster)
      pass()
      cluster.hasFaults = true
      const informed = Array.from({ length: 3 }, pass).at(-1)
      const history = [`seed ${seed}`, JSON.stringify([cluster.policy, cluster.nodes])]

      for (let interval = 0; interval < 7; interval++) {
        const [loss, node] = [pick(Object.keys(LOSSES)), pick(cluster.nodes)]
        cluster.canList = true
        LOSSES[loss](cluster, node)
        history.push(`${loss} ${node.name}`)
        for (const [verdict, { status }] of Object.entries(pass())) {
          if (status === 'true') assert.equal(informed[verdict].status, 'true', `${verdict}: ${history.join('; ')}`)
        }
      }
    }
  })
}
