import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'

const parse = (source: object, more: object = {}, beam: object = {}) =>
  parseConfig(
    {
      distribution: { beam: { mode: 'controller', cookie: 'c', ...beam } },
      topologies: { web: { sources: [source], ...more } },
    },
    { file: 'rollcall.yaml', env: {} },
  )

/** Two separate clusters with one cookie: a controller would connect them to each other. */
const parseMeshes = () => {
  const [shop, blog] = ['10.0.0.1', '10.0.0.2'].map((host) => ({ sources: [{ static: { nodes: [`app@${host}`] } }] }))
  return parseConfig(
    { distribution: { beam: { mode: 'controller', cookie: 'c' } }, topologies: { shop, blog } },
    { file: 'rollcall.yaml', env: {} },
  )
}

test('a controller dials all nodes at once, and gives them a minute', () => {
  const { policy } = parse({ dns: { query: 'app.internal', basename: 'app' } }).topologies.web ?? {}
  assert.deepEqual([policy?.dialsPerRound, policy?.dialTimeout], [Infinity, 60_000])
})

test('what only a node can do is rejected for a controller, with what to write', () => {
  const good = { static: { nodes: ['app@10.0.0.1'] } }
  for (const [given, message] of [
    [
      () => parse({ consul: { service: 'web', basename: 'app', register: true } }),
      /consul\.register: .*not a node.*Remove/,
    ],
    [() => parse({ function: { url: 'https://host', register: true } }), /function\.register: .*not a node.*Remove/],
    [() => parse({ epmd: {} }), /epmd\.hosts: .*write hosts: \[127\.0\.0\.1\]/],
    [() => parse({ epmd: { hosts: ['10.0.0.1', 'localhost'] } }), /epmd\.hosts: /],
    [() => parse(good, { mesh: { degree: 8 } }), /topologies\.web\.mesh: .*only a full mesh/],
    [() => parse(good, {}, { epmd: { host: '10.0.0.1' } }), /distribution\.beam\.epmd\.host: .*Remove/],
    [() => parseMeshes(), /topologies\.blog: .*only one topology.*one controller for each cluster/],
    [() => parse(good, {}, { allow: ['app@*'] }), /listen, hidden and allow .*mode: member/],
  ] as const) {
    assert.throws(given, { code: 'config', message })
  }
  assert.ok(parse({ epmd: { hosts: ['127.0.0.1'] } }))
  assert.ok(parse(good))
})

test('only a controller takes a pattern or a cookie file, and its sources all have a basename or none', () => {
  const dns = (basename?: string) => ({ dns: { name: `${basename}`, query: 'app.internal', basename } })
  assert.ok(parse(dns()))
  assert.ok(parse(dns(), { sources: [dns('shop-*'), dns('blog')] }, { cookie: undefined, cookieFile: 'cookie' }))
  for (const [given, message] of [
    [() => parse(dns('shop-*'), {}, { mode: 'sidecar' }), /dns\.basename: only a controller .*wildcards/],
    [() => parse(dns(), { sources: [dns(), dns('shop-*')] }), /sources\[1\]\.dns\.basename: .*all sources, or on none/],
    [() => parse(dns(), {}, { cookieFile: 'cookie' }), /cookieFile: cookie is set too/],
    [
      () => parse(dns(), {}, { mode: 'sidecar', cookie: undefined, cookieFile: 'cookie' }),
      /cookieFile: only a controller/,
    ],
  ] as const) {
    assert.throws(given, { code: 'config', message })
  }
})

test('a config in which boot cannot work is rejected, with what to write', () => {
  const good = { static: { nodes: ['app@10.0.0.1'] } }
  const boot = 'boot@10.0.0.9'
  for (const [given, message] of [
    [() => parse(good, {}, { boot, mode: 'sidecar' }), /beam\.boot: only a controller .*boot calls/],
    [() => parse(good, {}, { boot: 'rollcall.internal' }), /beam\.boot: expected a node name/],
    [() => parse(good, {}, { boot, tls: { ca: 'ca.pem' } }), /beam\.tls: .*Add cert and key/],
    [() => parse(good, {}, { epmd: { serve: true } }), /epmd\.serve: .*Set boot, or remove serve/],
    [() => parse({ epmd: { hosts: ['10.0.0.9'] } }, {}, { boot }), /epmd\.match: .*write match: app/],
  ] as const) {
    assert.throws(given, { code: 'config', message })
  }
  assert.ok(parse({ epmd: { hosts: ['10.0.0.9'], match: 'app*' } }, {}, { boot, epmd: { serve: true } }))
})
