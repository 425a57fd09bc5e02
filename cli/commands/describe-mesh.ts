import { faultsOf, splitByGroup, summarizeMesh } from '../../agent/status/mesh-faults.ts'
import type { MeshReport } from '../../agent/loop/survey.ts'

// A wider matrix does not fit on a screen.
const MAX_DRAWN = 50
// The names of a whole mesh would hide the other lines.
const MAX_NAMED = 10

/**
 * Describes the connections between all members, a line each: a matrix, and then the nodes that miss a connection or did not answer. Above 50
 * nodes there is no matrix. In the matrix `●` is a connection, `○` a missing one, and `?` an unknown one. Each group of a controller has its own.
 */
export function describeMesh(whole: MeshReport): string[] {
  return splitByGroup(whole).flatMap(({ group, report }, index) => {
    const [summary, ...rest] = describeOneMesh(report)
    return [...(index > 0 ? [''] : []), group === undefined ? summary : `${group}: ${summary}`, ...rest]
  })
}

function describeOneMesh(report: MeshReport): [summary: string, ...lines: string[]] {
  const { nodes } = report
  const faults = faultsOf(report)
  const lines = nodes.flatMap((row) => {
    if ('error' in row) return [`${row.node}  ${(row.lastError ?? row.error).message}`]
    // A node that all others miss has a line of its own.
    const missing = faults.alone.has(row.node) ? row.missing : row.missing.filter((other) => faults.gaps.has(other))
    return missing.length === 0 ? [] : [`${row.node}  is not connected to ${nameSome(missing)}`]
  })
  const matrix = nodes.length === 0 || nodes.length > MAX_DRAWN ? [] : drawMatrix(report)
  return [summarizeMesh(report, faults), ...matrix, ...lines]
}

/** Lists at most ten names, and says how many more there are. */
function nameSome(names: readonly string[]): string {
  const more = names.length - MAX_NAMED
  return more > 1 ? `${names.slice(0, MAX_NAMED).join(', ')} and ${more} more` : names.join(', ')
}

function drawMatrix({ nodes }: MeshReport): string[] {
  const width = Math.max(...nodes.map(({ node }) => node.length))
  const numbers = nodes.map((_, index) => String(index + 1))
  const digits = String(nodes.length).length
  // The number of a column stands upright above it, so that each column needs one character.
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
