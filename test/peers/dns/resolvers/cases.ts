import type { Packet } from 'dns-packet'

const AA = 0x0400
const RA = 0x0080

export interface Question {
  readonly name: string
  readonly type: string
}

/** How the client asked. */
export interface Way {
  readonly overTcp: boolean
  readonly withEdns: boolean
}

/** A packet whose id is that of the query, its bytes after the question, or no response at all. */
export type Reply = Packet | Buffer | 'silent'

type Zone = (question: Question, way: Way) => Reply

/** One name that four resolvers look up, with the same resolv.conf and the same servers. */
export interface ResolverCase {
  /** What is odd. */
  readonly name: string
  /** The text of resolv.conf without its nameservers. */
  readonly conf: string
  readonly query: string
  readonly zone: Zone
  /** A nameserver before the one with the zone. */
  readonly first?: Zone
  /** TCP port 53 of the first nameserver, if it does not respond: connections are refused, or never get a response. */
  readonly tcp?: 'closed' | 'silent'
  /** The addresses that are wanted, and the own name of the node that asks. @default 4 */
  readonly family?: 4 | 6
  /** What rollcall finds. */
  readonly finds: string
  /** How many different questions rollcall asks. */
  readonly questions: number
  /** Why rollcall finds something else than another resolver. Required if it does. */
  readonly why?: string
}

const SERVFAIL: Packet = { flags: RA | 2 }
const REFUSED: Packet = { flags: 5 }
const NXDOMAIN: Packet = { flags: RA | 3 }
const NODATA: Packet = { flags: RA }

const POD = 'search default.svc.cluster.local svc.cluster.local cluster.local corp.example\noptions ndots:5 timeout:1'
const HOST = 'search corp.example\noptions timeout:1'
const SERVICE = 'app-headless.default.svc.cluster.local'
const STRANGER = '198.51.100.7'

/** A response with the addresses that have the type of the question. */
function records(name: string, ...addresses: string[]): Zone {
  return ({ type }) => ({
    flags: RA,
    answers: addresses
      .filter((address) => (type === 'AAAA') === address.includes(':'))
      .map((data) => ({ type: type === 'AAAA' ? 'AAAA' : 'A', name, data, ttl: 5 })),
  })
}

/** The cluster's DNS: it has one service, and asks `upstream` for names outside the cluster. */
function cluster(upstream: Zone | Reply, service: Zone = records(SERVICE, '10.0.0.1', '10.0.0.2')): Zone {
  return (question, way) => {
    if (question.name === SERVICE) return service(question, way)
    if (question.name.endsWith('.cluster.local')) return NXDOMAIN
    return typeof upstream === 'function' ? upstream(question, way) : upstream
  }
}

/** A resolver that has records for these names, and says of all others that they do not exist. */
function names(zones: Record<string, Zone | Reply>): Zone {
  return (question, way) => {
    const found = zones[question.name] ?? NXDOMAIN
    return typeof found === 'function' ? found(question, way) : found
  }
}

const wildcard: Zone = (question, way) =>
  question.name.endsWith('.corp.example') ? records(question.name, STRANGER)(question, way) : NXDOMAIN

const web = names({ 'web.internal': records('web.internal', '10.0.0.1', '10.0.0.2') })
const many = names({
  'w.example': records('w.example', ...Array.from({ length: 100 }, (_, index) => `10.0.1.${index}`)),
})

/** Answers questions with EDNS in this way, and others as `web`. */
function withoutEdns(reply: Reply): Zone {
  return (question, way) => (way.withEdns ? reply : web(question, way))
}

const two = '10.0.0.1 10.0.0.2'

/** The pods of the README's first config: named by IPv4, with the search list of a pod. */
export const cases: readonly ResolverCase[] = [
  ...(
    [
      ['the upstream of the cluster works', NXDOMAIN],
      ['the upstream answers SERVFAIL', SERVFAIL],
      ['the upstream answers REFUSED', REFUSED],
      ['the upstream does not respond', 'silent'],
    ] as const
  ).map(
    ([name, upstream]): ResolverCase => ({
      name: `a full name in a pod; ${name}`,
      conf: POD,
      query: SERVICE,
      zone: cluster(upstream),
      finds: two,
      questions: 1,
    }),
  ),
  {
    name: 'a full name in a pod; a wildcard in the last search domain',
    conf: POD,
    query: SERVICE,
    zone: cluster(wildcard),
    finds: two,
    questions: 1,
    why: 'A name that ends in a search domain is a full name, so it is asked as it stands.',
  },
  {
    name: 'the same, and the service does not exist',
    conf: POD,
    query: SERVICE,
    zone: cluster(wildcard, () => NXDOMAIN),
    finds: 'none: dns_nxdomain',
    questions: 1,
    why: 'The address of the wildcard is not a node.',
  },
  {
    name: 'a short name in a pod; the upstream does not respond',
    conf: POD,
    query: 'app-headless',
    zone: cluster('silent'),
    finds: two,
    questions: 1,
  },
  {
    name: 'a short name with its namespace in a pod; the upstream does not respond',
    conf: POD,
    query: 'app-headless.default',
    zone: cluster('silent'),
    finds: two,
    questions: 2,
  },
  ...(
    [
      ['does not exist', NXDOMAIN],
      ['answers SERVFAIL', SERVFAIL],
      ['answers REFUSED', REFUSED],
      ['does not answer', 'silent'],
    ] as const
  ).map(
    ([name, corp]): ResolverCase => ({
      name: `a name outside the cluster in a pod; the last search domain ${name}`,
      conf: POD,
      query: 'web.internal',
      zone: (question, way) => (question.name.endsWith('.corp.example') ? corp : web(question, way)),
      finds: two,
      questions: 5,
    }),
  ),
  {
    name: 'a short name on a host; it does not exist as it stands',
    conf: HOST,
    query: 'web.eu',
    zone: names({ 'web.eu.corp.example': records('web.eu.corp.example', '10.0.0.1') }),
    finds: '10.0.0.1',
    questions: 2,
  },
  {
    name: 'the same, and it exists as it stands, without addresses',
    conf: HOST,
    query: 'web.eu',
    zone: names({ 'web.eu': NODATA, 'web.eu.corp.example': records('web.eu.corp.example', '10.0.0.1') }),
    finds: 'none: dns_nodata',
    questions: 1,
    why: 'The name exists, so it is no short form of another one. While a service has no addresses, a wildcard must not answer for it.',
  },
  {
    name: 'the first nameserver does not respond',
    conf: HOST,
    query: 'web.internal',
    first: () => 'silent',
    zone: web,
    finds: two,
    questions: 1,
  },
  {
    name: 'the first nameserver answers REFUSED',
    conf: HOST,
    query: 'web.internal',
    first: () => REFUSED,
    zone: web,
    finds: two,
    questions: 1,
  },
  {
    name: 'the first nameserver in resolv.conf is a name',
    conf: `${HOST}\nnameserver dns.internal`,
    query: 'web.internal',
    zone: web,
    finds: two,
    questions: 1,
  },
  {
    name: 'the nameserver answers SERVFAIL',
    conf: HOST,
    query: 'web.internal',
    zone: () => SERVFAIL,
    finds: 'fails: dns_servfail',
    questions: 2,
  },
  ...(
    [
      ['FORMERR', { flags: 1 }],
      ['FORMERR, without the question', { flags: 1, questions: [] }],
      ['NOTIMP', { flags: 4 }],
      ['nothing', 'silent'],
    ] as const
  ).map(
    ([name, reply]): ResolverCase => ({
      name: `a server that answers EDNS with ${name}`,
      conf: HOST,
      query: 'web.internal',
      zone: withoutEdns(reply as Reply),
      finds: two,
      questions: 1,
      why: 'glibc and OTP ask without EDNS. rollcall asks again without it.',
    }),
  ),
  {
    name: '100 addresses',
    conf: HOST,
    query: 'w.example',
    zone: many,
    finds: '100 addresses',
    questions: 1,
  },
  ...(
    [
      ['is closed', 'closed'],
      ['does not answer', 'silent'],
    ] as const
  ).map(
    ([name, tcp]): ResolverCase => ({
      name: `100 addresses; TCP port 53 ${name}`,
      conf: HOST,
      query: 'w.example',
      zone: many,
      tcp,
      finds: 'partial: 48 addresses',
      questions: 1,
      why: 'The addresses that fit into UDP are nodes. The response is partial, so no other node is removed because of it.',
    }),
  ),
  {
    name: '100 addresses; TCP port 53 is closed at the first nameserver, not at the second one',
    conf: HOST,
    query: 'w.example',
    first: many,
    zone: many,
    tcp: 'closed',
    finds: '100 addresses',
    questions: 1,
  },
  {
    name: 'UDP port 53 does not respond, and resolv.conf has use-vc',
    conf: `${HOST} use-vc`,
    query: 'web.internal',
    zone: (question, way) => (way.overTcp ? web(question, way) : 'silent'),
    finds: two,
    questions: 1,
    why: 'glibc and Go also use TCP then.',
  },
  {
    name: 'a response with records of another name only',
    conf: HOST,
    query: 'web.internal',
    zone: records('other.internal', STRANGER),
    finds: 'fails: dns_malformed',
    questions: 2,
    why: 'The records may be those of another mesh.',
  },
  {
    name: 'an A record with five bytes',
    conf: HOST,
    query: 'web.internal',
    zone: () => Buffer.of(0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 5, 10, 0, 0, 1, 9),
    finds: 'fails: dns_malformed',
    questions: 2,
  },
  {
    name: 'a response with three bytes after its last record',
    conf: HOST,
    query: 'web.internal',
    zone: () => Buffer.of(0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 10, 0, 0, 1, 9, 9, 9),
    finds: '10.0.0.1',
    questions: 1,
    why: 'The records are whole.',
  },
  {
    name: 'an alias without the records of its target',
    conf: HOST,
    query: 'www.internal',
    zone: (question, way) =>
      question.name === 'www.internal'
        ? { flags: RA | AA, answers: [{ type: 'CNAME', name: 'www.internal', data: 'web.internal', ttl: 5 }] }
        : web(question, way),
    finds: two,
    questions: 2,
    why: 'A server that only serves its own zones leaves the rest to the client.',
  },
  ...([4, 6] as const).map(
    (family): ResolverCase => ({
      name: `a dual-stack service with three pods, asked for IPv${family}`,
      conf: POD,
      query: SERVICE,
      family,
      zone: cluster(NXDOMAIN, records(SERVICE, '10.0.0.1', '10.0.0.2', '10.0.0.3', 'fd00::1', 'fd00::2', 'fd00::3')),
      finds: family === 4 ? '10.0.0.1 10.0.0.2 10.0.0.3' : 'fd00::1 fd00::2 fd00::3',
      questions: 1,
    }),
  ),
]
