import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { parseConfig } from '../../../core/config/config.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'

const FILE = 'rollcall.yaml'
const COOKIE = 'a-cookie-that-nobody-may-read'

function parse(raw: unknown, env: Record<string, string> = {}) {
  return parseConfig(raw, { file: FILE, env })
}

function topology(web: object): object {
  return { topologies: { web: { sources: [], ...web } } }
}

function sources(...entries: unknown[]): object {
  return topology({ sources: entries })
}

function errorOf(raw: unknown, env: Record<string, string> = {}): string {
  try {
    parse(raw, env)
  } catch (error) {
    assert.ok(error instanceof RollcallError, String(error))
    assert.equal(error.code, 'config')
    assert.doesNotMatch(error.message, /\n/)
    return error.message
  }
  return assert.fail(`no error found in ${JSON.stringify(raw)}`)
}

describe('a config', () => {
  it('has every default filled in and every duration in ms', () => {
    const raw = topology({ sources: [{ dns: { query: 'web.internal', timeout: '1.5s' } }], policy: { grace: '2m' } })
    assert.deepEqual(parse(raw), {
      topologies: {
        web: {
          intervalMs: 5_000,
          sources: [
            {
              id: 'dns',
              kind: 'dns',
              options: { query: 'web.internal', timeout: 1_500 },
              takesBasename: true,
            },
          ],
          policy: { ...defaultPolicy, disconnect: 'never', grace: 120_000 },
          isDefaultDisconnect: true,
        },
      },
      agent: { leaveOnExit: false },
      log: { level: 'info' },
    })
  })

  it('disconnects by default only in a partial mesh, or if it supplies the way to disconnect', () => {
    const beam = (more: object) => ({ beam: { cookie: COOKIE, ...more } })
    const exec = { connect: ['up'], disconnect: ['down'], list: ['ls'] }
    const cases = [
      ['never', {}, undefined],
      ['never', { mesh: 'full', policy: { grace: '2m' } }, beam({})],
      ['never', {}, beam({ mode: 'controller' })],
      ['never', {}, beam({ mode: 'member' })],
      ['never', {}, beam({ connect: ['mesh', 'join'] })],
      ['absent', { mesh: { degree: 4 } }, beam({})],
      ['absent', { mesh: { to: 'api@*' } }, undefined],
      ['absent', {}, beam({ disconnect: ['mesh', 'part'] })],
      ['absent', {}, { exec }],
    ] as const
    for (const [expected, web, distribution] of cases) {
      const disconnectOf = (more = {}) =>
        parse({ ...topology({ ...web, ...more }), distribution }).topologies.web.policy.disconnect
      assert.equal(disconnectOf(), expected, JSON.stringify([web, distribution]))
      for (const disconnect of ['absent', 'never']) assert.equal(disconnectOf({ policy: { disconnect } }), disconnect)
    }
  })

  it('accepts durations like 250ms, 5s, 2m or 1h, and never as 0', () => {
    const written = { '250ms': 250, '5s': 5_000, '2m': 120_000, '1h': 3_600_000, never: 0 }
    for (const [interval, expected] of Object.entries(written)) {
      assert.equal(parse(topology({ interval })).topologies['web']?.intervalMs, expected)
    }
  })

  it('takes no plain number as a duration, except 0', () => {
    assert.equal(parse(topology({ policy: { drain: 0 } })).topologies['web']?.policy.drain, 0)
    assert.match(errorOf(topology({ interval: 100 })), /interval: 100 has no unit: 100s or 100ms\?$/)
    assert.match(errorOf(topology({ policy: { halfLife: 60 } })), /halfLife: 60 has no unit: 60s or 60ms\?$/)
  })

  it('may contain the address of its JSON Schema', () => {
    const raw = { $schema: './rollcall.schema.json', ...topology({}) }
    assert.deepEqual(parse(raw), parse(topology({})))
    assert.deepEqual(parseFunctionConfig(raw, { file: FILE, env: {} }).topologies, parse(raw).topologies)
    assert.match(errorOf({ ...raw, schema: 1 }), /unknown key schema; known: node, /)
  })

  it('gives a source its name as id, else its kind, and removes the name from its options', () => {
    const { web } = parse(sources({ dns: { query: 'a' } }, { dns: { query: 'b', name: 'second' } })).topologies
    assert.deepEqual(
      web?.sources.map(({ id, kind }) => ({ id, kind })),
      [
        { id: 'dns', kind: 'dns' },
        { id: 'second', kind: 'dns' },
      ],
    )
    assert.equal(web?.sources[1]?.options['name'], undefined)
  })

  it('drops the source none in all its forms', () => {
    const raw = sources('none', { none: null }, { none: {} }, { none: { name: 'off' } })
    assert.deepEqual(parse(raw).topologies['web']?.sources, [])
  })

  it('writes IPv6 hosts of node names as RFC 5952 does', () => {
    const raw = { node: 'app@[FE80::0:1]', ...sources({ static: { nodes: ['a@0:0::1', { node: 'b@[::1]' }] } }) }
    const config = parse(raw)
    assert.equal(config.node, 'app@fe80::1')
    assert.deepEqual(config.topologies['web']?.sources[0]?.options['nodes'], ['a@::1', { node: 'b@::1', status: 'up' }])
  })

  it('has one distribution, with its defaults', () => {
    const raw = { ...topology({}), distribution: { beam: { cookie: 'c' } } }
    assert.deepEqual(parse(raw).distribution, { beam: { mode: 'sidecar', cookie: 'c' } })
  })

  it('accepts allow for a member, and rejects it for a sidecar', () => {
    const topologies = { web: { sources: [] } }
    const beam = (mode: string) => ({ mode, cookie: 'c', allow: ['app@10.*'] })
    const config = parse({ topologies, distribution: { beam: beam('member') } })
    assert.deepEqual(config.distribution, { beam: beam('member') })
    assert.throws(() => parse({ topologies, distribution: { beam: beam('sidecar') } }), {
      code: 'config',
      message: /listen, hidden and allow .*mode: member/,
    })
  })

  it('replaces ${NAME} inside text, also if a port is expected, but not in keys', () => {
    const raw = {
      ...sources({ dns: { query: ['a.${ZONE}', '${ZONE}'], timeout: '${TIMEOUT}' } }),
      distribution: { beam: { cookie: '${RELEASE_COOKIE}', epmd: { port: '${PORT}' } } },
    }
    const env = { ZONE: 'web.internal', TIMEOUT: '2s', RELEASE_COOKIE: '$&${ZONE}', PORT: '4370' }
    const config = parse(raw, env)
    assert.deepEqual(config.distribution, { beam: { mode: 'sidecar', cookie: '$&${ZONE}', epmd: { port: 4370 } } })
    const options = config.topologies['web']?.sources[0]?.options
    assert.deepEqual(options?.['query'], ['a.web.internal', 'web.internal'])
    assert.equal(options?.['timeout'], 2_000)
    assert.match(errorOf({ ...topology({}), '${ZONE}': 1 }, env), /unknown key "\$\{ZONE\}"/)
  })
})

describe('a node name in a config', () => {
  const nodesOf = (...nodes: unknown[]) =>
    parse(sources({ static: { nodes } })).topologies['web']?.sources[0]?.options['nodes']

  it('may be an atom, in quotes, or have a comma after it, as in the place where it was copied', () => {
    assert.deepEqual(nodesOf(':"a@10.0.0.1"', "'b@h',", { node: ':"c@h"' }), [
      'a@10.0.0.1',
      'b@h',
      { node: 'c@h', status: 'up' },
    ])
  })

  it('may have a port, unless it is the name of an Erlang node', () => {
    const node = 'a@10.0.0.1:9100'
    const beam = (options: object) => ({ ...topology({}), distribution: { beam: { cookie: COOKIE, ...options } } })
    assert.equal(parse({ ...topology({}), node }).node, node)
    parse({ ...beam({}), ...sources({ static: { nodes: [node, { node }] } }) })
    const own = ['sidecar', 'member', 'controller'].map((mode) => ({ ...beam({ mode }), node }))
    for (const raw of [...own, beam({ name: node }), beam({ mode: 'controller', boot: node })]) {
      assert.match(errorOf(raw), /expected a host without a port, got "a@10\.0\.0\.1:9100"$/)
    }
    assert.match(errorOf(sources({ epmd: { hosts: '10.0.0.1:4369' } })), /expected a host without a port, got "10/)
  })
})

it('a port in quotes is accepted in every option', () => {
  const port = '4370'
  const raw = {
    ...sources(
      { gossip: { secret: 's', port } },
      { epmd: { port } },
      { static: { nodes: [{ node: 'a@h', address: { host: 'h', port } }] } },
    ),
    distribution: { beam: { cookie: 'c', port, epmd: { port } } },
  }
  const ports: unknown[] = []
  JSON.stringify(parse(raw), (key, value: unknown) => {
    if (key === 'port') ports.push(value)
    return value
  })
  assert.deepEqual(ports, [4370, 4370, 4370, 4370, 4370])
  for (const wrong of ['70000', '4370x', '']) {
    assert.match(
      errorOf(sources({ gossip: { secret: 's', port: wrong } })),
      /gossip\.port: expected (at most 65535|a number)/,
    )
  }
})

describe('an address in a config', () => {
  const options: [string, (url: string) => object][] = [
    ['of a function', (url) => ({ function: { url } })],
    ['of Consul', (url) => ({ consul: { url, service: 'web' } })],
    ['of Rancher', (url) => ({ rancher: { url } })],
    ['of AWS', (endpoint) => ({ ec2: { tags: {}, endpoint } })],
    ['of a Kubernetes API server', (server) => ({ kubernetes: { server, service: 'web' } })],
  ]
  for (const [whose, source] of options) {
    it(`${whose} has no credentials and no query, because messages show it; neither is repeated`, () => {
      assert.ok(parse(sources(source('https://api.test/path'))))
      for (const url of ['https://me:hunter2@api.test/path', 'https://api.test/path?key=hunter2']) {
        const message = errorOf(sources(source(url)))
        assert.match(message, /expected .*https/)
        assert.doesNotMatch(message, /hunter2/)
      }
    })
  }
})

describe('a DNS query that is not a name is rejected with advice', () => {
  for (const query of [
    'web.internal:4369',
    'http://web.internal/',
    'a.internal b.internal',
    '10.0.0.1',
    'fd00::1',
    'a..b',
  ]) {
    it(`like ${query}`, () => {
      const expected = 'expected a DNS name like web.internal'
      for (const written of [query, ['web.internal', query]]) {
        const message = errorOf(sources({ dns: { query: written } }))
        assert.ok(message.includes(expected), message)
        assert.ok(message.endsWith(`got ${JSON.stringify(query)}`), message)
      }
    })
  }
  it('but accepts names with underscores, and several in a list', () => {
    assert.ok(parse(sources({ dns: { query: ['_epmd._tcp.web.internal.', 'web-1.internal'] } })))
    assert.match(errorOf(sources({ dns: { query: 'a.internal,b.internal' } })), /several|list/)
  })
})

describe('a config error names the file, the path and the problem', () => {
  const SOURCE = 'topologies.web.sources[0]'
  const duration = 'expected a duration like 250ms, 5s, 2m or 1h'
  const nodeName = 'expected a node name like app@10.0.0.1 (one @, ASCII, at most 255 bytes, a unicast host)'
  const someTopology = 'topologies: expected at least one topology, like web: { sources: [none] }'
  const kinds = 'static, dns'
  const web = topology({})
  const cases: [string, unknown, string][] = [
    ['an empty file', null, 'expected a map with the key topologies, got nothing'],
    ['not a map', ['web'], 'expected a map with the key topologies, got a list of 1'],
    ['no topologies', {}, `${someTopology}, got nothing`],
    ['none of them', { topologies: {} }, `${someTopology}, got an empty map`],
    [
      'a nameless one',
      { topologies: { '': {} } },
      'topologies[""]: expected a name for the topology, got an empty map',
    ],
    ['no sources', { topologies: { web: {} } }, 'topologies.web.sources: expected a list, got nothing'],
    ['a misspelled key', { ...web, topologys: {} }, 'topologys: unknown key topologys, did you mean topologies?'],
    [
      'another spelling',
      { ...web, agent: { leave_on_exit: true } },
      'agent.leave_on_exit: unknown key leave_on_exit, did you mean leaveOnExit?',
    ],
    [
      'a key with no similar key',
      { ...web, agent: { port: 1 } },
      'agent.port: unknown key port; known: listen, token, control, state, leaveOnExit',
    ],
    [
      'a key in a policy',
      topology({ policy: { graze: 1 } }),
      'topologies.web.policy.graze: unknown key graze, did you mean grace?',
    ],
    [
      'a misspelt required key',
      sources({ dns: { querry: 'x' } }),
      `${SOURCE}.dns.querry: unknown key querry, did you mean query?`,
    ],
    [
      'a key in a list within alternatives',
      { ...web, auth: [{ nam: 'ci', sha256: 'f' }] },
      'auth[0].nam: unknown key nam, did you mean name?',
    ],
    [
      'a topology whose name is no identifier',
      { topologies: { 'a b': 1 } },
      'topologies["a b"]: expected a map, got 1',
    ],
    ['a bad interval', topology({ interval: '5 sec' }), `topologies.web.interval: ${duration}, or never, got "5 sec"`],
    ['an odd degree', topology({ mesh: { degree: 5 } }), 'topologies.web.mesh.degree: expected an even number, got 5'],
    ['an interval without a unit', topology({ interval: 5 }), 'topologies.web.interval: 5 has no unit: 5s or 5ms?'],
    ['a string without a unit', topology({ interval: '5' }), 'topologies.web.interval: 5 has no unit: 5s or 5ms?'],
    [
      'an interval of 0',
      topology({ interval: 0 }),
      'topologies.web.interval: expected at least 100ms, or never, got 0',
    ],
    [
      'an interval of 0s',
      topology({ interval: '0s' }),
      'topologies.web.interval: expected at least 100ms, or never, got "0s"',
    ],
    [
      'an interval below the floor',
      topology({ interval: '99ms' }),
      'topologies.web.interval: expected at least 100ms, or never, got "99ms"',
    ],
    [
      'a longest wait of 0',
      topology({ policy: { maxWait: '0s' } }),
      'topologies.web.policy.maxWait: expected at least 100ms, got "0s"',
    ],
    [
      'a half-life below the floor',
      topology({ policy: { halfLife: '999ms' } }),
      'topologies.web.policy.halfLife: expected at least 1s, got "999ms"',
    ],
    [
      'no time to answer in',
      sources({ dns: { query: 'x', timeout: '0s' } }),
      `${SOURCE}.dns.timeout: expected at least 1ms, got "0s"`,
    ],
    [
      'a timeout without a unit',
      sources({ exec: { command: ['x'], timeout: 0.5 } }),
      `${SOURCE}.exec.timeout: 0.5 has no unit: 0.5s or 0.5ms?`,
    ],
    [
      'a lease without a unit',
      sources({ function: { url: 'http://h', register: { ttl: 30 } } }),
      `${SOURCE}.function.register.ttl: 30 has no unit: 30s or 30ms?`,
    ],
    [
      'two hosts in one string',
      sources({ epmd: { hosts: 'a.internal,b.internal' } }),
      `${SOURCE}.epmd.hosts: expected a single value, or a list like [a, b], got "a.internal,b.internal"`,
    ],
    [
      'a bad timeout',
      sources({ dns: { query: 'x', timeout: '5 sec' } }),
      `${SOURCE}.dns.timeout: ${duration}, got "5 sec"`,
    ],
    [
      'a map in place of a string, whatever its keys are',
      topology({ interval: { toString: 5 } }),
      `topologies.web.interval: ${duration}, or never, got a map with toString`,
    ],
    ['a negative grace', topology({ policy: { grace: -1 } }), `topologies.web.policy.grace: ${duration}, got -1`],
    [
      'a grace that is not a duration',
      topology({ policy: { grace: [] } }),
      `topologies.web.policy.grace: ${duration}, got an empty list`,
    ],
    ['a share above 1', topology({ policy: { budget: 2 } }), 'topologies.web.policy.budget: expected at most 1, got 2'],
    [
      'half a miss',
      topology({ policy: { misses: 1.5 } }),
      'topologies.web.policy.misses: expected an integer, got 1.5',
    ],
    [
      'another word',
      topology({ policy: { disconnect: 'always' } }),
      'topologies.web.policy.disconnect: expected absent or never, got "always"',
    ],
    [
      'an unknown source far from all',
      sources({ zookeeper: {} }),
      `${SOURCE}.zookeeper: unknown source zookeeper; known: ${kinds}`,
    ],
    ['an unknown source', sources({ statik: {} }), `${SOURCE}.statik: unknown source statik, did you mean static?`],
    ['a source without options', sources('dns'), `${SOURCE}: expected none, or a source with its options, got "dns"`],
    ['a source with nothing under it', sources({ dns: null }), `${SOURCE}.dns: expected a map, got nothing`],
    [
      'two kinds in one entry',
      sources({ exec: { command: ['x'] }, static: { nodes: [] } }),
      `${SOURCE}: expected exactly one source in each list entry, got a map with exec, static`,
    ],
    ['no kind in an entry', sources({}), `${SOURCE}: expected exactly one source in each list entry, got an empty map`],
    [
      'two equal ids',
      sources({ dns: { query: 'a' } }, { dns: { query: 'b' } }),
      'topologies.web.sources[1].dns: duplicate source name "dns". Give one of the two a unique name, for example name: dns-2.',
    ],
    [
      'a query of another type',
      sources({ dns: { query: 3 } }),
      `${SOURCE}.dns.query: expected a string or a list, got 3`,
    ],
    [
      'an empty list of queries',
      sources({ dns: { query: [] } }),
      `${SOURCE}.dns.query: expected at least one entry, got an empty list`,
    ],
    [
      'a type of record',
      sources({ dns: { query: 'x', types: ['MX'] } }),
      `${SOURCE}.dns.types[0]: expected A, AAAA or SRV, got "MX"`,
    ],
    ['a node without @', sources({ static: { nodes: ['app'] } }), `${SOURCE}.static.nodes[0]: ${nodeName}, got "app"`],
    [
      'a member without @',
      sources({ static: { nodes: [{ node: 'app' }] } }),
      `${SOURCE}.static.nodes[0].node: ${nodeName}, got "app"`,
    ],
    [
      'an empty name',
      sources({ dns: { query: 'x', name: '' } }),
      `${SOURCE}.dns.name: expected a non-empty string, got ""`,
    ],
    [
      'an endless key',
      sources({ static: { nodes: [{ node: 'a@h', meta: { ['k'.repeat(256)]: 'v' } }] } }),
      `${SOURCE}.static.nodes[0].meta.${'k'.repeat(256)}: expected at most 255 characters in the key, got "v"`,
    ],
    ['a self without @', { ...web, node: 'app' }, `node: ${nodeName}, got "app"`],
    ['no transport', { ...web, distribution: {} }, 'distribution: expected either beam or exec, got an empty map'],
    [
      'two transports',
      { ...web, distribution: { beam: { cookie: COOKIE }, exec: { connect: ['a'], disconnect: ['b'], list: ['c'] } } },
      'distribution: expected either beam or exec, got a map with beam, exec',
    ],
    [
      'no cookie',
      { ...web, distribution: { beam: {} } },
      'distribution.beam.cookie: no cookie is set. Add cookie: "${RELEASE_COOKIE}".',
    ],
    [
      'a port above 65535',
      { ...web, distribution: { beam: { cookie: 'c', port: 70_000 } } },
      'distribution.beam.port: expected at most 65535, got 70000',
    ],
    [
      'a port alone',
      { ...web, agent: { listen: '8788' } },
      'agent.listen: expected host:port like 127.0.0.1:8788, got "8788"',
    ],
    [
      'a hash',
      { ...web, auth: [{ name: 'ci', sha256: 'f' }] },
      'auth[0].sha256: expected the 64 hexadecimal digits that rollcall token prints, got "f"',
    ],
    ['auth by another word', { ...web, auth: 'off' }, 'auth: expected none, local or a list, got "off"'],
    [
      'a level',
      { ...web, log: { level: 'loud' } },
      'log.level: expected debug, info, warn, error or silent, got "loud"',
    ],
  ]
  for (const [what, raw, sentence] of cases) {
    it(what, () => {
      const message = errorOf(raw)
      // Sources are added over time, so the list may get more entries at its end.
      const stable = sentence.endsWith(kinds) ? message.slice(0, `${FILE}: ${sentence}`.length) : message
      assert.equal(stable, `${FILE}: ${sentence}`)
    })
  }
})

describe('the part of a config that a function uses', () => {
  const served = (raw: unknown) => parseFunctionConfig(raw, { file: FILE, env: {} })
  const sentenceOf = (raw: unknown) => {
    try {
      served(raw)
    } catch (error) {
      return error instanceof RollcallError ? error.message.replace(`${FILE}: `, '') : assert.fail(String(error))
    }
    return assert.fail('no error found')
  }

  it('is the same as topologies, auth and log in the whole config', () => {
    const auth = [{ name: 'ci', sha256: 'f'.repeat(64) }]
    const raw = {
      ...sources({ static: { nodes: ['a@[::1]', { node: 'b@h', address: { host: 'h', port: 1 } }] } }),
      auth,
    }
    const { topologies, auth: entries, log } = parse(raw)
    assert.deepEqual(served(raw), { topologies, auth: entries, log })
  })

  it('ignores the keys for agents, so that one config can serve both', () => {
    const raw = { ...topology({}), node: 3, distribution: { beam: {} }, agent: { listen: false } }
    assert.deepEqual(Object.keys(served(raw)), ['topologies', 'auth', 'log'])
  })

  it('has a message for every error, with the known keys for an unknown one', () => {
    const known = 'known: topologies, auth, allowPlainHttp, cors, log, node, distribution, agent'
    const near = 'topologys: unknown key topologys, did you mean topologies?'
    assert.equal(sentenceOf({ ...topology({}), topologys: {} }), near)
    assert.equal(sentenceOf({ ...topology({}), zebra: {} }), `zebra: unknown key zebra; ${known}`)
    const path = 'topologies.web.sources[0]'
    assert.match(sentenceOf(sources({ statik: {} })), /statik: unknown source statik, did you mean static\?/)
    assert.match(sentenceOf(sources({ exec: { command: ['x'] } })), /exec: unknown source exec; known: static, dns/)
    assert.equal(sentenceOf(sources({ dns: { query: 3 } })), `${path}.dns.query: expected a string or a list, got 3`)
    assert.equal(sentenceOf(['web']), 'expected a map with the key topologies, got a list of 1')
    const twice = sentenceOf(sources({ dns: { query: 'a' } }, { dns: { query: 'b' } }))
    assert.match(twice, /sources\[1\]\.dns: duplicate source name "dns"/)
  })
})

describe('a variable in a config', () => {
  const raw = { ...topology({}), distribution: { beam: { cookie: '${RELEASE_COOKIE}' } } }
  const path = `${FILE}: distribution.beam.cookie: `

  it('that is not set is an error with its name and the path', () => {
    assert.equal(errorOf(raw), `${path}the environment variable RELEASE_COOKIE is not set`)
  })

  it('that is empty is rejected as a secret, with and without a default', () => {
    const empty = (reference: string) => `the secret ${reference} is empty`
    assert.ok(errorOf(raw, { RELEASE_COOKIE: '' }).startsWith(path + empty('${RELEASE_COOKIE}')))
    const secrets = {
      function: { url: 'http://h', token: '${T:-}' },
      gossip: { secret: '${T:-}' },
      consul: { service: 'web', token: '${T:-}' },
      './own.ts': { password: '${T:-}' },
    }
    for (const [kind, options] of Object.entries(secrets)) {
      assert.ok(errorOf(sources({ [kind]: options })).includes(empty('${T}')), kind)
    }
  })

  it('that is blank is rejected as a secret in one line, without its default', () => {
    for (const token of ['${T:-hunter2}', '${T}\n', '\n']) {
      const message = errorOf(sources({ function: { url: 'http://h', token } }), { T: ' ' })
      assert.match(message, /the secret (\$\{T\} )?is empty/)
      assert.doesNotMatch(message, /hunter2|\n/)
    }
  })

  it('may have a default, which is used if it is unset or empty', () => {
    const node = (env: Record<string, string>) => parse({ ...topology({}), node: 'app@${HOST:-10.0.0.5}' }, env).node
    assert.equal(node({}), 'app@10.0.0.5')
    assert.equal(node({ HOST: '' }), 'app@10.0.0.5')
    assert.equal(node({ HOST: 'box' }), 'app@box')
  })

  it('supports no other shell syntax, and a possible secret in it is not shown', () => {
    for (const reference of ['${NODE-20407}', '${NODE:?20407}', '${NODE:-${OTHER}}', '${NODE 20407}']) {
      const message = errorOf({ ...topology({}), node: reference }, { NODE: 'a@b', OTHER: 'c@d' })
      assert.match(message, /: node: .* after \$\{NODE\. .*\$\{NAME\} or \$\{NAME:-default\}/)
      assert.doesNotMatch(message, /20407/)
    }
  })

  it('is shown by its name, and never by its value, if the value is wrong', () => {
    const message = errorOf({ ...topology({}), node: '${NODE}' }, { NODE: COOKIE })
    assert.match(message, /expected a node name .*, got another value from the environment variable NODE$/)
  })

  it('as the whole value becomes the type of its option: a number, true or false, a duration', () => {
    const config = {
      ...topology({
        interval: '${POLL_MS}',
        sources: [
          { kubernetes: { service: 'web', watch: '${W}' } },
          { function: { url: 'http://h', register: '${R}' } },
        ],
        policy: { minPeers: '${MIN}', budget: '${BUDGET:-0.5}' },
      }),
      distribution: { beam: { cookie: '${MIN}', port: '${PORT}' } },
      agent: { leaveOnExit: '${R}' },
    }
    const env = { POLL_MS: '5000ms', MIN: '2', W: 'false', R: 'true', PORT: '9100' }
    const { topologies, distribution, agent } = parse(config, env)
    const { web } = topologies
    assert.equal(web?.intervalMs, 5_000)
    assert.deepEqual([web?.policy.minPeers, web?.policy.budget], [2, 0.5])
    assert.deepEqual([web?.sources[0]?.options['watch'], web?.sources[1]?.options['register']], [false, true])
    assert.deepEqual(distribution, { beam: { mode: 'sidecar', cookie: '2', port: 9100 } })
    assert.equal(agent.leaveOnExit, true)
  })

  it('as the whole value becomes a list, with commas or white space between the entries', () => {
    const env = {
      NODES: ' a@h, b@h\nc@h,',
      HOSTS: 'one,two',
      ONE: 'web.internal',
      TYPES: 'A',
      COMMAND: './who --all',
      NONE: '',
    }
    const raw = sources(
      { static: { nodes: '${NODES}' } },
      { static: { name: 'nobody', nodes: '${NONE}' } },
      { epmd: { hosts: '${HOSTS}', match: '${ONE}' } },
      { dns: { query: '${HOSTS}', types: '${TYPES}' } },
      { dns: { name: 'one', query: '${ONE}' } },
      { exec: { command: '${COMMAND}' } },
    )
    const options = parse(raw, env).topologies['web']?.sources.map(({ options }) => options)
    const lists = options?.map(({ nodes, hosts, query, command }) => nodes ?? hosts ?? query ?? command)
    assert.deepEqual(lists, [
      ['a@h', 'b@h', 'c@h'],
      [],
      ['one', 'two'],
      ['one', 'two'],
      'web.internal',
      ['./who', '--all'],
    ])
    assert.deepEqual([options?.[2]?.['match'], options?.[3]?.['types']], ['web.internal', ['A']])
  })

  it('as the whole value is understood in the quotes that docker run --env-file keeps, and as JSON', () => {
    const raw = { ...sources({ static: { nodes: '${NODES}' } }), node: '${NODE}' }
    for (const NODES of ['"a@h,b@h"', '["a@h", "b@h"]', '[:"a@h", :"b@h"]', 'a@h; b@h']) {
      const { node, topologies } = parse(raw, { NODES, NODE: '"a@h"' })
      assert.deepEqual([node, topologies['web']?.sources[0]?.options['nodes']], ['a@h', ['a@h', 'b@h']], NODES)
    }
  })

  it('of the wrong type gives an error with its name and what was expected, and never its value', () => {
    const policy = (minPeers: string) => topology({ policy: { minPeers } })
    const cases: [object, RegExp][] = [
      [policy('${X}'), /minPeers: expected a number, got another value from the environment variable X$/],
      [topology({ interval: '${X}' }), /interval: expected a duration like .* got .* variable X$/],
      [topology({ interval: '${N}' }), /interval: \$\{N\} has no unit: \$\{N\}s or \$\{N\}ms\?$/],
      [sources({ kubernetes: { service: 'a', watch: '${X}' } }), /watch: expected true or false, got .* variable X$/],
      [sources({ static: { nodes: '${X}' } }), /nodes\[0\]: expected a node name .* got .* variable X$/],
      [policy('${MINUS}'), /minPeers: expected at least 0, got another value from the environment variable MINUS$/],
      [policy('${EMPTY}'), /minPeers: expected a number, got another value from the environment variable EMPTY$/],
    ]
    const env = { X: '20407x', N: '20407', MINUS: '-20407', EMPTY: '' }
    for (const [raw, sentence] of cases) {
      const message = errorOf(raw, env)
      assert.match(message, sentence)
      assert.doesNotMatch(message, /20407/)
    }
  })

  it('that is empty as the query of dns turns the source off, so that the config also works in development', () => {
    const raw = sources({ dns: { query: '${DNS_CLUSTER_QUERY:-}' } })
    assert.deepEqual(parse(raw).topologies['web']?.sources, [])
    assert.deepEqual(parse(raw, { DNS_CLUSTER_QUERY: '' }).topologies['web']?.sources, [])
    const [dns] = parse(raw, { DNS_CLUSTER_QUERY: 'web.internal' }).topologies['web']?.sources ?? []
    assert.equal(dns?.options['query'], 'web.internal')
    assert.deepEqual(parseFunctionConfig(raw, { file: FILE, env: {} }).topologies['web']?.sources, [])
  })
})

describe('a secret is never shown', () => {
  const cases: [string, unknown][] = [
    ['of another type', { ...topology({}), distribution: { beam: { cookie: 20_407 } } }],
    ['under an unknown key', { ...topology({}), distribution: { beam: { cooky: '20407' } } }],
    ['inside an address', sources({ function: { url: 'ftp://user:20407@host' } })],
    ['of a function', sources({ function: { url: 'https://host', token: { is: '20407' } } })],
  ]
  for (const [what, raw] of cases) {
    it(what, () => assert.doesNotMatch(errorOf(raw), /20407/))
  }
})

describe('any value in a config', () => {
  const KEYS = [
    'topologies',
    'web',
    'sources',
    'dns',
    'static',
    'nodes',
    'meta',
    'policy',
    'grace',
    'auth',
    'beam',
    'distribution',
    'address',
    'node',
  ]
  const scalar = fc.oneof(
    fc.string(),
    fc.integer(),
    fc.double(),
    fc.boolean(),
    fc.constantFrom(null, 'a@h', '5s', 'none', '${X}', '${'),
  )
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof({ maxDepth: 5 }, scalar, fc.array(tie('value'), { maxLength: 3 }), tie('mapping')),
    mapping: fc.dictionary(
      fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...KEYS) }, { weight: 1, arbitrary: fc.string() }),
      tie('value'),
      { maxKeys: 4 },
    ),
  }))
  const places: ((value: unknown) => unknown)[] = [
    (value) => value,
    (value) => ({ topologies: value }),
    (value) => topology({ policy: value }),
    (value) => topology({ interval: value }),
    (value) => sources(value),
    (value) => sources({ static: { nodes: [value] } }),
    (value) => sources({ static: { nodes: [{ node: 'a@h', meta: value }] } }),
    (value) => ({ ...topology({}), distribution: value }),
    (value) => ({ ...topology({}), auth: value }),
  ]

  it('is accepted, or rejected with one line that names the problem', async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...places), value, (place, value) => {
        try {
          parse(place(value), { X: '1' })
        } catch (error) {
          assert.ok(error instanceof RollcallError, String(error))
          assert.match(
            error.message,
            /^rollcall\.yaml: .*(expected .+, got |unknown (key|source) |has no unit|variable|punctuation|no cookie).*$/,
          )
          assert.doesNotMatch(error.message, /something else|\[object|Invalid/)
        }
      }),
      { numRuns: 500, seed: 20_261_120 },
    )
  })
})

it('a JSON source needs either host or node', () => {
  for (const paths of [{}, { host: '{ip}', node: '{name}' }]) {
    const sources = [{ http: { url: 'http://127.0.0.1/nodes', basename: 'app', ...paths } }]
    assert.throws(() => parseConfig({ topologies: { web: { sources } } }, { file: '', env: {} }), /host or node/)
  }
})
