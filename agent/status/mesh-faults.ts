// Turns a survey (run/survey.ts) into a diagnosis for `status --mesh` and the page. A node that is down is missed by every other node, so the raw
// list of missing connections hides the cause.
import { needsOperator } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { countMissing, isFullyConnected, type MeshReport } from '../run/survey.ts'

/** The missing connections of a mesh by their cause. One node that is down is one fault, however many others miss it. */
export interface MeshFaults {
  /** The nodes that do not respond. */
  readonly silent: ReadonlySet<NodeName>
  /** The nodes that are running but refuse the connection, for example because their cookie differs. */
  readonly refusing: ReadonlySet<NodeName>
  /** The nodes that respond, but are connected to no other node that does. */
  readonly alone: ReadonlySet<NodeName>
  /** The nodes that each node is not connected to. For a node that sent no list, this follows from the lists of the others. */
  readonly missing: ReadonlyMap<NodeName, ReadonlySet<NodeName>>
  /** For each node that is not silent, refusing or alone, how many such nodes it misses. */
  readonly gaps: ReadonlyMap<NodeName, number>
}

/** Splits a controller's report into one for each group, and one without a name for its unnamed addresses. Any other report is one group without a name. */
export function splitByGroup(whole: MeshReport): { group: string | undefined; report: MeshReport }[] {
  if (whole.nodes[0]?.group === undefined) return [{ group: undefined, report: whole }]
  const { unnamed, ...report } = whole
  const groups = Array.from(
    Map.groupBy(report.nodes, ({ group }) => group),
    ([group, nodes]) => ({
      group,
      report: { ...report, nodes, missingConnections: countMissing(nodes) },
    }),
  )
  return unnamed === undefined
    ? groups
    : [...groups, { group: undefined, report: { ...whole, nodes: [], missingConnections: 0 } }]
}

/** Finds the causes of the missing connections in the report of one group. */
export function faultsOf({ nodes, by }: MeshReport): MeshFaults {
  const responding = nodes.filter((row) => 'missing' in row)
  const missing = new Map(nodes.map((row) => [row.node, new Set('missing' in row ? row.missing : [])]))
  for (const row of responding) for (const other of row.missing) missing.get(other)?.add(row.node)
  const isIsolated = (node: NodeName) =>
    responding.every((row) => row.node === node || missing.get(node)?.has(row.node))
  const [silent, refusing, alone] = [new Set<NodeName>(), new Set<NodeName>(), new Set<NodeName>()]
  for (const row of nodes) {
    if ('error' in row) {
      // A node can ask only over its own connections. If others see this one, it is running, and only a connection is missing.
      const wasAsked = row.error.code !== 'not_connected' || !missing.has(by)
      const kind = needsOperator(row.lastError?.code) ? refusing : silent
      if (wasAsked || isIsolated(row.node)) kind.add(row.node)
    } else if (responding.length > 1 && isIsolated(row.node)) alone.add(row.node)
  }
  const isHealthy = (node: NodeName) => !silent.has(node) && !refusing.has(node) && !alone.has(node)
  const gaps = new Map<NodeName, number>()
  for (const [node, others] of missing) if (isHealthy(node)) gaps.set(node, [...others].filter(isHealthy).length)
  return { silent, refusing, alone, missing, gaps }
}

/** Says what is wrong with a mesh: `3 nodes do not respond. The other 47 members are connected to each other`. */
export function summarizeMesh(report: MeshReport, { silent, refusing, alone, gaps }: MeshFaults): string {
  const { length } = report.nodes
  const unnamed = report.unnamed?.length ?? 0
  if (length + unnamed === 0) return 'No source lists a node'
  if (isFullyConnected(report))
    return length === 1 ? 'The mesh has one member' : `All ${length} members are connected to each other`
  const pairs = Math.ceil([...gaps.values()].reduce((sum, count) => sum + count, 0) / 2)
  const others = `${gaps.size < length + unnamed ? 'the other ' : ''}${gaps.size} members`
  const sentences = [
    unnamed > 0 && `${unnamed} listed ${unnamed === 1 ? 'address has' : 'addresses have'} no member`,
    refusing.size > 0 && `${refusing.size} ${refusing.size === 1 ? 'node refuses' : 'nodes refuse'} the connection`,
    silent.size > 0 && `${silent.size} ${silent.size === 1 ? 'node does' : 'nodes do'} not respond`,
    alone.size > 0 && `${alone.size} ${alone.size === 1 ? 'node is' : 'nodes are'} connected to no other`,
    pairs > 0 && `${pairs} ${pairs === 1 ? 'connection is' : 'connections are'} missing between ${others}`,
    pairs === 0 && gaps.size > 1 && `The other ${gaps.size} members are connected to each other`,
  ]
  return sentences.filter(Boolean).join('. ')
}
