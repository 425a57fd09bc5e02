import { RollcallError } from '../../core/common/error.ts'
import type { Reply } from '../http/problem.ts'

/** Normalizes a base path to `/a/b`, or to the empty string for the root. Throws `config` for a URL, or for what the router would read as a pattern. */
export function parseBasePath(given = ''): string {
  if (/[^\w.~/-]/.test(given)) {
    throw new RollcallError('config', `basePath: expected a path like /rollcall, got ${JSON.stringify(given)}`)
  }
  return `/${given}`.replace(/\/+/g, '/').replace(/\/$/, '')
}

/** Adds the final slash that the relative links of the status page need. The location is relative too: a proxy may have removed a prefix. */
export function redirectToPage(base: string): Reply {
  return { status: 308, headers: { Location: `.${base.slice(base.lastIndexOf('/'))}/` }, body: null }
}
