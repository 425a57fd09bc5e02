// The little HTTP plumbing that both servers share. A handler returns its response as plain data.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { describeError } from '../../core/common/error.ts'

/** A response from one of the agent's two servers. */
export interface AgentResponse {
  readonly status: number
  readonly type: string
  readonly body: string
  /** A streamed body, whose chunks are sent as they come. */
  readonly rest?: AsyncIterable<string>
  readonly headers?: Readonly<Record<string, string>>
}

/** Creates a JSON response. */
export function json(status: number, document: object, type = 'application/json'): AgentResponse {
  return { status, type, body: JSON.stringify(document) }
}

/** Creates an error response: RFC 9457 problem details, with a `code` for programs. */
export function problem(status: number, code: string, detail: string, more: object = {}): AgentResponse {
  const title = code.replaceAll('_', ' ')
  const document = { type: 'about:blank', title, status, code, detail, ...more }
  return json(status, document, 'application/problem+json')
}

// A probe sends one short request. A slower client, or a silent one, only occupies a connection.
const REQUEST_TIMEOUT_MS = 5_000
const CHECK_MS = 1_000

/** Creates an HTTP server that passes each request to `respond`. A rejection becomes a 500. */
export function createHttpServer(respond: (request: IncomingMessage) => Promise<AgentResponse>): Server {
  const limits = {
    requestTimeout: REQUEST_TIMEOUT_MS,
    headersTimeout: REQUEST_TIMEOUT_MS,
    connectionsCheckingInterval: CHECK_MS,
  }
  async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const internal = (error: unknown) => problem(500, 'internal', describeError(error).message)
    const { status, type, body, rest, headers } = await respond(request).catch(internal)
    const head = { 'Content-Type': type, 'Cache-Control': 'no-store', ...headers }
    if (rest !== undefined && request.method !== 'HEAD') return send(response.writeHead(status, head), rest)
    const length = rest === undefined ? { 'Content-Length': Buffer.byteLength(body) } : {}
    response.writeHead(status, { ...length, ...head }).end(request.method === 'HEAD' ? undefined : body)
  }

  return createServer(limits, (request, response) => void handle(request, response))
}

/** Sends each part when it comes. Stops when the caller closes the connection. */
function send(response: ServerResponse, parts: AsyncIterable<string>): void {
  // The caller sees at once that it is connected.
  response.flushHeaders()
  const readable = Readable.from(parts)
  response.on('close', () => readable.destroy())
  readable.pipe(response)
}

/** Closes a listening server and its connections when `signal` aborts. Resolves when it is closed. */
export function closeWith(server: Server, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const close = () => {
      server.close(() => resolve())
      server.closeAllConnections()
    }
    signal.addEventListener('abort', close, { once: true })
    if (signal.aborted) close()
  })
}
