// Reads the health of a deployed discovery function, and acknowledges its losses. It needs no config, no agent and no
// cookie: only the URL, and the token in ROLLCALL_TOKEN.
import { unescape } from 'node:querystring'
import { type Caller, createCaller, parsed, topologyUrl } from '../../clients/typescript/caller.ts'
import {
  acknowledgedDocumentSchema,
  type HealthDocument,
  healthDocumentSchema,
  topologiesDocumentSchema,
} from '../../core/protocol/verdict-documents.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { visible } from '../../core/model/parse-name.ts'
import { baseUrl } from '../../core/sources/base-url.ts'
import { transports } from '../../sources/shared/transports.ts'

/** A discovery function, and one of its topologies if the user has chosen one. */
export interface FunctionTarget {
  readonly url: string
  readonly topology: string | undefined
}

/** What a deploy script waits for, as in the query of the health route. */
export interface Expectation {
  readonly group?: string | undefined
  readonly members?: string | undefined
}

// A cold start and the function's own wait for its sources can exceed a client's usual 5 s.
const TIMEOUT_MS = 10_000
// The URL of one of the function's routes selects that topology.
const ROUTE = /\/v1\/topologies(?:\/([^/]+)(?:\/health|\/members)?)?$/

/** Reads the health of the chosen topology, or of each one that the token can read. */
export async function readHealths(
  { url, topology }: FunctionTarget,
  { group, members }: Expectation = {},
): Promise<HealthDocument[]> {
  const call = callerFor(url, 'read')
  const names = topology === undefined ? await listTopologies(call, url) : [topology]
  const query = new URLSearchParams({ strict: 'false' })
  if (group !== undefined) query.set('group', group)
  if (members !== undefined) query.set('members', members)

  async function readHealth(name: string): Promise<HealthDocument> {
    const request = { path: `${topologyUrl({ url, topology: name })}/health`, query: `?${query.toString()}` }
    const health = parsed(await call(request, {}), healthDocumentSchema)
    // A function that ignores the parameter judges all groups, so the old build would pass for the new one.
    if (health.group !== group) {
      const fact = `The discovery function at ${url} ignored --group, and judged the whole topology ${name}.`
      throw new RollcallError('bad_query', `${fact} Upgrade the function to this version of rollcall.`)
    }
    return health
  }

  return await Promise.all(names.map(readHealth))
}

/** Ends the losses of a topology, and returns the names of their nodes. */
export async function acknowledgeLosses(target: { url: string; topology: string }): Promise<string[]> {
  const response = await callerFor(target.url, 'register')(
    { method: 'DELETE', path: `${topologyUrl(target)}/lost` },
    {},
  )
  return parsed(response, acknowledgedDocumentSchema).acknowledged
}

/** Its errors name the variable and the scope if the token is missing, or has another scope. */
function callerFor(url: string, scope: 'read' | 'register'): Caller {
  const token = readToken()
  const call = createCaller({ token, fetch: transports.fetch, timeoutMs: TIMEOUT_MS })
  const advice = `Set ROLLCALL_TOKEN to one with the ${scope} scope`
  return (request, options) =>
    call(request, options).catch((error: unknown) => {
      const { code } = describeError(error)
      if (code === 'unauthenticated' && token === undefined) {
        throw new RollcallError('unauthenticated', `The discovery function at ${url} needs a token. ${advice}.`)
      }
      if (code === 'verb_forbidden' && scope === 'register') {
        throw new RollcallError(
          'verb_forbidden',
          `This token cannot change the cluster. ${advice}, such as the nodes' token.`,
        )
      }
      throw error
    })
}

/** Throws `usage`. `origin` is the flag or the variable that has the URL. */
export function parseFunctionUrl(given: string, origin: string): FunctionTarget {
  const { data: whole } = baseUrl.safeParse(visible(given).trim())
  if (whole === undefined) {
    const advice = 'Use an http:// or https:// URL without credentials or query.'
    throw new RollcallError('usage', `Invalid ${origin} ${excerpt(given)}. ${advice}`)
  }
  const [, topology] = ROUTE.exec(whole) ?? []
  // For `unescape`, a percent sign that begins no escape is part of the name.
  return { url: whole.replace(ROUTE, ''), topology: topology && unescape(topology) }
}

function readToken(): string | undefined {
  const token = visible(process.env.ROLLCALL_TOKEN ?? '').trim()
  if (/^[!-~]*$/.test(token)) return token || undefined
  throw new RollcallError('usage', 'ROLLCALL_TOKEN has a space or a special character. Set it to the token alone.')
}

async function listTopologies(call: Caller, url: string): Promise<string[]> {
  const { topologies } = parsed(await call({ path: `${url}/v1/topologies` }, {}), topologiesDocumentSchema)
  if (topologies.length > 0) return topologies.map(({ topology }) => topology)
  const message = `The token can read no topology at ${url}. Check its topologies in the function's auth.`
  throw new RollcallError('topology_forbidden', message)
}
