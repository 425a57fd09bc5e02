import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv2020 } from 'ajv/dist/2020.js'
import type { Observation } from '../../core/model/member.ts'
import type { PlanInput } from '../../core/plan/types.ts'
import { plan } from '../../core/plan/plan.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import { membersDocumentSchema } from '../../core/api/documents.ts'
import { createFunctionSource } from '../../agent/plugins/function/source.ts'
import { buildApp } from '../../functions/api/app.ts'
import { complete, createClock, createMemoryLog, createScripted, topologiesOf } from '../support/scripted.ts'
import members from './first-version/members.json' with { type: 'json' }
import schema from './first-version/members.schema.json' with { type: 'json' }
import state from './first-version/state.json' with { type: 'json' }

// During an update, agents and functions of two versions run together. These files record what the first version wrote and how it read.

const node = (number: number) => `app@10.0.0.${number}`
const quiet = createMemoryLog()

test('a state of the first version is continued, with its counts', () => {
  let known = parseState(state)
  assert.deepEqual(known, state)
  const absent: number[] = []
  for (let seconds = 5; seconds <= 60; seconds += 5) {
    const now = state.at + 1_000 * seconds
    const answer: Observation = {
      source: 'dns',
      at: now,
      outcome: 'complete',
      members: [1, 2, 3, 4].map((number) => ({ node: node(number), status: 'up' })),
    }
    // The config no longer has the source `spare`: it has never responded, so it would prevent every removal.
    const web = { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations: [answer] }
    const input: PlanInput = { self: node(1), now, links: [2, 3, 4, 5].map(node), topologies: { web } }
    const made = plan(known, input)
    known = made.state
    if (made.disconnect.length > 0) absent.push(seconds)
    assert.deepEqual(
      made.disconnect.filter((each) => each.node !== node(5)),
      [],
    )
  }
  // The recorded state counts 5 s of absence, and the node is removed after a minute.
  assert.deepEqual(absent, [55, 60])
})

test('an agent can read the responses of a function of the first version', async () => {
  const source = createFunctionSource()
  const answer = await source.look?.(source.options.parse({ url: 'http://function.test', topology: 'web' }), {
    source: 'function',
    signal: new AbortController().signal,
    now: Date.now,
    log: quiet,
    fetch: async () => Response.json(members),
  })
  assert.deepEqual([answer?.outcome, answer?.members], ['partial', members.members])
})

test('an agent of the first version can read the responses of a function', async () => {
  const { now } = createClock()
  const said = { holdsMs: 60_000, most: 8, reason: 'NXDOMAIN for AAAA app.test', code: 'dns_nxdomain' }
  const { source } = createScripted(async (context) => ({ ...(await complete(node(1))(context)), ...said }))
  const topologies = topologiesOf({ web: { sources: [{ static: { nodes: [] } }] } })
  const app = buildApp({ topologies, auth: 'none', loaders: { static: async () => source }, now, log: quiet })
  const document = membersDocumentSchema.parse(await (await app.request('/v1/topologies/web/members')).json())
  assert.deepEqual(Object.keys(document.sources[0] ?? {}).sort(), [
    'ageMs',
    'code',
    'holdsMs',
    'most',
    'notices',
    'outcome',
    'reason',
    'source',
  ])
  const validate = new Ajv2020().compile(schema)
  assert.ok(validate(document), JSON.stringify(validate.errors))
})
