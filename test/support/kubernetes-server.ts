import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { gzipSync } from 'node:zlib'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { type KubernetesResource, kubernetesKinds } from '../../core/sources/kubernetes.ts'

/** The parts of an API object that the server uses. */
export interface ApiObject {
  readonly metadata: {
    readonly name: string
    readonly labels?: Readonly<Record<string, string>>
    readonly [field: string]: unknown
  }
  readonly [field: string]: unknown
}

/** The content of a request. */
export interface Asked {
  readonly verb: 'list' | 'watch'
  readonly path: string
  readonly query: Readonly<Record<string, string>>
  readonly token: string | undefined
}

/** A fault instead of a response. */
export type Fault = (request: IncomingMessage, response: ServerResponse) => void

export interface KubernetesServerOptions {
  readonly resource?: KubernetesResource
  readonly namespace?: string
  /** Determines when a watch ends, and its bookmark two seconds before that. */
  readonly clock?: Clock
  readonly tls?: { readonly cert: string; readonly key: string }
}

type Change = { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'; readonly object: ApiObject; readonly version: number }

interface Watch {
  readonly response: ServerResponse
  readonly matches: (object: ApiObject) => boolean
  /** The client has seen everything up to this version. It gets only later events and bookmarks. */
  seen: number
}

/** The content of the server at one time, like a backup of etcd. */
export interface Backup {
  readonly objects: ReadonlyMap<string, ApiObject>
  readonly version: number
}

// As in the real server, in ms: the distance of bookmarks, and how long before the end of a watch the last one is sent.
const BOOKMARK_MS = 60_000
const LAST_BOOKMARK_MS = 2_000
// Smaller answers are not compressed, in bytes.
const GZIP_FROM = 128 * 1024

const REASONS: Readonly<Record<number, string>> = {
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'NotFound',
  410: 'Expired',
  429: 'TooManyRequests',
  500: 'InternalError',
  503: 'ServiceUnavailable',
}

/**
 * An API server on the loopback for one resource in one namespace. It has lists with labels, pages and continue tokens, watches from a
 * resourceVersion with bookmarks, Status objects, tokens and a Role. Only its storage differs from the real server. Like the real one, it
 * accepts a watch from any version: from one that is too old it sends an error as the first event, and from one that is ahead of its own it
 * sends nothing until it gets there. While nothing changes, it sends no bookmark.
 */
export async function startKubernetesServer({
  resource = 'endpointslices',
  namespace = 'web',
  clock = systemClock,
  tls,
}: KubernetesServerOptions = {}) {
  const { path, group, listKind } = kubernetesKinds[resource]
  const collection = `${path}/namespaces/${namespace}/${resource}`
  const kind = listKind.slice(0, -'List'.length)
  const apiVersion = group === '' ? 'v1' : `${group}/v1`
  const ended = new AbortController()
  const objects = new Map<string, ApiObject>()
  const asked: Asked[] = []
  const waiting: { count: number; resolve: () => void }[] = []
  const watches = new Set<Watch>()
  const sockets = new Set<Socket>()
  const faults: Fault[] = []
  const allowed = new Set<Asked['verb']>(['list', 'watch'])
  let tokens: ReadonlySet<string> | undefined
  let version = 1_000
  /** The oldest version from which a watch or a page can continue. */
  let oldest = version
  let history: Change[] = []

  const handle: RequestListener = (request, response) => {
    const url = new URL(request.url ?? '/', 'http://server')
    const query = Object.fromEntries(url.searchParams)
    const verb = query.watch === 'true' ? 'watch' : 'list'
    const [, token] = /^Bearer (.+)$/.exec(request.headers.authorization ?? '') ?? []
    asked.push({ verb, path: url.pathname, query, token })
    for (const each of waiting) if (asked.length >= each.count) each.resolve()
    const fault = faults.shift()
    if (fault !== undefined) return fault(request, response)
    if (tokens !== undefined && !tokens.has(token ?? '')) return refuse(response, 401, 'Unauthorized')
    if (url.pathname !== collection) return refuse(response, 404, 'the server could not find the requested resource')
    if (!allowed.has(verb)) {
      const message = `${resource}${group && `.${group}`} is forbidden: User "system:serviceaccount:${namespace}:app" cannot ${verb} resource "${resource}" in API group "${group}" in the namespace "${namespace}"`
      return refuse(response, 403, message)
    }
    if (verb === 'watch') void watch(response, query)
    else list(request, response, query)
  }

  function list(request: IncomingMessage, response: ServerResponse, query: Asked['query']): void {
    const place = query.continue === undefined ? { version, from: 0 } : readToken(query.continue)
    if (place.version < oldest) {
      return refuse(response, 410, 'The provided continue parameter is too old to display a consistent list result.')
    }
    const all = stateAt(place.version).filter(selector(query))
    // Answers from the real server's cache ignore the limit.
    const size = query.limit === undefined || query.resourceVersion === '0' ? all.length : Number(query.limit)
    const items = all.slice(place.from, place.from + size)
    const left = all.length - place.from - items.length
    const token = Buffer.from(JSON.stringify({ version: place.version, from: place.from + items.length }))
    const more = left > 0 ? { continue: token.toString('base64url'), remainingItemCount: left } : {}
    const metadata = { resourceVersion: String(place.version), ...more }
    const text = JSON.stringify({ kind: listKind, apiVersion, metadata, items })
    const isLarge = text.length > GZIP_FROM && request.headers['accept-encoding']?.includes('gzip') === true
    response.writeHead(200, { 'Content-Type': 'application/json', ...(isLarge && { 'Content-Encoding': 'gzip' }) })
    response.end(isLarge ? gzipSync(text) : text)
  }

  async function watch(response: ServerResponse, query: Asked['query']): Promise<void> {
    const seen = Number(query.resourceVersion)
    const one: Watch = { response, matches: selector(query), seen }
    response.writeHead(200, { 'Content-Type': 'application/json' })
    response.flushHeaders()
    if (seen < oldest) {
      const object = statusOf(410, `too old resource version: ${seen} (${oldest})`)
      return void response.end(`${JSON.stringify({ type: 'ERROR', object })}\n`)
    }
    for (const change of history) send(one, change)
    watches.add(one)
    const over = new AbortController()
    response.once('close', () => {
      watches.delete(one)
      over.abort()
    })
    const signal = AbortSignal.any([ended.signal, over.signal])
    let remainingMs = Number(query.timeoutSeconds ?? '1800') * 1_000
    while (remainingMs > 0 && !signal.aborted) {
      const ms = remainingMs > LAST_BOOKMARK_MS ? Math.min(BOOKMARK_MS, remainingMs - LAST_BOOKMARK_MS) : remainingMs
      await clock.sleep(ms, signal)
      remainingMs -= ms
      if (remainingMs > 0 && !signal.aborted && query.allowWatchBookmarks === 'true') bookmark(one)
    }
    if (!signal.aborted) response.end()
  }

  function send(one: Watch, { type, object, version }: Change): void {
    if (version <= one.seen || !one.matches(object)) return
    one.seen = version
    const metadata = { ...object.metadata, resourceVersion: String(version) }
    one.response.write(`${JSON.stringify({ type, object: { kind, apiVersion, ...object, metadata } })}\n`)
  }

  function bookmark(one: Watch): void {
    if (version <= one.seen) return
    one.seen = version
    const metadata = { resourceVersion: String(version), creationTimestamp: null }
    one.response.write(`${JSON.stringify({ type: 'BOOKMARK', object: { kind, apiVersion, metadata } })}\n`)
  }

  function stateAt(wanted: number): ApiObject[] {
    const state = new Map([...objects].map(([name, object]) => [name, object]))
    for (const { version, type, object } of history.toReversed()) {
      if (version <= wanted) break
      if (type === 'ADDED') state.delete(object.metadata.name)
      else if (type === 'DELETED') state.set(object.metadata.name, object)
    }
    return [...state.values()].sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))
  }

  function change(type: Change['type'], object: ApiObject): void {
    version++
    const made = { type, object, version }
    history.push(made)
    for (const one of watches) send(one, made)
  }

  const server = tls === undefined ? createServer(handle) : createTlsServer(tls, handle)
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo

  return {
    url: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    port,
    collection,
    asked,
    connections: () => sockets.size,
    version: () => version,
    /** Resolves when no client is connected any more. */
    async idle() {
      for (const socket of sockets) await new Promise((resolve) => socket.once('close', resolve))
    },

    put(object: ApiObject) {
      const type = objects.has(object.metadata.name) ? 'MODIFIED' : 'ADDED'
      objects.set(object.metadata.name, object)
      change(type, object)
    },
    delete(name: string) {
      const object = objects.get(name)
      if (object === undefined) throw new Error(`expected an object ${name}, got none`)
      objects.delete(name)
      change('DELETED', object)
    },
    /** Resolves when there were `count` requests in total. */
    async requests(count: number) {
      if (asked.length >= count) return
      const { promise, resolve } = Promise.withResolvers<void>()
      waiting.push({ count, resolve })
      await promise
    },
    /** The next request gets this fault instead of a response, the one after it gets the next fault. */
    fault: (...next: Fault[]) => void faults.push(...next),
    refuse,
    accept: (...accepted: string[]) => void (tokens = new Set(accepted)),
    forbid: (verb: Asked['verb']) => void allowed.delete(verb),
    /** A change of another kind of object: it only moves the version. */
    touch: () => void version++,
    bookmark: () => watches.forEach(bookmark),
    backup: (): Backup => ({ objects: new Map(objects), version }),
    /** Restarts with the content of a backup. */
    restore(backup: Backup) {
      objects.clear()
      for (const [name, object] of backup.objects) objects.set(name, object)
      version = oldest = backup.version
      history = []
      for (const socket of sockets) socket.resetAndDestroy()
    },
    /** Deletes the history. A watch or a page that continues from an older version gets 410. */
    compact() {
      oldest = ++version
      history = []
    },
    /** Sends an unusual event to all watches. */
    say: (text: string) => watches.forEach(({ response }) => response.write(text)),
    /** Ends all watches, like a server that is shutting down. */
    end: () => watches.forEach(({ response }) => response.end()),
    /** Closes all connections without a response. */
    cut: () => sockets.forEach((socket) => socket.resetAndDestroy()),
    async close() {
      ended.abort()
      for (const socket of sockets) socket.destroy()
      server.close()
      await once(server, 'close')
    },
  }
}

/** Answers with a Status object. */
export function refuse(
  response: ServerResponse,
  code: number,
  message: string,
  headers: Record<string, string> = {},
): void {
  response.writeHead(code, { 'Content-Type': 'application/json', ...headers })
  response.end(`${JSON.stringify(statusOf(code, message))}\n`)
}

function statusOf(code: number, message: string): object {
  const reason = REASONS[code] ?? 'Unknown'
  return { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', message, reason, code }
}

function readToken(token: string): { version: number; from: number } {
  return JSON.parse(Buffer.from(token, 'base64url').toString()) as { version: number; from: number }
}

/** Parses selectors: `a=b,c=d` for labels and `metadata.name=x` for fields. */
function selector({ labelSelector = '', fieldSelector = '' }: Asked['query']): (object: ApiObject) => boolean {
  const labels = labelSelector.split(',').filter(Boolean)
  const [, wanted] = /^metadata\.name=(.+)$/.exec(fieldSelector) ?? []
  return ({ metadata }) =>
    (wanted === undefined || metadata.name === wanted) &&
    labels.every((label) => {
      const [key = '', value] = label.split('=')
      return metadata.labels?.[key] === value
    })
}
