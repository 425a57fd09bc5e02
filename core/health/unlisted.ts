// Describes the nodes that report to the function although no source lists them. Such a node usually runs under another
// name than its source derives, so a listed name without a report is probably the one that it should have.
import { listNames } from '../common/excerpt.ts'
import { basenameOf, hostOf, type NodeName } from '../model/node-name.ts'
import type { Reporter } from './gaps.ts'
import type { HealthReason } from './reasons.ts'

/** The last report of a node that no source lists, as plain JSON. */
export interface UnlistedCaller {
  readonly node: NodeName
  readonly at: number
  /** The peers that it could not connect. */
  readonly missing: readonly NodeName[]
}

/** The reason, if there is one, and the members whose lack of a report it explains. */
export interface UnlistedFinding {
  readonly reasons: readonly HealthReason[]
  readonly expected: readonly NodeName[]
}

interface Members {
  readonly names: ReadonlySet<NodeName>
  readonly reporters: ReadonlyMap<NodeName, Reporter>
  readonly hasRegistry: boolean
}

/** Matches the unlisted callers with the members that have no report. */
export function findUnlisted(callers: readonly UnlistedCaller[], members: Members): UnlistedFinding {
  const { names, reporters, hasRegistry } = members
  const current = callers.filter((caller) => !isRenamed(caller, reporters))
  const nodes = current.map(({ node }) => node).sort()
  if (nodes.length === 0) return { reasons: [], expected: [] }
  const silent = [...names].filter((node) => !reporters.has(node))
  const expected = [...new Set(current.flatMap((caller) => closestNames(caller, silent)))].sort()
  const sentences = [`No source lists ${listNames(nodes)}, which ${nodes.length === 1 ? 'has' : 'have'} sent a report.`]
  if (expected.length > 0) {
    sentences.push(`The sources expect ${listNames(expected)}.`)
    sentences.push("Unless a deploy is under way, correct the node names, or the source's basename or host.")
  }
  if (hasRegistry) sentences.push('To be in the registry, a node needs the register option and scope.')
  return { reasons: [{ code: 'not_listed', message: sentences.join(' '), nodes }], expected }
}

/** A misnamed node misses its own listed name. If all that it missed have appeared since, it is probably among them. */
function isRenamed({ at, missing }: UnlistedCaller, reporters: Members['reporters']): boolean {
  return missing.length > 0 && missing.every((node) => (reporters.get(node)?.since ?? -Infinity) > at)
}

function closestNames({ node, missing }: UnlistedCaller, listed: readonly NodeName[]): readonly NodeName[] {
  const onSameHost = listed.filter((each) => hostOf(each) === hostOf(node))
  if (onSameHost.length > 0) return onSameHost
  return listed.filter((each) => basenameOf(each) === basenameOf(node) || missing.includes(each))
}
