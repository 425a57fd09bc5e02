// A revision is a hash of a member list. Clients send it back for conditional requests and long polling, possibly to another instance of the
// discovery function, so it depends on the content alone.
import { hash64 } from '../common/hash.ts'
import type { Member } from '../model/member.ts'

type Outcomes = readonly { source: string; outcome: string; code?: string | undefined }[]

/**
 * Returns the revision of a member list. It depends only on the members, source outcomes and codes, not on the time, the order or the host.
 *
 * @example
 * const revision = revisionOf([up('app@10.0.0.1')], [{ source: 'dns', outcome: 'complete' }])
 */
export function revisionOf(members: readonly Member[], sources: Outcomes): string {
  return revisionWith(digestOf(members), sources)
}

/** Returns the revision for members with this digest: see {@link digestOf}. */
export function revisionWith(digest: bigint, sources: Outcomes): string {
  const outcomes = sources.map(({ source, outcome, code = '' }) => `${outcome} ${source} ${code}`)
  return hash64(`${digest} ${JSON.stringify(outcomes.sort())}`)
}

/**
 * Returns the sum of the members' hashes. A sum can be updated incrementally when one member changes: 10,000 nodes that register one after
 * another would otherwise cost 10,000 hashes each.
 */
export function digestOf(members: readonly Member[]): bigint {
  return members.reduce((sum, member) => sum + BigInt(`0x${hash64(canonical(member))}`), 0n)
}

function canonical({ node, status, failing, crashed, id, address, meta }: Member): string {
  return JSON.stringify([
    node,
    (failing && 'failing') ?? (crashed && 'crashed') ?? status,
    id,
    address && [address.host, address.port],
    meta && Object.entries(meta).toSorted(([a], [b]) => (a < b ? -1 : 1)),
  ])
}
