// Refuses a token that has crossed a public network without TLS. That cannot undo the leak, but the mistake shows at
// the first request, instead of repeating every few seconds for as long as the cluster runs.
//
// A caller can forge `X-Forwarded-Proto`. That gains it nothing but the leak of its own token.
import type { FunctionConfig } from '../../core/config/function-config.ts'
import { allows, PRIVATE_HOSTS } from '../../core/model/allowlist.ts'
import { TOKEN_HEADER } from './credentials.ts'
import { problem } from './problem.ts'

/** Returns the IP address from which a request came over plain HTTP. Undefined if it came in another way. */
type PlainHttpCaller<Bindings> = (request: Request, bindings: Bindings) => string | undefined

// Platforms such as Cloud Run forward requests from a link-local address.
const NOT_PUBLIC = [...PRIVATE_HOSTS, '169.254.0.0/16', 'fe80::/10']
// Each proxy may append its own, so the first is the caller's.
const FORWARDED_TLS = /^\s*(https|wss)\s*(,|$)/i

const ADVICE =
  'Rotate the token, and use an https:// URL. ' +
  "If that network is private, or a TCP proxy ends TLS, set allowPlainHttp: true in the function's config."

/** Creates the guard that throws `tls_required`. Undefined if the config has no tokens, or allows plain HTTP. */
export function createPlainHttpGuard<Bindings>(
  { auth, allowPlainHttp }: Pick<FunctionConfig, 'auth' | 'allowPlainHttp'>,
  callerOf: PlainHttpCaller<Bindings>,
): ((request: Request, bindings: Bindings) => void) | undefined {
  if (!Array.isArray(auth) || allowPlainHttp) return undefined
  // Behind a proxy, all requests have one address.
  let admitted: string | undefined
  return (request, bindings) => {
    const address = callerOf(request, bindings)
    if (address === undefined || address === admitted) return
    // A link-local address has a zone, as in fe80::1%eth0.
    if (allows(NOT_PUBLIC, address.replace(/%.*/, ''))) {
      admitted = address
      return
    }
    const { headers } = request
    const hasToken = headers.has('authorization') || headers.has(TOKEN_HEADER)
    if (!hasToken || FORWARDED_TLS.test(headers.get('x-forwarded-proto') ?? '')) return
    throw problem('tls_required', `The token came over plain HTTP from the public address ${address}. ${ADVICE}`)
  }
}
