import { createServer, type OutgoingHttpHeaders, request as forward, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { freePort } from './free-ports.ts'

/** An HTTP server on the loopback, for one test. */
export interface Loopback {
  readonly url: string
  /** Resolves at the first request. */
  readonly asked: Promise<void>
}

/** Starts a server on a free port. It closes when the test ends. */
export async function serveLoopback(t: TestContext, handle: RequestListener): Promise<Loopback> {
  const { promise: asked, resolve } = Promise.withResolvers<void>()
  const server = createServer((request, response) => {
    resolve()
    handle(request, response)
  })
  const { promise: listening, resolve: listens } = Promise.withResolvers<void>()
  server.listen(0, '127.0.0.1', listens)
  await listening
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked }
}

/** Starts a proxy that replaces the header Authorization, as CloudFront does for a Lambda URL. `tokens` has the Rollcall-Token of each request. */
export async function serveSigningProxy(t: TestContext, target: string): Promise<Loopback & { tokens: unknown[] }> {
  const tokens: unknown[] = []
  const proxy = await serveLoopback(t, (request, response) => {
    tokens.push(request.headers['rollcall-token'])
    const headers = { ...request.headers, authorization: 'AWS4-HMAC-SHA256 Credential=AKID/20260101, Signature=5d67' }
    const onward = forward(`${target}${request.url}`, { method: request.method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
    })
    request.pipe(onward.on('error', () => response.destroy()))
  })
  return { ...proxy, tokens }
}

/** Answers every request with this body. */
export function responds(body: string | Uint8Array, status = 200, headers: OutgoingHttpHeaders = {}): RequestListener {
  return (_request, response) => void response.writeHead(status, headers).end(body)
}

const SPACES = Buffer.alloc(1024 * 1024, ' ')

/** Answers with `begin`, and then sends `chunk` again and again while the client reads. */
export function flooding(begin = '', chunk: string | Buffer = SPACES): RequestListener {
  return (_request, response) => {
    const write = () => {
      while (!response.destroyed && response.write(chunk));
    }
    response.on('drain', write)
    response.write(begin)
    write()
  }
}

/** The address of a port on which no server listens. */
export async function nowhere(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`
}

/** Response bodies that no source may accept, by their description. */
export const BAD_BODIES: Readonly<Record<string, string>> = {
  'a page instead of JSON': '<!doctype html><title>Log in</title><body>{"members":[]}</body>',
  'an empty body': '',
  'half of a document': '{"members":[{"node":"b@10.0',
  'a deep nesting': '['.repeat(200_000),
  'a deep nesting that closes': `${'['.repeat(50_000)}${']'.repeat(50_000)}`,
  'NUL bytes': '\0'.repeat(64),
  'another type': '"members"',
  nothing: 'null',
  'a list of wrong types': '[1, true, null, {}, []]',
  'members of a wrong type': '{"members":5,"items":5,"nodes":"b@10.0.0.2"}',
}
