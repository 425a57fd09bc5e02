import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { AgentPlan } from '../../../agent/state/agent-plan.ts'
import { createEvents } from '../../../agent/run/events.ts'
import { ageState } from '../../../agent/run/state-file.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import { renderMetrics } from '../../../runtime/exposition.ts'
import { describeMetrics, metricsOf } from '../../../agent/status/metrics.ts'
import { countPeers, peersOf } from '../../../agent/state/peers.ts'
import { roleOf } from '../../../agent/state/role.ts'
import { VERSION } from '../../../runtime/version.ts'
import { plan } from '../../../core/plan/plan.ts'
import { type PlanInput } from '../../../core/plan/types.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { complete, createFakeLog, createFakeSurvey, createFakeView } from '../../support/fakes.ts'

const SELF = 'a@10.0.0.1'
const [B, C, D, E] = ['b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4', 'e@10.0.0.5'] as const

function inputOf(observations: PlanInput['topologies'][string]['observations'], policy = {}): PlanInput {
  const web = { sources: ['dns', 'ec2'], intervalMs: 5_000, policy: { ...defaultPolicy, ...policy }, observations }
  return { self: SELF, now: 2_000, links: [B], topologies: { web } }
}

const failed = { at: 1_500, outcome: 'failed', error: { code: 'timeout', message: '' } } as const

/** The lines of a metric, without its name. */
function valuesOf(text: string, name: string): string[] {
  return text
    .split('\n')
    .flatMap((line) => (/^rollcall_(\w+)/.exec(line)?.[1] === name ? line.slice(9 + name.length) : []))
}

const metricsFor = (decided: AgentPlan, facts = {}) =>
  describeMetrics(createFakeView({ plan: () => decided, ...facts }))

test('a peer that is being dialled has no time for its next dial, although its hold has a deadline', () => {
  const { state } = plan(undefined, inputOf([complete('dns', 1_000, [SELF, B, C])]))
  const dialling = plan(state, inputOf([]))
  assert.partialDeepStrictEqual(dialling.hold, [{ node: C, reason: 'dialling', until: 12_000 }])
  assert.deepEqual(peersOf(dialling, new Set([B])).at(-1), { node: C, state: 'dialling' })
})

test('every gauge exists before the first plan, with 0 for each configured topology and source', () => {
  const text = describeMetrics(createFakeView({ links: undefined }))
  const each = ['dns', 'ec2'].map((source) => `{topology="web",source="${source}"} 0`)
  for (const name of ['up', 'doubted', 'members', 'asked_timestamp_seconds', 'answered_timestamp_seconds']) {
    assert.deepEqual([name, valuesOf(text, `source_${name}`)], [name, each])
  }
  for (const name of ['formed', 'guard']) assert.deepEqual(valuesOf(text, name), ['{topology="web"} 0'])
  assert.deepEqual(valuesOf(text, 'distribution_up'), [' 0'])
  assert.deepEqual(valuesOf(text, 'mesh_missing_connections'), [' 0'])
  assert.deepEqual(valuesOf(text, 'build_info'), [`{version="${VERSION}",node="${SELF}"} 1`])
  const states = ['connected', 'silent', 'dialling', 'backoff', 'refused', 'queued', 'lost', 'leaving', 'not_chosen']
  assert.deepEqual(
    valuesOf(text, 'peers'),
    states.map((state) => `{state="${state}"} 0`),
  )
  assert.ok(valuesOf(text, 'events_total').includes('{type="registration_failed"} 0'))
})

test('the metrics show the plan, its sources and the connections', () => {
  const decided = plan(undefined, inputOf([complete('dns', 1_000, [SELF, B, C])]))
  const dialFailures = () => new Map([['cookie_rejected', 3]])
  const text = describeMetrics(createFakeView({ plan: () => decided, links: new Set([B, D]), dialFailures }))
  assert.deepEqual(valuesOf(text, 'links'), [' 2'])
  assert.deepEqual(valuesOf(text, 'distribution_up'), [' 1'])
  assert.deepEqual(valuesOf(text, 'dial_failures_total'), ['{code="cookie_rejected"} 3'])
  assert.deepEqual(valuesOf(text, 'source_up'), ['{topology="web",source="dns"} 1', '{topology="web",source="ec2"} 0'])
  assert.equal(valuesOf(text, 'source_members')[0], '{topology="web",source="dns"} 3')
  assert.equal(valuesOf(text, 'source_asked_timestamp_seconds')[0], '{topology="web",source="dns"} 1')
  assert.equal(valuesOf(text, 'source_answered_timestamp_seconds')[0], '{topology="web",source="dns"} 1')
})

test('a controller has a metric for each listed node that it could not connect, for at most 100', () => {
  const far = Array.from({ length: 150 }, (_, index) => `far@10.0.1.${index}`)
  const listed = complete('dns', 1_000, [B, C, D, ...far])
  const decided = plan(undefined, { ...inputOf([listed], { dialsPerRound: Infinity }), isController: true })
  function outsideOf(isController: boolean, failed: readonly string[]): string[] {
    const connect = decided.connect.map((dial) => {
      const since = dial.node === C ? 500 : 1_500
      const lastError = { code: 'not_registered', message: '', at: 2_000, attempt: 3, since }
      return failed.includes(dial.node) ? { ...dial, lastError } : dial
    })
    const view = { role: roleOf(isController), plan: () => ({ ...decided, connect }), links: new Set([B]) }
    return valuesOf(describeMetrics(createFakeView(view)), 'node_outside_timestamp_seconds')
  }
  const [first, second] = [`{node="${C}",code="not_registered"} 0.5`, `{node="${D}",code="not_registered"} 1.5`]
  assert.deepEqual(outsideOf(true, [D, C]).toSorted(), [first, second])
  const many = outsideOf(true, [...far, C])
  assert.deepEqual([many.length, many[0]], [100, first])
  assert.deepEqual(outsideOf(false, [C]), [])
})

test('source_empty is 1, with a code, if a source lists no node', () => {
  const gone = { ...complete('dns', 1_000, []), reason: 'NXDOMAIN for A web.test', code: 'dns_nxdomain' }
  const decided = plan(undefined, inputOf([gone, complete('ec2', 1_000, [B])]))
  assert.deepEqual(valuesOf(metricsFor(decided), 'source_empty'), [
    '{topology="web",source="dns",code="dns_nxdomain"} 1',
    '{topology="web",source="ec2",code=""} 0',
  ])
})

test('source_empty depends on the number of members, whatever the source says about them', () => {
  const emptyOf = (observation: ReturnType<typeof complete>) =>
    valuesOf(metricsFor(plan(undefined, inputOf([observation]))), 'source_empty')[0]?.at(-1)
  const reason = 'web was found as web.shop.test'
  assert.equal(emptyOf({ ...complete('dns', 1_000, [B, C]), reason }), '0')
  assert.equal(emptyOf({ ...complete('dns', 1_000, ['not a name']), reason }), '0')
  assert.equal(emptyOf(complete('dns', 1_000, [])), '1')
})

test('source_members counts the last response, and not the nodes that the plan still remembers', () => {
  const first = plan(undefined, inputOf([complete('dns', 1_000, [SELF, B, C, 'not a name'])]))
  const second = plan(first.state, inputOf([complete('dns', 1_500, [SELF, B, C])]))
  const third = plan(second.state, inputOf([complete('dns', 1_900, [SELF, C])]))
  const counts = [first, second, third].map((decided) => valuesOf(metricsFor(decided), 'source_members')[0]?.at(-1))
  assert.deepEqual(counts, ['4', '3', '2'])
  assert.equal(third.topologies.web?.sources['dns']?.members, 3)
})

test('after a restart a source is not up before its first lookup, and keeps the time of its last response', () => {
  const input = inputOf([complete('dns', 1_000, [SELF, B])])
  const restored = ageState(plan(undefined, input).state, input)
  const text = metricsFor(plan(restored, inputOf([])))
  assert.equal(valuesOf(text, 'source_up')[0], '{topology="web",source="dns"} 0')
  assert.equal(valuesOf(text, 'source_answered_timestamp_seconds')[0], '{topology="web",source="dns"} 1')
})

test('while the node does not respond, no metric claims that it is connected', () => {
  const decided = plan(undefined, inputOf([complete('dns', 1_000, [SELF, B]), complete('ec2', 1_000, [B])]))
  const valuesWith = (linksError: object | undefined) => {
    const text = metricsFor(decided, { links: new Set([B]), linksError })
    return ['formed', 'links', 'peers', 'source_up'].map((name) => valuesOf(text, name)[0]?.at(-1)).join()
  }
  assert.deepEqual([valuesWith(undefined), valuesWith(failed.error)], ['1,1,1,1', '0,0,0,1'])
})

test('source_up is 0 while a source is down behind a discovery function', () => {
  const notices = [{ kind: 'partial', code: 'stale', message: 'http failed' }]
  const partial = plan(undefined, inputOf([{ ...complete('dns', 1_000, [SELF]), outcome: 'partial', notices }]))
  assert.equal(valuesOf(metricsFor(partial), 'source_up')[0], '{topology="web",source="dns"} 0')
})

test('source_doubted is 1 for a suspect response', () => {
  const alone = plan(undefined, inputOf([complete('dns', 1_000, [SELF])]))
  const text = metricsFor(alone)
  assert.equal(alone.topologies.web?.sources['dns']?.doubted, true)
  assert.equal(valuesOf(text, 'source_doubted')[0], '{topology="web",source="dns"} 1')
})

test('mesh_missing_connections is what the survey found', () => {
  const survey = createFakeSurvey({ at: 1, by: SELF, missingConnections: 7, nodes: [] })
  assert.deepEqual(valuesOf(describeMetrics(createFakeView({ survey })), 'mesh_missing_connections'), [' 7'])
})

test('each member except this node has one state', () => {
  const policy = { dialsPerRound: 2 }
  const decided: AgentPlan = plan(undefined, inputOf([complete('dns', 1_000, [SELF, B, C, D, E])], policy))
  const first = countPeers(peersOf(decided, new Set([B, 'stranger@h'])))
  assert.deepEqual(first, { ...countPeers([]), connected: 1, dialling: 2, queued: 1 })
  const [one, ...others] = decided.connect
  assert.ok(one !== undefined)
  const lastError = { code: 'not_allowed', message: '', at: 1, attempt: 1, since: 0 }
  const refused = countPeers(peersOf({ ...decided, connect: [{ ...one, lastError }, ...others] }, new Set([B])))
  assert.deepEqual(refused, { ...first, dialling: 1, refused: 1 })
  const leaving = plan(decided.state, { ...inputOf([]), leaving: true })
  assert.deepEqual(countPeers(peersOf(leaving, new Set([B]))), { ...first, dialling: 0, queued: 0, leaving: 3 })
})

test('rollcall_trouble counts a problem from its event to the event that ends it, once for each source', () => {
  const events = createEvents(createFakeLog)
  const [web, jobs] = [events.logFor({ topology: 'web' }), events.logFor({ topology: 'jobs' })]
  const trouble = () => valuesOf(describeMetrics(createFakeView({ events })), 'trouble')
  const ongoing = (count: number) =>
    ['plan_failed', 'paused', 'registration_failed', 'state_not_written'].map((type) => {
      return `{type="${type}"} ${type === 'registration_failed' ? count : 0}`
    })
  assert.deepEqual(trouble(), ongoing(0))
  for (const code of ['timeout', 'unreachable'])
    emitEvent(web, { type: 'registration_failed', source: 'f', code }, 'refused')
  emitEvent(jobs, { type: 'registration_failed', source: 'f' }, 'refused')
  assert.deepEqual(trouble(), ongoing(2))
  emitEvent(web, { type: 'registration_recovered', source: 'f' }, 'registered')
  assert.deepEqual(trouble(), ongoing(1))
  assert.ok(
    valuesOf(describeMetrics(createFakeView({ events })), 'events_total').includes('{type="registration_failed"} 3'),
  )
})

test('names, types and help texts are valid for Prometheus', () => {
  const lines = renderMetrics(metricsOf(createFakeView())).split('\n')
  const types = lines.flatMap((line) => (line.startsWith('# TYPE ') ? [line.split(' ').slice(2)] : []))
  assert.ok(types.length > 10)
  for (const [name = '', type] of types) {
    assert.match(name, /^rollcall_[a-z_]+$/)
    assert.equal(name.endsWith('_total'), type === 'counter', name)
    assert.ok(!name.endsWith('_seconds') || name.endsWith('_timestamp_seconds'), name)
    const help = lines.filter((line) => line.startsWith(`# HELP ${name} `))
    assert.equal(help.length, 1, name)
    assert.match(help[0] ?? '', /\.$/, name)
  }
})

test('a label may contain any text', () => {
  const samples = [[{ source: 'a "b"\\\nc' }, 1.5]] as const
  const text = renderMetrics([{ name: 'x', type: 'gauge', help: 'One\nline.', samples }])
  assert.equal(text, '# HELP x One\\nline.\n# TYPE x gauge\nx{source="a \\"b\\"\\\\\\nc"} 1.5\n')
})

test('the version equals that in package.json', async () => {
  const manifest = JSON.parse(await readFile(new URL('../../../package.json', import.meta.url), 'utf8'))
  assert.equal(VERSION, manifest.version)
})
