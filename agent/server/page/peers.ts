import { formatHostPort } from '../../../core/common/host-port.ts'
import { describeDuration } from '../../../core/schema/duration.ts'
import { describeCount, type Html, html } from '../../../runtime/page/html.ts'
import { inAddressOrder } from '../../../runtime/page/order.ts'
import { matcherOf } from '../../../runtime/page/search.ts'
import type { UnnamedAddress } from '../../state/facts.ts'
import { isInUnreachablePair, type PeerConnectionState, type PeerReport } from '../../state/peers.ts'
import { describeRemoval } from '../../status/sentences.ts'
import { describeLinks, type DrawnMesh } from './mesh.ts'

// What needs an operator comes first.
const GROUPS: readonly (readonly [PeerConnectionState, kind: string, title: string])[] = [
  ['refused', 'bad', 'Refused until the configuration changes'],
  ['silent', 'wait', 'Not responding, although their peers are still connected'],
  ['backoff', 'wait', 'Waiting for the next dial'],
  ['dialling', 'wait', 'Being dialled'],
  ['queued', 'wait', 'Waiting until other dials end'],
  ['lost', 'wait', 'Lost, and not dialled again'],
  ['leaving', 'wait', 'Not dialled, because one side is leaving or stays out'],
  ['connected', 'ok', 'Connected'],
  ['not_chosen', 'soft', 'Reached through other nodes (partial mesh)'],
]
const MAX_OPEN = 20
const MAX_FOUND = 50

/** Names the pairs that cannot connect to each other. Undefined if there is none. */
export function listPairs(peers: readonly PeerReport[], now: number): Html | undefined {
  const apart = peers.filter(isInUnreachablePair)
  if (apart.length === 0) return undefined
  return html`<section data-key="pairs"><h2>Unreachable pairs</h2>
<ul class="rows">${apart.slice(0, MAX_OPEN).map((peer) => html`<li data-key="${peer.node}"><b class="bad">${peer.node}</b>${describeAbsence(peer, now)}<p>${peer.lastError?.message}</p></li>`)}</ul>
${apart.length > MAX_OPEN && html`<p class="soft">${apart.length - MAX_OPEN} more: search for a name and <code>pair_apart</code>.</p>`}</section>`
}

/** Names the listed addresses without a member, each with its cause. Undefined if there is none. */
export function listUnnamed(unnamed: readonly UnnamedAddress[] = []): Html | undefined {
  if (unnamed.length === 0) return undefined
  return html`<section data-key="unnamed"><h2>Addresses without a member</h2>
<ul class="rows">${unnamed.slice(0, MAX_OPEN).map(({ host, reach, message }) => html`<li data-key="${host}"><b class="${reach === 'refuses' ? 'bad' : 'wait'}">${host}</b><p>${message}</p></li>`)}</ul>
${unnamed.length > MAX_OPEN && html`<p class="soft">${unnamed.length - MAX_OPEN} more: <code>rollcall status --json</code> lists them.</p>`}</section>`
}

/** Names the connected peers that are missing from their sources, or reported as leaving. Undefined if there is none. */
export function listRemovals(peers: readonly PeerReport[], now: number): Html | undefined {
  const pending = peers.filter(({ removal }) => removal !== undefined)
  if (pending.length === 0) return undefined
  return html`<section data-key="removals"><h2>Pending removals</h2>
<ul class="rows">${pending.slice(0, MAX_OPEN).map((peer) => html`<li data-key="${peer.node}"><b class="wait">${peer.node}</b><p>${describeRemoval(peer, now)}</p></li>`)}</ul>
${pending.length > MAX_OPEN && html`<p class="soft">${pending.length - MAX_OPEN} more: search for <code>removal</code>.</p>`}</section>`
}

/** Lists the peers whose name, address, state or last error has the words of `search`, each with its connections. */
export function listFound(
  peers: readonly PeerReport[],
  { search, mesh, now }: { search: string; mesh: DrawnMesh | string; now: number },
): Html {
  const matches = matcherOf(search)
  const found = inAddressOrder(peers).filter(({ node, address, state, lastError, removal }) =>
    matches([
      node,
      address && formatHostPort(address),
      state,
      lastError?.code,
      lastError?.message,
      removal && `removal ${removal.reason}`,
    ]),
  )
  const linksOf = (node: string) => (typeof mesh === 'string' ? undefined : describeLinks(node, mesh))
  const rows = found.slice(0, MAX_FOUND).map((peer) => {
    const { node, address, state, lastError } = peer
    const [, kind, title] = GROUPS.find(([condition]) => condition === state) ?? []
    return html`<li data-key="${node}"><b class="${kind}">${node}</b>${describeAbsence(peer, now) ?? html` <span class="soft">${title}</span>`}${address && html`<p>${formatHostPort(address)}</p>`}${linksOf(node)}${lastError && html`<p>${lastError.message}</p>`}${peer.removal && html`<p>${describeRemoval(peer, now)}</p>`}</li>`
  })
  return html`<p class="soft" role="status">${found.length} of ${peers.length} found${found.length > MAX_FOUND && `. These are the first ${MAX_FOUND}`}.</p><ul class="rows">${rows}</ul>`
}

/** Lists the members other than this node by their state, with the error of the last dial. */
export function listPeers(peers: readonly PeerReport[], now: number): Html {
  if (peers.length === 0) return html`<p class="soft">No node is known yet.</p>`
  return html`${GROUPS.map(([condition, kind, title]) => {
    const group = inAddressOrder(peers.filter(({ state }) => state === condition))
    if (group.length === 0) return undefined
    // The messages of one code differ only in names and addresses. Those of pairs have their own section.
    const causes = Map.groupBy(group, (peer) => (isInUnreachablePair(peer) ? undefined : peer.lastError?.code))
    const plain = causes.get(undefined) ?? []
    causes.delete(undefined)
    return html`<details data-key="${condition}"${(!['connected', 'not_chosen'].includes(condition) || group.length <= MAX_OPEN) && html` open`}>
<summary class="${kind}">${title} <span class="count">${group.length}</span></summary>
${plain.length > 0 && listNames(plain, now)}
<ul class="rows">${[...causes.values()].map((peers) => describeFailure(peers, now))}</ul></details>`
  })}`
}

/** Describes the last dial of the first of these peers, and names the others, which failed with the same code. */
function describeFailure([first, ...others]: readonly PeerReport[], now: number): Html | undefined {
  if (first?.lastError === undefined) return undefined
  const { node, lastError, until } = first
  const { attempt, at, message } = lastError
  const next = until === undefined || until - now < 1_000 ? '' : `, the next in ${describeDuration(until - now)}`
  return html`<li data-key="${lastError.code}"><b>${node}</b>${describeAbsence(first, now)}<p>${describeCount(attempt, 'failed dial')}, the last ${describeDuration(now - at)} ago${next}</p><p>${message}</p>
${others.length > 0 && html`<p>The same error with ${describeCount(others.length, 'more peer')}:</p>${listNames(others, now)}`}</li>`
}

function listNames(peers: readonly PeerReport[], now: number): Html {
  return html`<ul class="names">${peers.map((peer) => html`<li data-key="${peer.node}">${peer.node}${describeAbsence(peer, now)}</li>`)}</ul>`
}

/** Says how long the dials of a peer have been failing, or it has been silent. */
function describeAbsence(
  { lastError, silentSince: since = lastError?.since }: PeerReport,
  now: number,
): Html | undefined {
  if (since === undefined) return undefined
  return html` <time datetime="${new Date(since).toISOString()}">missing for ${describeDuration(now - since)}</time>`
}
