// The protocol of a member's WebSocket. The socket is only a transport: it carries the member's renewals, which the
// function serves like any other PUT, and the changes of the list in between. A message is a line of JSON and a body.
//
// | Sender   | Line                       | Body                                                                     |
// | function | ticket                     | The first message: the changes since the revision in the socket's URL    |
// | function | (no field)                 | A push: the changes since the last one, as a members document            |
// | member   | ticket, query, headers     | A renewal: the body of the PUT                                           |
// | function | ticket, status, headers    | The body of its response                                                 |
// | member   | revision                   | None. It confirms a push that has a leave notice, or has removed a peer  |
// | function | probe, ref                 | None. It asks the member to connect to the peer with the name in `probe` |
// | member   | ref, result                | None. `result` is `open`, `closed` or `unknown`                          |
//
// A ticket allows one renewal. So a member that does not read cannot renew, and its socket expires.
//
// Invariant: a socket that opens or closes says nothing about a lease by itself: see functions/live/witnesses.ts.
import { parseJson } from '../common/json.ts'

/** Whether a port accepts connections. With `unknown`, the member cannot tell. */
export type ProbeResult = 'open' | 'closed' | 'unknown'

/** The first line of a message. */
export interface MessageHead {
  readonly ticket?: string
  readonly query?: string
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly revision?: string
  readonly probe?: string
  readonly ref?: number | undefined
  readonly result?: ProbeResult
}

/** The header of a renewal's response that offers a socket. */
export const LIVE_HEADER = 'Rollcall-Live'

/** Writes a message. */
export function messageOf(head: MessageHead, body = ''): string {
  return `${JSON.stringify(head)}\n${body}`
}

/** Splits a message. The head is empty if it is not JSON, and its fields are not validated. */
export function splitMessage(message: string): { head: MessageHead; body: string } {
  const end = message.indexOf('\n')
  return { head: parseJson(message.slice(0, end)) ?? {}, body: message.slice(end + 1) }
}
