// The members of a topology on the function's status page, each with its last report.
import type { HealthDocument, MembersDocument } from '../../core/api/documents.ts'
import { formatHostPort } from '../../core/common/host-port.ts'
import { MEMBER_STATUSES } from '../../core/health/health.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { type Html, html } from '../../runtime/page/html.ts'
import { inAddressOrder } from '../../runtime/page/order.ts'
import { matcherOf } from '../../runtime/page/search.ts'
import { KINDS, type MemberHealth } from './health-section.ts'

type Row = MembersDocument['members'][number] & { readonly health: MemberHealth | undefined }

// The page keeps reloading, so it must stay small. The search finds the other members.
const MAX_MEMBERS = 100
const MAX_PEERS = 3

/** Lists the members whose name, address, status, version or meta has the words of `search`. */
export function listMembers({ members }: MembersDocument, health: HealthDocument | undefined, search: string): Html {
  const matches = matcherOf(search)
  const byNode = new Map(health?.members.map((each) => [each.node, each]))
  const rankOf = (row: Row) => MEMBER_STATUSES.indexOf(row.health?.status ?? 'unknown')
  const found = inAddressOrder(members)
    .map((member): Row => ({ ...member, health: byNode.get(member.node) }))
    .filter((row) => matches(searchTextsOf(row)))
    .sort((a, b) => rankOf(a) - rankOf(b))
  const title = search ? 'Found' : 'Members'
  const expired = health?.expired?.filter((node) => matches([node, 'expired'])) ?? []
  return html`${listExpired(expired)}<details data-key="${title}" open><summary>${title} <span class="count">${found.length}</span></summary>
<ul class="rows members">${found.slice(0, MAX_MEMBERS).map(describeMember)}</ul>${found.length > MAX_MEMBERS && html`<p>and ${found.length - MAX_MEMBERS} more: search for them</p>`}</details>`
}

/** A green verdict has their names too, but a reader would not look for them there. */
function listExpired(nodes: readonly string[]): Html | undefined {
  if (nodes.length === 0) return undefined
  const rows = nodes.slice(0, MAX_MEMBERS).map((node) => html`<li data-key="${node}"><b class="wait">${node}</b></li>`)
  const summary = html`<summary>Lease expired <span class="count">${nodes.length}</span></summary>`
  return html`<details data-key="Lease expired" open>${summary}<ul class="rows">${rows}</ul></details>`
}

function searchTextsOf(row: Row): (string | undefined)[] {
  const { node, address, status, health } = row
  return [node, address && formatHostPort(address), status, health?.status, health?.report?.version, ...pairsOf(row)]
}

function pairsOf({ meta = {} }: Row): string[] {
  return Object.entries(meta).map((pair) => pair.join('='))
}

function describeMember(row: Row): Html {
  const { node, address, status, since, health } = row
  const report = health?.report
  // The health has an address only for a service that keeps no connections, from which no report is due.
  const lacksReport = report === undefined && health?.address === undefined
  const facts = [
    address && formatHostPort(address),
    lacksReport && 'no report',
    report && (report.outdated ? 'peers unknown' : `${report.connected} of ${report.expected} peers`),
    report && `reported ${describeDuration(report.ageMs)} ago`,
    report && `version ${report.version}`,
    since !== undefined && `listed for ${describeDuration(Date.now() - since)}`,
  ]
  const meta = pairsOf(row).map((pair) => html`<code>${pair}</code> `)
  return html`<li data-key="${node}"><b class="${KINDS[health?.status ?? 'unknown']}">${node}${status === 'leaving' && ' (leaving)'}</b><span>${facts.filter(Boolean).join(', ')}</span>${describeMissing(health)}${meta.length > 0 && html`<p>${meta}</p>`}</li>`
}

/** A connected member misses only the nodes that the verdict names. */
function describeMissing(health: MemberHealth | undefined): Html | undefined {
  const { connected = 0, expected = 0, missing = [] } = health?.report ?? {}
  if (missing.length === 0 || health?.status === 'connected') return undefined
  const named = missing.slice(0, MAX_PEERS).map(({ node, code }) => (code ? `${node} (${code})` : node))
  const more = expected - connected - named.length
  return html`<p>Missing: ${named.join(', ')}${more > 0 && ` and ${more} more`}</p>`
}
