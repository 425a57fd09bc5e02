// `rollcall schema`: exports the zod schema of the config as JSON Schema, and adds the descriptions (schema-texts.ts) and the checks that zod
// cannot export (schema-rules.ts). The configuration reference is generated from the result.
import * as z from 'zod/mini'
import { configSchema } from '../../core/config/config.ts'
import type { JsonSchema } from '../../core/schema/editor-rules.ts'
import { RULES } from './schema-rules.ts'
import { TEXTS } from './schema-texts.ts'
import { printJson } from '../terminal/print.ts'

/** Prints the JSON Schema of the config. */
export async function schema(): Promise<number> {
  printJson(configJsonSchema())
  return 0
}

const REFERENCE = '\\$\\{[A-Za-z_]\\w*(:-[^}]*)?\\}'

/**
 * The JSON Schema (draft 2020-12) of the config file as a person writes it: durations are strings, keys with a default are optional, and
 * `${NAME}` is allowed wherever rollcall replaces it.
 */
export function configJsonSchema(): JsonSchema {
  const made = z.toJSONSchema(configSchema, { io: 'input', target: 'draft-2020-12', override: addDefault })
  const topology = made.properties?.['topologies'] as { additionalProperties: JsonSchema }
  const sources = topology.additionalProperties.properties?.['sources'] as JsonSchema
  sources.items = oneEntry(sources.items as JsonSchema)
  return annotate(made, [])
}

/** Adds the defaults that zod omits: those of options that it transforms, such as durations. */
function addDefault({ zodSchema, jsonSchema }: { zodSchema: z.core.$ZodTypes; jsonSchema: JsonSchema }): void {
  const { def } = zodSchema._zod
  if (def.type !== 'default') return
  const value = def.defaultValue
  if (typeof value === 'number' && jsonSchema.type === 'string') jsonSchema.default = durationText(value)
  // The options in the object have their own defaults.
  if (jsonSchema.type === 'object') delete jsonSchema.default
  else jsonSchema.default ??= value
}

function durationText(ms: number): string {
  if (ms % 3_600_000 === 0) return `${ms / 3_600_000}h`
  if (ms % 60_000 === 0) return `${ms / 60_000}m`
  return ms % 1_000 === 0 ? `${ms / 1_000}s` : `${ms}ms`
}

/** The schema of one source entry as a single map. With `anyOf`, an editor could not say which option is wrong. */
function oneEntry({ anyOf: [, entry = {}, plugin = {}] = [] }: JsonSchema): JsonSchema {
  const names = (plugin.propertyNames as JsonSchema).pattern ?? ''
  return {
    ...entry,
    type: ['object', 'string'],
    pattern: '^none$',
    patternProperties: { [names]: plugin.additionalProperties as JsonSchema },
    minProperties: 1,
    maxProperties: 1,
  }
}

/** The schema of the option at `path`, with its description, with `${NAME}`, and with the checks that zod does not export. */
function annotate(schema: JsonSchema, path: readonly string[]): JsonSchema {
  const shared = `*.${path.at(-1)}`
  const key = path.join('.')
  const description = TEXTS[key] ?? TEXTS[shared]
  const { pattern, maxLength, ...rules } = RULES[key] ?? (path.length === 2 ? RULES[shared] : undefined) ?? {}
  const ofText = { ...(pattern !== undefined && { pattern }), ...(maxLength !== undefined && { maxLength }) }
  const inside = annotateChildren({ ...schema, ...rules }, path, ofText)
  return { ...(description !== undefined && { description }), ...inside }
}

/** Applies the text checks to the entries of a list and to alternatives, but not to the options inside an object. */
function annotateChildren(schema: JsonSchema, path: readonly string[], ofText: JsonSchema): JsonSchema {
  const { properties, patternProperties, items, anyOf, additionalProperties } = schema
  const inner = (each: JsonSchema | boolean) => (typeof each === 'object' ? annotateChildren(each, path, ofText) : each)
  // The path of a source's options begins with the kind of the source.
  const outer = path.join('.') === 'topologies.sources' ? [] : path
  return allowVariables({
    ...schema,
    ...(schema.type === 'string' && schema.enum === undefined && schema.const === undefined && ofText),
    ...(properties && {
      properties: Object.fromEntries(
        Object.entries(properties).map(([name, each]) => [name, annotate(each as JsonSchema, [...outer, name])]),
      ),
    }),
    ...(patternProperties && {
      patternProperties: Object.fromEntries(
        Object.entries(patternProperties).map(([form, each]) => [
          form,
          annotateChildren(each as JsonSchema, outer, {}),
        ]),
      ),
    }),
    ...(items !== undefined && { items: inner(items as JsonSchema) }),
    ...(anyOf && { anyOf: anyOf.map(inner) as JsonSchema[] }),
    ...(typeof additionalProperties === 'object' && {
      additionalProperties: annotateChildren(additionalProperties, path, {}),
    }),
  })
}

/** Allows `${NAME}` as rollcall does: anywhere in a string, and as the whole value of a number, a boolean or a list. */
function allowVariables(schema: JsonSchema): JsonSchema {
  const { type, pattern, enum: values, const: value, ...rest } = schema
  const alone = { type: 'string', pattern: `^${REFERENCE}$` } as const
  if (values !== undefined) return { ...rest, anyOf: [{ enum: values }, alone] }
  if (value !== undefined) return { ...rest, anyOf: [{ const: value }, alone] }
  if (type === 'integer' || type === 'number' || type === 'boolean' || type === 'array') {
    return { ...schema, type: [type, 'string'], pattern: alone.pattern }
  }
  return pattern === undefined ? schema : { ...schema, pattern: `${REFERENCE}|${pattern}` }
}
