// The health of one group, for a deploy script that waits for a new build. A fault of the old build must not hold up
// the deploy that mends it.
import { listNames } from '../common/excerpt.ts'
import { isRunning } from '../model/member.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import type { HealthInput } from './evidence.ts'
import { deriveGroupedHealth } from './groups.ts'
import type { Health } from './health.ts'
import { withMergedGroups } from './merged-groups.ts'

/** Derives the health of the members with this basename. It is `unknown` while none of them is running. */
export function deriveGroupHealth(input: HealthInput, group: string): Health {
  const isInGroup = ({ node }: { node: NodeName }) => basenameOf(node) === group
  const members = input.members.filter(isInGroup)
  const health = deriveGroupedHealth({ ...input, members, unlisted: input.unlisted?.filter(isInGroup) })
  if (members.some(isRunning)) return withMergedGroups(health, input, deriveGroupedHealth(input))
  const message = `No member of the group ${listNames([group])} is up.`
  const others = health.reasons.filter(({ code }) => code !== 'no_members')
  return { ...health, status: 'unknown', message, reasons: [{ code: 'no_members', message, nodes: [] }, ...others] }
}
