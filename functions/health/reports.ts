// The reports that arrive with requests. Those of plan requests stay with this instance.
import type { KeptReport } from '../../core/health/evidence.ts'
import { type HealthReport, parseReport, receiveReport } from '../../core/health/report.ts'
import type { UnlistedCaller } from '../../core/health/unlisted.ts'
import { type Member, memberNamed } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import type { SavedState } from '../cache/saved-state.ts'

/** The last report of each member of one topology. */
export interface PlanReports {
  reportOf(node: NodeName): KeptReport | undefined
  /** The latest callers that are not among the members. */
  unlisted(current: Current): UnlistedCaller[]
  /** Keeps the report of a member, or notes that its sender is not one. */
  keep(node: NodeName, report: HealthReport, current: Current): void
}

interface Current {
  /** Sorted by name. */
  readonly members: readonly Member[]
  readonly now: number
}

// A few names show the mistake, and any token with the plan scope can invent more.
const MAX_UNLISTED = 10
// A node at rest sends a report once a minute.
const MAX_AGE_MS = 90_000

/** Validates the `report` of a request. A malformed one is logged, and the request continues without it. */
export function readReport(
  given: unknown,
  sender: { topology: string; node: NodeName },
  log: Log,
): HealthReport | undefined {
  if (given === undefined || given === null) return undefined
  const report = parseReport(given)
  if (report === undefined) log.warn(sender, 'ignored a malformed report: see Report in /openapi.json')
  return report
}

/** Creates a store that has at most twice as many reports as there are members. */
export function createPlanReports(topology: string, saved?: SavedState): PlanReports {
  const reports = new Map<NodeName, KeptReport>()
  const keyOf = (node: NodeName) => `report ${topology} ${node}`
  const reportOf = (node: NodeName) => reports.get(node) ?? (saved?.get(keyOf(node)) as KeptReport | undefined)
  const callersKey = `unlisted ${topology}`
  let callers = (saved?.get(callersKey) ?? []) as UnlistedCaller[]

  function unlisted({ members, now }: Current): UnlistedCaller[] {
    return callers.filter(({ node, at }) => {
      // In a deploy, a node calls a little before it is listed, and a little after.
      const wasListed = at <= (reportOf(node)?.until ?? -Infinity)
      return Math.abs(now - at) <= MAX_AGE_MS && !wasListed && memberNamed(members, node) === undefined
    })
  }

  function keepUnlisted(node: NodeName, { missing = [] }: HealthReport, current: Current): void {
    const others = unlisted(current).filter((caller) => caller.node !== node)
    callers = [...others, { node, at: current.now, missing: missing.map((peer) => peer.node) }].slice(-MAX_UNLISTED)
    saved?.set(callersKey, callers, MAX_AGE_MS)
  }

  return {
    reportOf,
    unlisted,

    keep(node, given, { members, now }) {
      if (memberNamed(members, node) === undefined) return keepUnlisted(node, given, { members, now })
      // The old report of a node that has gone may be deleted below.
      callers = unlisted({ members, now })
      const before = reportOf(node)
      const report = receiveReport(given, before && now <= before.until ? before.report : undefined, now)
      const kept = { report, until: report.at + MAX_AGE_MS }
      reports.set(node, kept)
      saved?.set(keyOf(node), kept, MAX_AGE_MS)
      if (reports.size <= 2 * members.length) return
      for (const name of reports.keys()) if (memberNamed(members, name) === undefined) reports.delete(name)
    },
  }
}
