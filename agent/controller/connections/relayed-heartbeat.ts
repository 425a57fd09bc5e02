// Finds out whether a member is alive when the controller has no connection to it. Its peers report a connection to a
// dead host until their tick time has passed, so some of them ping it.
//
// A live member must pass the probes of each newcomer, and a dead one must not keep newcomers out. This evidence does
// not depend on what the controller saw earlier, so a restarted controller decides as one that kept running.
import { traitsOf } from '../../../core/model/dial-errors.ts'
import type { NodeGroup } from '../node-group.ts'
import type { NodeRecord } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'

// More than one, so that a single slow relay or connection does not make a member look dead.
const RELAYS = 2
// A healthy node replies within this time, also across an ocean. A join can wait this long for a dead member.
const REPLY_MS = 1_000

/** The members for which only their peers vouch. A JavaScript node is not among them: it responds to each redial. */
export function vouchedMembers(group: NodeGroup): NodeRecord[] {
  return [...group.records.values()].filter(
    ({ node, link, failure }) =>
      link.phase !== 'open' && traitsOf(failure?.code).cause !== 'not_erlang' && group.mesh().has(node),
  )
}

/** Has some members ping these nodes, and reports the results to the table. Never rejects. */
export async function relayHeartbeats(
  members: readonly NodeRecord[],
  group: NodeGroup,
  { table, signal }: ClusterContext,
): Promise<void> {
  if (members.length === 0) return
  const nodes = members.map(({ node }) => node)
  const relays = [...group.mesh()]
    .filter((node) => group.records.get(node)?.missedBeats === 0)
    .flatMap((node) => group.views.get(node) ?? [])
    .slice(0, RELAYS)
  const results = await Promise.allSettled(relays.map((relay) => relay.pingPeers(nodes, REPLY_MS, signal)))
  const replies = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  // A relay that fails says nothing about its peers.
  if (replies.length === 0) return
  for (const record of members) {
    const hasReplied = replies.some((replied) => replied.has(record.node))
    table.noteRelayedBeat(record, hasReplied)
  }
}
