// The `request` of a plugin's context: the HTTP client of rollcall's own sources, with defaults.
import { excerpt } from '../../core/common/excerpt.ts'
import { parseJson } from '../../core/common/json.ts'
import type { Clock } from '../../runtime/clock.ts'
import { proxyOf, viaProxy, withProxyInErrors } from '../../runtime/http/failure.ts'
import { jsonOf, refusal, send } from '../../runtime/http/request.ts'
import type { RedactingContext } from '../../sources/shared/redacted-source.ts'
import type { PluginContext } from './plugin.ts'

// Two requests in a row end within the 30 s of a lookup.
const TIMEOUT_MS = 10_000
// 10,000 members with details are some 2 MB.
const MAX_BYTES = 8 * 1024 * 1024

/** Creates the `request` for one call of a plugin. */
export function createRequest(context: RedactingContext, clock: Clock): PluginContext['request'] {
  return async (url, options = {}) => {
    const { timeoutMs = TIMEOUT_MS, maxBytes = MAX_BYTES, advice = {}, headers = {} } = options
    const { fetch = context.fetch, signal = context.signal } = options
    context.noteTokens?.(headers)
    const target = String(url)
    // A query may contain a secret, or a version that would make each message a new one.
    const shown = target.replace(/\?.*/s, '')
    const request = { ...options, target, shown, timeoutMs, maxBytes, clock }
    const response = await send(request, { fetch, signal, now: context.now })
    const { status, whole } = response
    if (status < 200 || status > 299) throw refusal(response, { advice, detail: messageIn(response.text) })

    function json<Body>(read = (body: unknown) => body as Body): Body {
      // `jsonOf` sees the redacted start of a body that does not look like JSON, and quotes it in its error.
      const body = parseJson(whole) ?? jsonOf(response)
      return withProxyInErrors(viaProxy(proxyOf(fetch, target)), () => read(body))
    }

    return { status, headers: response.headers, text: whole, json }
  }
}

/** Many APIs, such as that of Kubernetes, describe an error in the `message` of a JSON object. */
function messageIn(text: string): string | undefined {
  const { message } = (parseJson(text) ?? {}) as { message?: unknown }
  return typeof message === 'string' ? excerpt(message, 200) : undefined
}
