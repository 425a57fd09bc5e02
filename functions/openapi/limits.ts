// The limits that the OpenAPI document states in words, from the constants that enforce them. JSON Schema has no
// keyword for a size in bytes or a rate. A value that the function truncates or clamps gets no keyword either, because
// a generated client or a gateway would then refuse a request that the function accepts.
import { MAX_REGISTRATION_BYTES, MAX_WAIT_MS, MIN_TTL_MS } from '../../core/protocol/limits.ts'
import { MAX_WORKERS } from '../../core/registry/workers.ts'
import { MAX_DETAILED_MEMBERS } from '../../core/health/health.ts'
import { MAX_DISCONNECT_REASONS, MAX_MISSING, MAX_TEXT_LENGTH } from '../../core/health/report.ts'
import { LARGE_BYTES, MAX_BODY_BYTES } from '../http/json-body.ts'
import { CALLER, MAX_WAITING, MAX_WAITING_BYTES, UNAUTHENTICATED } from '../http/rate-limit.ts'
import { MAX_MESSAGE_BYTES, MAX_SOCKETS } from '../live/sockets.ts'
import { MAX_REGISTERED_BYTES } from '../registry/quota.ts'

/** Each limit as a paragraph, which also says what happens beyond it. */
export const LIMITS = {
  rate: paragraph(
    `Each token may send ${CALLER.perSecond} requests per second, in bursts of up to ${CALLER.burst}.`,
    `Callers without a valid token share ${UNAUTHENTICATED.perSecond} requests per second,`,
    `in bursts of up to ${UNAUTHENTICATED.burst}. With auth: none there is no rate limit.`,
    `Bodies of more than ${LARGE_BYTES} bytes wait in a queue, which holds ${MAX_WAITING} requests per token,`,
    `or more of up to ${MAX_WAITING_BYTES} bytes in total.`,
    'Beyond these limits the status is 429, with Retry-After. Each instance of the function counts on its own.',
  ),
  wait: paragraph(
    `A wait of more than ${MAX_WAIT_MS / 1_000}s is shortened to that.`,
    'The function responds at once, with Rollcall-Wait: no, if its host has no long polling,',
    "or if as many callers as the topology's maxMembers are already waiting.",
  ),
  planBody: `At most ${MAX_BODY_BYTES} bytes, also after decompression. A larger body gets 413.`,
  registrationBody: paragraph(
    `At most ${MAX_REGISTRATION_BYTES} bytes without the report, and ${MAX_BODY_BYTES} bytes with it.`,
    'A larger body gets 413.',
  ),
  registry: paragraph(
    `A ttlMs below ${MIN_TTL_MS} is raised to that, and one above the registry's ttl is lowered to it.`,
    "A registration gets 503 (registry_full) if it would exceed the topology's maxMembers, the token's maxNodes,",
    `or ${MAX_REGISTERED_BYTES} bytes for all registrations of the topology.`,
    'Up to half of those bytes are reserved for registrations with little or no meta.',
    `Processes with the same workerGroup share a lease, which remembers the newest ${MAX_WORKERS} of them.`,
  ),
  socket: paragraph(
    `A topology may have ${MAX_SOCKETS} sockets at one instance, and a further one gets 429.`,
    `The function closes a socket after a message of more than ${MAX_MESSAGE_BYTES} bytes, after a failed renewal,`,
    'and if it has carried no renewal for one ttl. The limits of a PUT apply to each renewal.',
  ),
  report: paragraph(
    `A long one is truncated to ${MAX_MISSING} entries in missing, ${MAX_DISCONNECT_REASONS} entries in disconnects,`,
    `and ${MAX_TEXT_LENGTH} characters in version and in each code.`,
  ),
  health: paragraph(
    `Above ${MAX_DETAILED_MEMBERS} members, the response omits missing and disconnects from each member's report.`,
    `lost has at most ${MAX_DETAILED_MEMBERS} nodes.`,
  ),
} as const

function paragraph(...lines: string[]): string {
  return lines.join(' ')
}
