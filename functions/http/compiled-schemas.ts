import * as z from 'zod/mini'

const compiled = new WeakMap<z.ZodMiniType, z.ZodMiniType>()

/**
 * Gives a schema as generated code, which zod makes on the first call. For a value that this code refuses, zod runs the schema itself, so the
 * errors are the same. Only a long-running host should import it: the compiler would slow a cold start, and Workers forbid generated code.
 */
export function compileOnce<Schema extends z.ZodMiniType>(schema: Schema): Schema {
  if (!compiled.has(schema)) compiled.set(schema, z.compile(schema))
  return compiled.get(schema) as Schema
}
