// Applies the `hosts` of a discovery function's topology. The function applies them to the plans that it makes, but an
// agent makes its own. Without this, anyone who may register could have it dial any host.
//
// A working cluster may have nodes outside these hosts. Two rules keep it connected: a list that lacks such a node is
// partial, and so removes nobody, and that node's own agent dials all.
import type { Listing } from '../../../clients/typescript/client.ts'
import { hostOutside } from '../../../core/model/allowlist.ts'
import { type Member, memberNamed, type Observation } from '../../../core/model/member.ts'
import { type Notice, noticesOf, remarksOf } from '../../../core/model/notice.ts'
import { describeOutsideHosts, findOutside, type OutsideNode } from '../../../core/model/outside-hosts.ts'
import type { SourceContext } from '../../../sources/source.ts'

type ApplyHosts = (observation: Observation, listing: Listing, context: SourceContext) => Observation

/** Creates the function that applies the `hosts` of a listing to its observation. It logs each new finding once. */
export function createHostsFilter(): ApplyHosts {
  let logged: string | undefined

  return (observation, listing, context) => {
    const notice = noticeOf(listing, context)
    if (notice !== undefined && notice.message !== logged) {
      context.log.warn({ source: context.source, code: notice.code }, notice.message)
    }
    logged = notice?.message
    if (notice === undefined) return observation
    const dialable = notice.kind === 'partial' ? withoutOutside(observation, listing) : observation
    if (dialable.outcome === 'failed') return dialable
    const remarks = remarksOf([...noticesOf(observation, listing.members.length), notice])
    if (notice.kind === 'warning') return { ...dialable, ...remarks }
    return { ...dialable, outcome: 'partial', reason: notice.message, ...remarks }
  }
}

function noticeOf({ members, hosts }: Listing, { self, address }: SourceContext): Notice | undefined {
  const describe = (outside: OutsideNode[]) => `At the discovery function, ${describeOutsideHosts(outside)}`
  const isListed = self !== undefined && memberNamed(members, self) !== undefined
  // Anyone who may register could list this node with another address, so only the one that the agent knows counts.
  const own = isListed ? findOutside([{ node: self, address: address?.() }], hosts) : []
  if (own.length > 0) return { kind: 'warning', code: 'outside_hosts', message: describe(own) }
  const others = findOutside(members, hosts)
  return others.length === 0 ? undefined : { kind: 'partial', code: 'members_skipped', message: describe(others) }
}

function withoutOutside(observation: Observation, { hosts }: Listing): Observation {
  const isInside = (member: Member) => hostOutside(member, hosts) === undefined
  const { members = [], updates } = observation
  return {
    ...observation,
    members: members.filter(isInside),
    ...(updates && { updates: updates.filter(({ member }) => isInside(member)) }),
  }
}
