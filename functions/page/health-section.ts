// The health of a topology on the function's status page: the verdict, and the picture of the mesh.
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { MAX_DETAILED_MEMBERS } from '../../core/health/health.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { type Html, html } from '../../runtime/page/html.ts'
import { drawMatrix } from '../../runtime/page/matrix.ts'
import type { MeshPicture } from '../../runtime/page/mesh-picture.ts'
import { inAddressOrder } from '../../runtime/page/order.ts'
import { drawRing, MAX_RING } from '../../runtime/page/ring.ts'

/** One member in the health document. */
export type MemberHealth = HealthDocument['members'][number]

/** The style of each status. */
export const KINDS = { connected: 'ok', degraded: 'bad', unknown: 'wait', leaving: 'soft' } as const

const MAX_REASONS = 10
const MAX_GROUPS = 10

/** The verdict, and below it the reasons that it does not state. */
export function describeVerdict({ status, message, reasons }: HealthDocument): Html {
  const others = reasons.slice(1, MAX_REASONS).map((reason) => html`<li>${reason.message}</li>`)
  return html`<p class="verdict ${KINDS[status]}">${message}</p>${others.length > 0 && html`<ul class="causes">${others}</ul>`}`
}

/** Draws the mesh, or with `groupBy` that of each group. */
export function drawHealth(health: HealthDocument): Html | undefined {
  if (health.groups === undefined) return drawMesh(health)
  const byName = new Map(health.members.map((member) => [member.node, member]))
  const pictures = health.groups.slice(0, MAX_GROUPS).map(({ name, nodes }) => {
    const members = nodes.flatMap((node) => byName.get(node) ?? [])
    const own = new Set(nodes)
    const reasons = health.reasons.filter((reason) => reason.nodes.some((node) => own.has(node)))
    const picture = drawMesh({ ...health, members, reasons })
    return html`${picture && html`<h3>${name}</h3>${picture}`}`
  })
  return html`${pictures}`
}

/** Undefined if there is nothing to draw, or if the reports cannot tell which connections exist. */
function drawMesh(health: HealthDocument): Html | undefined {
  const members = health.members.filter(({ status }) => status !== 'leaving')
  const isKnown = members.some(({ report }) => report?.missing)
  if (!isKnown || members.length < 2 || members.length > MAX_DETAILED_MEMBERS || health.mesh !== 'full')
    return undefined
  const sorted = inAddressOrder(members)
  const picture = pictureOf({ ...health, members: sorted })
  return members.length <= MAX_RING ? drawRing(picture, sorted.map(noteOn)) : drawMatrix(picture)
}

function noteOn({ status }: MemberHealth): Html {
  return html`${status !== 'connected' && html`<p class="${KINDS[status]}">${status}</p>`}`
}

function pictureOf({ members, reasons }: HealthDocument): MeshPicture {
  const names = members.map(({ node }) => node)
  const all = new Set(names)
  const alone = new Set(reasons.flatMap(({ code, nodes }) => (code === 'node_out' ? nodes : [])))
  const sides = reasons.find(({ code }) => code === 'split')?.sides ?? []
  // A report names only a few of its missing peers. The reasons have the rest.
  const missing = new Map<NodeName, ReadonlySet<NodeName>>(names.map((node) => [node, alone.has(node) ? all : alone]))
  const labels = new Map([...alone].map((node) => [node, 'out']))
  for (const [index, side] of sides.entries()) {
    const apart = new Set([...alone, ...sides.filter((other) => other !== side).flat()])
    for (const node of side) {
      missing.set(node, apart)
      labels.set(node, `side ${index + 1}`)
    }
  }

  function addMissing(node: NodeName, peer: NodeName): void {
    const known = missing.get(node)
    if (known !== undefined && all.has(peer) && !known.has(peer)) missing.set(node, new Set(known).add(peer))
  }

  for (const { node, report } of members) {
    for (const peer of report?.missing ?? []) {
      addMissing(node, peer.node)
      addMissing(peer.node, node)
    }
  }
  const kinds = new Map(members.map(({ node, status }) => [node, status === 'leaving' ? 'wait' : KINDS[status]]))
  return {
    missing,
    alone,
    ...uncertainOf(members),
    kindOf: (node) => kinds.get(node) ?? 'wait',
    labelOf: (node) => labels.get(node),
  }
}

/** Finds the members whose reports say nothing about their connections, and those whose reports lack some. */
function uncertainOf(members: readonly MemberHealth[]): Pick<MeshPicture, 'unknown' | 'truncated'> {
  const unsettled = members.filter(({ status }) => status !== 'connected').length
  const unknown = new Set<NodeName>()
  const truncated = new Set<NodeName>()
  for (const { node, status, report } of members) {
    const { connected = 0, expected = 0, missing } = report ?? {}
    const unheardOf = members.length - 1 - expected
    // A connected member may have yet to hear of a new one. Its connections to the others are known all the same.
    const excused = status === 'connected' ? unsettled : 0
    if (status === 'unknown' || missing === undefined || unheardOf > excused) unknown.add(node)
    else if (unheardOf > 0 || connected + missing.length < expected) truncated.add(node)
  }
  return { unknown, truncated }
}
