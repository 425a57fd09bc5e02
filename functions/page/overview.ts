// The top of the function's status page: one line for each topology. A section can be several screens long, so without
// this a fault in a later one would be out of view.
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { describeCount, type Html, html, SYMBOLS } from '../../runtime/page/html.ts'
import { KINDS } from './health-section.ts'

/** What the overview shows of a topology. */
export interface TopologyState {
  readonly topology: string
  readonly status: HealthDocument['status']
  /** The number of members. Undefined if they could not be read. */
  readonly members: number | undefined
  /** The number of lost nodes. */
  readonly lost: number
}

const WORST_FIRST = ['degraded', 'unknown', 'connected'] as const

/** The worst status of the topologies, with its symbol. It is `unknown` if there is no topology. */
export function describeWorst(states: readonly TopologyState[]): string {
  const worst = WORST_FIRST.find((each) => states.some(({ status }) => status === each)) ?? 'unknown'
  return `${SYMBOLS[KINDS[worst]]} ${worst}`
}

/** Lists the topologies, the worst first. Each links to its section, which ends a search that may hide it. */
export function listStates(states: readonly TopologyState[], isSearch: boolean): Html {
  const sorted = states.toSorted((a, b) => WORST_FIRST.indexOf(a.status) - WORST_FIRST.indexOf(b.status))
  return html`<ul class="overview">${sorted.map((state) => describeState(state, isSearch))}</ul>`
}

/** The `id` of a topology's section. The prefix avoids a clash if a topology is named `search` or `token`. */
export function sectionIdOf(topology: string): string {
  return `topology-${topology}`
}

function describeState({ topology, status, members, lost }: TopologyState, isSearch: boolean): Html {
  const facts = [status, lost > 0 && `${lost} lost`, members !== undefined && describeCount(members, 'member')]
  const link = html`<a href="${isSearch && '?'}#${sectionIdOf(topology)}">${topology}</a>`
  return html`<li class="${KINDS[status]}" data-key="${topology}">${link} <span>${facts.filter(Boolean).join(', ')}</span></li>`
}
