// The open WebSockets of an app, and the messages that members send over them: see core/api/live.ts. A host adapts its
// own sockets, and tells this file of their messages and their end.
import { LIVE_HEADER, type MessageHead, messageOf, splitMessage } from '../../core/api/live.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'

/** A socket of the host. It is a subset of a Durable Object's hibernating WebSocket. */
export interface HostSocket {
  send(message: string): void
  close(): void
  /** Keeps a value while the app is not in memory. */
  serializeAttachment?(attachment: Attachment): void
}

/** What belongs to a socket for its whole life. */
export interface Holder {
  readonly topology: string
  /** The process that has opened it: see {@link processKey}. */
  readonly key: string
  /** The URL of its renewals. */
  readonly url: string
  readonly ttlMs: number
}

/** What a socket needs after hibernation. */
export interface Attachment extends Holder {
  /** What the next renewal must have. Undefined while one is being served. */
  readonly ticket: string | undefined
  /** When it is closed: one TTL after its token was last checked. */
  readonly until: number
}

/** What a host with sockets passes to the app with a request. */
export interface SocketBindings {
  /** Set if the request asks for a WebSocket. Completes the handshake, and returns the host's response. */
  readonly acceptSocket?: (use: (socket: HostSocket) => void) => Response
  /** Whether the request came over a socket. */
  readonly isOverSocket?: boolean
}

/** The open sockets of an app. */
export interface Sockets {
  readonly clock: Clock
  count(topology: string): number
  /** Takes a new socket, whose member has the list at `revision`, and sends it the changes since. */
  open(socket: HostSocket, holder: Holder, first: { revision: string | undefined; changes: string }): void
  /** Takes a socket that has outlasted hibernation. */
  restore(socket: HostSocket, attachment: Attachment): void
  /** Serves a member's message. Anything unexpected closes the socket, and the member then uses HTTP. */
  receive(socket: HostSocket, message: unknown): Promise<void>
  /** Sends a members document to all sockets of a topology. */
  push(topology: string, changes: string): void
  /** The last revision that a process has confirmed on its socket. */
  revisionOf(topology: string, key: string): string | undefined
  close(socket: HostSocket): void
  closeExpired(): void
  /** Closes all sockets, and any that opens later. */
  closeAll(): void
}

interface Connection {
  readonly socket: HostSocket
  attachment: Attachment
  revision: string | undefined
  /** How many pushes the member may still confirm. That limits the rate of its confirmations. */
  unconfirmed: number
}

type Serve = (request: Request, bindings: SocketBindings) => Response | Promise<Response>

/** How many sockets a topology may have at one instance. A Durable Object can have 32,768. */
export const MAX_SOCKETS = 20_000
/** The size limit of a member's message. The limits of a registration apply within it. */
export const MAX_MESSAGE_BYTES = 64 * 1024

/** Identifies a process. Workers that share a lease each have their own id. */
export function processKey(node: string, id: string): string {
  return `${node} ${id}`
}

/** Creates an empty set of sockets. `serve` is the app's `fetch`. */
export function createSockets(serve: Serve, clock: Clock = systemClock): Sockets {
  const connections = new Map<HostSocket, Connection>()
  const topologies = new Map<string, Map<string, Connection>>()
  let isClosed = false

  function add(socket: HostSocket, attachment: Attachment, revision?: string): Connection {
    const byKey = topologies.get(attachment.topology) ?? new Map<string, Connection>()
    topologies.set(attachment.topology, byKey)
    // The process has given up its earlier socket, which may be half-open.
    const earlier = byKey.get(attachment.key)
    if (earlier !== undefined) close(earlier.socket)
    const connection = { socket, attachment, revision, unconfirmed: 0 }
    byKey.set(attachment.key, connection)
    connections.set(socket, connection)
    return connection
  }

  function close(socket: HostSocket): void {
    const { attachment } = connections.get(socket) ?? {}
    if (attachment !== undefined) topologies.get(attachment.topology)?.delete(attachment.key)
    connections.delete(socket)
    socket.close()
  }

  function send({ socket }: Connection, message: string): void {
    try {
      socket.send(message)
    } catch {
      // workerd throws if the socket has ended, even before it has reported that.
      close(socket)
    }
  }

  /** Sends a message with a new ticket, after the token has been checked. */
  function grant(connection: Connection, head: MessageHead, body: string): void {
    const ticket = crypto.randomUUID()
    connection.attachment = { ...connection.attachment, ticket, until: clock.now() + connection.attachment.ttlMs }
    connection.socket.serializeAttachment?.(connection.attachment)
    send(connection, messageOf({ ...head, ticket }, body))
  }

  async function renew(connection: Connection, request: Request): Promise<void> {
    connection.attachment = { ...connection.attachment, ticket: undefined }
    const response = await serve(request, { isOverSocket: true })
    const head = { status: response.status, headers: Object.fromEntries(response.headers) }
    const body = await response.text()
    if (!connections.has(connection.socket)) return
    if (response.headers.has(LIVE_HEADER)) return grant(connection, head, body)
    // The renewal has failed, or its token may no longer read the members.
    send(connection, messageOf(head, body))
    close(connection.socket)
  }

  return {
    clock,
    count: (topology) => topologies.get(topology)?.size ?? 0,
    revisionOf: (topology, key) => topologies.get(topology)?.get(key)?.revision,
    restore: (socket, attachment) => void add(socket, attachment),
    close,

    open(socket, holder, { revision, changes }) {
      if (isClosed) return socket.close()
      const connection = add(socket, { ...holder, ticket: undefined, until: 0 }, revision)
      connection.unconfirmed++
      grant(connection, {}, changes)
    },

    async receive(socket, message) {
      const connection = connections.get(socket)
      if (connection === undefined || typeof message !== 'string' || message.length > MAX_MESSAGE_BYTES) {
        return close(socket)
      }
      const { head, body } = splitMessage(message)
      if (typeof head.revision === 'string' && connection.unconfirmed > 0) {
        connection.unconfirmed--
        connection.revision = head.revision
        return
      }
      const request = requestOf(connection.attachment, head, body)
      return request === undefined ? close(socket) : await renew(connection, request)
    },

    push(topology, changes) {
      const message = messageOf({}, changes)
      for (const connection of topologies.get(topology)?.values() ?? []) {
        connection.unconfirmed++
        send(connection, message)
      }
    },

    closeExpired() {
      const time = clock.now()
      for (const { socket, attachment } of connections.values()) if (attachment.until < time) close(socket)
    },

    closeAll() {
      isClosed = true
      for (const socket of connections.keys()) close(socket)
    },
  }
}

/** Undefined unless the message is a renewal with the socket's ticket. */
function requestOf({ url, ticket }: Attachment, head: MessageHead, body: string): Request | undefined {
  if (ticket === undefined || head.ticket !== ticket) return undefined
  try {
    const { query, headers = {} } = head
    return new Request(`${url}?${new URLSearchParams(query).toString()}`, { method: 'PUT', headers, body })
  } catch {
    // The headers are malformed.
    return undefined
  }
}
