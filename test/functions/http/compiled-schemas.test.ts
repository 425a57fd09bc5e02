import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as z from 'zod/mini'
import { stateSchema } from '../../../core/plan/state-schema.ts'
import { expectation } from '../../../core/schema/errors.ts'
import { planRequestSchema } from '../../../functions/api/plan-request.ts'
import { registrationSchema } from '../../../functions/api/registry-routes.ts'
import { compileOnce } from '../../../functions/http/compiled-schemas.ts'

const address = { host: 'h', port: 1 }
const source = {
  at: 1,
  outcome: 'complete',
  error: { code: 'c', message: 'm' },
  doubted: true,
  hold: { ms: 1, beforeMs: 1, sinceClock: 1 },
  listed: ['a@h', 'b@h'],
  missing: { 'c@h': { namedClock: 1, misses: 1, missedMs: 1, linked: true } },
  details: { 'b@h': { id: '1', address } },
  leavingClocks: { 'b@h': 1 },
  returnedClocks: {},
}
const web = { clock: 1, formed: true, removed: ['c@h'], removalClocks: [1], reported: ['guard'], sources: { source } }
const ended = [{ node: 'b@h', ok: false, code: 'c' }]
const VALID: [string, z.ZodMiniType, object][] = [
  ['state', stateSchema, { version: 1, self: 'a@h', at: 1, topologies: { web }, peers: { 'b@h': { attempt: 1 } } }],
  [
    'plan request',
    planRequestSchema,
    { self: 'a@h', connected: ['b@h', 'c@h'], ended, farewells: { 'b@h': 1 }, state: {} },
  ],
  ['registration', registrationSchema, { id: '1', ttlMs: 1, status: 'up', address, meta: { zone: 'a' } }],
]
const ODD = [null, true, false, 0, -1, 1.5, 65_536, 1e16, Infinity, '', 'a@0.0.0.0', 'x'.repeat(1_025), [], [1], {}]
const ODD_KEYS = ['other', '__proto__', 'constructor', 'a@0.0.0.0', 'x'.repeat(256)]

/** Each value that differs from this one in one place: by another value, a missing entry or one more. */
function variantsOf(value: unknown): unknown[] {
  if (typeof value !== 'object' || value === null) return ODD
  const entries: [string, unknown][] = Object.entries(value)
  const changed = [
    ...entries.flatMap(([key, inner], index) => variantsOf(inner).map((other) => entries.with(index, [key, other]))),
    ...entries.map((_, index) => entries.toSpliced(index, 1)),
    ...ODD_KEYS.map((key) => [...entries, [key, entries[0]?.[1] ?? 1] as [string, unknown]]),
  ]
  return [
    ...ODD,
    ...changed.map((all) => (Array.isArray(value) ? all.map(([, each]) => each) : Object.fromEntries(all))),
  ]
}

function resultOf(schema: z.ZodMiniType, value: unknown): object {
  const { data, error } = z.safeParse(schema, value, { error: expectation })
  return { data, json: JSON.stringify(data), issues: error?.issues }
}

for (const [name, schema, valid] of VALID) {
  test(`the compiled schema of a ${name} gives the same values and errors as the schema itself`, () => {
    assert.deepEqual(z.parse(compileOnce(schema), valid), valid)
    for (const value of variantsOf(valid)) {
      assert.deepEqual(resultOf(compileOnce(schema), value), resultOf(schema, value), JSON.stringify(value))
    }
  })

  test(`the schema of a ${name} can be compiled, and is compiled once`, () => {
    assert.notEqual(compileOnce(schema), schema)
    assert.equal(compileOnce(schema), compileOnce(schema))
  })
}
