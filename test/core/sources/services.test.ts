import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { listedMemberSchema } from '../../../core/protocol/documents.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { FAILING } from '../../../core/model/member.ts'
import { readInstances } from '../../../core/sources/cloudmap.ts'
import { readReservations } from '../../../core/sources/ec2.ts'
import { httpOptionsSchema, readNodes } from '../../../core/sources/http.ts'
import { outcomeOf } from '../../../core/sources/outcome.ts'
import { serviceAt } from '../../support/listed-services.ts'

const SOURCES = {
  cloudmap: { namespace: 'prod', service: 'orders' },
  dns: { query: 'orders.test' },
  ec2: { tags: {} },
  http: { url: 'https://api.test', host: '{ip}' },
}

function parseSource(kind, options, env = {}) {
  const sources = [{ [kind]: { ...SOURCES[kind], ...options } }]
  return parseConfig({ topologies: { web: { sources } } }, { file: 'test', env }).topologies.web.sources[0]
}

describe('the port option', () => {
  for (const kind of Object.keys(SOURCES)) {
    it(`makes ${kind} list services, also from a variable or in quotes`, () => {
      for (const port of [3000, '3000', '${PORT}']) {
        const { options, listsServices, takesBasename } = parseSource(kind, { port }, { PORT: '3000' })
        assert.deepEqual([options.port, listsServices, takesBasename], [3000, true, undefined])
      }
      assert.equal(parseSource(kind, {}).listsServices, undefined)
    })

    it(`of ${kind} is refused beside basename, and if it is not a port`, () => {
      assert.throws(() => parseSource(kind, { port: 80, basename: 'app' }), {
        code: 'config',
        message: /basename.*port/,
      })
      for (const port of [0, 65_536, 1.5, 'http', '', null, '${EMPTY}']) {
        assert.throws(() => parseSource(kind, { port }, { EMPTY: '' }), { code: 'config', message: /\.port: / })
      }
    })
  }

  it('is refused beside an option that it would override', () => {
    for (const [kind, options, message] of [
      ['http', { port: 80, host: undefined, node: '{name}@{ip}' }, /http\.node: .*port/],
      ['http', { port: 80, id: '{id}' }, /http\.id: .*port/],
      ['dns', { port: 'listed', types: ['SRV', 'A'] }, /dns\.types: only SRV/],
    ]) {
      assert.throws(() => parseSource(kind, options), { code: 'config', message })
    }
  })

  it('takes listed only where an entry has a port', () => {
    for (const kind of ['cloudmap', 'dns']) assert.equal(parseSource(kind, { port: 'listed' }).options.port, 'listed')
    for (const kind of ['ec2', 'http']) assert.throws(() => parseSource(kind, { port: 'listed' }), /\.port: /)
  })

  it('does not change a source that has a port of its own', () => {
    assert.equal(parseSource('gossip', { secret: 's', port: 4370 }).listsServices, undefined)
  })
})

describe('Cloud Map with port', () => {
  const task = (port, attributes = {}, HealthStatus = 'HEALTHY') => ({
    InstanceId: `task-${port}`,
    HealthStatus,
    Attributes: { AWS_INSTANCE_IPV4: '10.0.0.5', AWS_INSTANCE_PORT: port, ...attributes },
  })
  const read = (Instances, port = 'listed') => outcomeOf(readInstances({ Instances }, { basename: 'service', port }))
  const expected = (port, more = {}) => ({ ...serviceAt('10.0.0.5', port), meta: {}, ...more })

  it('lists two tasks on one host as two members without an id', () => {
    assert.deepEqual(read([task('81'), task('82')]), { outcome: 'complete', members: [expected(81), expected(82)] })
  })

  it("prefers a number to the instance's port", () => {
    assert.deepEqual(read([task('81')], 3000).members, [expected(3000)])
  })

  it('gives an IPv6 host its usual form', () => {
    const { members } = read([task('81', { AWS_INSTANCE_IPV4: undefined, AWS_INSTANCE_IPV6: 'FD00:0::5' })])
    assert.deepEqual(members, [{ ...serviceAt('fd00::5', 81), meta: {} }])
  })

  it('has the attributes as meta in a stable order, except those of AWS', () => {
    const [member] = read([task('81', { zone: 'a', AWS_INIT_HEALTH_STATUS: 'HEALTHY', stage: 'blue' })]).members
    assert.equal(JSON.stringify(member.meta), '{"stage":"blue","zone":"a"}')
    assert.deepEqual(listedMemberSchema.parse(member), member)
  })

  it('lists only an unhealthy instance as failing', () => {
    const { members } = read([task('81', {}, 'UNHEALTHY'), task('82', {}, 'UNKNOWN')])
    assert.deepEqual(members, [expected(81, FAILING), expected(82)])
  })

  it('prefers a healthy instance to an unhealthy one at its address', () => {
    assert.deepEqual(read([task('81', {}, 'UNHEALTHY'), task('81')]).members, [expected(81)])
  })

  it('is partial with an instance that has no valid port, and fails with only such instances', () => {
    for (const port of [undefined, '', '0', '65536', '0x50', '8e1', 'http']) {
      const { outcome, members, reason } = read([task('81'), task(port)])
      assert.deepEqual([outcome, members], ['partial', [expected(81)]])
      assert.match(reason, /10\.0\.0\.5.* no valid port/)
      assert.throws(() => read([task(port)]), { code: 'bad_answer' })
    }
  })

  it('is partial with an attribute that a client would refuse', () => {
    const { outcome, reason } = read([task('81'), task('82', { note: 'x'.repeat(1_025) })])
    assert.equal(outcome, 'partial')
    assert.match(reason, /task-82.* invalid attribute/)
  })
})

it('EC2 with port lists a service on each running instance, which leaves with it', () => {
  const instance = (PrivateIpAddress, Name) => ({ InstanceId: 'i-1', PrivateIpAddress, State: { Name } })
  const Instances = [instance('10.0.0.1', 'running'), instance('10.0.0.2', 'stopping'), instance('10.0.0.3', 'pending')]
  const entries = readReservations(
    { Reservations: [{ Instances }] },
    { basename: 'service', address: 'private', port: 80 },
  )
  assert.deepEqual(entries.filter(Boolean), [
    serviceAt('10.0.0.1', 80),
    { ...serviceAt('10.0.0.2', 80), status: 'leaving' },
  ])
})

describe('a JSON API with port', () => {
  function read(entries, port = '{port}') {
    const options = httpOptionsSchema.parse({ ...SOURCES.http, port, leaving: { state: 'stopping' } })
    return outcomeOf(readNodes(entries, { node: 'service@{ip}' }, options))
  }
  const GOOD = { ip: '10.0.0.1', port: 81 }

  it('takes the port from a template or from the option', () => {
    const entries = [GOOD, { ip: '[FD00::2]', port: '82' }]
    assert.deepEqual(read(entries).members, [serviceAt('10.0.0.1', 81), serviceAt('fd00::2', 82)])
    assert.deepEqual(read(entries, 80).members, [serviceAt('10.0.0.1', 80), serviceAt('fd00::2', 80)])
  })

  it('is partial with an entry that lacks its port, unless that is leaving', () => {
    assert.match(read([GOOD, { ip: '10.0.0.2' }]).reason, /10\.0\.0\.2.* no valid port/)
    assert.equal(read([GOOD, { ip: '10.0.0.2', state: 'stopping' }]).outcome, 'complete')
  })

  it('is partial with a host that has a port or a scheme', () => {
    for (const ip of ['10.0.0.2:82', 'http://orders.test']) {
      assert.match(read([GOOD, { ip, port: 82 }]).reason, /is not an IP address or a host name/)
    }
  })
})
