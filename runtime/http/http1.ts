// Keeps the global `fetch` on HTTP/1.1, where a timeout closes the connection. With HTTP/2 it ends only the stream, so
// Node.js and Deno would send every retry over the same dead connection, until TCP gives up after about 15 minutes.
// Bun uses HTTP/1.1 by default. Browsers and Workers manage their own connections, and ignore these options.

type Dispatch = (options: object, handler: object) => boolean

/** Where undici, the `fetch` of Node.js, keeps the dispatcher that a program can replace, for example with a proxy. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.2')
/** The same dispatcher for a `fetch` of undici 7 or older. It never uses HTTP/2. */
const OLD_DISPATCHER = Symbol.for('undici.globalDispatcher.1')

interface Runtime {
  readonly Deno?: { createHttpClient?(options: { http2: boolean }): object }
  readonly [DISPATCHER]?: { compose?(interceptor: (dispatch: Dispatch) => Dispatch): object }
  readonly [OLD_DISPATCHER]?: { dispatch: Dispatch }
}

const runtime = globalThis as Runtime
let denoClient: object | undefined

/** The global `fetch`, without HTTP/2. It keeps the program's proxy and CAs. */
export function http1Fetch(...[input, init]: Parameters<typeof fetch>): Promise<Response> {
  return fetch(input, { ...http1Options(), ...init })
}

/**
 * The options that keep a `fetch` or a `WebSocket` on HTTP/1.1. Node.js has no dispatcher before its first request.
 * That one may use HTTP/2, but no later request shares its connection.
 */
export function http1Options(): object {
  denoClient ??= runtime.Deno?.createHttpClient?.({ http2: false })
  return { client: denoClient, dispatcher: runtime[DISPATCHER]?.compose?.(withoutHttp2) }
}

function withoutHttp2(dispatch: Dispatch): Dispatch {
  return (options, handler) => {
    // A program may have replaced the global `fetch` with an older one, whose handlers the dispatcher rejects.
    const old = 'onRequestStart' in handler ? undefined : runtime[OLD_DISPATCHER]
    return old ? old.dispatch(options, handler) : dispatch({ ...options, allowH2: false }, handler)
  }
}
