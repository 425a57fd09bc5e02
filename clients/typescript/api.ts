// The calls that read and change the members of a topology, for any runtime with `fetch`. They remember the last list
// and revalidate it with its ETag, and support long polling. `join` and the agent's `function` source need no others.
import type { DuplicateNotice } from '../../core/health/claimants.ts'
import type { HealthReport } from '../../core/health/report.ts'
import type { Member } from '../../core/model/member.ts'
import { MAX_WAIT_MS } from '../../core/protocol/limits.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { type MembersDocument, registeredDocumentSchema } from '../../core/protocol/documents.ts'
import type { HttpResponse } from '../../runtime/http/request.ts'
import {
  type Caller,
  type CallerOptions,
  createCaller,
  notADocument,
  parsed,
  type RequestOptions,
  topologyUrl,
} from './caller.ts'
import { parseDocument } from './members-document.ts'

export type { RequestOptions }

/** Which function to call, for which topology, and how. */
export interface ClientOptions extends CallerOptions {
  /** The base URL of the function, without `/v1`. */
  readonly url: string
  readonly topology: string
  /**
   * Whether `members` asks for `since` and `ends`. Their values date from the last change of the list.
   * @default false
   */
  readonly times?: boolean | undefined
}

/** The options of `members`. */
export interface MembersOptions extends RequestOptions {
  /**
   * Long polling: how long the function may wait for a change, in ms, at most 30 s. Hosts without long polling respond
   * at once.
   * @default 0
   */
  readonly waitMs?: number | undefined
}

/** The options of `register`. */
export interface RegisterOptions extends RequestOptions {
  /**
   * Whether the response should include the members.
   * @default false
   */
  readonly members?: boolean | undefined
  /**
   * An earlier listing, unmodified. The function may then send only what has changed. The result has the whole list.
   * @default the function sends the whole list
   */
  readonly since?: Listing | undefined
}

/**
 * When the sources behind a response were queried, by the caller's clock. It is a range, because the time on the
 * network is unknown.
 */
export interface Asked {
  readonly earliest: number
  readonly latest: number
}

/** The members of a topology. The ages are those at the time of the response. */
export interface Listing extends Omit<MembersDocument, 'members'> {
  readonly members: Member[]
  /** Set if an entry could not be read, so there may be more members. */
  readonly warning?: string
  readonly asked: Asked
  /** False if the host has no long polling, and responds at once. */
  readonly waits: boolean
}

/** What a node registers about itself. */
export interface Registration {
  readonly node: NodeName
  /** Random for each start of the node, 1 to 255 printable ASCII characters. */
  readonly id: string
  /** The requested lease duration, in ms. The registry may grant less. @default what the registry grants */
  readonly ttlMs?: number | undefined
  /** With `failing`, the service runs, but is called only while no other is up. @default 'up' */
  readonly status?: Member['status'] | 'failing' | undefined
  /** Where others dial the node, if its name is not enough. */
  readonly address?: Member['address'] | undefined
  readonly meta?: Readonly<Record<string, string>> | undefined
  /** The node keeps no connections to its peers. If no member does, the health needs no reports. @default false */
  readonly connectionless?: boolean | undefined
  /** The node only calls the others. It holds a lease, but is not listed. @default false */
  readonly gateway?: boolean | undefined
  /** The node is about to stop, and asks whether it may. Send it with the status `leaving`. @default false */
  readonly draining?: boolean | undefined
  /** The same for all worker processes of one service, which then share a lease. It has the form of an `id`. */
  readonly workerGroup?: string | undefined
  /** The node's connections, for the topology's health. */
  readonly report?: HealthReport | undefined
}

/** The response to a registration. */
export interface Registered {
  /** The lease duration, in ms. Renew it soon after a third of that time. */
  readonly ttlMs: number
  readonly revision: string
  /** The members, if the call asked for them. */
  readonly listing?: Listing
  /** For a node that is `draining`: whether it may stop, because no member still calls it. */
  readonly drained?: boolean | undefined
  /** Set if another running node has this name. */
  readonly duplicate?: DuplicateNotice | undefined
}

/** The calls for one topology. */
export interface Api {
  /**
   * Returns the members. If nothing has changed, the function sends no list, and the client returns the last one with
   * its new age.
   */
  members(options?: MembersOptions): Promise<Listing>
  /** Registers a node, or renews its lease. Rejects with `left` if this id has left before. */
  register(registration: Registration, options?: RegisterOptions): Promise<Registered>
  /**
   * Deregisters a node. Others then see it as `leaving`. Rejects with `replaced` if another start of the node holds the
   * lease.
   */
  leave(registration: Pick<Registration, 'node' | 'id'>, options?: RequestOptions): Promise<Registered>
}

/** The last listing, and its ETag. */
interface CachedListing {
  readonly etag: string
  readonly listing: Listing
}

/** Creates the calls for one topology. */
export function createApi(options: ClientOptions, call: Caller = createCaller(options)): Api {
  const membersPath = `${topologyUrl(options)}/members`
  let known: CachedListing | undefined

  function read(response: HttpResponse, heldMs = 0, earlier?: readonly Member[]): Listing {
    const document = parseDocument(response, earlier)
    const listing = {
      ...document,
      asked: queryTimeRange(response, { ageMs: document.ageMs, heldMs }),
      waits: supportsLongPolling(response),
    }
    known = { etag: response.headers.get('etag') ?? `W/"${document.revision}"`, listing }
    return listing
  }

  return {
    async members({ waitMs: wanted = 0, ...rest } = {}) {
      const before = known
      const waitMs = before === undefined ? 0 : Math.max(0, Math.min(Math.floor(wanted), MAX_WAIT_MS))
      const query = [waitMs > 0 && `wait=${waitMs}ms`, options.times && 'times=true'].filter(Boolean).join('&')
      const response = await call(
        {
          path: membersPath,
          query: query && `?${query}`,
          waitMs,
          headers: before === undefined ? {} : { 'If-None-Match': before.etag },
        },
        rest,
      )
      // If the function waited to the end, its response is from the end of the wait.
      const tookMs = response.receivedAt - response.sentAt
      const heldMs = tookMs >= waitMs ? waitMs : 0
      if (before === undefined || response.status !== 304) return read(response, heldMs)
      const listing = aged(before.listing, response, heldMs)
      // Another call may have received a newer listing meanwhile.
      if (known === before) known = { etag: before.etag, listing }
      return listing
    },

    async register({ node, ...registration }, { members: wanted = false, since: given, ...rest } = {}) {
      const path = `${membersPath}/${encodeURIComponent(node)}`
      const headers = wanted ? { Prefer: 'return=representation' } : {}
      // A listing with a warning lacks an entry of its revision.
      const base = given?.warning === undefined ? given : undefined
      const query = base ? `?since=${encodeURIComponent(base.revision)}` : ''
      const response = await call({ method: 'PUT', path, query, headers, body: JSON.stringify(registration) }, rest)
      const { since, gone, ...registered } = parsed(response, registeredDocumentSchema)
      // The function ignores the preference of a token that lacks the `read` scope.
      if (!wanted || response.headers.get('preference-applied') !== 'return=representation') return registered
      if (since === undefined) return { ...registered, listing: read(response) }
      if (since !== base?.revision) throw notADocument(response, 'since')
      const unlisted = new Set(gone)
      const earlier = base.members.filter((member) => !unlisted.has(member.node))
      return { ...registered, listing: read(response, 0, earlier) }
    },

    async leave({ node, id }, rest = {}) {
      const path = `${membersPath}/${encodeURIComponent(node)}`
      const query = `?id=${encodeURIComponent(id)}`
      return parsed(await call({ method: 'DELETE', path, query }, rest), registeredDocumentSchema)
    },
  }
}

/** Returns the known listing with its new age, after a response without a body. */
function aged(listing: Listing, response: HttpResponse, heldMs: number): Listing {
  const elapsedMs = Math.max(0, response.receivedAt - listing.asked.latest)
  const asked = queryTimeRange(response, { ageMs: elapsedMs, heldMs })
  const ageMs = Math.max(0, response.receivedAt - asked.latest)
  // The response has only the age of the oldest source. No source is older than that, or has aged by more than the
  // elapsed time.
  const sinceMs = Math.max(0, elapsedMs - listing.ageMs)
  const sources = listing.sources.map((source) => ({ ...source, ageMs: Math.min(source.ageMs + sinceMs, ageMs) }))
  return { ...listing, sources, ageMs, asked, waits: supportsLongPolling(response) }
}

/**
 * Finds when the sources were queried: the local time minus the age of the response. A cache on the way adds its time
 * in `Age`, in whole seconds.
 */
function queryTimeRange(
  { headers, sentAt, receivedAt }: HttpResponse,
  { ageMs: documentAgeMs, heldMs }: { ageMs: number; heldMs: number },
): Asked {
  const ageMs = headers.has('rollcall-age-ms') ? Number(headers.get('rollcall-age-ms')) : documentAgeMs
  const cachedMs = Number(headers.get('age') ?? 0) * 1_000
  const known = Math.max(0, Number.isFinite(ageMs) ? ageMs : documentAgeMs)
  if (!(cachedMs > known)) return { earliest: sentAt + heldMs - known, latest: receivedAt - known }
  return { earliest: sentAt + heldMs - cachedMs - 1_000, latest: receivedAt - cachedMs }
}

function supportsLongPolling({ headers }: HttpResponse): boolean {
  return headers.get('rollcall-wait') !== 'no'
}
