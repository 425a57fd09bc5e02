// `rollcall status --url`: prints the health that a discovery function derives from its nodes' reports.
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { formatHostPort } from '../../core/common/host-port.ts'
import { MEMBER_STATUSES } from '../../core/health/health.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { inAddressOrder } from '../../runtime/page/order.ts'
import { type Expectation, parseFunctionUrl, readHealths } from '../remote/function-health.ts'
import { printJson, printLines } from '../terminal/print.ts'

type MemberHealth = HealthDocument['members'][number]

interface StatusOptions extends Expectation {
  readonly json?: boolean
  /** Whether the URL comes from ROLLCALL_URL. */
  readonly isDefault?: boolean
}

// These fit on one screen. `--json` has everything.
const MAX_REASONS = 10
const MAX_MEMBERS = 20
const DEPLOY_REASONS = new Set(['connection_closed', 'disconnect'])

/** Prints the health of each topology that the token can read. Returns 0 only if all of them are connected. */
export async function functionStatus(given: string, { json, isDefault, ...expected }: StatusOptions): Promise<number> {
  const target = parseFunctionUrl(given, isDefault ? 'ROLLCALL_URL' : '--url')
  // The variable may still be that of another environment.
  if (isDefault) printLines([`Asking the discovery function at ${target.url} (ROLLCALL_URL).`], process.stderr)
  const topologies = await readHealths(target, expected)
  if (json) printJson({ topologies })
  else printLines(topologies.flatMap((health, index) => [...(index > 0 ? [''] : []), ...describeHealth(health)]))
  return topologies.every(({ status }) => status === 'connected') ? 0 : 1
}

function describeHealth({ topology, status, message, reasons, members }: HealthDocument): string[] {
  const rankOf = (member: MemberHealth) => MEMBER_STATUSES.indexOf(member.status)
  const shown = inAddressOrder(members)
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, MAX_MEMBERS)
  const width = Math.max(0, ...shown.map(({ node }) => node.length))
  const more = members.length - shown.length
  const labelOf = (member: MemberHealth) => (member.failing ? 'failing' : member.status).padEnd(9)
  return [
    `${topology}: ${status}`,
    `  ${message}`,
    ...reasons.slice(1, MAX_REASONS).map((reason) => `  ${reason.message}`),
    ...(shown.length > 0 ? ['members'] : []),
    ...shown.map((member) => `  ${labelOf(member)}  ${member.node.padEnd(width)}  ${describeReport(member)}`),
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

function describeReport({ report, address }: MemberHealth): string {
  if (report === undefined) return address ? formatHostPort(address) : 'no report'
  const { connected, expected, ageMs, version, outdated } = report
  const peers = outdated ? 'peers unknown' : `${connected} of ${expected} peers`
  return `${peers}, reported ${describeDuration(ageMs)} ago, version ${version}`
}
