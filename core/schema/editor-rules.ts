// zod cannot export a `refine` check as JSON Schema, so each such check is repeated for editors, with these building blocks.
// test/cli/config/schema.test.ts verifies that both accept and reject the same configs.
import type * as z from 'zod/mini'
import { ERLANG_NAME, NODE_NAME } from '../model/node-name.ts'

/** A JSON Schema, or a part of one. */
export type JsonSchema = z.core.JSONSchema.BaseSchema

// A name as `readName` reads it: also an atom, in quotes, or with a comma after it.
const pasted = ({ source }: RegExp) => ({ pattern: `^[\\s:"'\`]*(${source.slice(1, -1)})["'\`,;\\s]*$` })
/** A node name. */
export const NODE = { ...pasted(NODE_NAME), maxLength: 255 }
/** A node name that Erlang accepts. */
export const ERLANG_NODE = { ...NODE, allOf: [pasted(ERLANG_NAME)] }
/** A port. The pattern applies only to strings. */
export const PORT: JsonSchema = { type: ['integer', 'string'], allOf: [{ pattern: '^(\\d+|\\$\\{.+\\})$' }] }
/** A region like eu-west-1. */
export const AWS_REGION = { pattern: '^[a-z0-9]+(-[a-z0-9]+)*$', maxLength: 63 }

/** A duration of at least 1 ms. Like the next two, it accepts every fraction of a minute or an hour above 0. */
export const FROM_1MS = { pattern: '^(?!0*(\\.\\d*)?ms$|0+(\\.0*)?[smh]$)\\d+(\\.\\d+)?(ms|s|m|h)$' }
/** The pattern of a duration of at least 100 ms, without anchors. */
export const FROM_100MS = '(?!0*\\d{0,2}(\\.\\d*)?ms$|0+(\\.0\\d*)?s$|0+(\\.0*)?[mh]$)\\d+(\\.\\d+)?(ms|s|m|h)'
/** A duration of at least 1 s. */
export const FROM_1S = {
  pattern: '^(?!0*\\d{0,3}(\\.\\d*)?ms$|0+(\\.\\d*)?s$|0+(\\.0*)?[mh]$)\\d+(\\.\\d+)?(ms|s|m|h)$',
}
/** A duration of 100 ms to 30 s. */
export const HEARTBEAT = {
  pattern: '^(([1-9]\\d{2,3}|[12]\\d{4}|30000)ms|(?!0+(\\.0\\d*)?s)([12]?\\d(\\.\\d+)?|30)s)$',
}

/** Forbids `keys`, so that an editor marks each of them. */
export function without(...keys: string[]): JsonSchema {
  return { properties: Object.fromEntries(keys.map((key) => [key, false])) }
}

/** A port, or a string that matches `other`. */
export function portOr(other: JsonSchema): JsonSchema {
  return { anyOf: [{ ...PORT, minimum: 1, maximum: 65_535 }, other] }
}

/** Forbids `keys` if `port` is set. */
export function portExcludes(...keys: string[]): JsonSchema {
  return { dependentSchemas: { port: without(...keys) } }
}

/** Matches if `key` has the value. With `isDefault`, it also matches if `key` is absent. */
export function has(key: string, value: string | boolean, isDefault = false): JsonSchema {
  return { properties: { [key]: { const: value } }, ...(!isDefault && { required: [key] }) }
}

/** Requires an https:// URL under `key` if `caFile` is set. `isPlain` means that the default URL is http://. */
export function needsHttps(key: string, isPlain = false): JsonSchema {
  const address = { properties: { [key]: { pattern: '^(?!http:)' } }, ...(isPlain && { required: [key] }) }
  return when({ required: ['caFile'] }, address)
}

/** Matches if `server` is set and matches the pattern. */
export function serverIs(pattern: string): JsonSchema {
  return { properties: { server: { pattern } }, required: ['server'] }
}

/** Applies `rule` if `condition` matches. */
export function when(condition: JsonSchema, rule: JsonSchema): JsonSchema {
  // oxlint-disable-next-line unicorn/no-thenable -- the keyword of JSON Schema
  return { if: condition, then: rule }
}
