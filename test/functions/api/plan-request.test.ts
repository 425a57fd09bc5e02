import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Context } from 'hono'
import { readPlanRequest } from '../../../functions/api/plan-request.ts'
import { compileOnce } from '../../../functions/http/compiled-schemas.ts'

function requestOf(fields: object, shortcuts?) {
  const body = JSON.stringify({ self: 'a@h', connected: [], ...fields })
  return new Context(new Request('http://function.test', { method: 'POST', body }), { env: { shortcuts } })
}

test('a plan request may have leave notices, whatever the node names', async () => {
  const farewells = { 'b@h': 1_500, 'no name': 1 }
  assert.deepEqual((await readPlanRequest(requestOf({ farewells }))).farewells, farewells)
  assert.equal((await readPlanRequest(requestOf({}))).farewells, undefined)
})

test('a leave notice whose age is not a number is refused', async () => {
  await assert.rejects(readPlanRequest(requestOf({ farewells: { 'b@h': 'now' } })), { code: 'bad_body' })
})

test('the error for a connection that is not a string has its index, also with a compiled schema', async () => {
  for (const shortcuts of [undefined, { enforcesLength: true, compile: compileOnce }]) {
    const read = readPlanRequest(requestOf({ connected: ['b@h', 7] }, shortcuts))
    await assert.rejects(read, { code: 'bad_body', message: /connected\[1\]: expected (text|a string)/ })
  }
})
