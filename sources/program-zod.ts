// The type of a schema that a program gives to rollcall. The types of two versions of zod do not match, and rollcall
// pins its copy. A plain `{ parse }` would fit them all, but a program with rollcall's version may pass the schema on
// to zod's functions. So the type depends on the program's version. functions/library/program-hono.ts explains the
// paths, which start at dist/sources/ here.
import type * as z from 'zod/mini'
/** @ts-ignore */
import type { $brand as hoisted } from '../../../zod/v4/core/core.cjs'
/** @ts-ignore */
import type { $brand as linked } from '../../../../../../../node_modules/zod/v4/core/core.cjs'
/** @ts-ignore */
import type { $brand as scoped } from '../../../../../../../../node_modules/zod/v4/core/core.cjs'
import type { Found } from '../core/common/found.ts'

// A unique symbol, so its type identifies a copy of zod. The entries of zod have the types of its CommonJS files.
type Own = typeof z.core.$brand
type Nearest = Found<typeof hoisted, Found<typeof scoped, Own>>

/** What the schemas of every version have. */
interface AnyVersion<Output> {
  parse(given: unknown): Output
  safeParse(given: unknown): { success: true; data: Output } | { success: false; data?: never; error: Error }
}

/** A schema of `zod/mini`, in the program's version. */
export type Schema<Output> = [Nearest, Found<typeof linked, Own>] extends [Own, Own]
  ? z.ZodMiniType<Output>
  : AnyVersion<Output>
