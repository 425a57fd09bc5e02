import * as z from 'zod/mini'

const compiled = new WeakMap<z.ZodMiniType, z.ZodMiniType>()

/**
 * Returns the schema compiled to code, which zod generates on the first call. If that code rejects a value, zod runs the schema itself, so the
 * errors are the same. Only a long-running host should import it: the compiler would slow a cold start, and Workers forbid generated code.
 */
export function compileOnce<Schema extends z.ZodMiniType>(schema: Schema): Schema {
  if (!compiled.has(schema)) compiled.set(schema, z.compile(schema))
  return compiled.get(schema) as Schema
}
