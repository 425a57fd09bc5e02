// The WebSocket of a live service: see core/protocol/live.ts. It is a `fetch` for the service's renewals, so tokens,
// errors and retries work as over HTTP. A renewal that the socket does not answer is repeated over HTTP at once.
//
// Only a renewal that has succeeded over HTTP opens a socket. So there is no timer to reconnect, and after a restart
// of the function, the services come back as spread out as their renewals.
import { LIVE_HEADER, type MessageHead, messageOf, type ProbeResult, splitMessage } from '../../core/protocol/live.ts'
import type { Clock } from '../../runtime/clock.ts'
import { http1Fetch, http1Options } from '../../runtime/http/http1.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'

/** The transport of one service, which has one renewal in flight at a time. */
export interface LiveTransport {
  readonly fetch: typeof fetch
  /** Call it when a renewal has been handled, with the revision of the service's list. */
  readonly resume: (revision: string | undefined) => void
}

interface LiveOptions {
  readonly id: string
  /** Gets each pushed members document. Returns its revision if that should be confirmed. */
  readonly onPush: (text: string) => string | undefined
  /** Probes the peer with this name. Undefined on a runtime that cannot. */
  readonly onProbe: ((name: string) => Promise<ProbeResult>) | undefined
  /** Gets the reason each time that no socket can be had. */
  readonly onUnavailable: (reason: string) => void
  readonly clock: Clock
  /** Closes the socket for good. */
  readonly signal: AbortSignal
}

type RequestHeaders = Record<string, string>

// That a renewal gets no response is how a half-open socket shows. This leaves 3 s of its timeout for HTTP, so the
// service still learns of a drain before that ends.
const RESPONSE_MS = 2_000
// While sockets fail, the renewals between two attempts double up to this.
const MAX_SPACING = 8
const UNSUPPORTED = 'this runtime has no WebSocket that can send headers (use Node.js, Bun or Deno)'
const REFUSED = 'a WebSocket does not work here (check that each proxy passes on the Upgrade header)'

/** Creates the transport. It opens no socket before the first renewal. */
export function createLiveTransport(options: LiveOptions): LiveTransport {
  const { id, onPush, onProbe, onUnavailable, clock, signal } = options
  let socket: WebSocket | undefined
  let ticket: string | undefined
  let settle: ((response?: Response) => void) | undefined
  // The pushes that arrive during a renewal. They may be newer than its response, so they are applied after it.
  let held: string[] | undefined
  let offer: { url: URL; headers: RequestHeaders } | undefined
  // The sockets since one has last carried a renewal, and the offers to skip before the next.
  let attempts = 0
  let skips = 0
  // Whether the function offers sockets, as far as this service knows.
  let isOffered = true
  // Once a socket has worked, a later failure is an outage or an overload, and not the proxy's config.
  let hasWorked = false
  signal.addEventListener('abort', close)

  function close(): void {
    const closing = socket
    socket = ticket = held = undefined
    closing?.close()
    settle?.()
  }

  function deliver(text: string): void {
    const revision = onPush(text)
    if (revision !== undefined) socket?.send(messageOf({ revision }))
  }

  async function answerProbe(name: string, ref: number | undefined): Promise<void> {
    const asking = socket
    const result = (await onProbe?.(name)) ?? 'unknown'
    if (socket === asking) socket?.send(messageOf({ ref, result }))
  }

  function receive(message: string): void {
    const { head, body } = splitMessage(message)
    if (head.probe !== undefined) return void answerProbe(head.probe, head.ref)
    ticket = head.ticket ?? ticket
    if (head.status === undefined) return held ? void held.push(body) : deliver(body)
    attempts = skips = 0
    settle?.(responseOf(head, body))
  }

  function open(url: URL, headers: RequestHeaders, revision: string): void {
    // A proxy may also accept the socket, and then drop it or its messages.
    if (attempts > 1 && !hasWorked) onUnavailable(REFUSED)
    skips = Math.min(2 ** attempts++, MAX_SPACING) - 1
    const query = new URLSearchParams({ id, since: revision, ...(onProbe && { probes: 'true' }) }).toString()
    const opened = tryToOpen(`${url.origin.replace('http', 'ws')}${url.pathname}/live?${query}`, headers)
    if (opened === undefined) return onUnavailable(UNSUPPORTED)
    socket = opened
    opened.addEventListener('message', ({ data }) => {
      hasWorked = true
      if (socket === opened) receive(String(data))
    })
    // A runtime may report a refused handshake only as an error.
    for (const type of ['close', 'error']) {
      opened.addEventListener(type, () => {
        if (socket !== opened) return
        close()
        if (!hasWorked) onUnavailable(REFUSED)
      })
    }
  }

  /** Undefined if the socket is not open, or does not respond. */
  async function ask(head: MessageHead, request: RequestInit): Promise<Response | undefined> {
    if (ticket === undefined) return undefined
    held = []
    socket?.send(messageOf({ ...head, ticket }, request.body as string))
    return await withTimeout({ ms: RESPONSE_MS, clock, signal: request.signal ?? undefined }, (limit) => {
      return new Promise<Response | undefined>((resolve) => {
        settle = resolve
        limit.addEventListener('abort', () => resolve(undefined))
      })
    })
  }

  /**
   * Leaves no idle connection if a socket may follow. Whatever makes the socket half-open would cut that connection
   * too, and the repeated renewal would be lost in it.
   */
  function sendOverHttp(target: Parameters<typeof fetch>[0], request: RequestInit): Promise<Response> {
    const closing = isOffered && skips <= 0 && { Connection: 'close' }
    return http1Fetch(target, { ...request, headers: { ...(request.headers as RequestHeaders), ...closing } })
  }

  return {
    async fetch(target, request = {}) {
      if (request.method !== 'PUT') return await sendOverHttp(target, request)
      const url = new URL(target as string | URL)
      const headers = request.headers as RequestHeaders
      const answer = await ask({ query: url.search, headers }, request)
      if (answer !== undefined) return answer
      close()
      const response = await sendOverHttp(target, request).catch((error: unknown) => {
        // HTTP fails too, so the sockets were not to blame, and the next one need not wait.
        attempts = skips = 0
        throw error
      })
      if (response.ok) isOffered = response.headers.has(LIVE_HEADER)
      if (response.headers.has(LIVE_HEADER)) offer = { url, headers }
      else if (response.ok) onUnavailable('the discovery function offers no WebSocket')
      return response
    },

    resume(revision) {
      const pushes = held ?? []
      const offered = offer
      held = offer = undefined
      for (const text of pushes) deliver(text)
      if (offered && revision !== undefined && !signal.aborted && skips-- <= 0) {
        open(offered.url, offered.headers, revision)
      }
    },
  }
}

/** Undefined if the runtime has no `WebSocket` that takes headers, as in a browser. */
function tryToOpen(url: string, headers: RequestHeaders): WebSocket | undefined {
  try {
    return new WebSocket(url, { ...http1Options(), headers })
  } catch {
    return undefined
  }
}

/** Undefined if the message is malformed. */
function responseOf(head: MessageHead, body: string): Response | undefined {
  try {
    return new Response(body, head)
  } catch {
    return undefined
  }
}
