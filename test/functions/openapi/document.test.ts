import assert from 'node:assert/strict'
import { STATUS_CODES } from 'node:http'
import { it } from 'node:test'
import openapi from '../../../functions/public/openapi.json' with { type: 'json' }
import { openapiDocument } from '../../../functions/openapi/document.ts'
import { PROBLEMS, problem, problemReply, type ProblemCode } from '../../../functions/http/problem.ts'

it('openapi.json matches the schemas of the code: npm run build writes it', () => {
  assert.deepEqual(openapi, JSON.parse(JSON.stringify(openapiDocument())))
})

it('openapi.json refers only to schemas that it contains', () => {
  const { schemas } = openapi.components
  const references = [...JSON.stringify(openapi).matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g)]
  assert.ok(references.length > 5)
  for (const [, name] of references) assert.ok(Object.hasOwn(schemas, name ?? ''), name)
})

it('each error code has a status of HTTP, with the name of that status', () => {
  // RFC 9110 has renamed it.
  const names: Record<number, string | undefined> = { ...STATUS_CODES, 413: 'Content Too Large' }
  for (const code of Object.keys(PROBLEMS) as ProblemCode[]) {
    const { status, body } = problemReply(problem(code, 'It failed.'))
    const { title, detail } = JSON.parse(String(body)) as { title?: string; detail: string }
    assert.deepEqual([title, detail], [names[status], 'It failed.'], code)
  }
})
