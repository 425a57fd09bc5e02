// The type of an app, in the program's own version of Hono.
//
// Hono's class has private members, so TypeScript lets `app.route` take only an app of the same copy of the package.
// rollcall pins its copy, which a package manager nests if the program has another version. 'hono' then means the
// nested copy, so the program's is imported by its path from dist/functions/library/. A peer dependency would avoid
// this, but Hono 5 has no Lambda adapter and needs Node.js 22, and Yarn does not install peers.
//
// A path that does not exist gives `any`. The directives are JSDoc comments, because only those stay in a declaration.
import type { Hono } from 'hono'
/** @ts-ignore */
import type Hoisted = require('../../../../hono')
/** @ts-ignore */
import type Linked = require('../../../../../../../../node_modules/hono')
/** @ts-ignore */
import type Scoped = require('../../../../../../../../../node_modules/hono')
import type { Found } from '../../core/common/found.ts'
import type { Bindings } from '../api/context.ts'

// The first versions of Hono 4 take no interface here.
type Env = { Bindings: Pick<Bindings, keyof Bindings> }

// `Hoisted` is the package beside rollcall. pnpm has rollcall's own copy there, and links the program's further up.
// It keeps a scoped rollcall one directory deeper, even under an alias, and then no package is beside it.
type Nearest = Found<Hoisted.Hono<Env>, Found<Scoped.Hono<Env>, Hono<Env>>>
type Programs = Hono<Env> extends Nearest ? Found<Linked.Hono<Env>, Nearest> : Nearest

/**
 * A discovery function, typed as an app of your own version of Hono. It also has the members that only rollcall's
 * version has.
 */
export type DiscoveryApp = Programs & Omit<Hono<Env>, keyof Programs>
