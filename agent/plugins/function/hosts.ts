// Applies the `hosts` of a discovery function's topology. The function applies them to the plans that it makes, but an
// agent makes its own. Without this, anyone who may register could have it dial any host.
//
// A working cluster may have nodes outside these hosts. A list that lacks one is partial, and so removes nobody.
import type { Listing } from '../../../clients/typescript/api.ts'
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
    const notices = noticesAbout(listing, context)
    const [first] = notices
    if (first !== undefined && first.message !== logged) {
      context.log.warn({ source: context.source, code: first.code }, first.message)
    }
    logged = first?.message
    if (first === undefined) return observation
    const dialable = withoutOutside(observation, listing, first.code === 'outside_hosts' ? context.self : undefined)
    if (dialable.outcome === 'failed') return dialable
    const remarks = remarksOf([...noticesOf(observation, listing.members.length), ...notices])
    if (notices.every(({ kind }) => kind === 'warning')) return { ...dialable, ...remarks }
    return { ...dialable, outcome: 'partial', reason: first.message, ...remarks }
  }
}

function noticesAbout({ members, hosts }: Listing, { self, address }: SourceContext): Notice[] {
  const describe = (outside: OutsideNode[]) => `At the discovery function, ${describeOutsideHosts(outside)}`
  const isListed = self !== undefined && memberNamed(members, self) !== undefined
  // Anyone who may register could list this node with another address, so only the one that the agent knows counts.
  const own = isListed ? findOutside([{ node: self, address: address?.() }], hosts) : []
  const others = findOutside(members, hosts).filter(({ node }) => own.length === 0 || node !== self)
  const notices: Notice[] = []
  if (own.length > 0) notices.push({ kind: 'warning', code: 'outside_hosts', message: describe(own) })
  if (others.length > 0) notices.push({ kind: 'partial', code: 'members_skipped', message: describe(others) })
  return notices
}

/** `own` stays in the list, because an agent must know that its node is listed. It is never dialled. */
function withoutOutside(observation: Observation, { hosts }: Listing, own: string | undefined): Observation {
  const isInside = (member: Member) => member.node === own || hostOutside(member, hosts) === undefined
  const { members = [], updates } = observation
  return {
    ...observation,
    members: members.filter(isInside),
    ...(updates && { updates: updates.filter(({ member }) => isInside(member)) }),
  }
}
