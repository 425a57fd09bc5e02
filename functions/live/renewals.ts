// Serves a renewal that came over a socket through the app's own route, so that every rule of a PUT applies to it.
import type { MessageHead } from '../../core/protocol/live.ts'
import type { Reply } from '../http/problem.ts'
import type { Attachment, SocketBindings } from './host-socket.ts'

/** The app's `fetch`. */
export type Serve = (request: Request, bindings: SocketBindings) => Response | Promise<Response>

/** Undefined unless the message is a renewal with the socket's ticket. */
export function requestOf({ baseUrl, topology, node, ticket }: Attachment, head: MessageHead): Request | undefined {
  if (ticket === undefined || head.ticket !== ticket) return undefined
  try {
    const { query = '', headers = {} } = head
    const url = `${baseUrl}${encodeURIComponent(topology)}/members/${encodeURIComponent(node)}`
    return new Request(`${url}?${query.replace(/^\?/, '')}`, { method: 'PUT', headers })
  } catch {
    // The query or the headers are malformed.
    return undefined
  }
}

/** Serves the request of a renewal with its body. */
export async function replyTo(request: Request, body: string, serve: Serve): Promise<Reply> {
  let reply: Reply | undefined
  const response = await serve(request, { overSocket: { body, onReply: (own) => void (reply = own) } })
  // A host may respond without the app's routes, as a Worker with an invalid config does.
  return (
    reply ?? { status: response.status, headers: Object.fromEntries(response.headers), body: await response.text() }
  )
}
