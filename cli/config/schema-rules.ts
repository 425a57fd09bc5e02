// The checks of the config that zod cannot export, repeated as JSON Schema for editors. Each source has its own in its description.
// The build replaces this module by its value, like sources.ts.
import { GUESSABLE } from '../../core/config/function-config.ts'
import {
  ERLANG_NODE,
  FROM_1MS,
  FROM_1S,
  FROM_100MS,
  has,
  type JsonSchema,
  NODE,
  PORT,
  when,
  without,
} from '../../core/schema/editor-rules.ts'
import { SOURCES } from './sources.ts'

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
  ...Object.fromEntries(
    Object.entries(SOURCES).flatMap(([kind, { rule = {}, optionRules = {} }]) => [
      [kind, rule],
      ...Object.entries(optionRules).map(([path, each]) => [`${kind}.${path}`, each]),
    ]),
  ),
}
