import assert from 'node:assert/strict'
import { test } from 'node:test'
import { securityWarningsOf } from '../../../agent/config/security-warnings.ts'
import { parseConfig } from '../../../core/config/config.ts'

const SELF = 'app@10.0.0.5'
const COOKIE = 'a-long-cookie-of-this-test'

function causes(source: object, { beam = {}, topology = {}, self = SELF } = {}): string {
  const topologies = { web: { sources: [source], ...topology } }
  const config = parseConfig(
    { distribution: { beam: { cookie: COOKIE, ...beam } }, topologies },
    { file: 'x', env: {} },
  )
  return securityWarningsOf(config, self).join('\n')
}

test('a source whose responses others can change is named, unless something limits who is dialled', () => {
  const dns = { dns: { query: 'web.internal' } }
  const open = [
    dns,
    { dns: { query: 'web.internal', server: 'udp://10.0.0.2' } },
    { function: { url: 'http://rollcall.internal' } },
    { consul: { service: 'web', url: 'http://10.0.0.2:8500' } },
    { gossip: { wire: 'libcluster' } },
    { postgres: { url: 'postgres://app:secret@127.0.0.1,10.0.0.2:5432/app?sslmode=no-verify' } },
    { gossip: { wire: 'libcluster', secret: 'a secret of all nodes' } },
  ]
  for (const source of open) {
    assert.match(causes(source), /The source web\/\w+ is not authenticated/, JSON.stringify(source))
  }
  const safe = [
    { static: { nodes: [SELF] } },
    { dns: { query: 'web.internal', server: 'https://1.1.1.1/dns-query' } },
    { dns: { query: 'web.internal', server: 'udp://127.0.0.1:53' } },
    { function: { url: 'https://rollcall.internal' } },
    { consul: { service: 'web' } },
    { gossip: { secret: 'a secret of all nodes' } },
    { postgres: { url: 'postgres://app:secret@10.0.0.2/app?sslmode=require' } },
    { postgres: { url: 'postgres://app:secret@10.0.0.2/app', caFile: 'ca.pem' } },
    { postgres: { url: 'postgres://app:secret@[::1]:5432/app' } },
    { postgres: { url: 'postgres:///app?host=/run/postgresql' } },
  ]
  for (const source of safe) assert.equal(causes(source), '', JSON.stringify(source))
  assert.equal(causes(dns, { topology: { hosts: ['10.0.0.0/8'] } }), '')
  assert.equal(causes(dns, { beam: { tls: { ca: 'ca.pem' } } }), '')
  assert.equal(causes(dns, { self: 'app@127.0.0.1' }), '')
})

test('a paste error in a secret is named without quoting the secret, also on loopback', () => {
  const cookies = {
    'a line break at the end': `${COOKIE}\n`,
    'a no-break space at the end': `${COOKIE}\u00a0`,
    'a typographic quote at the start': `“${COOKIE}”`,
    'a quote at each end': `"${COOKIE}"`,
  }
  const source = { static: { nodes: [SELF] } }
  for (const [pasteError, cookie] of Object.entries(cookies)) {
    assert.match(
      causes(source, { beam: { cookie }, self: 'app@127.0.0.1' }),
      new RegExp(`^The cookie has ${pasteError}, .*$`),
    )
  }
  assert.match(causes({ gossip: { secret: `${COOKIE}\n` } }), /^The secret of web\/gossip has a line break at the end/)
})

test('for a controller, the hosts of its nodes count, and not its own', () => {
  const beam = { mode: 'controller', cookie: 'short' }
  const warningsFor = (source: object) => causes(source, { beam, self: 'rollcall@127.0.0.1' })
  assert.match(warningsFor({ static: { nodes: ['a@127.0.0.1', SELF] } }), /^The cookie has fewer/)
  assert.match(warningsFor({ dns: { query: 'web.internal', basename: 'app' } }), /can make this agent dial a host/)
  assert.match(warningsFor({ epmd: { hosts: ['10.0.0.5', '127.0.0.1'] } }), /^The cookie has fewer/)
  assert.match(warningsFor({ epmd: { hosts: '127.0.0.1', hostsFile: 'more' } }), /^The cookie has fewer/)
  for (const source of [{ static: { nodes: ['a@127.0.0.1'] } }, { epmd: { hosts: '127.0.0.1' } }])
    assert.equal(warningsFor(source), '')
})

test('a JavaScript node without TLS and a short cookie are named', () => {
  const none = { static: { nodes: [] } }
  assert.match(causes(none, { beam: { mode: 'member' } }), /JavaScript node has no TLS/)
  assert.match(causes(none, { beam: { cookie: 'fifteen letters' } }), /^The cookie has fewer than 16 characters/)
})
