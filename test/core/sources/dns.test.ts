import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type Answer, decode, encode, type Packet } from 'dns-packet'
import { up } from '../../../core/model/member.ts'
import {
  createAddressBook,
  type DnsQuestion,
  dnsOptionsSchema,
  isDnsName,
  membersOf,
  nameOfServer,
  nameUnder,
  readResponse,
  reverseName,
} from '../../../core/sources/dns.ts'

const AA = 0x0400
const TC = 0x0200
const RA = 0x0080
const SERVER = 'udp://10.0.0.53:53'
const WEB: DnsQuestion = { name: 'web.test', type: 'A' }

const a = (name: string, data: string): Answer => ({ type: 'A', name, data })
const cname = (name: string, data: string): Answer => ({ type: 'CNAME', name, data })
const srv = (name: string, target: string, port = 4369): Answer => ({ type: 'SRV', name, data: { target, port } })
const soa: Answer = { type: 'SOA', name: 'test', data: { mname: 'ns.test', rname: 'admin.test' } }
const ns: Answer = { type: 'NS', name: 'sub.test', data: 'ns.sub.test' }

/** The response of a server, as the codec decodes it. */
function message(question: DnsQuestion, { flags = AA, ...rest }: Packet = {}) {
  return decode(encode({ type: 'response', id: 7, flags, questions: [question], ...rest }))
}

function read(question: DnsQuestion, packet: Packet = {}) {
  const { hosts, warnings, alias } = readResponse(question, message(question, packet), SERVER)
  return alias === undefined ? { hosts, warnings } : { hosts, warnings, alias }
}

describe('a response', () => {
  const name = 'web.test'
  const own = a(name, '10.0.0.1')
  const behindAlias = a('b.test', '10.0.0.1')
  const cases: [behaviour: string, packet: Packet, hosts: string[]][] = [
    ['gives the addresses of its name', { answers: [own, a(name, '10.0.0.2')] }, ['10.0.0.1', '10.0.0.2']],
    ['is read whatever the letter case of the name', { answers: [a('WEB.Test', '10.0.0.1')] }, ['10.0.0.1']],
    ['is read without the records of other names', { answers: [a('evil.test', '10.6.6.6'), own] }, ['10.0.0.1']],
    ['does not speak for another type', { answers: [{ type: 'AAAA', name, data: 'fd00::1' }] }, []],
    ['does not speak for another class', { answers: [{ ...own, class: 'CH' } as Answer] }, []],
    ['follows aliases', { answers: [cname(name, 'c.test'), cname('c.test', 'b.test'), behindAlias] }, ['10.0.0.1']],
    ['follows an alias that comes after its target', { answers: [behindAlias, cname(name, 'b.test')] }, ['10.0.0.1']],
    ['is empty with NXDOMAIN', { flags: AA | 3, authorities: [soa] }, []],
    ['is empty with NXDOMAIN behind an alias', { flags: AA | 3, answers: [cname(name, 'gone.test')] }, []],
    ['is empty with no data and the SOA of the zone', { flags: 0, authorities: [soa] }, []],
    ['is empty with no data from a resolver', { flags: RA }, []],
    ['is empty with no data, its SOA and its name servers', { flags: RA, authorities: [soa, ns] }, []],
  ]
  for (const [behaviour, packet, hosts] of cases) {
    test(behaviour, () => assert.deepEqual(read(WEB, packet), { hosts, warnings: [] }))
  }

  test('names the alias that it leaves open', () => {
    assert.deepEqual(read(WEB, { answers: [cname(name, 'b.test')] }), { hosts: [], warnings: [], alias: 'b.test' })
  })

  test('that is truncated has a warning, and is not a referral even if it is empty', () => {
    const warnings = ['The DNS response for A web.test is truncated.']
    assert.deepEqual(read(WEB, { flags: AA | TC, answers: [own] }), { hosts: ['10.0.0.1'], warnings })
    assert.deepEqual(read(WEB, { flags: TC }), { hosts: [], warnings })
  })

  test('gives SRV targets without their ports, and none for the root', () => {
    const targets = (...answers: Answer[]) => read({ name, type: 'SRV' }, { answers })
    const both = targets(srv(name, 'n1.test'), srv(name, 'n2.test', 9))
    assert.deepEqual(both, { hosts: ['n1.test', 'n2.test'], warnings: [] })
    assert.deepEqual(targets(srv(name, '.')), { hosts: [], warnings: [] })
  })

  test('gives PTR names', () => {
    const question = { name: '1.0.0.10.in-addr.arpa', type: 'PTR' } as const
    const answers = [{ ...question, data: 'n1.test' }]
    assert.deepEqual(read(question, { answers }), { hosts: ['n1.test'], warnings: [] })
  })

  const silences: [string, DnsQuestion, Packet, code: string, reason: string][] = [
    ['NXDOMAIN', WEB, { flags: AA | 3 }, 'dns_nxdomain', `NXDOMAIN for A web.test from ${SERVER}`],
    ['no data', WEB, { flags: RA }, 'dns_nodata', `NODATA for A web.test from ${SERVER}`],
    [
      'the root as its SRV target',
      { name, type: 'SRV' },
      { answers: [srv(name, '.')] },
      'dns_no_service',
      `no service for SRV web.test from ${SERVER}`,
    ],
  ]
  for (const [how, question, packet, code, reason] of silences) {
    test(`with ${how} means no node, and the reason has the name, the question and the server`, () => {
      const { hosts, emptyReasons } = readResponse(question, message(question, packet), SERVER)
      assert.deepEqual({ hosts, emptyReasons }, { hosts: [], emptyReasons: [{ code, reason }] })
    })
  }
})

describe('a response holds', () => {
  const holdsMs = (packet: Packet) => readResponse(WEB, message(WEB, packet), SERVER).holdsMs
  const alias = (ttl: number) => ({ ...cname('web.test', 'b.test'), ttl })
  const hosts = (...ttls: number[]) => ttls.map((ttl, index) => ({ ...a('b.test', `10.0.0.${index}`), ttl }))
  const zone = (ttl: number, minimum: number): Answer => ({
    type: 'SOA',
    name: 'test',
    ttl,
    data: { mname: 'ns.test', rname: 'admin.test', minimum },
  })
  const names: Answer = { type: 'DNAME', name: 'test', ttl: 300, data: 'other.test' }
  const NXDOMAIN = AA | 3
  const cases: [string, Packet, number | undefined][] = [
    ['for the TTL of the addresses, if that of the alias is shorter', { answers: [alias(5), ...hosts(300, 300)] }, 300],
    ['for the TTL of the alias, if that of the addresses is shorter', { answers: [alias(300), ...hosts(5, 5)] }, 300],
    ['for the TTL of an alias without addresses', { answers: [alias(20)] }, 20],
    ['for the TTL of the DNAME record behind an alias', { answers: [names, alias(0), ...hosts(5)] }, 300],
    ['for the lowest TTL of one record set', { answers: [alias(5), ...hosts(300, 30)] }, 30],
    ['not at all for a TTL with the highest bit', { answers: [alias(5), ...hosts(2 ** 31)] }, 5],
    ['for the TTL of the zone, if it is NXDOMAIN', { flags: NXDOMAIN, authorities: [zone(60, 900)] }, 60],
    ['for the minimum of the zone, if its TTL is longer', { flags: NXDOMAIN, authorities: [zone(3_600, 30)] }, 30],
    ['for the TTL of the zone, if it has no records', { authorities: [zone(60, 900)] }, 60],
    [
      'for the TTL of an alias to a name that does not exist',
      { flags: NXDOMAIN, answers: [alias(300)], authorities: [zone(5, 5)] },
      300,
    ],
    ['for no known time, if it has no TTL', { flags: NXDOMAIN }, undefined],
  ]
  for (const [behaviour, packet, seconds] of cases) {
    test(behaviour, () => assert.equal(holdsMs(packet), seconds && 1_000 * seconds))
  }

  test('for the TTL of the record that says that there is no service', () => {
    const question = { name: 'web.test', type: 'SRV' } as const
    const answers = [{ ...srv('web.test', '.'), ttl: 300 } as Answer]
    assert.equal(readResponse(question, message(question, { answers }), SERVER).holdsMs, 300_000)
  })
})

describe('an unusable response', () => {
  const opt = (extendedRcode: number): Answer => ({
    type: 'OPT',
    name: '.',
    udpPayloadSize: 1232,
    extendedRcode,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
  })
  const aliases = Array.from({ length: 17 }, (_, index) => cname(`n${index}.test`, `n${index + 1}.test`))
  const cases: [string, Packet, string][] = [
    ['is SERVFAIL', { flags: 2 }, 'dns_servfail'],
    ['is REFUSED', { flags: 5 }, 'dns_refused'],
    ['is FORMERR', { flags: 1 }, 'dns_formerr'],
    ['is NOTIMP', { flags: 4 }, 'dns_notimp'],
    ['is SERVFAIL, whatever records come with it', { flags: 2, answers: [a('web.test', '10.0.0.1')] }, 'dns_servfail'],
    ['is a code that only EDNS can carry (BADVERS)', { additionals: [opt(1)] }, 'dns_rcode_16'],
    ['is a referral to other servers', { flags: 0, authorities: [ns] }, 'dns_lame'],
    ['is a referral from a server that speaks for the parent', { flags: AA, authorities: [ns] }, 'dns_lame'],
    ['is empty, from a server that is neither authoritative nor recursive', { flags: 0 }, 'dns_lame'],
    ['is an alias of itself', { answers: [cname('web.test', 'web.test')] }, 'dns_alias_loop'],
    ['is a loop of aliases', { answers: [cname('web.test', 'b.test'), cname('b.test', 'web.test')] }, 'dns_alias_loop'],
    ['is a chain of 18 aliases', { answers: [cname('web.test', 'n0.test'), ...aliases] }, 'dns_alias_loop'],
    ['is an alias that cannot be asked for', { answers: [cname('web.test', 'sp ace.test')] }, 'dns_malformed'],
    ['has only records of another name', { answers: [a('evil.test', '10.6.6.6')] }, 'dns_malformed'],
    ['has only an alias of another name', { answers: [cname('evil.test', 'web.test')] }, 'dns_malformed'],
    ['is about another name', { questions: [{ name: 'other.test', type: 'A' }] }, 'dns_malformed'],
    ['is about another type', { questions: [{ name: 'web.test', type: 'AAAA' }] }, 'dns_malformed'],
    ['is about two questions', { questions: [WEB, WEB] }, 'dns_malformed'],
    ['is about nothing', { questions: [] }, 'dns_malformed'],
    ['is the query itself', { type: 'query' }, 'dns_malformed'],
  ]
  for (const [behaviour, packet, code] of cases) {
    test(behaviour, () => assert.throws(() => read(WEB, packet), { name: 'RollcallError', code }))
  }

  test('gives an error with the question, the server and the cause', () => {
    assert.throws(() => read(WEB, { flags: 2 }), /A web\.test .*udp:\/\/10\.0\.0\.53:53 .*SERVFAIL/)
  })
})

describe('the address book of an additional section', () => {
  const { additionals = [] } = message(WEB, {
    additionals: [
      { ...a('N1.test', '10.0.0.1'), ttl: 60 } as Answer,
      { ...a('n1.test', '10.0.0.2'), ttl: 60 } as Answer,
      { type: 'AAAA', name: 'n1.test', data: 'fd00::1' },
    ],
  })
  const book = createAddressBook(additionals)

  test('gives the addresses of a name by IP version', () => {
    assert.deepEqual(book('n1.test', 'A').hosts, ['10.0.0.1', '10.0.0.2'])
    assert.deepEqual(book('n1.TEST', 'AAAA').hosts, ['fd00::1'])
  })

  test('reports their TTL', () => assert.equal(book('n1.test', 'A').holdsMs, 60_000))

  test('gives nothing for an unknown name', () => {
    assert.deepEqual(book('n2.test', 'A').hosts, [])
  })
})

describe('members', () => {
  test('have the host in their names, an IPv6 address in its canonical form', () => {
    const { members, warnings } = membersOf('app', {
      hosts: ['10.0.0.1', 'fd00:0:0::1'],
      isFull: false,
      warnings: ['cut'],
    })
    assert.deepEqual(members, [up('app@10.0.0.1'), up('app@fd00::1')])
    assert.deepEqual(warnings, ['cut'])
  })

  test('omit hosts that cannot be in a node name, and say so', () => {
    const hosts = ['n1.test', 'n@2.test', 'n 3.test', `${'x'.repeat(250)}.test`]
    const { members, warnings } = membersOf('app', { hosts, isFull: false, warnings: [] })
    assert.deepEqual(members, [up('app@n1.test')])
    assert.match(warnings.join('\n'), /^3 of 4 .*node names\.$/)
  })
})

describe('a full response', () => {
  const records = (count: number) => Array.from({ length: count }, (_, index) => a(WEB.name, `10.0.0.${index}`))

  test('has exactly 8 records, also in an additional section', () => {
    for (const count of [7, 8, 9]) {
      const sent = message(WEB, { answers: records(count), additionals: records(count) })
      const { isFull, additionals } = readResponse(WEB, sent, SERVER)
      assert.deepEqual([isFull, createAddressBook(additionals)(WEB.name, 'A').isFull], [count === 8, count === 8])
    }
  })
})

test('the reverse name of an IPv4 address', () => {
  assert.equal(reverseName('10.0.0.254'), '254.0.0.10.in-addr.arpa')
})

test('the reverse name of an IPv6 address', () => {
  const expected = 'b.a.9.8.7.6.5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa'
  assert.equal(reverseName('2001:db8::567:89ab'), expected)
})

test('of several PTR names the one under the queried domain is used, else the first in order', () => {
  const names = ['a.other.svc', 'pod-0.Web.svc', 'z.other.svc']
  assert.equal(nameUnder('web.svc.', names), 'pod-0.Web.svc')
  assert.equal(nameUnder('db.svc', names), 'a.other.svc')
  assert.equal(nameUnder('db.svc', []), undefined)
})

test('a name can be queried if its labels and its length are valid', () => {
  const long = `${'a'.repeat(63)}.`.repeat(3)
  const legal = ['web', 'web.test.', '_epmd._tcp.web', '0/25.2.0.192.in-addr.arpa', `${long}${'a'.repeat(61)}.`]
  const odd = ['', '.', 'a..b', '.a', 'ä.test', 'a b', 'a'.repeat(64), `${long}${'a'.repeat(62)}`]
  assert.deepEqual(
    legal.filter((name) => !isDnsName(name)),
    [],
  )
  assert.deepEqual(odd.filter(isDnsName), [])
})

test('the options have their defaults, and an invalid name is rejected', () => {
  const parsed = dnsOptionsSchema.parse({ query: 'web.test' })
  assert.deepEqual(parsed, { query: 'web.test', timeout: 5_000 })
  assert.equal(dnsOptionsSchema.safeParse({ query: 'a..b' }).success, false)
  assert.equal(dnsOptionsSchema.safeParse({ query: ['web.test', 'ä'] }).success, false)
  assert.equal(dnsOptionsSchema.safeParse({ query: 'web.test', server: '10.0.0.1' }).success, false)
})

test('only the address of an HTTP server may have credentials and a query', () => {
  const accepts = (server: string) => dnsOptionsSchema.safeParse({ query: 'web.test', server }).success
  for (const server of [
    'https://dns.test?token=abc',
    'https://dns.test/dns-query?token=abc',
    'https://u:p@dns.test/',
  ]) {
    assert.equal(accepts(server), true, server)
  }
  for (const server of [
    'udp://10.0.0.1?token=abc',
    'tcp://u:p@10.0.0.1:53',
    'https://?token=abc',
    'https://dns.test/ x',
  ]) {
    assert.equal(accepts(server), false, server)
  }
})

describe('the name of a server in messages', () => {
  const cases: [string, string, string][] = [
    ['has no query', 'https://dns.test/dns-query?token=abc', 'https://dns.test/dns-query'],
    ['has no credentials', 'https://app:abc@dns.test:8443/dns-query?x#y', 'https://dns.test:8443/dns-query'],
    ['is the address as it is written, if it has neither', 'udp://[fd00::53]:53', 'udp://[fd00::53]:53'],
    ['has no part of a password with `#`', 'https://app:12#abc@dns.test/dns-query', 'https://…'],
    ['has no part of a password with `/`', 'https://app:12/abc@dns.test/dns-query', 'https://…'],
    ['has no part of a password with `?`', 'https://app:12?abc@dns.test/dns-query', 'https://…'],
    ['has no part of a password with `@`', 'https://app:12@abc@dns.test/dns-query', 'https://…'],
  ]
  for (const [behaviour, server, name] of cases) test(behaviour, () => assert.equal(nameOfServer(server), name))
})
