import assert from 'node:assert/strict'
import { test } from 'node:test'
import { expectedName, readList, readName } from '../../../core/model/parse-name.ts'

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2'] as const

for (const written of [
  A,
  ` ${A}\r\n`,
  `"${A}"`,
  `'${A}'`,
  `\`${A}\``,
  `:"${A}"`,
  `:"${A}",`,
  `${A},`,
  `${A};`,
  `"${A}";`,
]) {
  test(`${JSON.stringify(written)} is read as ${A}`, () => assert.equal(readName(written), A))
}

test('an atom without quotes is a name, and an IPv6 host gets its usual form', () => {
  assert.equal(readName(':app@box'), 'app@box')
  assert.equal(readName('"app@[FD00:0::1]"'), 'app@fd00::1')
})

test('a string that is no single name is not read', () => {
  for (const written of [
    '',
    '"',
    '@',
    'app',
    `${A},${B}`,
    `${A} ${B}`,
    `node: ${A}`,
    `${A}\0`,
    `"`.repeat(1e6),
    5,
    null,
  ]) {
    assert.equal(readName(written), undefined, String(written).slice(0, 80))
  }
})

test('a name with a port is read, and the port is named where an Erlang node is expected', () => {
  for (const host of [
    '10.0.0.2:4000',
    'web.internal:4000',
    '[fd00::1]:4000',
    'http://10.0.0.2:4000',
    '10.0.0.2:4000/metrics',
  ]) {
    for (const written of [`app@${host}`, `:"app@${host}",`]) {
      assert.equal(readName(written), `app@${host}`, written)
      assert.match(expectedName(written), /a host without a port$/, written)
    }
  }
})

test('a comma inside a name is a part of it, unless another address follows', () => {
  for (const name of ['a,b@h', 'job@zone=a,rack=1']) assert.equal(readName(name), name)
  for (const text of [`${A},10.0.0.2`, `${A},fd00::2`, `${A},${B}`]) assert.equal(readName(text), undefined, text)
})

for (const [what, text] of [
  ['commas', `${A},${B}`],
  ['white space and a comma at the end', ` ${A}\n${B}, `],
  ['semicolons', `${A}; ${B};`],
  ['semicolons alone', `${A};${B}`],
  ['quotes around all of it', `"${A},${B}"`],
  ['single quotes around all of it', `'${A} ${B}'`],
  ['quotes around each name', `"${A}", "${B}"`],
  ['JSON', `["${A}","${B}"]`],
  ['JSON in quotes', `'["${A}","${B}"]'`],
  ['a list of Elixir', `[:"${A}", :"${B}"]`],
  ['a list of Erlang', `['${A}','${B}']`],
]) {
  test(`a list with ${what} has the same names`, () => {
    assert.deepEqual(readList(String(text)).map(readName), [A, B])
  })
}

test('a list may have other entries than names: a semicolon stays in an address, and brackets around an IPv6 address', () => {
  assert.deepEqual(readList('curl https://a.test/?b=1;c=2'), ['curl', 'https://a.test/?b=1;c=2'])
  assert.deepEqual(readList('[fd00::1],[fd00::2]'), ['[fd00::1]', '[fd00::2]'])
  assert.deepEqual(readList(' '), [])
})
