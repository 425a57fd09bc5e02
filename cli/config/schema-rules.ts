// zod cannot export a `refine` check as JSON Schema, so this file repeats those checks for editors. test/cli/config/schema.test.ts verifies that
// both accept and reject the same configs.
import type * as z from 'zod/mini'
import { GUESSABLE } from '../../core/config/function-config.ts'
import { ERLANG_NAME, IPV4, NODE_NAME } from '../../core/model/node-name.ts'

/** A JSON Schema, or a part of one. */
export type JsonSchema = z.core.JSONSchema.BaseSchema

// A name as `readName` reads it: also an atom, in quotes, or with a comma after it.
const pasted = ({ source }: RegExp) => ({ pattern: `^[\\s:"'\`]*(${source.slice(1, -1)})["'\`,;\\s]*$` })
const NODE = { ...pasted(NODE_NAME), maxLength: 255 }
const ERLANG_NODE = { ...NODE, allOf: [pasted(ERLANG_NAME)] }
// The pattern applies only to strings.
const PORT: JsonSchema = { type: ['integer', 'string'], allOf: [{ pattern: '^(\\d+|\\$\\{.+\\})$' }] }
const REGION = { pattern: '^[a-z0-9]+(-[a-z0-9]+)*$', maxLength: 63 }
const MULTICAST = '^2(2[4-9]|3\\d)\\.'

// Patterns for durations of at least 1 ms, 100 ms and 1 s. They accept every fraction of a minute or an hour above 0.
const FROM_1MS = { pattern: '^(?!0*(\\.\\d*)?ms$|0+(\\.0*)?[smh]$)\\d+(\\.\\d+)?(ms|s|m|h)$' }
const FROM_100MS = '(?!0*\\d{0,2}(\\.\\d*)?ms$|0+(\\.0\\d*)?s$|0+(\\.0*)?[mh]$)\\d+(\\.\\d+)?(ms|s|m|h)'
const FROM_1S = { pattern: '^(?!0*\\d{0,3}(\\.\\d*)?ms$|0+(\\.\\d*)?s$|0+(\\.0*)?[mh]$)\\d+(\\.\\d+)?(ms|s|m|h)$' }
const HEARTBEAT = { pattern: '^(([1-9]\\d{2,3}|[12]\\d{4}|30000)ms|(?!0+(\\.0\\d*)?s)([12]?\\d(\\.\\d+)?|30)s)$' }

/** Forbids `keys`, so that an editor marks each of them. */
function without(...keys: string[]): JsonSchema {
  return { properties: Object.fromEntries(keys.map((key) => [key, false])) }
}

/** Matches if `key` has the value. With `isDefault`, it also matches if `key` is absent. */
function has(key: string, value: string | boolean, isDefault = false): JsonSchema {
  return { properties: { [key]: { const: value } }, ...(!isDefault && { required: [key] }) }
}

/** Requires an https:// URL under `key` if `caFile` is set. `isPlain` means that the default URL is http://. */
function withTls(key: string, isPlain = false): JsonSchema {
  const address = { properties: { [key]: { pattern: '^(?!http:)' } }, ...(isPlain && { required: [key] }) }
  return when({ required: ['caFile'] }, address)
}

/** Matches if `server` is set and matches the pattern. */
function serverIs(pattern: string): JsonSchema {
  return { properties: { server: { pattern } }, required: ['server'] }
}

function when(condition: JsonSchema, rule: JsonSchema): JsonSchema {
  // oxlint-disable-next-line unicorn/no-thenable -- the keyword of JSON Schema
  return { if: condition, then: rule }
}

/** The `refine` checks as JSON Schema, by option path. zod exports patterns, minimums and maximums itself, so they are not here. */
export const RULES: Readonly<Record<string, JsonSchema>> = {
  // Top-level keys that only hold YAML anchors.
  '': { patternProperties: { '^x-': {} } },
  node: NODE,
  distribution: { minProperties: 1, maxProperties: 1 },
  'distribution.beam': {
    oneOf: [{ required: ['cookie'] }, { required: ['cookieFile'] }],
    allOf: [
      when(has('mode', 'sidecar', true), without('listen', 'hidden', 'allow', 'boot', 'cookieFile')),
      when(has('mode', 'controller'), without('listen', 'hidden', 'allow')),
      when(has('mode', 'member'), without('name', 'connect', 'disconnect', 'list', 'boot', 'cookieFile')),
      when(has('mode', 'controller'), without('name', 'connect', 'disconnect', 'list')),
      when(has('mode', 'controller'), { properties: { epmd: without('host') } }),
      when(has('mode', 'member'), { properties: { tls: { required: ['cert', 'key'] } } }),
      when({ required: ['boot'] }, { properties: { tls: { required: ['cert', 'key'] } } }),
      when(without('boot'), { properties: { epmd: without('serve') } }),
    ],
  },
  'distribution.beam.name': ERLANG_NODE,
  'distribution.beam.boot': ERLANG_NODE,
  'distribution.beam.port': PORT,
  'distribution.beam.epmd.port': PORT,
  topologies: { minProperties: 1 },
  'topologies.interval': { pattern: `^(never|${FROM_100MS})$` },
  'topologies.policy.dialTimeout': { pattern: `^${FROM_100MS}$` },
  'topologies.policy.halfLife': FROM_1S,
  'topologies.policy.maxWait': { pattern: `^${FROM_100MS}$` },

  'auth.sha256': { pattern: `^(?!${GUESSABLE.replaceAll(/.{8}(?=.)/g, '$&|')})[0-9a-fA-F]{64}$` },

  '*.basename': { pattern: '^[!-?A-~]+$', maxLength: 250 },
  '*.port': PORT,
  '*.timeout': FROM_1MS,
  'static.nodes': NODE,
  'static.nodes.node': NODE,
  'static.nodes.address.port': PORT,
  'dns.query': {
    pattern: '^(?!\\d+\\.\\d+\\.\\d+\\.\\d+$)[\\w-]{1,63}(\\.[\\w-]{1,63})*\\.?$|^$',
    maxLength: 254,
    items: { minLength: 1 },
  },
  dns: when({ required: ['caFile'] }, serverIs('^https:')),
  registry: {
    allOf: [
      withTls('endpoint'),
      when(has('store', 'dynamodb'), { ...without('file', 'url'), required: ['table'] }),
      when(has('store', 'postgres'), { ...without('file', 'table', 'region', 'endpoint'), required: ['url'] }),
      when(has('store', 'sqlite', true), without('table', 'region', 'endpoint', 'caFile', 'url')),
      when(has('store', 'memory'), without('file', 'table', 'region', 'endpoint', 'caFile', 'url')),
      when(has('store', 'durable-object'), without('file', 'table', 'region', 'endpoint', 'caFile', 'url')),
    ],
  },
  'registry.ttl': FROM_1S,
  ec2: withTls('endpoint'),
  cloudmap: withTls('endpoint'),
  function: { ...withTls('url'), not: { required: ['token', 'tokenFile'] } },
  http: { ...withTls('url'), oneOf: [{ required: ['host'] }, { required: ['node'] }] },
  consul: withTls('url', true),
  'ec2.region': REGION,
  'ec2.tags': { maxProperties: 50 },
  'cloudmap.region': REGION,
  'cloudmap.attributes': { maxProperties: 10 },
  'function.register.ttl': FROM_1S,
  'function.register.meta': {
    propertyNames: { maxLength: 255 },
    additionalProperties: { type: 'string', maxLength: 1_024 },
  },
  kubernetes: {
    anyOf: [{ required: ['selector'] }, { required: ['service'] }],
    allOf: [
      when(has('resource', 'pods'), { required: ['selector'] }),
      when(serverIs('^http://'), without('caFile')),
      when(serverIs('^http://(?!127\\.|localhost\\b|\\[::1\\])'), without('tokenFile')),
    ],
  },
  'epmd.hosts': { pattern: '^(\\w[\\w.-]*|[^,]*::[^,]*|([^:,]+:){6}.+)$', maxLength: 253 },
  rancher: { allOf: [withTls('url', true), when({ required: ['stack'] }, { required: ['service'] })] },
  gossip: {
    allOf: [
      when(has('broadcast', true), { properties: { group: { not: { pattern: MULTICAST } } } }),
      when(has('broadcast', false, true), { properties: { group: { pattern: `${MULTICAST}|\\$\\{` } } }),
      when(has('wire', 'libcluster'), without('cluster')),
    ],
  },
  'gossip.group': { pattern: IPV4.source },
  'gossip.bind': { pattern: IPV4.source },
  'gossip.heartbeat': HEARTBEAT,
  'postgres.heartbeat': HEARTBEAT,
}
