import type { SourceReport } from '../../core/plan/types.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import type { Facts } from '../state/facts.ts'

/** The ids of the sources of each configured topology. */
export function sourceIdsOf(topologies: Facts['topologies']): Record<string, string[]> {
  return Object.fromEntries(
    Object.entries(topologies).map(([name, { sources }]) => [name, sources.map(({ id }) => id)]),
  )
}

/** Whether the last lookup of this run succeeded. A report from the state of an earlier run has an outcome, but no time. */
export function isResponding({ outcome, at, error }: SourceReport): boolean {
  return at !== undefined && outcome !== undefined && outcome !== 'failed' && error === undefined
}

/** Describes the last lookup of a source and, separately, what rollcall remembers from earlier ones. */
export function describeLookup(report: SourceReport, now: number): string {
  // The running agent may be too old to report `listed`.
  const { outcome, at, staleSince, members, listed = members } = report
  const count = (number: number) => `${number} ${number === 1 ? 'member' : 'members'}`
  const remembered = members === 0 ? '' : `; ${count(members)} remembered`
  if (outcome === undefined || at === undefined) return `has not responded yet${remembered}`
  const ago = (then: number) => `${describeDuration(now - then)} ago`
  if (outcome === 'failed') {
    const last = staleSince === undefined ? 'has never responded' : `last responded ${ago(staleSince)}`
    return `failed ${ago(at)}, ${last}${remembered}`
  }
  const more = members > listed ? `; ${members - listed} more remembered from earlier responses` : ''
  return `${count(listed)}, ${outcome}, ${ago(at)}${more}`
}
