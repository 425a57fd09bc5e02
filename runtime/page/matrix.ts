// The adjacency matrix of a mesh that is too large for a ring. Each row is one small SVG, with runs of cells merged into one rectangle.
import type { NodeName } from '../../core/model/node-name.ts'
import { describeCount, type Html, html } from './html.ts'
import { type MeshPicture, unknownPeersIn } from './mesh-picture.ts'

// Above this, nodes with the same connections share a row.
const MAX_ROWS = 50
const MAX_GROUPS = 25

/** Draws which nodes are connected to each other, with a column for each member. */
export function drawMatrix(picture: MeshPicture): Html {
  const { missing, alone, unknown, labelOf } = picture
  const unknownPeersOf = unknownPeersIn(picture)
  const names = [...missing.keys()]
  const columnOf = new Map(names.map((node, index) => [node, index]))
  const isDense = names.length > MAX_ROWS
  // The members on one side of a split may share one set.
  const drawn = new Map<Iterable<NodeName>, string>()
  function cells(nodes: Iterable<NodeName> = []): string {
    const path = drawn.get(nodes) ?? pathOf(Array.from(nodes, (node) => columnOf.get(node) ?? 0))
    drawn.set(nodes, path)
    return path
  }
  const kindOf = (node: NodeName) =>
    alone.has(node) ? 'alone' : `${labelOf(node)}${unknownPeersOf(node).size}${cells(missing.get(node))}`
  const groups = isDense
    ? [...Map.groupBy(names, kindOf).values()].toSorted((one, other) => other.length - one.length)
    : names.map((node) => [node])
  const label = labelsFor(names)

  function drawRow([node = '', ...others]: readonly NodeName[]): Html {
    const text = labelOf(node)
    const paths = {
      unknown: cells(unknownPeersOf(node)),
      missing: cells(missing.get(node)),
      own: cells(isDense ? [] : [node]),
    }
    const whole = `M0 0h${names.length}v1H0z`
    return html`<li><i>${!isDense && (columnOf.get(node) ?? 0) + 1}</i><span>${others.length > 0 ? `${others.length + 1} nodes` : label(node)}</span><svg viewBox="0 0 ${names.length} 1" preserveAspectRatio="none" aria-hidden="true"><path class="there" d="${whole}"/>${Object.entries(
      paths,
    ).map(
      ([kind, path]) => path !== '' && html`<path class="${kind}" d="${path}"/>`,
    )}${!isDense && html`<path fill="url(#cell)" d="${whole}"/>`}</svg><b${text && html` class="bad"`}><small>${text}</small></b></li>`
  }

  const shown = isDense ? groups.slice(0, MAX_GROUPS) : groups
  const more = names.length - shown.flat().length
  // A drawing can use the pattern of another one in the page.
  return html`<svg class="cells" aria-hidden="true"><pattern id="cell" width="1" height="1" patternUnits="userSpaceOnUse"><path d="M.88 0H1v1H.88z"/></pattern></svg>
<ol class="matrix${isDense && ' dense'}">${shown.map(drawRow)}</ol>
<p class="key soft">${isDense ? 'A column for each member, a row for those with the same connections:' : 'A row and a column for each member:'} <span>connected</span> <span class="missing">missing</span>${unknown.size > 0 && html` <span class="unknown">unknown</span>`}</p>
${more > 0 && html`<p class="soft">Use the search for the ${describeCount(more, 'member')} without a row.</p>`}`
}

/** Draws the cells of these columns. Neighbours become one rectangle. */
function pathOf(columns: readonly number[]): string {
  const sorted = Uint32Array.from(columns).sort()
  let [path, width] = ['', 0]
  for (const [index, column] of sorted.entries()) {
    width++
    if (sorted[index + 1] === column + 1) continue
    path += `M${column + 1} 0v1h-${width}V0z`
    width = 0
  }
  return path
}

/** Makes short labels, which differ where the names do: without the basename and the domain that all names share. */
function labelsFor(names: readonly string[]): (name: string) => string {
  const shared = (part: RegExp) => {
    const [first = '', ...others] = new Set(names.map((name) => part.exec(name)?.[0] ?? ''))
    return others.length === 0 ? first.length : 0
  }
  const start = shared(/^.*@/)
  const end = shared(/(?<=@[^.]+)\.[^@]*[a-z][^@]*$/i)
  return (name) => name.slice(start, name.length - end)
}
