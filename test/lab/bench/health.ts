// The time of the health, against that of a cluster with a tenth of the members. Linear time gives a ratio of about 10.
import { deriveHealth } from '../../../core/health/health.ts'
import { type HealthReport, MAX_MISSING, receiveReport } from '../../../core/health/report.ts'
import { up } from '../../../core/model/member.ts'
import { nodesOf } from '../../support/reports.ts'
import { compareMs, type Figure, timeFigure } from './figure.ts'

const MEMBERS = 10_000
const LOST = { code: 'epmd_unreachable', unexpected: true }
/** How many members are cut off from the others. */
const CASES = { connected: () => 0, 'one node out': () => 1, 'split in half': (count: number) => count / 2 }

export async function healthFigures(): Promise<Figure[]> {
  const figures: Figure[] = []
  for (const [name, cutOf] of Object.entries(CASES)) {
    const [subject, floor] = [MEMBERS, MEMBERS / 10].map((count) => workOf(count, cutOf(count)))
    const { subjectMs, floorMs } = await compareMs(subject, floor, { rounds: 21, warmup: 5 })
    const times = { subject: subjectMs, floor: floorMs }
    figures.push(timeFigure(`health of ${MEMBERS} members against ${MEMBERS / 10}, ${name}`, times))
  }
  return figures
}

function workOf(count: number, cut: number): () => unknown {
  const nodes = nodesOf(count)
  const sides = [nodes.slice(0, cut), nodes.slice(cut)]
  const reports = new Map()
  for (const [index, side] of sides.entries()) {
    const missing = sides[1 - index].slice(0, MAX_MISSING).map((node) => ({ node, ...LOST }))
    for (const node of side) {
      const firstPeer = side.find((peer) => peer !== node)
      const given: HealthReport = { version: '1', connected: side.length - 1, expected: count - 1, missing, firstPeer }
      reports.set(node, { report: receiveReport(given, receiveReport(given, undefined, 0), 5_000), until: 30_000 })
    }
  }
  const input = { members: nodes.map(up), outcome: 'complete', isPartial: false, now: 5_000 } as const
  return () => deriveHealth({ ...input, reportOf: (node) => reports.get(node) })
}
