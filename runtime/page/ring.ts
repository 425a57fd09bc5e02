import { type Html, html } from './html.ts'
import { type MeshPicture, unknownPeersIn } from './mesh-picture.ts'

/** In a ring of more nodes, the lines can no longer be told apart. */
export const MAX_RING = 12
// The size of the ring, in the units of its drawing. The circles of the nodes have room for a number.
const [CENTRE, RADIUS, CIRCLE] = [160, 141, 17]
const LEGEND = html`<p class="key legend soft">Connections: <span>connected</span> <span class="missing">missing</span> <span class="unknown">unknown</span></p>
<p class="key legend soft">Nodes: <span class="node-ok">connected</span> <span class="node-bad">degraded</span> <span class="node-wait">unknown</span></p>`

/** Draws the members in a ring, beside a list that has each one's name and note, and above a legend. */
export function drawRing(picture: MeshPicture, notes: readonly Html[]): Html {
  const { missing, kindOf } = picture
  const unknownPeersOf = unknownPeersIn(picture)
  const nodes = [...missing.keys()]
  const points = nodes.map((_, index) => {
    const angle = (2 * Math.PI * index) / nodes.length - Math.PI / 2
    return [CENTRE + RADIUS * Math.cos(angle), CENTRE + RADIUS * Math.sin(angle)].map((value) => value.toFixed(1))
  })
  const lines = { there: '', unknown: '', missing: '' }
  nodes.forEach((node, from) => {
    for (const [to, other] of nodes.entries()) {
      const isUnknown = unknownPeersOf(node).has(other)
      const kind = missing.get(node)?.has(other) ? 'missing' : isUnknown ? 'unknown' : 'there'
      if (to > from) lines[kind] += `M${points[from]?.join()}L${points[to]?.join()}`
    }
  })
  const height = Math.max(...points.map(([, y]) => Number(y))) + CENTRE - RADIUS
  // The list beside the drawing says the same in words.
  return html`<div class="ring"><svg viewBox="0 0 ${2 * CENTRE} ${height}" aria-hidden="true">
${Object.entries(lines).map(([kind, path]) => path !== '' && html`<path class="${kind}" d="${path}"/>`)}
${nodes.map((node, index) => {
  const [x, y] = points[index] ?? []
  return html`<g class="${kindOf(node)}"><circle cx="${x}" cy="${y}" r="${CIRCLE}"/><text x="${x}" y="${y}">${index + 1}</text></g>`
})}</svg>
<ol>${nodes.map((node, index) => html`<li><i>${index + 1}</i><div>${node}${notes[index]}</div></li>`)}</ol></div>
${LEGEND}`
}
