import { describeDuration } from '../../../core/schema/duration.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { type Html, html } from '../../../runtime/page/html.ts'
import { drawMatrix } from '../../../runtime/page/matrix.ts'
import type { MeshPicture } from '../../../runtime/page/mesh-picture.ts'
import { inAddressOrder } from '../../../runtime/page/order.ts'
import { drawRing, MAX_RING } from '../../../runtime/page/ring.ts'
import { faultsOf, type MeshFaults, splitByGroup, summarizeMesh } from '../../status/mesh-faults.ts'
import { isFullyConnected, type MeshReport, type NodeReport } from '../../run/survey.ts'

const MAX_FAULTY = 25
const MAX_NAMES = 5

/** The report of one group with its faults and its drawing. */
interface DrawnGroup {
  /** Undefined if all members are one group. */
  readonly group: string | undefined
  readonly report: MeshReport
  readonly faults: MeshFaults
  readonly drawing: Html | undefined
}

/** A report, and a drawing for each of its groups. */
export interface DrawnMesh {
  readonly report: MeshReport
  readonly groups: readonly DrawnGroup[]
}

// A netsplit of 2,000 nodes has a million missing connections, and each keystroke in the search requests the page.
const drawn = new WeakMap<MeshReport, DrawnMesh>()

/** Draws the connections between the members of each group: a ring of up to 12 nodes, or a matrix. Names what is missing. */
export function drawMesh(whole: MeshReport): DrawnMesh {
  const known = drawn.get(whole)
  if (known !== undefined) return known
  const groups = splitByGroup(whole).map(({ group, report }) => {
    const nodes = inAddressOrder(report.nodes)
    const faults = faultsOf(report)
    const draw = nodes.length <= MAX_RING ? drawFew : drawMany
    return { group, report, faults, drawing: nodes.length === 0 ? undefined : draw(nodes, faults) }
  })
  const mesh = { report: whole, groups }
  drawn.set(whole, mesh)
  return mesh
}

/** Says in one paragraph whether the members of a group are connected to each other. */
function summarizeGroup({ group, report, faults }: DrawnGroup): Html {
  return html`<p class="${isFullyConnected(report) ? 'ok' : 'bad'}">${group !== undefined && `${group}: `}${summarizeMesh(report, faults)}.</p>`
}

/** Puts each drawing below its summary, and the age of the report below all. */
export function describeDrawn({ report, groups }: DrawnMesh, { self, now }: { self: string; now: number }): Html {
  if (report.nodes.length === 0 && report.unnamed === undefined)
    return html`<p class="wait">No source lists a node. <code>rollcall look</code> prints each source's response.</p>`
  return html`${groups.map(
    (each) => html`${summarizeGroup(each)}
${each.drawing}`,
  )}
<p class="soft">${report.by === self ? 'This agent' : report.by} asked the members ${describeDuration(now - report.at)} ago.</p>`
}

/** Says which nodes one node is connected to. Undefined if it is not in the report. */
export function describeLinks(node: NodeName, { groups }: DrawnMesh): Html | undefined {
  const own = groups.find(({ faults }) => faults.missing.has(node))
  const row = own?.report.nodes.find((each) => each.node === node)
  if (own === undefined || row === undefined) return undefined
  const { group, faults } = own
  const missing = [...(faults.missing.get(node) ?? [])]
  if (!faults.gaps.has(node) || 'error' in row) return describeRow(row, faults)
  return html`<p>Connected to all members${group !== undefined && ` of ${group}`}${missing.length > 0 && ` except ${nameSome(missing)}`}</p>`
}

function pictureOf(nodes: readonly NodeReport[], faults: MeshFaults): MeshPicture {
  const { alone, refusing, silent, gaps } = faults
  const missing = new Map(nodes.map(({ node }) => [node, faults.missing.get(node) ?? new Set<NodeName>()]))
  const unknown = new Set(nodes.flatMap((row) => ('error' in row ? [row.node] : [])))

  function labelOf(node: NodeName): string | undefined {
    if (refusing.has(node)) return 'refuses'
    if (silent.has(node)) return 'no response'
    if (alone.has(node)) return 'alone'
    const count = gaps.get(node) ?? 0
    return count > 0 ? `${count} missing` : undefined
  }

  return { missing, alone, unknown, labelOf, kindOf: (node) => (labelOf(node) === undefined ? 'ok' : 'bad') }
}

function drawFew(nodes: readonly NodeReport[], faults: MeshFaults): Html {
  return drawRing(
    pictureOf(nodes, faults),
    nodes.map((row) => describeRow(row, faults)),
  )
}

function describeRow(row: NodeReport, { silent, refusing, alone, missing, gaps }: MeshFaults): Html {
  if (refusing.has(row.node)) return html`<p class="bad">Refuses the connection</p>`
  if (alone.has(row.node)) return html`<p class="bad">Connected to no other node</p>`
  if (silent.has(row.node)) {
    return html`<p class="bad">Does not respond${'error' in row && row.error.code !== 'not_connected' && `: ${row.error.message}`}</p>`
  }
  const names = [...(missing.get(row.node) ?? [])].filter((other) => gaps.has(other))
  return html`${names.length > 0 && html`<p class="bad">Not connected to ${nameSome(names)}</p>`}`
}

function nameSome(names: readonly NodeName[]): string {
  const more = names.length - MAX_NAMES
  return `${names.toSorted().slice(0, MAX_NAMES).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

function drawMany(nodes: readonly NodeReport[], faults: MeshFaults): Html {
  const countOf = ({ node }: NodeReport) => faults.gaps.get(node) ?? nodes.length
  const faulty = nodes.filter((row) => countOf(row) > 0).toSorted((one, other) => countOf(other) - countOf(one))
  const rows = faulty.slice(0, MAX_FAULTY).map((row) => html`<li>${row.node}${describeRow(row, faults)}</li>`)
  const more = faulty.length - MAX_FAULTY
  return html`${drawMatrix(pictureOf(nodes, faults))}
${
  rows.length > 0 &&
  html`<details data-key="faults"><summary>Missing connections by node</summary><ul class="rows">${rows}</ul>
${more > 0 && html`<p class="soft">${more} more: use the search.</p>`}</details>`
}`
}
