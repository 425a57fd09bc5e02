import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseBoundedJson, readLines } from '../../../../agent/plugins/kubernetes/json.ts'

async function linesOf(chunks: readonly string[], maxBytes: number): Promise<string[]> {
  async function* bytes() {
    for (const chunk of chunks) yield Buffer.from(chunk)
  }
  const lines: string[] = []
  for await (const line of readLines(bytes(), maxBytes)) lines.push(line)
  return lines
}

test('a line is read however it arrives, and dropped if its end is missing', async () => {
  for (const chunks of [
    ['ab\n\ncd\ne'],
    ['a', 'b', '\n', '\ncd', '\ne'],
    ['ab\n', '\ncd\n', 'e'],
    'ab\n\ncd\ne'.split(''),
  ]) {
    assert.deepEqual(await linesOf(chunks, 10), ['ab', 'cd'])
  }
  assert.deepEqual(await linesOf('x'.repeat(5_000).concat('\n').split(''), 5_000), ['x'.repeat(5_000)])
})

test('a line may have the most bytes and no byte more, in one piece or in several', async () => {
  for (const chunks of [['abcd\n'], ['ab', 'cd\n'], ['abcd', '\n'], ['x\nabc', 'd\n']]) {
    assert.equal((await linesOf(chunks, 4)).at(-1), 'abcd')
    await assert.rejects(linesOf(chunks, 3), { code: 'bad_answer' })
  }
})

test('JSON may be 64 deep, and brackets in a text do not count', () => {
  const nested = (depth: number, inner = '') => '['.repeat(depth) + inner + ']'.repeat(depth)
  for (const text of [nested(64), JSON.stringify([`"${nested(65)}`, '\\']), `[{},${nested(63)}]`]) {
    assert.deepEqual(parseBoundedJson(text), JSON.parse(text))
  }
  for (const text of [nested(65), `["\\\\",${nested(64)}]`, `["\\"",${nested(64)}]`]) {
    assert.throws(() => parseBoundedJson(text), { code: 'bad_answer', message: /more than 64 levels/ })
  }
})
