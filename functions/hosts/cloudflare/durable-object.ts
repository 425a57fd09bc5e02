import type { Hono } from 'hono'
import { MAX_WAIT_MS } from '../../../core/protocol/limits.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { TopologyConfig } from '../../../core/config/function-config.ts'
import { parseDuration } from '../../../core/schema/duration.ts'
import type { Bindings, Owner } from '../../api/context.ts'
import { MAX_BODY_BYTES } from '../../http/json-body.ts'
import { createEdgeApp, type Env } from '../edge-app.ts'
import { edgeSources } from './edge-sources.ts'
import type { Attachment, HostSocket, SocketBindings } from '../../live/host-socket.ts'
import { createSockets } from '../../live/sockets.ts'
import { createLeaseLog, type LeaseLog } from '../../registry/lease-log.ts'
import { createObjectStore, type ObjectStorage, scheduleAlarm, sweep } from '../../stores/single-writer.ts'
import { openObjectState } from './object-state.ts'
import { RETRY_FRACTION, withRetries } from '../../stores/retry.ts'
import { STORE_TIMEOUT_MS } from '../../stores/store.ts'

/** The subset of the wrangler.toml binding that is used here: https://developers.cloudflare.com/durable-objects/api/namespace/ */
export interface ObjectNamespace {
  idFromName(name: string): object
  get(id: object): { fetch(request: Request): Promise<Response> }
}

/** https://developers.cloudflare.com/durable-objects/best-practices/error-handling/ */
interface ObjectError {
  readonly retryable?: boolean
  readonly overloaded?: boolean
}

/** The subset of an object's state that is used here: https://developers.cloudflare.com/durable-objects/api/state/ */
interface ObjectState {
  readonly storage: ObjectStorage
  readonly id?: { readonly name?: string | undefined }
  acceptWebSocket?(socket: object): void
  getWebSockets?(): object[]
}

interface ObjectSocket extends HostSocket {
  readonly readyState: number
  deserializeAttachment(): Attachment | null
}

declare const WebSocketPair: new () => { 0: object; 1: ObjectSocket }

const OPEN = 1
// About 1.5 s of backoff. There are few attempts, because each may count toward the account's daily requests.
const ATTEMPTS = 5
const FIRST_WAIT_MS = 100

// workerd constructs the objects itself, with only the variables. But they share the Worker's modules.
let bundledConfig: string | undefined

/** Gives the objects the config that the Worker was created with. */
export function shareConfig(config: string | undefined): void {
  bundledConfig = config
}

/**
 * The Durable Object that owns a topology and stores its leases. The Worker forwards it every request for that topology, and the object
 * runs the same app with the same config. A topology has only one such object worldwide, so a waiting caller learns of every
 * registration.
 */
export class RegistryObject {
  readonly #state: ObjectState
  readonly #sockets = createSockets((request, bindings) => this.#app.fetch(request, bindings))
  readonly #app: Hono<{ Bindings: Bindings }>
  // The app has one too, so this one must read the saved state anew each time.
  #openLeaseLog: (() => LeaseLog) | undefined

  constructor(state: ObjectState, env: Env) {
    const { storage, id } = state
    this.#state = state
    for (const socket of (state.getWebSockets?.() ?? []) as ObjectSocket[]) {
      const attachment = socket.deserializeAttachment()
      if (socket.readyState === OPEN && attachment?.serial !== undefined) this.#sockets.restore(socket, attachment)
    }
    this.#app = createEdgeApp(env, {
      bundledConfig,
      loaders: edgeSources,
      sockets: this.#sockets,
      stores: { 'durable-object': createObjectStore(storage) },
      openSaved: (log) => {
        const saved = openObjectState(storage, log)
        this.#openLeaseLog = () => createLeaseLog({ topology: id?.name, log, now: Date.now, saved })
        return saved
      },
      // Cloudflare does not announce the end of an object, so this signal never aborts: a waiting caller loses its connection and calls
      // again. An object does not notice either that a caller has disconnected, so that wait lasts for its whole time:
      // https://github.com/cloudflare/workers-sdk/issues/9438
      longPoll: new AbortController().signal,
    })
  }

  fetch(request: Request): Response | Promise<Response> {
    const isUpgrade = request.headers.get('upgrade')?.toLowerCase() === 'websocket'
    const bindings: SocketBindings = isUpgrade ? { acceptSocket: (use) => this.#accept(use) } : {}
    return this.#app.fetch(request, bindings)
  }

  /** With the Hibernation API, the object is not billed while its sockets are silent. */
  #accept(use: (socket: HostSocket) => void): Response {
    const { 0: webSocket, 1: socket } = new WebSocketPair()
    this.#state.acceptWebSocket?.(socket)
    use(socket)
    // Compression would cost each socket about 270 kB. An empty value does not decline it.
    const headers = { 'Sec-WebSocket-Extensions': 'none' }
    return new Response(null, { status: 101, webSocket, headers } as ResponseInit)
  }

  webSocketMessage(socket: HostSocket, message: unknown): Promise<void> {
    return this.#sockets.receive(socket, message)
  }

  webSocketClose(socket: ObjectSocket, code: number): Promise<void> {
    return this.#sockets.ended(socket, code, socket.deserializeAttachment())
  }

  webSocketError(socket: ObjectSocket): Promise<void> {
    return this.#sockets.ended(socket, undefined, socket.deserializeAttachment())
  }

  async alarm(): Promise<void> {
    const { storage } = this.#state
    const { expired, at } = await sweep(storage, Date.now())
    const expiries = this.#openLeaseLog?.().expiries
    if (expiries === undefined || at === undefined) return
    // If all nodes have died, no request may have noticed it. But an alarm also runs right after an outage.
    for (const lease of expired) expiries.notice(lease, at)
    expiries.settle(expired, at)
    if (expiries.hasPending()) await scheduleAlarm(storage, at.now + at.ttlMs)
  }
}

/** Returns the Durable Object that owns a topology, if one stores its leases. Throws `config` if wrangler.toml lacks the binding. */
export function ownerOf(topology: string, { sources }: TopologyConfig, env: Env): Owner | undefined {
  if (!sources.some(({ kind, options }) => kind === 'registry' && options.store === 'durable-object')) return undefined
  const namespace = env.REGISTRY as ObjectNamespace | undefined
  if (namespace === undefined) {
    const problem = 'its registry needs the Durable Object binding REGISTRY. Add it to wrangler.toml.'
    throw new RollcallError('config', `topologies.${topology}: ${problem}`)
  }
  // A stub stays broken after an error, so each attempt gets a new one.
  const send: Owner = (request) => namespace.get(namespace.idFromName(topology)).fetch(request)
  return (request) => (canResend(request) ? sendWithRetries(request, send) : send(request))
}

/** Whether the body is known to fit into memory. Any other is streamed to the object, which enforces the size limit. */
function canResend(request: Request): boolean {
  const length = request.headers.get('content-length')
  return length === null ? request.body === null : Number(length) <= MAX_BODY_BYTES
}

/**
 * A deployment resets the object, which fails its open requests. Cloudflare itself repeats only those that had not
 * reached it. Every route is idempotent, so the others can be repeated too.
 */
async function sendWithRetries(request: Request, send: Owner): Promise<Response> {
  const { method, headers } = request
  const url = new URL(request.url)
  const waitMs = Math.min(parseDuration(url.searchParams.get('wait') ?? '') ?? 0, MAX_WAIT_MS)
  const pollEndsAt = Date.now() + waitMs
  const body = method === 'GET' || method === 'HEAD' ? null : await request.arrayBuffer()

  function attempt(attempts: number): Promise<Response> {
    // The caller's timeout runs from its own request, so a repeated long poll gets only the rest of its time.
    if (attempts > 1 && waitMs > 0) url.searchParams.set('wait', `${Math.max(0, pollEndsAt - Date.now())}ms`)
    return send(new Request(url.href, { method, headers, body }))
  }

  const withinMs = pollEndsAt + STORE_TIMEOUT_MS * RETRY_FRACTION - Date.now()
  return await withRetries(attempt, { mayRetry, withinMs, firstWaitMs: FIRST_WAIT_MS })
}

function mayRetry(error: unknown, attempts: number): boolean {
  const { retryable = false, overloaded = false } = (error ?? {}) as ObjectError
  return retryable && !overloaded && attempts < ATTEMPTS
}
