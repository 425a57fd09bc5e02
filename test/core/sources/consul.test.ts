import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { healthPath, readHealth, readIndex } from '../../../core/sources/consul.ts'
import { registrationBody } from '../../../core/sources/consul-registration.ts'

const A = {
  Node: { Node: 'n1', Address: '10.1.0.1' },
  Service: { ID: 'web-1', Address: '10.0.0.1', Port: 4000 },
  Checks: [],
}

function read(response: unknown, health: 'any' | 'passing' = 'any') {
  return readHealth(response, { basename: 'app', health })
}

const check = (CheckID: string, Status: string) => ({ CheckID, Status })

describe('the response of the health endpoint', () => {
  for (const [what, entry, node] of [
    ['the address of the service', A, 'app@10.0.0.1'],
    [
      'the address of the node where the service has none',
      { ...A, Service: { ...A.Service, Address: '' } },
      'app@10.1.0.1',
    ],
    ['the address of the node where the service has no such key', { ...A, Service: { ID: 'web-1' } }, 'app@10.1.0.1'],
    ['a host name', { ...A, Service: { Address: 'web-1.internal' } }, 'app@web-1.internal'],
    ['an IPv6 address in its one form', { ...A, Service: { Address: 'FD00:0::1' } }, 'app@fd00::1'],
  ] as const) {
    test(`makes the name of a node from ${what}`, () => {
      assert.deepEqual(read([entry]), { members: [{ node, status: 'up' }], warnings: [] })
    })
  }

  test('lists a sick instance, unless only passing ones are wanted', () => {
    const up = { node: 'app@10.0.0.1', status: 'up' }
    for (const [status, isPassing] of [
      ['passing', true],
      ['warning', false],
      ['critical', false],
    ] as const) {
      const sick = { ...A, Checks: [check('serfHealth', 'passing'), check('service:web-1', status)] }
      assert.deepEqual(read([sick]).members, [up], status)
      assert.deepEqual(read([sick], 'passing').members, isPassing ? [up] : [], status)
    }
  })

  test('lists an instance in maintenance mode, its own or that of its host, as leaving', () => {
    for (const id of ['_node_maintenance', '_service_maintenance:web-1']) {
      const leaving = { ...A, Checks: [check('serfHealth', 'passing'), check(id, 'critical')] }
      for (const health of ['any', 'passing'] as const) {
        assert.deepEqual(read([leaving], health).members, [{ node: 'app@10.0.0.1', status: 'leaving' }])
      }
    }
  })

  test('gives a node that registered itself under its own name, with its id and the address to dial', () => {
    const own = { service: 'web', tags: [], node: 'cart@web-1.internal', id: 'a1' }
    const listed = (address?: { host: string; port: number }) => {
      const { Address, Meta, ...rest } = registrationBody({ ...own, address })
      // Consul answers with port 0 if there was none.
      return read([{ ...A, Service: { Address, Meta, Port: 'Port' in rest ? rest.Port : 0 } }]).members
    }
    const member = { node: 'cart@web-1.internal', status: 'up', id: 'a1' }
    assert.deepEqual(listed(), [member])
    const address = { host: '10.0.0.7', port: 9_100 }
    assert.deepEqual(listed(address), [{ ...member, address }])
  })

  test('gives the latest of two registrations of one node first, wherever it is in the list', () => {
    const listed = (id: string, ModifyIndex: number) => {
      const { Address, Meta } = registrationBody({ service: 'web', tags: [], node: 'cart@web-1.internal', id })
      return { ...A, Service: { Address, Meta, ModifyIndex } }
    }
    for (const entries of [
      [listed('old', 7), listed('new', 12)],
      [listed('new', 12), listed('old', 7)],
    ]) {
      assert.deepEqual(
        read(entries).members.map(({ id }) => id),
        ['new', 'old'],
      )
    }
  })

  test('that is an empty list means that there is no node', () => {
    assert.deepEqual(read([]), { members: [], warnings: [] })
  })

  for (const [what, bad] of Object.entries({
    'no address': { Node: {}, Service: { ID: 'web-2' } },
    'addresses of a wrong type': { Node: { Address: 5 }, Service: { Address: ['10.0.0.2'] } },
    'nothing in it': {},
    'null in it': { Node: null, Service: null },
    'an address with a blank': { Service: { Address: '10.0.0 .2' } },
    'an address with an @': { Service: { Address: 'app@10.0.0.2' } },
    'an address with a NUL byte': { Service: { Address: '10.0.0.2\0' } },
    'an address that is too long': { Service: { Address: 'x'.repeat(100_000) } },
    'nothing to it': null,
    'text instead': 'web-2',
  })) {
    test(`skips an instance with ${what}, reports it and keeps the rest`, () => {
      const { members, warnings } = read([A, bad])
      assert.deepEqual(members, [{ node: 'app@10.0.0.1', status: 'up' }])
      assert.equal(warnings.length, 1)
      assert.ok((warnings[0] ?? '').length < 200)
      assert.throws(() => read([bad]), { code: 'bad_answer' })
    })
  }

  for (const response of [{}, null, 'web', 42, { Error: 'no' }]) {
    test(`like ${JSON.stringify(response)} is not a list`, () => {
      assert.throws(() => read(response), {
        code: 'bad_answer',
        message: /Consul: expected a list of instances, got /,
      })
    })
  }
})

describe('the query to the health endpoint', () => {
  test('asks for the instances with all tags in a datacenter, and waits for changes after an index', () => {
    const given = { service: 'web', tags: ['prod', 'b&c'] }
    assert.equal(healthPath(given, {}), '/v1/health/service/web?tag=prod&tag=b%26c')
    assert.equal(
      healthPath({ ...given, tags: ['prod'] }, { datacenter: 'dc1', since: { index: 7, waitMs: 4_705 } }),
      '/v1/health/service/web?dc=dc1&tag=prod&index=7&wait=4705ms',
    )
    assert.equal(healthPath({ service: 'w/e b?', tags: [] }, {}), '/v1/health/service/w%2Fe%20b%3F')
    assert.equal(
      healthPath({ service: 'web', tags: [], filter: 'Node.Meta.rack == "a"' }, { datacenter: 'a&b' }),
      '/v1/health/service/web?dc=a%26b&filter=Node.Meta.rack%20%3D%3D%20%22a%22',
    )
  })

  test('continues from the index in the header, but never from 0, which would not wait', () => {
    const table: [string | null, number | undefined][] = [
      ['42', 42],
      ['1', 1],
      ['0', 1],
      [null, undefined],
      ['', undefined],
      ['-4', undefined],
      ['x', undefined],
      ['1e9', undefined],
      ['18446744073709551615', undefined],
    ]
    for (const [header, index] of table) assert.equal(readIndex(header), index, String(header))
  })
})
