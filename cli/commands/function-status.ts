// `rollcall status --url`: prints the health that a discovery function derives from its nodes' reports. It needs no
// config, no agent and no cookie.
import { type Caller, createCaller, parsed, topologyUrl } from '../../clients/typescript/caller.ts'
import { type HealthDocument, healthDocumentSchema, topologiesDocumentSchema } from '../../core/api/documents.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { MEMBER_STATUSES } from '../../core/health/health.ts'
import { visible } from '../../core/model/parse-name.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { baseUrl } from '../../core/sources/base-url.ts'
import { transports } from '../../sources/shared/transports.ts'
import { printJson, printLines } from '../shared/print.ts'

type MemberHealth = HealthDocument['members'][number]

interface StatusOptions {
  readonly json?: boolean
  /** Whether the URL comes from ROLLCALL_URL. */
  readonly isDefault?: boolean
}

// These fit on one screen. `--json` has everything.
const MAX_REASONS = 10
const MAX_MEMBERS = 20
const DEPLOY_REASONS = new Set(['connection_closed', 'disconnect'])
// A cold start and the function's own wait for its sources can exceed a client's usual 5 s.
const TIMEOUT_MS = 10_000
// The URL of one of the function's routes selects that topology.
const ROUTE = /\/v1\/topologies(?:\/([^/]+)(?:\/health|\/members)?)?$/

/** Prints the health of each topology that the token can read. Returns 0 only if all of them are connected. */
export async function functionStatus(given: string, { json, isDefault }: StatusOptions): Promise<number> {
  const { url, topology } = parseUrl(given, isDefault ? 'ROLLCALL_URL' : '--url')
  // The variable may still be that of another environment.
  if (isDefault) printLines([`Asking the discovery function at ${url} (ROLLCALL_URL).`], process.stderr)
  const token = readToken()
  const call = createCaller({ token, fetch: transports.fetch, timeoutMs: TIMEOUT_MS })
  const names = topology === undefined ? await listTopologies(call, url).catch(explainRefusal) : [topology]
  const topologies = await Promise.all(names.map((name) => readHealth(call, url, name).catch(explainRefusal)))
  if (json) printJson({ topologies })
  else printLines(topologies.flatMap((health, index) => [...(index > 0 ? [''] : []), ...describeHealth(health)]))
  return topologies.every(({ status }) => status === 'connected') ? 0 : 1

  function explainRefusal(error: unknown): never {
    if (describeError(error).code !== 'unauthenticated' || token !== undefined) throw error
    const message = `The discovery function at ${url} needs a token. Set ROLLCALL_TOKEN to one with the read scope.`
    throw new RollcallError('unauthenticated', message)
  }
}

function parseUrl(given: string, origin: string): { url: string; topology: string | undefined } {
  const { data: whole } = baseUrl.safeParse(visible(given).trim())
  if (whole === undefined) {
    const advice = 'Use an http:// or https:// URL without credentials or query.'
    throw new RollcallError('usage', `Invalid ${origin} ${excerpt(given)}. ${advice}`)
  }
  const [, topology] = ROUTE.exec(whole) ?? []
  return { url: whole.replace(ROUTE, ''), topology: topology && decoded(topology) }
}

/** A percent sign that begins no escape is part of the name. */
function decoded(segment: string): string {
  return new URLSearchParams(`name=${segment.replace(/[+&]/g, encodeURIComponent)}`).get('name') ?? segment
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
  try {
    return parsed(await call({ path: `${topologyUrl({ url, topology })}/health` }, {}), healthDocumentSchema)
  } catch (error) {
    if (describeError(error).code !== 'not_found') throw error
    const message = `The discovery function at ${url} has no health route. Check the URL, and upgrade it to 0.4.0 or later.`
    throw new RollcallError('not_found', message, { cause: error })
  }
}

function describeHealth({ topology, status, message, reasons, members }: HealthDocument): string[] {
  const rankOf = (member: MemberHealth) => MEMBER_STATUSES.indexOf(member.status)
  const shown = members.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, MAX_MEMBERS)
  const width = Math.max(0, ...shown.map(({ node }) => node.length))
  const more = members.length - shown.length
  return [
    `${topology}: ${status}`,
    `  ${message}`,
    ...reasons.slice(1, MAX_REASONS).map((reason) => `  ${reason.message}`),
    ...(shown.length > 0 ? ['members'] : []),
    ...shown.map((member) => `  ${member.status.padEnd(9)}  ${member.node.padEnd(width)}  ${describeReport(member)}`),
    ...(more > 0 ? [`  and ${more} more: --json lists them`] : []),
    ...describeDisconnects(members),
  ]
}

/** Each deploy closes many connections, so the other reasons come first, and then the highest counts. */
function describeDisconnects(members: readonly MemberHealth[]): string[] {
  const all = members.flatMap(({ node, report }) => report?.disconnects?.map((each) => ({ ...each, at: node })) ?? [])
  if (all.length === 0) return []
  const rankOf = (reason: string) => Number(DEPLOY_REASONS.has(reason))
  const shown = all.toSorted((a, b) => rankOf(a.reason) - rankOf(b.reason) || b.count - a.count).slice(0, MAX_REASONS)
  const width = Math.max(...shown.map(({ at }) => at.length))
  const more = all.length - shown.length
  return [
    'disconnects since each node started',
    ...shown.map(({ at, count, reason, node }) => `  ${at.padEnd(width)}  ${count} ${reason}, last from ${node}`),
    ...(more > 0 ? [`  and ${more} more: --json lists them`] : []),
  ]
}

function describeReport({ report }: MemberHealth): string {
  if (report === undefined) return 'no report'
  const { connected, expected, ageMs, version, outdated } = report
  const peers = outdated ? 'peers unknown' : `${connected} of ${expected} peers`
  return `${peers}, reported ${describeDuration(ageMs)} ago, version ${version}`
}
