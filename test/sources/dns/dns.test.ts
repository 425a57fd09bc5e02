import assert from 'node:assert/strict'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { after, describe, type TestContext, test } from 'node:test'
import { type Answer, type DecodedPacket, decode, encode, type Packet, type Question } from 'dns-packet'
import { RollcallError } from '../../../core/common/error.ts'
import { exchange } from '../../../runtime/dns/exchange.ts'
import { search } from '../../../sources/dns/search.ts'
import { parseResolvConf, systemResolver } from '../../../runtime/dns/resolv-conf.ts'
import { dnsSource } from '../../../sources/dns/source.ts'
import { edgeDnsSource } from '../../../sources/dns/edge-source.ts'
import { observe, type SourceContext } from '../../../sources/source.ts'
import { flooding, responds } from '../../support/loopback.ts'
import { badBodies, type OpenFixture, servedFixtures, sourceContract } from '../../contract/source-contract.ts'
import { freePort } from '../../support/free-ports.ts'
import { serviceAt } from '../../support/listed-services.ts'
import { contextOf, errorOf, nodesOf, partialReasonOf } from '../../support/observations.ts'

const AA = 0x0400
const TC = 0x0200
const never = () => Promise.reject(new Error('expected no request'))

/** Looks up `web.test`, unless the options have another query. */
function look(options: object, context: Partial<SourceContext> = {}, source = dnsSource) {
  const parsed = source.options.parse({ query: 'web.test', basename: 'app', ...options })
  return observe(source, parsed, contextOf('dns', { fetch: never, ...context }))
}

/** An observation as one line: the outcome, then the names or the error code. */
async function outline(observation: ReturnType<typeof look>): Promise<string> {
  const { outcome, ...rest } = await observation
  const details = 'error' in rest ? [rest.error.code] : (nodesOf(rest) ?? [])
  return [outcome, ...details].join(' ')
}

const a = (name: string, data: string): Answer => ({ type: 'A', name, data })
const aaaa = (name: string, data: string): Answer => ({ type: 'AAAA', name, data })
const cname = (name: string, data: string): Answer => ({ type: 'CNAME', name, data })
const ptr = (name: string, data: string): Answer => ({ type: 'PTR', name, data })
const srv = (name: string, target: string): Answer => ({ type: 'SRV', name, data: { target, port: 80 } })

const OPT = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: 1232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
} satisfies Answer

/** The encoded answer to a query. */
function responseTo({ id = 0, questions = [] }: Packet, { flags = AA, ...rest }: Packet): Buffer {
  return encode({ type: 'response', id, questions, flags, ...rest })
}

/** A whole response, the data of the records that were asked for, or no response. */
type Reply = Packet | string[] | 'silent'
type Replies = Record<string, Reply>

function packetOf(reply: Packet | string[], { type, name }: Question): Packet {
  if (!Array.isArray(reply)) return reply
  return { answers: reply.map((data) => (type === 'SRV' ? srv(name, data) : ({ type, name, data } as Answer))) }
}

/** A server without a network. It has a reply for each `type name`, and answers other queries without data. */
function zone(replies: Replies, onSilence = () => {}) {
  const asked: string[] = []
  let underWay = 0
  let most = 0
  return {
    asked,
    most: () => most,
    exchange: async (server: string, packet: Uint8Array, signal: AbortSignal) => {
      const query = decode(Buffer.from(packet))
      const [question] = query.questions ?? []
      const key = `${question?.type} ${question?.name}`
      asked.push(`${server} ${key}`)
      most = Math.max(most, ++underWay)
      const reply = replies[`${server} ${key}`] ?? replies[key] ?? {}
      if (reply === 'silent') {
        onSilence()
        return await aborted(signal)
      }
      await Promise.resolve()
      underWay--
      return responseTo(query, packetOf(reply, question))
    },
  }
}

async function aborted(signal: AbortSignal): Promise<never> {
  // The source's own timers do not keep the process alive. A real socket would.
  const alive = setInterval(() => {}, 1_000)
  if (!signal.aborted) await once(signal, 'abort')
  clearInterval(alive)
  throw signal.reason
}

const server = 'udp://10.0.0.53:53'
const SERVFAIL = { flags: 2 }
const REFUSED = { flags: 5 }
const NXDOMAIN = { flags: AA | 3 }
/** The outline of a lookup that found the usual address. */
const FOUND = 'complete app@10.0.0.1'

describe('a lookup that finds no node', () => {
  const gone = 'NXDOMAIN for A web.test from udp://10.0.0.53:53'
  const cases: Record<string, [object, Replies, code: string, reason: string]> = {
    'says once that the name does not exist, for that is so for every type': [
      {},
      { 'A web.test': NXDOMAIN, 'AAAA web.test': NXDOMAIN },
      'dns_nxdomain',
      gone,
    ],
    'says for each type that the name has no such records': [
      {},
      {},
      'dns_nodata',
      'NODATA for A web.test from udp://10.0.0.53:53. NODATA for AAAA web.test from udp://10.0.0.53:53',
    ],
    'says it of each of several names': [
      { query: ['web.test', 'b.test'], types: ['A'] },
      { 'A web.test': NXDOMAIN, 'A b.test': NXDOMAIN },
      'dns_nxdomain',
      `NXDOMAIN for A b.test from udp://10.0.0.53:53. ${gone}`,
    ],
    'names the alias that leads nowhere': [
      { query: 'b.test', types: ['A'] },
      { 'A b.test': { answers: [cname('b.test', 'web.test')] }, 'A web.test': NXDOMAIN },
      'dns_nxdomain',
      gone,
    ],
    'says so also where the names of the hosts were wanted': [
      { types: ['A'], host: 'hostname' },
      { 'A web.test': NXDOMAIN },
      'dns_nxdomain',
      gone,
    ],
  }
  for (const [behaviour, [options, replies, code, reason]] of Object.entries(cases)) {
    test(behaviour, async () => {
      const { holdsMs: _ttl, ...details } = await look({ server, ...options }, { exchange: zone(replies).exchange })
      assert.deepEqual(details, { source: 'dns', at: 1_000, outcome: 'complete', members: [], code, reason })
    })
  }

  test('gives the reason over HTTPS too, if there are no sockets', async () => {
    const observation = await look({}, { fetch: https({ 'A web.test': NXDOMAIN }).fetch }, edgeDnsSource)
    const reason = 'NXDOMAIN for A web.test from https://cloudflare-dns.com/dns-query'
    assert.equal(observation.outcome === 'complete' && observation.reason, reason)
  })

  test('gives no reason for a name without records if another name has some', async () => {
    const { exchange: ask } = zone({ 'A web.test': ['10.0.0.1'], 'A b.test': NXDOMAIN })
    const observation = await look({ server, query: ['web.test', 'b.test'], types: ['A'] }, { exchange: ask })
    assert.deepEqual(Object.keys(observation), ['source', 'at', 'outcome', 'members', 'holdsMs', 'most'])
  })
})

describe('a lookup with port', () => {
  const record = (target: string, port: number, ttl = 0): Answer => ({
    type: 'SRV',
    name: 'web.test',
    ttl,
    data: { target, port },
  })
  const lookUp = (options: object, replies: Replies) =>
    look({ server, basename: undefined, port: 'listed', ...options }, { exchange: zone(replies).exchange })
  const TARGETS = { 'A a.test': ['10.0.0.1'], 'AAAA b.test': ['fd00::2'] }
  const SERVICES = { 'SRV web.test': { answers: [record('a.test', 81), record('A.Test', 82), record('b.test.', 81)] } }

  test('lists a service at each address', async () => {
    const { members } = await lookUp({ port: 80 }, { 'A web.test': ['10.0.0.1', '10.0.0.2'] })
    assert.deepEqual(members, [serviceAt('10.0.0.1', 80), serviceAt('10.0.0.2', 80)])
  })

  test('lists each port of an SRV target at its address, whatever the case of its name', async () => {
    const { outcome, members } = await lookUp({}, { ...SERVICES, ...TARGETS })
    const expected = [serviceAt('10.0.0.1', 81), serviceAt('fd00::2', 81), serviceAt('10.0.0.1', 82)]
    assert.deepEqual([outcome, members], ['complete', expected])
  })

  test('keeps the targets with host: hostname, in one spelling', async () => {
    const { members } = await lookUp({ host: 'hostname' }, SERVICES)
    assert.deepEqual(members, [serviceAt('a.test', 81), serviceAt('b.test', 81), serviceAt('a.test', 82)])
  })

  test('prefers a number to the ports of SRV records', async () => {
    const { members } = await lookUp({ port: 80, types: ['SRV'] }, { ...SERVICES, ...TARGETS })
    assert.deepEqual(members, [serviceAt('10.0.0.1', 80), serviceAt('fd00::2', 80)])
  })

  test('is partial with a target that has no port or no address', async () => {
    for (const [other, reason] of [
      [record('b.test', 0), /fd00::2.* no valid port/],
      [record('c.test', 81), /c\.test has no address/],
    ]) {
      const observation = await lookUp({}, { 'SRV web.test': { answers: [record('a.test', 81), other] }, ...TARGETS })
      assert.match(partialReasonOf(observation), reason)
      assert.deepEqual(observation.members, [serviceAt('10.0.0.1', 81)])
    }
  })

  test('says why it is empty', async () => {
    const { outcome, code } = await lookUp({}, { 'SRV web.test': NXDOMAIN })
    assert.deepEqual([outcome, code], ['complete', 'dns_nxdomain'])
  })

  test('holds for the longest TTL, and may be truncated at eight records', async () => {
    const answers = Array.from({ length: 8 }, (_, index) => record('a.test', 81 + index, 5))
    const additionals = [{ ...a('a.test', '10.0.0.1'), ttl: 60 }]
    const { holdsMs, most } = await lookUp({}, { 'SRV web.test': { answers, additionals } })
    assert.deepEqual([holdsMs, most], [60_000, 8])
  })
})

describe('the time for which a response holds', () => {
  const addresses = (count: number, ttl: number) =>
    Array.from({ length: count }, (_, index) => ({ ...a('web.test', `10.0.0.${index + 1}`), ttl }))

  const lasting = (ttl: number, record: Answer) => ({ ...record, ttl }) as Answer
  const denial = (ttl: number) => ({
    flags: AA | 3,
    authorities: [
      lasting(ttl, { type: 'SOA', name: 'test', data: { mname: 'ns.test', rname: 'a.test', minimum: ttl } }),
    ],
  })
  const [short, long] = [{ answers: addresses(2, 5) }, { answers: addresses(2, 300) }]
  const srvOf = (ttl: number) => lasting(ttl, srv('s.test', 'web.test'))
  const cases: Record<string, [object, Replies]> = {
    'an alias and its addresses': [
      { query: 'b.test', types: ['A'] },
      { 'A b.test': { answers: [lasting(5, cname('b.test', 'web.test')), ...addresses(2, 300)] } },
    ],
    'an alias and its addresses in another response': [
      { query: 'b.test', types: ['A'] },
      { 'A b.test': { answers: [lasting(300, cname('b.test', 'web.test'))] }, 'A web.test': short },
    ],
    'several queries': [
      { query: ['web.test', 'b.test'], types: ['A'] },
      { 'A web.test': long, 'A b.test': { answers: [lasting(5, a('b.test', '10.0.0.9'))] } },
    ],
    'both families': [
      { types: ['A', 'AAAA'] },
      { 'A web.test': short, 'AAAA web.test': { answers: [lasting(300, aaaa('web.test', 'fd00::1'))] } },
    ],
    'SRV records and the addresses beside them': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      { 'SRV s.test': { answers: [srvOf(5)], additionals: addresses(1, 300) } },
    ],
    'SRV records and the addresses in another response': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      { 'SRV s.test': { answers: [srvOf(5)] }, 'A web.test': long },
    ],
    'addresses and their names': [
      { types: ['A'], host: 'hostname' },
      {
        'A web.test': { answers: addresses(1, 5) },
        'PTR 1.0.0.10.in-addr.arpa': { answers: [lasting(300, ptr('1.0.0.10.in-addr.arpa', 'n1.test'))] },
      },
    ],
    'names, one of which does not exist': [
      { query: ['web.test', 'b.test'] },
      { 'A web.test': short, 'A b.test': denial(300) },
    ],
    'names of a search list, the first of which does not exist': [
      { query: 'web', server: undefined },
      { 'A web.a': denial(300), 'A web': { answers: [lasting(5, a('web', '10.0.0.1'))] } },
    ],
    'names of a search list that do not exist': [
      { query: 'web', server: undefined },
      { 'A web.a': denial(300), 'A web': denial(5) },
    ],
  }
  for (const [parts, [options, replies]] of Object.entries(cases)) {
    test(`is the longest TTL of ${parts}`, async () => {
      const resolvConf = async () => systemResolver(parseResolvConf('search a'))
      const observation = await look({ server, ...options }, { exchange: zone(replies).exchange, resolvConf })
      assert.deepEqual([observation.outcome, observation.holdsMs], ['complete', 300_000])
    })
  }

  test('comes with the most members that it can have, because eight may not be all', async () => {
    for (const count of [7, 8, 9]) {
      const { exchange: ask } = zone({ 'A web.test': { answers: addresses(count, 5) } })
      assert.equal((await look({ server, types: ['A'] }, { exchange: ask })).most, 8)
    }
  })

  test('comes without such a limit if two responses together have eight', async () => {
    const others = Array.from({ length: 3 }, (_, index) => a('b.test', `10.0.1.${index}`))
    const { exchange: ask } = zone({ 'A web.test': { answers: addresses(5, 5) }, 'A b.test': { answers: others } })
    assert.equal(
      (await look({ server, query: ['web.test', 'b.test'], types: ['A'] }, { exchange: ask })).most,
      undefined,
    )
  })
})

describe('a lookup', () => {
  const cases: Record<string, [object, Replies, string]> = {
    'joins both families, in order, if `types` has both': [
      { types: ['A', 'AAAA'] },
      { 'A web.test': ['10.0.0.2', '10.0.0.1'], 'AAAA web.test': ['fd00:0:0::1'] },
      'complete app@10.0.0.1 app@10.0.0.2 app@fd00::1',
    ],
    'fails at SERVFAIL': [{}, { 'A web.test': SERVFAIL, 'AAAA web.test': SERVFAIL }, 'failed dns_servfail'],
    'fails when no server responds in time': [
      { timeout: '20ms' },
      { 'A web.test': 'silent', 'AAAA web.test': 'silent' },
      'failed dns_timeout',
    ],
    'is partial when one of the types fails': [
      { types: ['A', 'AAAA'] },
      { 'A web.test': ['10.0.0.1'], 'AAAA web.test': SERVFAIL },
      'partial app@10.0.0.1',
    ],
    'is partial when one family has no data and the other fails': [{}, { 'AAAA web.test': SERVFAIL }, 'partial'],
    'joins several queries and names each node once': [
      { query: ['a.test', 'b.test'] },
      { 'A a.test': ['10.0.0.2'], 'A b.test': ['10.0.0.2', '10.0.0.1'] },
      'complete app@10.0.0.1 app@10.0.0.2',
    ],
    'is partial when one of several queries fails': [
      { query: ['a.test', 'b.test'] },
      { 'A a.test': ['10.0.0.1'], 'A b.test': SERVFAIL, 'AAAA b.test': SERVFAIL },
      'partial app@10.0.0.1',
    ],
    'follows an alias by further questions': [
      { types: ['A'] },
      {
        'A web.test': { answers: [cname('web.test', 'b.test')] },
        'A b.test': { answers: [cname('b.test', 'c.test')] },
        'A c.test': ['10.0.0.1'],
      },
      FOUND,
    ],
    'fails at aliases that go round': [
      { types: ['A'] },
      {
        'A web.test': { answers: [cname('web.test', 'b.test')] },
        'A b.test': { answers: [cname('b.test', 'web.test')] },
      },
      'failed dns_alias_loop',
    ],
    'fails when an alias leads to a failure': [
      { types: ['A'] },
      { 'A web.test': { answers: [cname('web.test', 'b.test')] }, 'A b.test': SERVFAIL },
      'failed dns_servfail',
    ],
    'names SRV targets': [
      { query: '_b._tcp.test', types: ['SRV'] },
      { 'SRV _b._tcp.test': ['n2.test', 'n1.test', 'n1.test'] },
      'complete app@n1.test app@n2.test',
    ],
    'takes the addresses of SRV targets from the additional section, and asks for the rest': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      {
        'SRV s.test': {
          answers: [srv('s.test', 'n1.test'), srv('s.test', 'n2.test')],
          additionals: [a('n1.test', '10.0.0.1')],
        },
        'A n2.test': ['10.0.0.2'],
      },
      'complete app@10.0.0.1 app@10.0.0.2',
    ],
    'takes one family of an SRV target: IPv4 where there is any': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      {
        'SRV s.test': { answers: [srv('s.test', 'n1.test')], additionals: [aaaa('n1.test', 'fd00::1')] },
        'A n1.test': ['10.0.0.1'],
      },
      FOUND,
    ],
    'takes IPv6 for an SRV target without IPv4': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      { 'SRV s.test': ['n1.test'], 'AAAA n1.test': ['fd00::1'] },
      'complete app@fd00::1',
    ],
    'is partial when an SRV target does not resolve': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      { 'SRV s.test': ['n1.test', 'n2.test'], 'A n1.test': ['10.0.0.1'], 'A n2.test': NXDOMAIN },
      'partial app@10.0.0.1',
    ],
    'fails when every SRV target fails': [
      { query: 's.test', types: ['SRV'], host: 'ip' },
      { 'SRV s.test': ['n1.test'], 'A n1.test': SERVFAIL },
      'failed dns_servfail',
    ],
    'names hosts by reverse lookup': [
      { host: 'hostname' },
      {
        'A web.test': ['10.0.0.1'],
        'AAAA web.test': ['::1'],
        'PTR 1.0.0.10.in-addr.arpa': ['n1.test'],
        [`PTR 1.${'0.'.repeat(31)}ip6.arpa`]: ['n1.test'],
      },
      'complete app@n1.test',
    ],
    'is partial when an address has no name': [
      { host: 'hostname' },
      {
        'A web.test': ['10.0.0.1', '10.0.0.2'],
        'PTR 1.0.0.10.in-addr.arpa': ['n1.test'],
        'PTR 2.0.0.10.in-addr.arpa': NXDOMAIN,
      },
      'partial app@n1.test',
    ],
    'is partial when a name is none for a node, and keeps the rest': [
      { query: 's.test', types: ['SRV'] },
      { 'SRV s.test': ['n@1.test', 'n2.test'] },
      'partial app@n2.test',
    ],
    'is partial when the response stays truncated by TCP': [
      { types: ['A'] },
      { 'A web.test': { flags: AA | TC, answers: [a('web.test', '10.0.0.1')] } },
      'partial app@10.0.0.1',
    ],
  }
  for (const [behaviour, [options, replies, expected]] of Object.entries(cases)) {
    test(behaviour, async () => {
      assert.equal(await outline(look({ server, ...options }, zone(replies))), expected)
    })
  }

  test('repeats a query over TCP if the response over UDP is truncated', async () => {
    const { exchange, asked } = zone({
      'udp://10.0.0.53:53 A web.test': { flags: AA | TC, answers: [a('web.test', '10.0.0.9')] },
      'tcp://10.0.0.53:53 A web.test': { answers: [a('web.test', '10.0.0.1')] },
    })
    assert.equal(await outline(look({ server, types: ['A'] }, { exchange })), FOUND)
    assert.deepEqual(asked, ['udp://10.0.0.53:53 A web.test', 'tcp://10.0.0.53:53 A web.test'])
  })

  test('says why it is partial, with the first three of many reasons', async () => {
    const targets = [1, 2, 3, 4, 5].map((n) => srv('s.test', `n${n}.test`))
    const observation = await look(
      { server, query: 's.test', types: ['SRV'], host: 'ip' },
      zone({ 'SRV s.test': { answers: targets } }),
    )
    assert.match(
      partialReasonOf(observation),
      /^n1\.test has no address.*n2\.test has no address.*n3\.test has no address[^\d]*2 more/,
    )
  })

  test('sends at most 1000 questions, 32 at once, and is partial beyond', async () => {
    const answers = Array.from({ length: 1_100 }, (_, index) => a('web.test', `10.0.${index >> 8}.${index & 255}`))
    const names: Replies = { 'A web.test': { answers } }
    for (let index = 0; index < 1_100; index++) {
      const name = `${index & 255}.${index >> 8}.0.10.in-addr.arpa`
      names[`PTR ${name}`] = [`n${index}.test`]
    }
    const { exchange, asked, most } = zone(names)
    const observation = await look({ server, types: ['A'], host: 'hostname', timeout: '3m' }, { exchange })
    assert.deepEqual([observation.outcome, observation.members?.length], ['partial', 999])
    assert.deepEqual([asked.length, most()], [1_000, 32])
  })

  test('sends no question for an alias with invalid bytes', async () => {
    const { exchange, asked } = zone({ 'SRV s.test': ['n\u00e4.test'] })
    assert.equal(
      await outline(look({ server, query: 's.test', types: ['SRV'], host: 'ip' }, { exchange })),
      'failed dns_malformed',
    )
    assert.equal(asked.length, 1)
  })

  test('sends a random id, recursion and EDNS', async () => {
    const ids = new Set<number>()
    const queries: DecodedPacket[] = []
    const { exchange } = zone({})
    const watching: SourceContext['exchange'] = (to, packet, signal) => {
      queries.push(decode(Buffer.from(packet)))
      return exchange(to, packet, signal)
    }
    for (let round = 0; round < 8; round++) await look({ server, types: ['A'] }, { exchange: watching })
    for (const { id, flag_rd, additionals } of queries) {
      ids.add(id ?? 0)
      const [opt] = additionals ?? []
      assert.deepEqual([flag_rd, opt?.type === 'OPT' && opt.udpPayloadSize], [true, 1232])
    }
    // The probability of eight equal random ids is 1 in 2^112.
    assert.ok(ids.size > 1)
  })

  test('uses the basename of its own node', async () => {
    const { exchange } = zone({ 'A web.test': ['10.0.0.1'] })
    const options = { server, basename: undefined }
    assert.equal(await outline(look(options, { exchange, self: 'own@10.0.0.9' })), 'complete own@10.0.0.1')
  })

  test('without a basename and a node name says what to set', async () => {
    const observation = await look({ server, basename: undefined }, zone({}))
    assert.equal(errorOf(observation).code, 'config')
    assert.match(errorOf(observation).message, /`basename`/)
  })

  test('refuses a basename that gives no valid node names', () => {
    for (const basename of ['a@b', 'a b', '', 'x'.repeat(255)]) {
      assert.equal(dnsSource.options.safeParse({ basename }).success, false, basename)
    }
  })
})

describe('a dual-stack name', () => {
  const twins: Replies = {
    'A web.test': ['10.0.0.1'],
    'AAAA web.test': ['fd00::1'],
    'SRV web.test': ['n1.test'],
    'A n1.test': ['10.0.0.1'],
    'AAAA n1.test': ['fd00::1'],
  }
  const cases: Record<string, [SourceContext['self'], object, string, number]> = {
    'gives IPv4 addresses to a node that is named by one': ['app@10.0.0.9', {}, FOUND, 1],
    'gives IPv6 addresses to a node that is named by one': ['app@fd00::9', {}, 'complete app@fd00::1', 1],
    'gives IPv4 addresses to a node that is named by its host': ['app@web-1.test', {}, FOUND, 1],
    'gives IPv4 addresses to a function, which is not a node': [undefined, {}, FOUND, 1],
    'gives the types that are wanted': [
      'app@10.0.0.9',
      { types: ['A', 'AAAA'] },
      'complete app@10.0.0.1 app@fd00::1',
      2,
    ],
    'gives the own family also behind SRV records': [
      'app@fd00::9',
      { types: ['SRV'], host: 'ip' },
      'complete app@fd00::1',
      2,
    ],
  }
  for (const [behaviour, [self, options, expected, questions]] of Object.entries(cases)) {
    test(behaviour, async () => {
      const { exchange, asked } = zone(twins)
      const context = self === undefined ? { exchange } : { exchange, self }
      assert.equal(await outline(look({ server, ...options }, context)), expected)
      assert.equal(asked.length, questions)
    })
  }

  test('without IPv4 gives IPv6 addresses to a function', async () => {
    const { exchange } = zone({ 'AAAA web.test': ['fd00::1'] })
    assert.equal(await outline(look({ server }, { exchange })), 'complete app@fd00::1')
  })

  test('without IPv4 gives no address to a node that is named by one, which could not connect to them', async () => {
    const { exchange } = zone({ 'AAAA web.test': ['fd00::1'] })
    assert.equal(await outline(look({ server }, { exchange, self: 'app@10.0.0.9' })), 'complete')
  })
})

describe('without a server', () => {
  const conf = (text: string) => ({ resolvConf: async () => systemResolver(parseResolvConf(text)) })
  const found = ['10.0.0.1']
  const [one, two] = ['udp://10.0.0.1:53', 'udp://10.0.0.2:53']
  const both = 'nameserver 10.0.0.1\nnameserver 10.0.0.2\n'

  /** The outcome of a lookup of `web.test` with this resolv.conf, and its questions. */
  async function resolve(t: TestContext, text: string, replies: Replies) {
    // Time passes only while a server is silent. Two servers with two attempts get a quarter of it each.
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { exchange, asked } = zone(replies, () => t.mock.timers.tick(10))
    return [await outline(look({ types: ['A'], timeout: '40ms' }, { exchange, ...conf(text) })), asked]
  }

  const failovers: [string, first: Reply, second: Reply, expected: string, asked: string[]][] = [
    ['the first nameserver is asked', found, {}, FOUND, [one]],
    ['the next nameserver is asked after SERVFAIL', SERVFAIL, found, FOUND, [one, two]],
    ['the next nameserver is asked after REFUSED', REFUSED, found, FOUND, [one, two]],
    ['the next nameserver is asked after silence', 'silent', found, FOUND, [one, two]],
    ['the next nameserver is not asked after NXDOMAIN', NXDOMAIN, found, 'complete', [one]],
    ['silence is retried once, and an error is not', SERVFAIL, 'silent', 'failed dns_timeout', [one, two, two]],
  ]
  for (const [behaviour, first, second, expected, servers] of failovers) {
    test(behaviour, async (t) => {
      const replies = { [`${one} A web.test`]: first, [`${two} A web.test`]: second }
      assert.deepEqual(await resolve(t, both, replies), [expected, servers.map((each) => `${each} A web.test`)])
    })
  }

  for (const [behaviour, text, asked] of [
    ['an IPv6 nameserver stands in brackets', 'nameserver fd00::53', 'udp://[fd00::53]:53'],
    ['the local machine is asked when resolv.conf has no nameserver', '', 'udp://127.0.0.1:53'],
  ] as const) {
    test(behaviour, async (t) => {
      assert.deepEqual(await resolve(t, text, { 'A web.test': found }), [FOUND, [`${asked} A web.test`]])
    })
  }

  // The replies are listed in the order of the questions, and no other question may be asked.
  const searches: Record<string, [conf: string, Replies, expected: string]> = {
    'the search list moves on at NXDOMAIN and at no data': [
      'search a b c\noptions ndots:5',
      { 'A web.test.a': NXDOMAIN, 'A web.test.b': {}, 'A web.test.c': found },
      FOUND,
    ],
    'the search list goes on after a failure': [
      'search a b c\noptions ndots:5',
      { 'A web.test.a': SERVFAIL, 'A web.test.b': REFUSED, 'A web.test.c': found },
      FOUND,
    ],
    'the lookup fails if no name of the search list gets a response': [
      'search a\noptions ndots:5',
      { 'A web.test.a': SERVFAIL, 'A web.test': REFUSED },
      'failed dns_servfail',
    ],
    'the lookup fails if one name of the search list fails and no other exists': [
      'search a\noptions ndots:5',
      { 'A web.test.a': SERVFAIL, 'A web.test': NXDOMAIN },
      'failed dns_servfail',
    ],
    'the response is partial if one name of the search list fails and another has no addresses': [
      'search a\noptions ndots:5',
      { 'A web.test.a': SERVFAIL, 'A web.test': {} },
      'partial',
    ],
    'a name that ends in a search domain is full, whatever ndots is': [
      'search a TEST.\noptions ndots:5',
      { 'A web.test': NXDOMAIN },
      'complete',
    ],
    'the search list is not used if the name exists without addresses': ['search a', { 'A web.test': {} }, 'complete'],
    'the name itself comes last below ndots': [
      'search a\noptions ndots:5',
      { 'A web.test.a': {}, 'A web.test': found },
      FOUND,
    ],
    'the name itself comes first from ndots on': ['search a', { 'A web.test': NXDOMAIN, 'A web.test.a': found }, FOUND],
    'the result is empty when no name of the search list has records': [
      'search a',
      { 'A web.test': NXDOMAIN, 'A web.test.a': {} },
      'complete',
    ],
  }
  for (const [behaviour, [text, replies, expected]] of Object.entries(searches)) {
    test(behaviour, async (t) => {
      const questions = Object.keys(replies).map((question) => `${one} ${question}`)
      assert.deepEqual(await resolve(t, `nameserver 10.0.0.1\n${text}`, replies), [expected, questions])
    })
  }

  test('a search name with records of one address family counts for both', async () => {
    const { exchange } = zone({ 'A web.a': found, 'AAAA web.b': ['fd00::6'] })
    assert.equal(await outline(look({ query: 'web' }, { exchange, ...conf('search a b') })), FOUND)
  })

  test('a silent search domain leaves half of the time to the other names', async () => {
    const times: number[] = []
    const find = async (name: string, ms: number) => {
      times.push(ms)
      throw new RollcallError(name === 'web.b' ? 'dns_servfail' : 'dns_timeout', name)
    }
    const searching = search('web', { names: ['web.a', 'web.b', 'web.c', 'web'], timeoutMs: 8_000, find })
    await assert.rejects(searching, { message: 'web.a' })
    assert.deepEqual(times, [4_000, 2_000, 2_000, 2_000])
  })

  test('a name whose records give no member ends the search', async () => {
    const skipped = { members: [], warnings: ['its node is left out'] }
    const find = async (name: string) => {
      assert.equal(name, 'web.a')
      return skipped
    }
    const searched = await search('web', { names: ['web.a', 'web'], timeoutMs: 8_000, find })
    assert.deepEqual(searched.warnings, skipped.warnings)
  })

  test('a partial response without members says which name failed, and which has no addresses', async () => {
    const { exchange } = zone({ 'A web.a': SERVFAIL, 'A web': {} })
    const observation = await look({ query: 'web', types: ['A'] }, { exchange, ...conf('search a') })
    const reason = partialReasonOf(observation)
    assert.match(reason, /(?=.*A web\.a\b).*SERVFAIL/)
    assert.match(reason, /NODATA for A web from/)
  })

  test('a response that the search list found says under which name', async () => {
    const { exchange } = zone({ 'A web.a': found })
    const observation = await look({ query: 'web' }, { exchange, ...conf('search a') })
    assert.equal(observation.outcome === 'complete' && observation.reason, 'web was found as web.a')
  })

  test('a failure names the server and the question that failed', async () => {
    const { exchange } = zone({ 'A web.a': SERVFAIL, 'A web': SERVFAIL })
    const observation = await look({ query: 'web', types: ['A'] }, { exchange, ...conf('search a') })
    const message = errorOf(observation).message
    for (const fact of ['A web.a', 'udp://127.0.0.1:53', 'SERVFAIL']) assert.ok(message.includes(fact), message)
  })

  test('the nameserver that answered is queried first from then on', async () => {
    const { exchange, asked } = zone({
      [`${one} A web.test.a`]: SERVFAIL,
      [`${two} A web.test.b`]: found,
    })
    const text = `${both}search a b\noptions ndots:5`
    assert.equal(await outline(look({ types: ['A'] }, { exchange, ...conf(text) })), FOUND)
    assert.deepEqual(asked, [`${one} A web.test.a`, `${two} A web.test.a`, `${two} A web.test.b`])
  })

  test('resolv.conf is read again at each lookup', async () => {
    const texts = ['nameserver 10.0.0.1', 'nameserver 10.0.0.2']
    const { exchange, asked } = zone({})
    const context = { exchange, resolvConf: async () => systemResolver(parseResolvConf(texts.shift() ?? '')) }
    for (let round = 0; round < 2; round++) await look({ types: ['A'] }, context)
    assert.deepEqual(asked, [`${one} A web.test`, `${two} A web.test`])
  })

  test('a host with sockets but without resolv.conf requires `server`', async () => {
    assert.equal(await outline(look({}, zone({}))), 'failed config')
  })

  test('a host without sockets queries Cloudflare over HTTPS', async () => {
    const { fetch, requests } = https({ 'A web.test': found })
    assert.equal(await outline(look({ types: ['A'] }, { fetch })), FOUND)
    assert.deepEqual(
      requests.map(({ url }) => url),
      ['https://cloudflare-dns.com/dns-query'],
    )
  })

  test('the source of edge hosts uses only HTTPS', async () => {
    const { fetch, requests } = https({ 'A web.test': found })
    const lookAt = (options: object) => look({ types: ['A'], ...options }, { fetch, exchange: never }, edgeDnsSource)
    assert.equal(await outline(lookAt({})), FOUND)
    assert.equal(requests.length, 1)
    assert.equal(await outline(lookAt({ server })), 'failed config')
  })

  test('a host without sockets refuses a server that needs one', async () => {
    assert.equal(await outline(look({ server })), 'failed config')
  })
})

/** A DNS server behind `fetch`. */
function https(
  replies: Record<string, Packet | string[]>,
  init: ResponseInit = {},
  body?: (answer: Buffer) => string | Uint8Array<ArrayBuffer>,
) {
  const requests: Request[] = []
  const fetch: SourceContext['fetch'] = async (input, options) => {
    const request = new Request(input, options)
    requests.push(request.clone())
    const query = decode(Buffer.from(await request.arrayBuffer()))
    const [question] = query.questions ?? []
    const answer = responseTo(query, packetOf(replies[`${question?.type} ${question?.name}`] ?? {}, question))
    const headers = { 'content-type': 'application/dns-message' }
    return new Response(body?.(answer) ?? new Uint8Array(answer), { headers, ...init })
  }
  return { fetch, requests }
}

describe('by HTTPS', () => {
  const options = { server: 'https://dns.test/dns-query', types: ['A'] }
  const replies = { 'A web.test': ['10.0.0.1'] }

  test('the question is sent as in RFC 8484, with id 0', async () => {
    const { fetch, requests } = https(replies)
    assert.equal(await outline(look(options, { fetch })), FOUND)
    const [request] = requests
    assert.ok(request)
    assert.deepEqual(
      [request.method, request.url, request.headers.get('content-type'), request.headers.get('accept')],
      ['POST', options.server, 'application/dns-message', 'application/dns-message'],
    )
    assert.equal(decode(Buffer.from(await request.arrayBuffer())).id, 0)
  })

  const cases: Record<string, [ReturnType<typeof https>, string]> = {
    'a truncated response is partial': [
      https({ 'A web.test': { flags: AA | TC, answers: [a('web.test', '10.0.0.1')] } }),
      'partial app@10.0.0.1',
    ],
    'a page of HTML is malformed': [
      https(replies, { headers: { 'content-type': 'text/html' } }),
      'failed dns_malformed',
    ],
    'garbage is malformed': [https(replies, {}, () => 'garbage'), 'failed dns_malformed'],
    'an empty body is malformed': [https(replies, {}, () => ''), 'failed dns_malformed'],
    'a response with another id is malformed': [
      https(replies, {}, (answer) => new Uint8Array(answer.fill(7, 0, 2))),
      'failed dns_malformed',
    ],
    'a redirect is not followed': [
      https(replies, { status: 307, headers: { location: 'http://evil.test/' } }),
      'failed dns_http',
    ],
    'an error of the server is a failure': [https(replies, { status: 500 }), 'failed dns_http'],
    'SERVFAIL with status 200 is a failure': [https({ 'A web.test': SERVFAIL }), 'failed dns_servfail'],
  }
  for (const [behaviour, [{ fetch, requests }, expected]] of Object.entries(cases)) {
    test(behaviour, async () => {
      assert.equal(await outline(look(options, { fetch })), expected)
      assert.equal(requests.length, 1)
    })
  }

  test('a response of more than 64 KiB is malformed', async () => {
    const { fetch } = https(replies, {}, () => new Uint8Array(65_536))
    const observation = await look(options, { fetch })
    assert.match(errorOf(observation).message, /more than 65535 bytes/)
  })

  test('the time to wait is passed on', async () => {
    const { fetch } = https(replies, { status: 429, headers: { 'retry-after': '7' } })
    const observation = await look(options, { fetch })
    assert.equal(errorOf(observation).retryAfterMs, 7_000)
  })

  test('a connection that fails is a failure with the server in its message', async () => {
    const observation = await look(options, {
      fetch: () => Promise.reject(new TypeError('fetch failed', { cause: new Error('refused') })),
    })
    assert.equal(errorOf(observation).code, 'dns_unreachable')
    assert.match(errorOf(observation).message, /https:\/\/dns\.test\/dns-query.*refused/)
  })

  test('a server that does not respond is a timeout, and gets all the time for one question', async () => {
    let asked = 0
    const fetch: SourceContext['fetch'] = (_, init) => {
      asked++
      return aborted(init?.signal ?? AbortSignal.abort())
    }
    assert.equal(await outline(look({ ...options, timeout: '20ms' }, { fetch })), 'failed dns_timeout')
    assert.equal(asked, 1)
  })
})

describe('on a socket', () => {
  const closers: (() => Promise<unknown>)[] = []
  after(() => Promise.all(closers.map((close) => close())))

  type Heard = (query: DecodedPacket, send: (bytes: Uint8Array) => void, fromPort?: number) => void

  /** A server with the given handlers for UDP and TCP on one loopback port. TCP replies are sent without changes. */
  async function serve({ udp, tcp }: { udp?: Heard; tcp?: Heard }): Promise<string> {
    const port = await freePort()
    if (udp) closers.push(closing(await listenUdp(port, udp)))
    if (tcp) closers.push(closing(await listenTcp(port, tcp)))
    return `udp://127.0.0.1:${port}`
  }

  const options = { types: ['A'] }
  const lookAt = (server: string, rest: object = {}) => outline(look({ ...options, server, ...rest }, { exchange }))
  const answer = { answers: [a('web.test', '10.0.0.1')] }
  const forged = { answers: [a('web.test', '10.6.6.6')] }

  const asking = (query: Packet, ...questions: Question[]) => ({ ...query, questions })
  const withOtherId = (query: Packet) => ({ ...query, id: (query.id ?? 0) ^ 1 })
  const ignored: Record<string, (query: DecodedPacket) => Uint8Array> = {
    'a response with another id': (query) => responseTo(withOtherId(query), forged),
    'a response for another name': (query) => responseTo(asking(query, { type: 'A', name: 'wob.test' }), forged),
    'a response for another type': (query) => responseTo(asking(query, { type: 'AAAA', name: 'web.test' }), forged),
    'a response without a question': (query) => responseTo(asking(query), forged),
    'the query itself': (query) => encode({ ...query, type: 'query' }),
    garbage: () => Buffer.from('garbage'),
    'an empty datagram': () => new Uint8Array(0),
  }
  for (const [what, datagramFor] of Object.entries(ignored)) {
    test(`${what} is ignored`, async () => {
      const server = await serve({
        udp: (query, send) => {
          send(datagramFor(query))
          send(responseTo(query, answer))
        },
      })
      assert.equal(await lookAt(server), FOUND)
    })
  }

  test('a datagram from another port is ignored', async (t) => {
    const stranger = createSocket('udp4')
    t.after(() => stranger.close())
    const udp: Heard = (query, send, port) =>
      stranger.send(responseTo(query, forged), port, '127.0.0.1', () => send(responseTo(query, answer)))
    assert.equal(await lookAt(await serve({ udp })), FOUND)
  })

  test('a response may have the name in another letter case', async () => {
    const server = await serve({
      udp: (query, send) => send(responseTo({ ...query, questions: [{ type: 'A', name: 'WeB.TesT' }] }, answer)),
    })
    assert.equal(await lookAt(server), FOUND)
  })

  test('a response with the right question and half a record is malformed', async () => {
    const server = await serve({ udp: (query, send) => send(responseTo(query, answer).subarray(0, -6)) })
    assert.equal(await lookAt(server), 'failed dns_malformed')
  })

  test('a question over TCP is not sent again, because TCP repeats what is lost', async () => {
    let asked = 0
    const exchange: SourceContext['exchange'] = (_server, _packet, ending) => {
      asked++
      return aborted(ending)
    }
    const silent = { ...options, server: 'tcp://10.0.0.53:53', timeout: '40ms' }
    assert.equal(await outline(look(silent, { exchange })), 'failed dns_timeout')
    assert.equal(asked, 1)
  })

  test('a lost packet is sent again after half the time', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    let heard = 0
    const server = await serve({
      udp: (query, send) => (heard++ === 0 ? t.mock.timers.tick(200) : send(responseTo(query, answer))),
    })
    assert.equal(await lookAt(server, { timeout: '400ms' }), FOUND)
    assert.equal(heard, 2)
  })

  test('every packet is sent from a new port', async () => {
    const ports = new Set<number | undefined>()
    const server = await serve({
      udp: (query, send, port) => {
        ports.add(port)
        send(responseTo(query, answer))
      },
    })
    for (let round = 0; round < 4; round++) await lookAt(server)
    // The probability of four equal random ports is 1 in 10^13.
    assert.ok(ports.size > 1)
  })

  test('a truncated response is queried again over TCP, and may arrive in any number of parts', async () => {
    const answers = Array.from({ length: 300 }, (_, index) => a('web.test', `10.1.${index >> 8}.${index & 255}`))
    const server = await serve({
      udp: (query, send) => send(responseTo(query, { flags: AA | TC })),
      tcp: (query, send) => {
        const bytes = framed(responseTo(query, { answers }))
        const ends = [1, 3, 2_000, bytes.length]
        for (const [index, end] of ends.entries()) send(bytes.subarray(ends[index - 1], end))
      },
    })
    const observation = await look({ ...options, server }, { exchange })
    assert.deepEqual([observation.outcome, observation.members?.length], ['complete', 300])
  })

  /** 70 of 100 addresses in a truncated datagram. */
  const cut = { flags: AA | TC, answers: Array.from({ length: 70 }, (_, index) => a('web.test', `10.0.0.${index}`)) }
  const noTcp: [string, Heard | undefined][] = [
    ['refuses connections', undefined],
    ['drops everything', () => {}],
    ['answers no DNS', (_, send) => send(Buffer.from('\0\u0007garbage'))],
  ]
  for (const [behaviour, tcp] of noTcp) {
    test(`of a truncated response the records count if TCP ${behaviour}, and the reason names the port`, async () => {
      const udp: Heard = (query, send) => send(responseTo(query, cut))
      const server = await serve({ udp, ...(tcp && { tcp }) })
      const observation = await look({ ...options, server, timeout: '400ms' }, { exchange })
      assert.deepEqual([observation.outcome, observation.members?.length], ['partial', 70])
      const port = server.split(':').at(-1)
      const reason = partialReasonOf(observation)
      assert.match(reason, new RegExp(`70 received.* TCP port ${port}`))
    })
  }

  test('the next nameserver is asked if the first one truncates its response and TCP is closed', async () => {
    const udp: Heard = (query, send) => send(responseTo(query, cut))
    const servers = [
      await serve({ udp }),
      await serve({ udp, tcp: (query, send) => send(framed(responseTo(query, answer))) }),
    ]
    const resolvConf = async () => ({ ...systemResolver(parseResolvConf('')), servers })
    assert.equal(await outline(look(options, { exchange, resolvConf })), FOUND)
  })

  test('a truncated response without records is a failure if TCP is closed', async () => {
    const server = await serve({ udp: (query, send) => send(responseTo(query, { flags: AA | TC })) })
    assert.equal(await lookAt(server), 'failed dns_truncated')
  })

  const withoutEdns: [string, (query: DecodedPacket) => Uint8Array | undefined][] = [
    ['answers FORMERR to EDNS', (query) => responseTo(query, { flags: 1 })],
    ['answers EDNS with a header alone', (query) => responseTo({ ...query, questions: [] }, { flags: 1 })],
    ['answers NOTIMP to EDNS', (query) => responseTo(query, { flags: 4 })],
    ['answers BADVERS to EDNS', (query) => responseTo(query, { additionals: [{ ...OPT, extendedRcode: 1 }] })],
    ['drops questions with EDNS', () => undefined],
  ]
  for (const [behaviour, refusal] of withoutEdns) {
    test(`a server that ${behaviour} is asked without EDNS, also the next time`, async (t) => {
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const asked: number[] = []
      const server = await serve({
        udp: (query, send) => {
          asked.push(query.additionals?.length ?? 0)
          const reply = query.additionals?.length === 0 ? responseTo(query, answer) : refusal(query)
          if (reply !== undefined) send(reply)
          // A datagram without the question is ignored, so it is like silence.
          if (reply === undefined || decode(Buffer.from(reply)).questions?.length === 0) t.mock.timers.tick(200)
        },
      })
      const both = { ...options, types: ['A', 'AAAA'], server, timeout: '400ms' }
      assert.equal(await outline(look(both, { exchange })), FOUND)
      assert.deepEqual(asked, [1, 0, 0])
    })
  }

  /** Answers with one A record that refers to the name in the question, as real servers do. */
  const withRecord =
    (length: number, more = 0): Heard =>
    (query, send) => {
      const bytes = responseTo(query, {})
      bytes.writeUInt16BE(1, 6)
      const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, length]
      send(Buffer.concat([bytes, Buffer.from(record), Buffer.alloc(length + more, 10)]))
    }
  for (const length of [3, 5, 16]) {
    test(`an address of ${length} bytes in an A record is malformed`, async () => {
      const server = await serve({ udp: withRecord(length) })
      assert.equal(await lookAt(server), 'failed dns_malformed')
    })
  }

  test('bytes after the last record do not matter', async () => {
    const server = await serve({ udp: withRecord(4, 9) })
    assert.equal(await lookAt(server), 'complete app@10.10.10.10')
  })

  const overTcp: [string, (query: DecodedPacket) => Uint8Array, code: string][] = [
    ['garbage', () => Buffer.from('\0\u0007garbage'), 'dns_malformed'],
    ['a response with another id', (query) => framed(responseTo(withOtherId(query), forged)), 'dns_malformed'],
    ['a connection that closes early', () => new Uint8Array(0), 'dns_unreachable'],
  ]
  for (const [what, bytesFor, code] of overTcp) {
    test(`${what} over TCP fails with ${code}`, async () => {
      const server = await serve({ tcp: (query, send) => send(bytesFor(query)) })
      assert.equal(await lookAt(server.replace('udp', 'tcp')), `failed ${code}`)
    })
  }

  test('a closed port is a failure at once, by UDP and by TCP', async () => {
    const port = await freePort()
    for (const protocol of ['udp', 'tcp']) {
      const server = `${protocol}://127.0.0.1:${port}`
      assert.equal(await lookAt(server, { timeout: '1h' }), 'failed dns_unreachable')
    }
  })

  test('an invalid server address is a mistake in the config', async () => {
    for (const server of ['udp://', 'udp://10.0.0.1:99999', 'udp://10.0.0.1:x', 'tcp://[::1', 'udp://a/b/c']) {
      await assert.rejects(exchange(server, new Uint8Array(12), new AbortController().signal), { code: 'config' })
    }
  })

  test('a wait ends with its signal, by UDP and by TCP', async () => {
    const controller = new AbortController()
    const server = await serve({ udp: () => controller.abort(), tcp: () => controller.abort() })
    for (const to of [server, server.replace('udp', 'tcp')]) {
      const packet = encode({ type: 'query', id: 1, questions: [{ type: 'A', name: 'web.test' }] })
      await assert.rejects(exchange(to, packet, controller.signal), { name: 'AbortError' })
    }
  })

  async function listenUdp(port: number, heard: Heard): Promise<Socket> {
    const socket = createSocket('udp4')
    socket.on('message', (bytes, from) =>
      heard(decode(bytes), (reply) => socket.send(reply, from.port, from.address), from.port),
    )
    socket.bind(port, '127.0.0.1')
    await once(socket, 'listening')
    return socket
  }

  async function listenTcp(port: number, heard: Heard): Promise<Server> {
    const listener = createServer((socket) => {
      socket.on('error', () => socket.destroy())
      socket.once('data', (bytes) => {
        heard(decode(bytes.subarray(2)), (reply) => socket.write(reply))
        socket.end()
      })
    })
    listener.listen(port, '127.0.0.1')
    await once(listener, 'listening')
    return listener
  }

  function closing(listener: Socket | Server): () => Promise<unknown> {
    return () => new Promise<void>((resolve) => listener.close(() => resolve()))
  }
})

function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2)
  length.writeUInt16BE(message.length)
  return Buffer.concat([length, message])
}

/** A nameserver on the loopback that answers each packet with these bytes, or not at all. */
async function nameserver(t: TestContext, reply: (query: Packet) => Uint8Array | undefined) {
  const socket = createSocket('udp4')
  const { promise: asked, resolve } = Promise.withResolvers<void>()
  socket.on('message', (packet, { port, address }) => {
    resolve()
    const bytes = reply(decode(packet))
    if (bytes !== undefined) socket.send(bytes, port, address)
  })
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  t.after(() => socket.close())
  return { server: `udp://127.0.0.1:${socket.address().port}`, asked }
}

/** A fixture whose nameserver gives this response. The node names are made from addresses. */
const udp =
  (
    reply: Packet | ((query: Packet) => Uint8Array | undefined),
    { hosts = [''], code = '', timeout = '10s' } = {},
  ): OpenFixture =>
  async (t) => {
    const { server, asked } = await nameserver(
      t,
      typeof reply === 'function' ? reply : (query) => responseTo(query, reply),
    )
    const options = { query: 'web.test', types: ['A'], server, timeout }
    const nodes = hosts.map((host) => `app@${host}`)
    return { options, asked, nodes, ...(code !== '' && { code }) }
  }
const listed = (...hosts: string[]): Packet => ({ answers: hosts.map((host) => a('web.test', host)) })

/** A fixture for DNS over HTTPS, but with plain HTTP. */
const doh = servedFixtures((server) => ({ query: 'web.test', types: ['A'], server }))

const http = {
  key: 'server',
  path: '/dns-query',
  takesSecrets: true,
  options: { query: 'web.test', timeout: '5s', basename: 'app' },
}

sourceContract({
  name: 'dns',
  kind: 'dns',
  load: () => dnsSource,
  http,
  good: {
    query: ['a.test', 'b.test.'],
    types: ['AAAA', 'SRV'],
    host: 'ip',
    server: 'udp://10.0.0.53:53',
    timeout: '1s',
  },
  bad: { query: 'a..b', types: ['MX'], host: 'name', server: '10.0.0.53', timeout: 'soon', basename: 5 },
  lists: udp(listed('10.0.0.2', '10.0.0.1', '10.0.0.2'), { hosts: ['10.0.0.1', '10.0.0.2'] }),
  empty: udp(NXDOMAIN),
  invalidEntries: {
    'a target that makes no name': async (t) => {
      const answers = [srv('web.test', 'b.test'), srv('web.test', `${'x'.repeat(63)}.`.repeat(4).slice(0, 252))]
      const { server } = await nameserver(t, (query) => responseTo(query, { answers }))
      return { options: { query: 'web.test', types: ['SRV'], server, basename: 'app' }, nodes: ['app@b.test'] }
    },
    'a target that does not resolve': () => {
      const { exchange } = zone({
        'SRV web.test': ['b.test', 'c.test'],
        'A b.test': ['10.0.0.2'],
        'A c.test': SERVFAIL,
      })
      return {
        options: { query: 'web.test', types: ['SRV'], host: 'ip', server },
        context: { exchange },
        nodes: ['app@10.0.0.2'],
      }
    },
  },
  failing: {
    SERVFAIL: udp(SERVFAIL, { code: 'dns_servfail' }),
    REFUSED: udp(REFUSED, { code: 'dns_refused' }),
    'a header alone': udp((query) => responseTo(query, listed('10.0.0.2')).subarray(0, 12), {
      code: 'dns_timeout',
      timeout: '50ms',
    }),
    'bytes that are not DNS': udp(() => Buffer.alloc(64), { code: 'dns_timeout', timeout: '50ms' }),
    'no response in time': udp(() => undefined, { code: 'dns_timeout', timeout: '50ms' }),
    'a referral': udp({ flags: 0, authorities: [{ type: 'NS', name: 'test', data: 'ns.test' }] }, { code: 'dns_lame' }),
    'a loop of aliases': udp({ answers: [cname('web.test', 'web.test')] }, { code: 'dns_alias_loop' }),
    'a 500 of the resolver': doh(responds('', 500), { code: 'dns_http' }),
    ...badBodies((body) => doh(responds(body), { code: 'dns_malformed' })),
  },
  hangs: udp(() => undefined),
  floods: doh(flooding(), { code: 'dns_malformed' }),
})
