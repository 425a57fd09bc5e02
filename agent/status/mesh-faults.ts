import { needsOperator } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { countMissing, isWhole, type MeshReport } from '../loop/survey.ts'

/** The missing connections of a mesh by their cause. One node that is down is one fault, however many others miss it. */
export interface MeshFaults {
  /** The nodes that do not answer. */
  readonly silent: ReadonlySet<NodeName>
  /** The nodes that run, and refuse the connection: they have another cookie, for example. */
  readonly refusing: ReadonlySet<NodeName>
  /** The nodes that answer, and are connected to no other one that does. */
  readonly alone: ReadonlySet<NodeName>
  /** The nodes that each node is not connected to. Where a node gave no list, the lists of the others tell. */
  readonly missing: ReadonlyMap<NodeName, ReadonlySet<NodeName>>
  /** For each node that is not silent, refusing or alone, how many such nodes it misses. */
  readonly gaps: ReadonlyMap<NodeName, number>
}

/** Splits a controller's report into one for each group. Any other report is one group without a name. */
export function splitByGroup(report: MeshReport): { group: string | undefined; report: MeshReport }[] {
  if (report.nodes[0]?.group === undefined) return [{ group: undefined, report }]
  return Array.from(
    Map.groupBy(report.nodes, ({ group }) => group),
    ([group, nodes]) => ({
      group,
      report: { ...report, nodes, missingConnections: countMissing(nodes) },
    }),
  )
}

/** Finds the causes of the missing connections in the report of one group. */
export function faultsOf({ nodes, by }: MeshReport): MeshFaults {
  const answering = nodes.filter((row) => 'missing' in row)
  const missing = new Map(nodes.map((row) => [row.node, new Set('missing' in row ? row.missing : [])]))
  for (const row of answering) for (const other of row.missing) missing.get(other)?.add(row.node)
  const isCutOff = (node: NodeName) => answering.every((row) => row.node === node || missing.get(node)?.has(row.node))
  const [silent, refusing, alone] = [new Set<NodeName>(), new Set<NodeName>(), new Set<NodeName>()]
  for (const row of nodes) {
    if ('error' in row) {
      // A member asks only over its own connections. If others see the node, it runs, and a connection is missing.
      const wasAsked = row.error.code !== 'not_connected' || !missing.has(by)
      const kind = needsOperator(row.lastError?.code) ? refusing : silent
      if (wasAsked || isCutOff(row.node)) kind.add(row.node)
    } else if (answering.length > 1 && isCutOff(row.node)) alone.add(row.node)
  }
  const isOther = (node: NodeName) => !silent.has(node) && !refusing.has(node) && !alone.has(node)
  const gaps = new Map<NodeName, number>()
  for (const [node, others] of missing) if (isOther(node)) gaps.set(node, [...others].filter(isOther).length)
  return { silent, refusing, alone, missing, gaps }
}

/** Says what is wrong with a mesh: `3 nodes do not answer. The other 47 members are connected to each other`. */
export function summarizeMesh(report: MeshReport, { silent, refusing, alone, gaps }: MeshFaults): string {
  const { length } = report.nodes
  if (length === 0) return 'No source lists a node'
  if (isWhole(report))
    return length === 1 ? 'The mesh has one member' : `All ${length} members are connected to each other`
  const pairs = Math.ceil([...gaps.values()].reduce((sum, count) => sum + count, 0) / 2)
  const others = `${gaps.size < length ? 'the other ' : ''}${gaps.size} members`
  const sentences = [
    refusing.size > 0 && `${refusing.size} ${refusing.size === 1 ? 'node refuses' : 'nodes refuse'} the connection`,
    silent.size > 0 && `${silent.size} ${silent.size === 1 ? 'node does' : 'nodes do'} not answer`,
    alone.size > 0 && `${alone.size} ${alone.size === 1 ? 'node is' : 'nodes are'} connected to no other`,
    pairs > 0 && `${pairs} ${pairs === 1 ? 'connection is' : 'connections are'} missing between ${others}`,
    pairs === 0 && gaps.size > 1 && `The other ${gaps.size} members are connected to each other`,
  ]
  return sentences.filter(Boolean).join('. ')
}
