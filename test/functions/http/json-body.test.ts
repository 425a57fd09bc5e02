import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import * as z from 'zod/mini'
import type { RollcallError } from '../../../core/common/error.ts'
import { compileOnce } from '../../../functions/http/compiled-schemas.ts'
import { type BodyShortcuts, readJsonBody } from '../../../functions/http/json-body.ts'

const BODY = { shape: '{ id }', maxBytes: 64, schema: z.object({ id: z.string() }) }
const SHORTCUTS = { enforcesLength: true, compile: compileOnce }

type Body = string | Uint8Array<ArrayBuffer> | ReadableStream

/** The parsed body, or the code and the message of the error. */
function read(body: Body, headers: Record<string, string>, shortcuts: BodyShortcuts | undefined): Promise<unknown> {
  const request = new Request('http://function.test', { method: 'PUT', body, headers, duplex: 'half' })
  return readJsonBody(request, { ...BODY, shortcuts }).catch(({ code, message }: RollcallError) => `${code} ${message}`)
}

const TOO_LARGE = /^body_too_large .*\b64 bytes/
const bad = (reason: string) => new RegExp(`^bad_body .*body: ${reason}.*\\{ id \\}`)
const withId = (length: number) => JSON.stringify({ id: 'x'.repeat(length) })

test('a body with a length gives the same value or error with and without the shortcuts of a host', async () => {
  const gzip = { 'content-encoding': 'gzip' }
  const table: [string | Uint8Array<ArrayBuffer>, unknown, object?][] = [
    ['{"id":"é","more":1}', { id: 'é' }],
    ['\uFEFF{"id":"a"}', { id: 'a' }],
    [Buffer.from('{"id":"\xff"}', 'latin1'), { id: '\uFFFD' }],
    [withId(55), { id: 'x'.repeat(55) }],
    [withId(56), TOO_LARGE],
    ['', bad('not JSON')],
    ['{"id":', bad('not JSON')],
    ['null', bad('expected a map')],
    ['{"id":1}', bad('id: expected ')],
    [gzipSync(withId(1)), { id: 'x' }, gzip],
    [gzipSync(withId(56)), TOO_LARGE, gzip],
    [withId(1), /^bad_body .*gzip.*application\/octet-stream/, gzip],
  ]
  for (const [body, expected, more] of table) {
    const headers = { 'content-length': String(Buffer.byteLength(body)), ...more }
    const result = await read(body, headers, undefined)
    assert.deepEqual(await read(body, headers, SHORTCUTS), result)
    if (expected instanceof RegExp) assert.match(String(result), expected)
    else assert.deepEqual(result, expected)
  }
})

test('a body that ends early is refused with and without the shortcuts', async () => {
  for (const shortcuts of [undefined, SHORTCUTS]) {
    const broken = new ReadableStream({ pull: (controller) => controller.error(new Error('ECONNRESET')) })
    const refusal = await read(broken, { 'content-length': '10' }, shortcuts)
    assert.match(String(refusal), bad('the connection closed'))
  }
})

test('a long body is not read to its end unless the host has enforced its length', async () => {
  const table: [Record<string, string>, BodyShortcuts | undefined][] = [
    [{ 'content-length': '10' }, undefined],
    [{ 'content-length': '10' }, { ...SHORTCUTS, enforcesLength: false }],
    [{ 'content-length': '10', 'transfer-encoding': 'chunked' }, SHORTCUTS],
    [{}, SHORTCUTS],
  ]
  for (const [headers, shortcuts] of table) {
    let chunks = 0
    const long = new ReadableStream({
      pull: (controller) => (++chunks < 100 ? controller.enqueue(new Uint8Array(64)) : controller.close()),
    })
    assert.match(String(await read(long, headers, shortcuts)), TOO_LARGE)
    assert.ok(chunks < 10, `${chunks} chunks`)
  }
})
