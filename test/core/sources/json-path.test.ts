import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fill, isLike, pick } from '../../../core/sources/json-path.ts'

const server = {
  name: 'web-1',
  id: 7,
  labels: { 'example.com/mesh': 'web', on: true },
  ips: ['8.8.8.8', '10.0.0.1'],
  nets: [
    { type: 'public', ip: '8.8.8.8', tags: ['a', 'b'] },
    { type: 'private', ip: '10.0.0.1', tags: ['c'] },
    { type: 'private-2', ip: null },
  ],
  none: [],
  zones: { a: { servers: [1, 2] }, b: { warning: 'none' }, c: { servers: [3] } },
}

describe('a path', () => {
  const cases: [path: string, value: unknown][] = [
    ['', server],
    ['name', 'web-1'],
    ['labels."example.com/mesh"', 'web'],
    ['ips.1', '10.0.0.1'],
    ['ips[1]', '10.0.0.1'],
    ['ips[=10.*]', ['10.0.0.1']],
    ['nets.1.ip', '10.0.0.1'],
    ['nets.type', ['public', 'private', 'private-2']],
    ['nets.tags', ['a', 'b', 'c']],
    ['nets[type=private].ip', ['10.0.0.1']],
    ['nets[type=private*].ip', ['10.0.0.1', null]],
    ['nets[tags=b].type', ['public']],
    ['zones.*.servers', [1, 2, 3]],
    ['nets.*.type', ['public', 'private', 'private-2']],
    ['none', []],
    ['none.ip', []],
    ['none[type=private]', []],
  ]
  for (const [path, value] of cases) {
    it(`${path || '(empty)'} gives ${JSON.stringify(value).slice(0, 60)}`, () =>
      assert.deepEqual(pick(server, path), value))
  }

  for (const path of [
    'nope',
    'name.x',
    'ips.9',
    'nets.nope',
    'nets[type=vlan]',
    'name[=web*]',
    'toString',
    'zones.*.nope',
  ]) {
    it(`${path} gives nothing, which is not an empty list`, () => assert.equal(pick(server, path), undefined))
  }

  it('takes any depth of lists', () => {
    const deep: unknown = JSON.parse(`${'['.repeat(5_000)}${']'.repeat(5_000)}`)
    for (const path of ['a', '*.a', '[a=b]', '[=b]', '*.*.0']) pick(deep, path)
    assert.equal(isLike(deep, '*'), false)
  })
})

describe('a template', () => {
  it('has a value for each path, of a list the first one', () => {
    assert.equal(fill('{name}@{nets[type=private].ip}', server), 'web-1@10.0.0.1')
    assert.equal(fill('{id}.{labels.on}', server), '7.true')
  })

  it('gives nothing if a value is missing, empty or not a scalar', () => {
    for (const template of ['{name}@{nope}', '{labels}', '{none}', '{nets.2.ip}', '{x}']) {
      assert.equal(fill(template, { ...server, x: '' }), undefined, template)
    }
  })
})
