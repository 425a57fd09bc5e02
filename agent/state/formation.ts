// The sentences that say whether a topology is formed. "Formed" only means that `minPeers` is reached, so it never stands alone: the log, `status`,
// `plan`, `doctor` and the page all add how many nodes are connected and which are missing.
import { joinMessages, listNames } from '../../core/common/excerpt.ts'
import { needsOperator } from '../../core/model/dial-errors.ts'
import type { PlanTopologyReport } from '../../core/plan/types.ts'
import type { GroupReport } from './agent-plan.ts'
import { countConnected, describeSilence, isMissing, type Roster, rosterOf } from './peers.ts'
import type { Role } from './role.ts'

// A message quotes the errors of at most this many peers. Most peers fail for the same reason, and /v1/plan has every error.
const MAX_PEERS = 3
// Five names of pods, each with an error code.
const MAX_NAMES_LENGTH = 500

/** A missing node or an unnamed address, and its last error if it has one. */
interface MissingEntry {
  readonly name: string
  readonly code?: string | undefined
  readonly message?: string | undefined
}

/** What is missing from a roster. A refusal needs an operator, so it comes first and survives the truncation of a list. */
function missingIn({ peers, unnamed = [] }: Roster): MissingEntry[] {
  const named = peers.filter(isMissing).map(({ node, state, lastError }): MissingEntry => {
    if (state === 'silent') return { name: node, ...describeSilence(node) }
    const waiting = state === 'backoff' ? `${node} is waiting for its next dial.` : undefined
    return { name: node, code: lastError?.code, message: lastError?.message ?? waiting }
  })
  const rank = ({ code }: MissingEntry) => (needsOperator(code) ? 0 : 1)
  const all = [...named, ...unnamed.map(({ host, code, message }) => ({ name: host, code, message }))]
  return all.sort((one, other) => rank(one) - rank(other))
}

/** Names nodes or addresses with their error codes: `c@10.0.0.3 (cookie_rejected), d@10.0.0.4`. */
export function listWithCodes(entries: readonly Omit<MissingEntry, 'message'>[]): string {
  return listNames(
    entries.map(({ name, code }) => (code === undefined ? name : `${name} (${code})`)),
    MAX_NAMES_LENGTH,
  )
}

/** The first of these messages, and how many more there are. */
export function firstMessages(messages: readonly string[]): string[] {
  const more = messages.length - MAX_PEERS
  return [...messages.slice(0, MAX_PEERS), ...(more > 0 ? [`${more} more not shown.`] : [])]
}

/** Counts the connected peers and names the others: `3 of 5 nodes connected; missing: c@10.0.0.3 (cookie_rejected), d@10.0.0.4`. */
export function describeConnected(roster: Roster, { words: { peer } }: Role): string {
  const { connected, total } = countConnected(roster)
  if (total === 0) return roster.peers.length === 0 ? `no ${peer}s known` : `no ${peer}s to connect`
  const count = `${connected} of ${total} ${peer}${total === 1 ? '' : 's'} connected`
  return connected === total ? count : `${count}; missing: ${listWithCodes(missingIn(roster))}`
}

/** Describes a topology: `formed, 3 of 5 nodes connected; missing: …`. `roster` is that of all topologies. */
export function describeTopology(
  topology: string,
  { formed, roster, role }: { formed: boolean; roster: Roster; role: Role },
): string {
  return `${formed ? 'formed' : 'not formed'}, ${describeConnected(rosterOf(topology, roster), role)}`
}

/** One sentence for each source of a topology that has never responded. */
export function describeSilentSources({ sources }: PlanTopologyReport): string[] {
  return Object.entries(sources).flatMap(([id, { outcome, staleSince, error }]) => {
    if (outcome === undefined) return [`The ${id} source has not responded yet.`]
    return outcome === 'failed' && staleSince === undefined
      ? [`The ${id} source has never responded. ${error?.message}`]
      : []
  })
}

function describeStaleSources({ sources }: PlanTopologyReport): string[] {
  return Object.entries(sources).flatMap(([id, { listed, error }]) =>
    listed === undefined || error === undefined ? [] : `The ${id} source is failing. ${error.message}`,
  )
}

interface FormationState {
  /** The roster of this topology. */
  readonly roster: Roster
  readonly groups: readonly GroupReport[]
  readonly role: Role
  readonly minPeers: number | undefined
}

/** Says why a topology is not formed: which sources have not responded, how many members are connected, and the first errors. */
export function whyNotFormed(
  report: PlanTopologyReport,
  { roster, groups, role, minPeers = 1 }: FormationState,
): string {
  const counts = countConnected(roster)
  // With no node missing, a failing source is the only clue.
  const staleSources = counts.connected === counts.total ? describeStaleSources(report) : []
  const silentSources = [...describeSilentSources(report), ...staleSources]
  const required = role.required(minPeers)

  function describeShortage(part: Roster, prefix = ''): string[] {
    const { connected, total } = countConnected(part)
    if (connected >= required) return []
    if (role.answersForAll && total === 0) return silentSources.length > 0 ? [] : ['The sources list no node.']
    const count = `${prefix}${connected} of ${total} ${role.words.members} are connected, expected at least ${required}.`
    return [count, ...firstMessages(missingIn(part).flatMap(({ message }) => message ?? []))]
  }

  function describeGroups(): string[] {
    const broken = groups.filter(({ formed }) => !formed)
    const shortages = (broken.length > 0 ? broken : groups).slice(0, MAX_PEERS).flatMap(({ name, nodes }) => {
      return describeShortage({ peers: roster.peers.filter(({ node }) => nodes.includes(node)) }, `In ${name}, `)
    })
    return [...shortages, ...firstMessages(roster.unnamed?.map(({ message }) => message) ?? [])]
  }

  const reasons = joinMessages([...silentSources, ...(groups.length > 1 ? describeGroups() : describeShortage(roster))])
  // The sources also warn about each unnamed address.
  const isSaid = (code: string | undefined, message: string) =>
    roster.unnamed?.some((address) => code === 'address_without_node' || message.startsWith(address.message))
  const warnings = Object.values(report.sources)
    .flatMap(({ notices = [] }) => notices)
    .flatMap(({ kind, code, message }) => (kind === 'warning' && !isSaid(code, message) ? message : []))
  return joinMessages([reasons, ...warnings].filter(Boolean))
}
