// A minimal client of the Kubernetes API: list and watch for one resource in one namespace, with limits on every response.
import { RollcallError } from '../../../core/common/error.ts'
import { firstLine } from '../../../core/common/excerpt.ts'
import {
  type KubernetesOptions,
  kubernetesKinds,
  type ListPage,
  readEvent,
  readPage,
  selectorsOf,
  type WatchEvent,
} from '../../../core/sources/kubernetes.ts'
import { redact, tokensIn } from '../../../core/schema/redact.ts'
import { readBody } from '../../../runtime/http/body.ts'
import { networkError } from '../../../runtime/http/failure.ts'
import { type Connections, createConnections } from '../../../runtime/http/node-fetch.ts'
import type { PluginContext } from '../plugin.ts'
import { parseBoundedJson, readLines } from './json.ts'
import { findTarget, type InClusterConfig } from './in-cluster-config.ts'

/** The two requests that a source makes, for one resource in one namespace. */
export interface Api {
  /** Returns one page of a list. Throws `http_<status>`, `unreachable`, `timeout`, `bad_answer`, or an error of {@link findTarget}. */
  list(query: Query, signal: AbortSignal): Promise<ListPage>
  /** Gives the events of a watch after the server has accepted it. Throws the same errors as `list`, and `watch_cut` if the connection breaks. */
  watch(query: Query, signal: AbortSignal): Promise<AsyncIterable<WatchEvent>>
  /** Closes its connections. */
  close(): void
}

/** Which resource to read, and how to reach its server. */
export interface ApiOptions {
  readonly options: KubernetesOptions
  readonly namespace: string
  readonly context: PluginContext
  readonly inCluster: InClusterConfig
}

type Query = Readonly<Record<string, string>>
type Verb = 'list' | 'watch'

// The same as in libcluster.
const TIMEOUT_MS = 15_000
// A page of 500 large pods is some 8 MB.
const MAX_PAGE_BYTES = 32 * 1024 * 1024
// An object in etcd has at most 1.5 MB. As JSON it may have twice as much.
const MAX_LINE_BYTES = 4 * 1024 * 1024
// Only the message of an error response is used.
const MAX_ERROR_BYTES = 64 * 1024

/** The advice for a watch that ends early. */
export const CHECK_PROXIES = 'Check any proxy or load balancer in front of the API server.'

/** Creates a client of the API server. It reads the token and the CA again for each request. */
export function createApi({ options, namespace, context, inCluster }: ApiOptions): Api {
  const kind = kubernetesKinds[options.resource]
  let connections: (Connections & { readonly ca: string | undefined }) | undefined

  async function prepare(query: Query) {
    const { url, token, ca } = await findTarget(options, inCluster)
    const parameters = new URLSearchParams({ ...selectorsOf(options), ...query })
    const target = `${url}${kind.path}/namespaces/${namespace}/${options.resource}?${parameters.toString()}`
    const headers = {
      'User-Agent': 'rollcall',
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
    }
    if (connections === undefined || connections.ca !== ca) {
      connections?.close()
      // The agent is in the network of the cluster, because it connects to the pods. So it needs no proxy.
      connections = { ...createConnections(ca, {}), ca }
    }
    return { target, headers, fetch: connections.fetch }
  }

  return {
    async list(query, signal) {
      const { target, headers, fetch } = await prepare(query)
      const request = {
        // The API server compresses responses above 128 KiB. A watch is not compressed: that would hold events back.
        headers: { ...headers, 'Accept-Encoding': 'gzip' },
        timeoutMs: TIMEOUT_MS,
        maxBytes: MAX_PAGE_BYTES,
        advice: adviceFor('list', options, namespace),
        fetch,
        signal,
      }
      const response = await withNetworkError(() => context.request(target, request), { target, signal })
      if (!isJson(response)) throw notJsonError(target, response)
      return readPage(parseBoundedJson(response.text), kind)
    },

    async watch(query, signal) {
      const { target, headers, fetch } = await prepare({ watch: 'true', allowWatchBookmarks: 'true', ...query })
      const given = { headers: { Accept: 'application/json', ...headers }, signal }
      // `request` waits for the end of a response, so the stream uses `fetch` itself.
      const response = await withNetworkError(() => fetch(target, given), { target, signal })
      if (response.status === 200 && isJson(response)) return eventsOf(response.body ?? empty(), tokensIn(headers))
      // Read the body in any case, because an unread body keeps its connection open.
      const bytes = await withNetworkError(() => readBody(response.body, MAX_ERROR_BYTES), { target, signal })
      // For an error status, `request` throws the same error as in `list`. A status such as 204 allows no body.
      const replay = async () => new Response(bytes?.length ? bytes : null, response)
      const advice = adviceFor('watch', options, namespace)
      await context.request(target, { headers, timeoutMs: TIMEOUT_MS, advice, fetch: replay, signal })
      throw notJsonError(target, response)
    },

    close: () => connections?.close(),
  }
}

/** Runs `work`. If the connection fails, throws an error of {@link networkError} with advice for Kubernetes. */
async function withNetworkError<T>(
  work: () => Promise<T>,
  { target, signal }: { target: string; signal: AbortSignal },
): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    if (signal.aborted || (cause instanceof RollcallError && cause.code !== 'unreachable')) throw cause
    const advice = 'Check server, and that the API server is reachable.'
    throw networkError(cause, { server: target, advice })
  }
}

/** An error may quote what the server sent, and that may repeat the token. */
async function* eventsOf(body: AsyncIterable<Uint8Array>, tokens: readonly string[]): AsyncGenerator<WatchEvent> {
  try {
    for await (const line of readLines(body, MAX_LINE_BYTES)) {
      const event = readEvent(parseBoundedJson(line))
      yield event.type === 'error' ? redact(event, tokens) : event
    }
  } catch (cause) {
    if (cause instanceof RollcallError) throw redact(cause, tokens)
    const { code, message } = cause as NodeJS.ErrnoException
    const problem = `The Kubernetes watch was interrupted (${code ?? message}).`
    throw new RollcallError('watch_cut', `${problem} ${CHECK_PROXIES}`, { cause })
  }
}

async function* empty(): AsyncGenerator<Uint8Array> {}

function isJson({ headers }: Pick<Response, 'headers'>): boolean {
  return headers.get('content-type')?.startsWith('application/json') === true
}

function notJsonError(target: string, { headers }: Pick<Response, 'headers'>): RollcallError {
  const type = firstLine(headers.get('content-type') ?? 'no content type')
  const message = `${target} returned ${type} instead of JSON. Check that it is a Kubernetes API server.`
  return new RollcallError('bad_answer', message)
}

/** Says which RBAC permission is missing, as a sentence without its period. */
export function missingVerb(verb: Verb, { options, namespace }: Pick<ApiOptions, 'options' | 'namespace'>): string {
  const { group } = kubernetesKinds[options.resource]
  const what = `${options.resource}${group === '' ? '' : `.${group}`}`
  return `The Role lacks the verb ${verb} on ${what} in namespace ${namespace} (see infra/kubernetes/rbac.yaml)`
}

/** What to do about an error response, by status. */
function adviceFor(verb: Verb, options: KubernetesOptions, namespace: string): Readonly<Record<number, string>> {
  const { path } = kubernetesKinds[options.resource]
  const down = 'The API server is failing, and rollcall will retry.'
  return {
    400: 'Check selector.',
    401: 'The token was rejected. Check tokenFile, and that the token belongs to this Kubernetes cluster.',
    403: `${missingVerb(verb, { options, namespace })}.`,
    404: `The server has no ${path}. Check server. EndpointSlices need Kubernetes 1.21.`,
    410: 'The resource version is too old, and rollcall will list again.',
    429: 'The API server is limiting requests, and rollcall will back off. Raise interval.',
    500: down,
    502: down,
    503: down,
    504: down,
  }
}
