import type { RequestListener, ServerResponse } from 'node:http'
import type { TestContext } from 'node:test'
import { serveLoopback } from './loopback.ts'
import { soon } from './until.ts'

/** An instance of the service, by the service's address. Its status is `passing` unless given. */
export interface Instance {
  readonly address: string
  readonly status?: 'passing' | 'warning' | 'critical'
  /** The instance is in maintenance mode. */
  readonly isLeaving?: boolean
}

/** The current answer of a datacenter. */
export interface Datacenter {
  instances: (string | Instance)[]
  index: number
  /** The value of X-Consul-Index, if it differs from the index; null omits the header. */
  header?: string | null
  /** More headers of each response. */
  headers?: Record<string, string>
  /** The datacenter refuses every query. */
  refuses?: { status: number; body: string; headers?: Record<string, string> } | undefined
}

export interface Question {
  readonly datacenter: string
  readonly query: URLSearchParams
  readonly url: string
  readonly token: string | undefined
}

/**
 * A Consul agent of `dc1` that a test controls. A query that waits for a change is pending until there is a change, or until the test
 * releases it.
 */
export interface ConsulAgent {
  readonly url: string
  readonly questions: Question[]
  /** The calls that change an instance, in order. */
  readonly changes: ConsulChange[]
  /** Resolves when there were this many changes. */
  changed(count: number): Promise<void>
  /** Resolves with the query of this number, from 0, once it has arrived. */
  question(number: number): Promise<Question>
  /** The number of pending queries. */
  held(): number
  /** Resolves when this number of queries is pending. */
  holds(count: number): Promise<void>
  /** Changes the response of a datacenter, increases the index, and answers the pending queries. */
  change(instances: (string | Instance)[], options?: Partial<Datacenter> & { datacenter?: string }): void
  /** Answers the pending queries, as after their maximum wait. */
  release(datacenter?: string): void
  /** Closes the connections of the pending queries. */
  disconnect(datacenter?: string): void
}

/** A call that changes an instance. */
export interface ConsulChange {
  /** The path below /v1/agent, with the query. */
  readonly path: string
  readonly body: string
  readonly token: string | undefined
}

export interface ConsulAgentOptions {
  /**
   * The status of each call that changes an instance.
   * @default 200
   */
  changeStatus?: (path: string) => number
  datacenters?: Record<string, (string | Instance)[]>
  /** With `deny`, a caller without a token sees nothing. `tokens` has what each token may see; other tokens are unknown. */
  acl?: { policy: 'allow' | 'deny'; tokens: Record<string, 'everything' | 'nothing' | 'some'> }
}

/**
 * Answers /v1/health/service/web like Consul 1.15. Errors are text, and an unknown datacenter is a 500. Instances that a token may not see
 * are missing, and a header reports that, but only for a caller with a token. https://developer.hashicorp.com/consul/api-docs/health,
 * …/features/blocking
 */
export async function startConsulAgent(
  t: TestContext,
  { datacenters = { dc1: ['10.0.0.1'] }, acl, changeStatus = () => 200 }: ConsulAgentOptions = {},
): Promise<ConsulAgent> {
  const known = new Map<string, Datacenter>(
    Object.entries(datacenters).map(([name, instances]) => [name, { instances, index: 10 }]),
  )
  const questions: Question[] = []
  const changes: ConsulChange[] = []
  let waiting: { question: Question; response: ServerResponse }[] = []
  let listeners: (() => void)[] = []

  const handle: RequestListener = (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://agent')
    const given = request.headers['x-consul-token']
    const token = typeof given === 'string' ? given : undefined
    if (pathname.startsWith('/v1/agent/')) {
      let body = ''
      request.on('data', (chunk) => (body += String(chunk)))
      request.on('end', () => {
        const path = (request.url ?? '').slice('/v1/agent'.length)
        changes.push({ path, body, token })
        response.writeHead(changeStatus(path)).end()
        tell()
      })
      return
    }
    if (pathname !== '/v1/health/service/web') {
      response.writeHead(404).end()
      return
    }
    const datacenter = query.get('dc') ?? 'dc1'
    const question = { datacenter, query, url: request.url ?? '', token }
    questions.push(question)
    const since = Number(query.get('index') ?? 0)
    const { index = 0, refuses } = known.get(datacenter) ?? {}
    if (since > 0 && since >= index && refuses === undefined) waiting.push({ question, response })
    else answer(question, response)
    tell()
  }

  function answer({ datacenter, token }: Question, response: ServerResponse): void {
    const refuse = (status: number, body: string, headers: Record<string, string> = {}) =>
      void response.writeHead(status, { 'Content-Type': 'text/plain; charset=utf-8', ...headers }).end(body)
    const sight =
      token === undefined ? acl?.policy : (acl?.tokens[token] ?? (acl === undefined ? 'everything' : undefined))
    const state = known.get(datacenter)
    if (sight === undefined && acl !== undefined) return refuse(403, 'ACL not found')
    if (state === undefined) return refuse(500, 'No path to datacenter')
    if (state.refuses !== undefined) return refuse(state.refuses.status, state.refuses.body, state.refuses.headers)
    const seen = sight === 'deny' || sight === 'nothing' ? [] : state.instances.slice(sight === 'some' ? 1 : 0)
    const entries = seen.map((instance) =>
      entryOf(typeof instance === 'string' ? { address: instance } : instance, datacenter),
    )
    const header = state.header === undefined ? String(state.index) : state.header
    response.writeHead(200, {
      'Content-Type': 'application/json',
      'X-Consul-Default-Acl-Policy': acl?.policy ?? 'allow',
      ...(header !== null && { 'X-Consul-Index': header }),
      ...state.headers,
      ...((sight === 'nothing' || sight === 'some') && { 'X-Consul-Results-Filtered-By-Acls': 'true' }),
    })
    response.end(JSON.stringify(entries))
  }

  /** Removes the pending queries of a datacenter from the list and returns them. */
  function take(datacenter: string): typeof waiting {
    const taken = waiting.filter(({ question }) => question.datacenter === datacenter)
    waiting = waiting.filter(({ question }) => question.datacenter !== datacenter)
    return taken
  }

  function release(datacenter = 'dc1'): void {
    for (const { question, response } of take(datacenter)) answer(question, response)
  }

  function tell(): void {
    const told = listeners
    listeners = []
    for (const listener of told) listener()
  }

  async function until(condition: () => boolean): Promise<void> {
    while (!condition()) await soon('a query', new Promise<void>((resolve) => void listeners.push(resolve)))
  }

  const { url } = await serveLoopback(t, handle)
  return {
    url,
    questions,
    changes,
    changed: (count) => until(() => changes.length >= count),
    async question(number) {
      await until(() => questions.length > number)
      return questions[number] as Question
    },
    held: () => waiting.length,
    holds: (count) => until(() => waiting.length === count),
    change(instances, { datacenter = 'dc1', ...rest } = {}) {
      const { index = 0 } = known.get(datacenter) ?? {}
      known.set(datacenter, { instances, index: index + 1, ...rest })
      release(datacenter)
    },
    release,
    disconnect(datacenter = 'dc1') {
      for (const { response } of take(datacenter)) response.destroy()
    },
  }
}

function entryOf({ address, status = 'passing', isLeaving = false }: Instance, datacenter: string) {
  return {
    Node: { ID: '', Node: 'n1', Address: '10.9.9.9', Datacenter: datacenter, Meta: {} },
    Service: { ID: `web-${address}`, Service: 'web', Tags: [], Address: address, Port: 4_000, Meta: null },
    Checks: [
      { Node: 'n1', CheckID: 'serfHealth', Status: status, ServiceID: '' },
      ...(isLeaving ? [{ Node: 'n1', CheckID: `_service_maintenance:web-${address}`, Status: 'critical' }] : []),
    ],
  }
}
