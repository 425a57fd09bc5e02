import type { IncomingMessage, ServerResponse } from 'node:http'
import type { TestContext } from 'node:test'
import type { Member } from '../../../../core/model/member.ts'
import { serveLoopback } from '../../../support/loopback.ts'

export interface Request {
  readonly method: string
  readonly url: string
  readonly headers: IncomingMessage['headers']
  readonly body: Record<string, unknown>
}

/** A function that a test controls. The test decides how long a request waits. */
export interface ScriptedFunction {
  readonly url: string
  readonly requests: readonly Request[]
  /** Resolves when there were so many requests. */
  came(count: number): Promise<void>
  /** Changes the listed members, and answers the waiting requests. */
  list(members: readonly Member[]): void
  /** Answers the waiting requests without a change. */
  release(): void
  /** Closes the connections of the waiting requests. */
  cut(): void
  /** Additional headers for each response to a GET. */
  readonly headers: Record<string, string>
  /** Can replace the response to a PUT or DELETE. If it returns undefined, the function answers. */
  refuse: (request: Request) => { status: number; code: string; headers?: Record<string, string> } | undefined
  /**
   * Whether requests may wait.
   * @default true
   */
  holds: boolean
  ttlMs: number
}

/** Starts the function on a free port. It ends with the test. All its responses have the age 0. */
export async function startFunction(t: TestContext, members: readonly Member[] = []): Promise<ScriptedFunction> {
  const requests: Request[] = []
  const counted: { count: number; resolve: () => void }[] = []
  const held = new Set<ServerResponse>()
  let [listed, revision] = [members, 1]

  async function handle(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = message
    const text = (await message.toArray()).join('')
    const request = { method, url, headers, body: text === '' ? {} : JSON.parse(text) }
    reply(request, response)
    requests.push(request)
    for (const { count, resolve } of counted) if (requests.length >= count) resolve()
  }

  function reply(request: Request, response: ServerResponse): void {
    const refused = made.refuse(request)
    if (refused !== undefined) {
      const { status, code, headers } = refused
      response.writeHead(status, { 'Content-Type': 'application/problem+json', ...headers })
      response.end(JSON.stringify({ type: 'about:blank', title: code, status, code, detail: `expected no ${code}` }))
    } else if (request.method !== 'GET') {
      const isWanted = request.headers.prefer === 'return=representation'
      const applied = isWanted ? { 'Preference-Applied': 'return=representation' } : {}
      response.writeHead(200, { ...commonHeaders(), ...applied })
      response.end(JSON.stringify({ ttlMs: made.ttlMs, ...(isWanted ? document() : { revision: `r${revision}` }) }))
    } else if (request.headers['if-none-match'] !== `W/"r${revision}"`) {
      response.writeHead(200, { ...commonHeaders(), ...made.headers }).end(JSON.stringify(document()))
    } else if (made.holds && request.url.includes('?wait=')) {
      held.add(response)
    } else {
      response.writeHead(304, { ...commonHeaders(), ...made.headers }).end()
    }
  }

  function commonHeaders(): Record<string, string> {
    return { 'Content-Type': 'application/json', ETag: `W/"r${revision}"`, Age: '0', 'Rollcall-Age-Ms': '0' }
  }

  function document(): object {
    const sources = [{ source: 'registry', outcome: 'complete', ageMs: 0 }]
    const head = { topology: 'web', revision: `r${revision}`, outcome: 'complete', ageMs: 0, stale: false }
    return { ...head, members: listed, sources }
  }

  function answerWaiting(end: (response: ServerResponse) => void): void {
    const all = [...held]
    held.clear()
    for (const response of all) end(response)
  }

  const made: ScriptedFunction = {
    url: '',
    requests,
    headers: {},
    holds: true,
    ttlMs: 30_000,
    refuse: () => undefined,
    came: (count) =>
      new Promise((resolve) => {
        if (requests.length >= count) resolve()
        else counted.push({ count, resolve })
      }),
    list(next) {
      listed = next
      revision++
      answerWaiting((response) => void response.writeHead(200, commonHeaders()).end(JSON.stringify(document())))
    },
    release: () => answerWaiting((response) => void response.writeHead(304, commonHeaders()).end()),
    cut: () => answerWaiting((response) => void response.destroy()),
  }

  const { url } = await serveLoopback(t, (message, response) => void handle(message, response))
  return Object.assign(made, { url })
}
