import { lineOf, startNode } from './child.ts'
import { type Figure, timeFigure } from './figure.ts'

const MESH_SIZE = 100
const MESH_ROUNDS = 3

/** The time until 100 JavaScript nodes in one process are all connected, compared with as many bare TCP connections. */
export async function memberFigures({ root }: { root: string }): Promise<Figure[]> {
  const child = startNode(['test/lab/bench/member-mesh.ts', String(MESH_SIZE), String(MESH_ROUNDS)], { root })
  try {
    const printed = await lineOf(child, /^[\d.]+ [\d.]+ [\d.]+$/)
    const [oneDials = 0, bothDial = 0, floor = 0] = printed.split(' ').map(Number)
    const name = `${MESH_SIZE} members in one process, time to full`
    return [
      timeFigure(`${name}, one of each pair dials`, { subject: oneDials, floor }),
      timeFigure(`${name}, both dial`, { subject: bothDial, floor }),
    ]
  } finally {
    await child.end()
  }
}
