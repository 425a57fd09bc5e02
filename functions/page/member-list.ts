// The lists of a topology on the function's status page: its members, each with its last report, and its lost nodes.
import type { MembersDocument } from '../../core/protocol/documents.ts'
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { formatHostPort } from '../../core/common/host-port.ts'
import { MEMBER_STATUSES } from '../../core/health/health.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { type Html, html } from '../../runtime/page/html.ts'
import { inAddressOrder } from '../../runtime/page/order.ts'
import { matcherOf } from '../../runtime/page/search.ts'
import { KINDS, type MemberHealth } from './health-section.ts'

type Row = MembersDocument['members'][number] & { readonly health: MemberHealth | undefined }

/** A node that has crashed, or is without a lease. It has only a name unless it counts as lost. */
type ExpiredNode = Pick<Row, 'node' | 'address' | 'crashed'> & { readonly ageMs?: number }

// The page keeps reloading, so it must stay small. The search finds the other members.
const MAX_MEMBERS = 100
const MAX_PEERS = 3

/** Lists the members whose name, address, status, version or meta has the words of `search`. Undefined if none has. */
export function listMembers(
  { members }: MembersDocument,
  health: HealthDocument | undefined,
  search: string,
): Html | undefined {
  const matches = matcherOf(search)
  const byNode = new Map(health?.members.map((each) => [each.node, each]))
  const rankOf = (row: Row) => MEMBER_STATUSES.indexOf(row.health?.status ?? 'unknown')
  const found = inAddressOrder(members)
    .filter(({ crashed }) => !crashed)
    .map((member): Row => ({ ...member, health: byNode.get(member.node) }))
    .filter((row) => matches(searchTextsOf(row)))
    .sort((a, b) => rankOf(a) - rankOf(b))
  return listRows(search ? 'Found' : 'Members', found, describeMember)
}

/** Lists the crashed and the expired nodes whose name or address has the words of `search`. Undefined if none has. */
export function listExpired(health: HealthDocument | undefined, search: string): Html | undefined {
  const matches = matcherOf(search)
  const lost = new Map(health?.lost?.map((each) => [each.node, each]))
  // A loss is not in `expired` while an outage of the function could explain it.
  const names = new Set([...lost.keys(), ...(health?.expired ?? [])])
  const expired = Array.from(names, (node): ExpiredNode => lost.get(node) ?? { node })
  const found = inAddressOrder(expired).filter(({ node, address, crashed }) =>
    matches([
      node,
      address && formatHostPort(address),
      crashed ? 'crashed' : 'expired',
      lost.has(node) ? 'lost' : undefined,
    ]),
  )
  if (found.length === 0) return undefined
  // A loss may be only a remark, as with `minPeers: 0`.
  const isFault = health?.status === 'degraded'
  const describe = (each: ExpiredNode) => describeExpired(each, isFault)
  const { crashes = [], expiries = [] } = Object.groupBy(found, ({ crashed }) => (crashed ? 'crashes' : 'expiries'))
  return html`${listRows('Crashed', crashes, describe)}${listRows('Lease expired', expiries, describe)}`
}

function listRows<Item>(title: string, items: readonly Item[], describe: (item: Item) => Html): Html | undefined {
  if (items.length === 0) return undefined
  const summary = html`<summary>${title} <span class="count">${items.length}</span></summary>`
  const rows = items.slice(0, MAX_MEMBERS).map(describe)
  const more = items.length > MAX_MEMBERS && html`<p>and ${items.length - MAX_MEMBERS} more: search for them</p>`
  return html`<details data-key="${title}" open>${summary}<ul class="rows members">${rows}</ul>${more}</details>`
}

function describeExpired({ node, address, ageMs }: ExpiredNode, isFault: boolean): Html {
  const isLost = ageMs !== undefined
  const facts = [
    address && formatHostPort(address),
    isLost ? `lost, last renewed ${describeDuration(ageMs)} ago` : 'no lease',
  ]
  const name = html`<b class="${isLost && isFault ? 'bad' : 'wait'}">${node}</b>`
  return html`<li data-key="${node}">${name}<span>${facts.filter(Boolean).join(', ')}</span></li>`
}

function searchTextsOf(row: Row): (string | undefined)[] {
  const { node, address, status, failing, health } = row
  const statuses = failing ? ['failing', 'check fails'] : [status, health?.status]
  return [node, address && formatHostPort(address), ...statuses, health?.report?.version, ...pairsOf(row)]
}

function pairsOf({ meta = {} }: Row): string[] {
  return Object.entries(meta).map((pair) => pair.join('='))
}

function describeMember(row: Row): Html {
  const { node, address, status, failing, since, health } = row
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
  const kind = failing ? 'bad' : KINDS[health?.status ?? 'unknown']
  const note = failing ? ' (check fails)' : status === 'leaving' && ' (leaving)'
  return html`<li data-key="${node}"><b class="${kind}">${node}${note}</b><span>${facts.filter(Boolean).join(', ')}</span>${describeMissing(health)}${meta.length > 0 && html`<p>${meta}</p>`}</li>`
}

/** A connected member misses only the nodes that the verdict names. */
function describeMissing(health: MemberHealth | undefined): Html | undefined {
  const { connected = 0, expected = 0, missing = [] } = health?.report ?? {}
  if (missing.length === 0 || health?.status === 'connected') return undefined
  const named = missing.slice(0, MAX_PEERS).map(({ node, code }) => (code ? `${node} (${code})` : node))
  const more = expected - connected - named.length
  return html`<p>Missing: ${named.join(', ')}${more > 0 && ` and ${more} more`}</p>`
}
