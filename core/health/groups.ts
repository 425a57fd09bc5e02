// The health of a topology with `groupBy: basename`. Each group is a cluster of its own and is judged as one, and the
// topology has the worst status of its groups. merged-groups.ts checks that they are apart.
import { joinMessages, listNames } from '../common/excerpt.ts'
import { isRunning, type Member } from '../model/member.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import type { HealthInput } from './evidence.ts'
import { deriveHealth, type Health, MAX_DETAILED_MEMBERS, MEMBER_STATUSES } from './health.ts'
import { withMergedGroups } from './merged-groups.ts'
import type { HealthReason } from './reasons.ts'

interface JudgedGroup extends Health {
  readonly name: string
}

// JavaScript services are not grouped, so they are judged together. No basename is empty.
const SERVICES = ''
// The message of a connected topology describes this many groups, and names a few more.
const MAX_DESCRIBED = 5
// These reasons are about the sources, which all groups share.
const OF_SOURCES = new Set<HealthReason['code']>(['incomplete_list', 'source_empty', 'not_listed'])

/** Derives the health of each group, in time linear in the number of members, apart from sorting the groups. */
export function deriveGroupedHealth(input: HealthInput): Health {
  const groupOf = (node: NodeName) => (input.isConnectionless?.(node) ? SERVICES : basenameOf(node))
  const running = input.members.filter(isRunning)
  const names = new Set(running.map(({ node }) => groupOf(node)).sort())
  const [first = SERVICES] = [...names].filter((name) => name !== SERVICES)
  if (first === SERVICES) return deriveHealth(input)

  // What belongs to no group is reported once, with the first.
  const placeOf = ({ node }: { node: NodeName }) => (names.has(groupOf(node)) ? groupOf(node) : first)
  const members = Map.groupBy(input.members, placeOf)
  const unlisted = Map.groupBy(input.unlisted ?? [], placeOf)

  function judge(name: string, own: readonly Member[] = []): JudgedGroup {
    const health = deriveHealth({
      ...input,
      members: own,
      isDetailed: input.members.length <= MAX_DETAILED_MEMBERS,
      unlisted: unlisted.get(name),
      sources: name === first ? input.sources : [],
      minPeers: name === SERVICES ? undefined : input.minPeers,
    })
    const reasons = health.reasons.filter(({ code }) => name === first || code !== 'incomplete_list')
    return { ...health, name, reasons }
  }

  const judged = [...names].map((name) => judge(name, members.get(name)))
  const groups = judged.filter(({ name }) => name !== SERVICES)
  const worstFirst = judged.toSorted((a, b) => MEMBER_STATUSES.indexOf(a.status) - MEMBER_STATUSES.indexOf(b.status))
  const reasons = worstFirst.flatMap(reasonsOf)
  const verdicts = new Map(judged.flatMap((group) => group.members.map((member) => [member.node, member])))
  const health: Health = {
    status: worstFirst[0]?.status ?? 'unknown',
    message: reasons[0]?.message ?? describeConnected(judged),
    reasons,
    mesh: judged.some(({ mesh }) => mesh === 'partial') ? 'partial' : 'full',
    members: input.members.flatMap(({ node }) => verdicts.get(node) ?? []),
    groups: groups.map(({ name, status, members: own }) => ({
      name,
      status,
      nodes: own.flatMap(({ node, status: each }) => (each === 'leaving' ? [] : node)),
    })),
  }
  return withMergedGroups(health, input)
}

function reasonsOf({ name, reasons }: JudgedGroup): HealthReason[] {
  return reasons.map((each) => (OF_SOURCES.has(each.code) ? each : { ...each, message: about(name, each.message) }))
}

function describeConnected(groups: readonly JudgedGroup[]): string {
  const described = groups.slice(0, MAX_DESCRIBED).map(({ name, message }) => about(name, message))
  const others = groups.slice(MAX_DESCRIBED).map(({ name }) => name)
  return joinMessages(others.length === 0 ? described : [...described, `Also connected: ${listNames(others)}.`])
}

function about(name: string, message: string): string {
  return name === SERVICES ? `Services: ${message}` : `Group ${listNames([name])}: ${message}`
}
