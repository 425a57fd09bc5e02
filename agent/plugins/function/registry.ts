// What follows if a registry is the discovery function's only source. Every running node is then expected to have a
// lease, which helps to decide whether a node without a peer is the first one (state/first-node.ts).
import type { Listing } from '../../../clients/typescript/api.ts'
import { isRegisteredErlangNode, memberNamed, type Observation, withNotices } from '../../../core/model/member.ts'
import type { Notice } from '../../../core/model/notice.ts'
import type { SourceContext } from '../../../sources/source.ts'
import type { LeasedObservation } from '../../state/facts.ts'

/** `registration` is `pending` until the function has accepted it for the first time. */
type ApplyRegistry = (
  observation: Observation,
  listing: Listing,
  context: SourceContext & { readonly registration: 'off' | 'pending' | 'done' },
) => LeasedObservation

const FACT = "This node is not in the registry, the discovery function's only source, so no other node can find it."
const ADVICE = { off: 'Set register: true in the function source.', pending: 'Its registration fails: see the log.' }

/** Creates the function that adds the leases to an observation, and a notice if this node has none. */
export function createRegistryReader(): ApplyRegistry {
  let hasLogged = false

  return (observation, { sources, members }, { self, source, log, registration }) => {
    const kinds = sources.map(({ source: id, kind = id }) => kind)
    if (self === undefined || kinds.length !== 1 || kinds[0] !== 'registry') return observation
    const leased = members.filter(isRegisteredErlangNode).map(({ node }) => node)
    if (registration === 'done' || memberNamed(members, self) !== undefined) return { ...observation, leased }
    const notice: Notice = { kind: 'warning', code: 'unregistered', message: `${FACT} ${ADVICE[registration]}` }
    if (!hasLogged) log.warn({ source, code: notice.code }, notice.message)
    hasLogged = true
    return { ...withNotices(observation, [notice]), leased }
  }
}
