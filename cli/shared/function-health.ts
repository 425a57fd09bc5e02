// Reads the health of a deployed discovery function, for `status` and `doctor`. It needs no config, no agent and no
// cookie: only the URL, and the token in ROLLCALL_TOKEN.
import { unescape } from 'node:querystring'
import { type Caller, createCaller, parsed, topologyUrl } from '../../clients/typescript/caller.ts'
import { type HealthDocument, healthDocumentSchema, topologiesDocumentSchema } from '../../core/api/documents.ts'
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

// A cold start and the function's own wait for its sources can exceed a client's usual 5 s.
const TIMEOUT_MS = 10_000
// The URL of one of the function's routes selects that topology.
const ROUTE = /\/v1\/topologies(?:\/([^/]+)(?:\/health|\/members)?)?$/

/** Reads the health of the chosen topology, or of each one that the token can read. */
export async function readHealths({ url, topology }: FunctionTarget): Promise<HealthDocument[]> {
  const token = readToken()
  const call = createCaller({ token, fetch: transports.fetch, timeoutMs: TIMEOUT_MS })
  const names = topology === undefined ? await listTopologies(call, url).catch(explainRefusal) : [topology]
  return await Promise.all(names.map((name) => readHealth(call, url, name).catch(explainRefusal)))

  function explainRefusal(error: unknown): never {
    if (describeError(error).code !== 'unauthenticated' || token !== undefined) throw error
    const message = `The discovery function at ${url} needs a token. Set ROLLCALL_TOKEN to one with the read scope.`
    throw new RollcallError('unauthenticated', message)
  }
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

async function readHealth(call: Caller, url: string, topology: string): Promise<HealthDocument> {
  return parsed(await call({ path: `${topologyUrl({ url, topology })}/health` }, {}), healthDocumentSchema)
}
