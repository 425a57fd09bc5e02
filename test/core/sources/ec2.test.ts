import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RollcallError } from '../../../core/common/error.ts'
import {
  type Ec2Options,
  ec2OptionsSchema,
  filtersOf,
  literally,
  nextToken,
  readReservations,
  readTag,
} from '../../../core/sources/ec2.ts'

// An instance as DescribeInstances describes it, with only a few of its other fields.
const INSTANCE = {
  InstanceId: 'i-0abc',
  ImageId: 'ami-1',
  State: { Code: 16, Name: 'running' },
  PrivateIpAddress: '10.0.0.1',
  PublicIpAddress: '198.51.100.7',
  PrivateDnsName: 'ip-10-0-0-1.eu-west-1.compute.internal',
  NetworkInterfaces: [
    { Ipv6Addresses: [{ Ipv6Address: '2001:db8:0:0::2', IsPrimaryIpv6: false }] },
    { Ipv6Addresses: [{ Ipv6Address: '2001:db8:0:0::1', IsPrimaryIpv6: true }] },
  ],
  Tags: [
    { Key: 'Name', Value: 'web-1' },
    { Key: 'empty', Value: '' },
  ],
}

function page(...instances: unknown[]) {
  return { Reservations: [{ ReservationId: 'r-1', Instances: instances }] }
}

/** The result of a page as one line: the name and status of a member, the text of a warning, or nothing. */
function entryOf(instance: unknown, address: Ec2Options['address'] = 'private'): string {
  const [entry] = readReservations(page(instance), { basename: 'app', address })
  if (entry === undefined) return 'nothing'
  return typeof entry === 'string' ? 'warning' : `${entry.node} ${entry.status} ${entry.id}`
}

const inState = (Name: string, rest: object = {}) => ({ ...INSTANCE, State: { Name }, ...rest })
const nowhere = { PrivateIpAddress: undefined }

describe('an instance of EC2', () => {
  const cases: [name: string, instance: unknown, address: Ec2Options['address'], expected: string][] = [
    ['runs', INSTANCE, 'private', 'app@10.0.0.1 up i-0abc'],
    ['is pending', inState('pending'), 'private', 'app@10.0.0.1 up i-0abc'],
    ['is pending, without an address yet', inState('pending', nowhere), 'private', 'nothing'],
    ['is shutting down', inState('shutting-down'), 'private', 'app@10.0.0.1 leaving i-0abc'],
    ['is shutting down, without an address any more', inState('shutting-down', nowhere), 'private', 'nothing'],
    ['is stopping', inState('stopping'), 'private', 'app@10.0.0.1 leaving i-0abc'],
    ['is stopped, and keeps its address', inState('stopped'), 'private', 'nothing'],
    ['is terminated', inState('terminated', nowhere), 'private', 'nothing'],
    ['is in a state of later days', inState('napping'), 'private', 'warning'],
    ['is in no state', { ...INSTANCE, State: undefined }, 'private', 'warning'],
    ['runs without an address', inState('running', nowhere), 'private', 'warning'],
    ['has a public address', INSTANCE, 'public', 'app@198.51.100.7 up i-0abc'],
    ['has no public address', { ...INSTANCE, PublicIpAddress: '' }, 'public', 'warning'],
    ['has two IPv6 addresses, and one is the primary', INSTANCE, 'ipv6', 'app@2001:db8::1 up i-0abc'],
    ['reports its IPv6 address', { ...INSTANCE, Ipv6Address: '2001:DB8::9' }, 'ipv6', 'app@2001:db8::9 up i-0abc'],
    ['has no IPv6 address', { ...INSTANCE, NetworkInterfaces: [] }, 'ipv6', 'warning'],
    ['has invalid network interfaces', { ...INSTANCE, NetworkInterfaces: [null, 5, {}] }, 'ipv6', 'warning'],
    ['has a name', INSTANCE, 'dns', 'app@ip-10-0-0-1.eu-west-1.compute.internal up i-0abc'],
    ['has an empty name, as before it has an address', { ...INSTANCE, PrivateDnsName: '' }, 'dns', 'warning'],
    ['has a name that no node can have', { ...INSTANCE, PrivateDnsName: 'a b@c' }, 'dns', 'warning'],
    ['has an address of a wrong type', { ...INSTANCE, PrivateIpAddress: 167_772_161 }, 'private', 'warning'],
    [
      'has an IPv6 address where an IPv4 address is wanted',
      { ...INSTANCE, PrivateIpAddress: '::1' },
      'private',
      'warning',
    ],
    ['has no id', { ...INSTANCE, InstanceId: undefined }, 'private', 'warning'],
    ['has an id without end', { ...INSTANCE, InstanceId: 'i'.repeat(256) }, 'private', 'warning'],
    ['is null', null, 'private', 'warning'],
    ['is a string', 'i-0abc', 'private', 'warning'],
  ]
  for (const [name, instance, address, expected] of cases) {
    it(`${name}: ${expected}`, () => assert.equal(entryOf(instance, address), expected))
  }

  it('is one of several reservations', () => {
    const response = {
      Reservations: [...page(INSTANCE).Reservations, ...page({ ...INSTANCE, InstanceId: 'i-2' }).Reservations],
    }
    assert.equal(readReservations(response, { basename: 'app', address: 'private' }).length, 2)
  })

  it('is missing if a reservation has none, which gives a warning', () => {
    for (const reservation of [{}, null, 5, { Instances: [] }, { Instances: {} }]) {
      const [entry] = readReservations({ Reservations: [reservation] }, { basename: 'app', address: 'private' })
      assert.equal(typeof entry, 'string')
    }
  })
})

describe('a page of EC2', () => {
  it('is empty only if it has an empty list', () => {
    assert.deepEqual(readReservations({ Reservations: [] }, { basename: 'app', address: 'private' }), [])
    for (const response of [
      undefined,
      null,
      {},
      [],
      5,
      { Reservations: null },
      { Reservations: {} },
      { Reservations: 'x' },
    ]) {
      assert.throws(
        () => readReservations(response, { basename: 'app', address: 'private' }),
        (error: RollcallError) => error.code === 'bad_answer' && error.message.includes('EC2: expected '),
      )
    }
  })

  it('continues at its token, and an empty token means that there is no more', () => {
    assert.deepEqual([{ NextToken: 'a' }, { NextToken: '' }, {}, null, { NextToken: 5 }].map(nextToken), [
      'a',
      undefined,
      undefined,
      undefined,
      undefined,
    ])
  })

  it('gives the value of a tag, also an empty one, and nothing for a tag that does not exist', () => {
    assert.equal(readTag(page(INSTANCE), 'Name'), 'web-1')
    assert.equal(readTag(page(INSTANCE), 'empty'), '')
    assert.equal(readTag(page(INSTANCE), 'name'), undefined)
    assert.equal(readTag(page({ ...INSTANCE, Tags: undefined }), 'Name'), undefined)
    assert.equal(readTag(page({ ...INSTANCE, Tags: [null, 5] }), 'Name'), undefined)
    for (const response of [{ Reservations: [] }, page('i-1'), page({ ...INSTANCE, Tags: 5 }), {}]) {
      assert.throws(() => readTag(response, 'Name'), { code: 'bad_answer' })
    }
  })
})

describe('the query to EC2', () => {
  it('has each tag, and the states of instances that exist', () => {
    assert.deepEqual(filtersOf({ cluster: 'web', 'a:b': '' }), [
      { Name: 'tag:cluster', Values: ['web'] },
      { Name: 'tag:a:b', Values: [''] },
      { Name: 'instance-state-name', Values: ['pending', 'running', 'shutting-down', 'stopping'] },
    ])
  })

  it('can use the wildcards in a value literally', () => {
    assert.equal(literally('a*b?c\\d'), 'a\\*b\\?c\\\\d')
  })

  it('reads a tag without a value as null, as YAML does', () => {
    const { tags } = ec2OptionsSchema.parse({ tags: { cluster: null, stage: 'prod' } })
    assert.deepEqual(tags, { cluster: null, stage: 'prod' })
  })

  it('lists the whole region only with an empty map of tags', () => {
    assert.deepEqual(ec2OptionsSchema.parse({ tags: {} }).tags, {})
    assert.match(ec2OptionsSchema.safeParse({}).error.issues[0].message, /tags: \{ cluster: web \}.*tags: \{\}/)
  })

  it('accepts as many tags as an instance can have', () => {
    const tags = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, index) => [`t${index}`, 'v']))
    assert.equal(ec2OptionsSchema.safeParse({ tags: tags(50) }).success, true)
    assert.equal(ec2OptionsSchema.safeParse({ tags: tags(51) }).success, false)
  })

  it('goes only to a region that can be part of a host name', () => {
    for (const region of ['eu-west-1', 'us-gov-east-1', 'eusc-de-east-1', 'local']) {
      assert.equal(ec2OptionsSchema.safeParse({ region, tags: {} }).success, true, region)
    }
    for (const region of ['', 'eu-west-1.evil.test', 'a/b', 'a@b', 'EU', '-a', 'a-', 'a'.repeat(64)]) {
      assert.equal(ec2OptionsSchema.safeParse({ region, tags: {} }).success, false, region)
    }
  })
})
