// Formats the output of `rollcall status --mesh`.
import { faultsOf, splitByGroup, summarizeMesh } from '../../agent/status/mesh-faults.ts'
import type { MeshReport } from '../../agent/run/survey.ts'

// A wider matrix does not fit on a screen.
const MAX_MATRIX_NODES = 50
// Listing every node of a large cluster would bury the other lines.
const MAX_NAMED = 10

/**
 * Returns a connection matrix, then a line for each node that lacks a connection or did not respond. In the matrix `●` is a connection, `○` a missing
 * one, and `?` an unknown one. It is left out above 50 nodes. Each group of a controller gets its own matrix.
 */
export function describeMesh(cluster: MeshReport): string[] {
  return splitByGroup(cluster).flatMap(({ group, report }, index) => {
    const [summary, ...rest] = describeOneMesh(report)
    return [...(index > 0 ? [''] : []), group === undefined ? summary : `${group}: ${summary}`, ...rest]
  })
}

function describeOneMesh(report: MeshReport): [summary: string, ...lines: string[]] {
  const { nodes, unnamed = [] } = report
  const faults = faultsOf(report)
  const lines = nodes.flatMap((row) => {
    if ('error' in row) return [`${row.node}  ${(row.lastError ?? row.error).message}`]
    // An isolated node gets its own line, so the other lines do not repeat it.
    const missing = faults.alone.has(row.node) ? row.missing : row.missing.filter((other) => faults.gaps.has(other))
    return missing.length === 0 ? [] : [`${row.node}  is not connected to ${listSome(missing)}`]
  })
  const matrix = nodes.length === 0 || nodes.length > MAX_MATRIX_NODES ? [] : drawMatrix(report)
  return [
    summarizeMesh(report, faults),
    ...matrix,
    ...lines,
    ...unnamed.map(({ host, message }) => `${host}  ${message}`),
  ]
}

/** Lists at most ten names, and says how many more there are. */
function listSome(names: readonly string[]): string {
  const more = names.length - MAX_NAMED
  return more > 1 ? `${names.slice(0, MAX_NAMED).join(', ')} and ${more} more` : names.join(', ')
}

function drawMatrix({ nodes }: MeshReport): string[] {
  const width = Math.max(...nodes.map(({ node }) => node.length))
  const numbers = nodes.map((_, index) => String(index + 1))
  const digits = String(nodes.length).length
  // Column numbers are written vertically, so that each column is one character wide.
  const heads = Array.from({ length: digits }, (_, digit) =>
    [' '.repeat(digits + 2 + width), ...numbers.map((number) => number.padStart(digits)[digit])].join(' '),
  )
  const rows = nodes.map((row, index) => {
    const missing = 'missing' in row ? new Set(row.missing) : undefined
    const cells = nodes.map(({ node }) =>
      node === row.node ? '·' : missing === undefined ? '?' : missing.has(node) ? '○' : '●',
    )
    return [`${numbers[index]?.padStart(digits)}  ${row.node.padEnd(width)}`, ...cells].join(' ')
  })
  return [...heads, ...rows]
}
