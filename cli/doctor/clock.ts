import type { NodeName } from '../../core/model/node-name.ts'
import type { Connection } from '../../beam/connection.ts'
import { atom, isAtom, isTuple } from '../../beam/etf/term.ts'
import { call } from '../../beam/rpc.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { type CheckResult, passed, warned } from './check.ts'

// Gossip with a secret accepts 5 minutes, and AWS too. Clocks that NTP sets differ by much less than this.
const TOLERANCE_MS = 30_000
const TIMEOUT_MS = 3_000
// Enough to see which clock is wrong.
const MAX_ASKED = 20

/** Compares the clock of this machine with those of connected peers. The own node asks them, so no new connection is made. */
export async function checkClocks(connection: Connection, peers: readonly NodeName[]): Promise<CheckResult[]> {
  const asked = peers.slice(0, MAX_ASKED)
  if (asked.length === 0) return []
  const args = [asked.map(atom), atom('erlang'), atom('system_time'), [atom('millisecond')], TIMEOUT_MS]
  const before = Date.now()
  const answers = await call(connection, 'erpc', 'multicall', args, { timeoutMs: 2 * TIMEOUT_MS })
  // The peers answered between these two instants.
  const now = (before + Date.now()) / 2
  if (!Array.isArray(answers)) return []
  const differences = asked.flatMap((node, index) => {
    const answer = answers[index]
    return isTuple(answer, 2) && isAtom(answer.elements[0], 'ok')
      ? [{ node, aheadMs: Number(answer.elements[1]) - now }]
      : []
  })
  return describeClocks(differences)
}

/** Says whose clock is wrong: that of this machine, if most peers differ from it. */
export function describeClocks(differences: readonly { node: NodeName; aheadMs: number }[]): CheckResult[] {
  const wrong = differences.filter(({ aheadMs }) => Math.abs(aheadMs) > TOLERANCE_MS)
  const [first] = wrong
  if (differences.length === 0) return []
  const nodes = differences.length === 1 ? 'one node' : `${differences.length} nodes`
  if (first === undefined) return [passed(`the clock of this machine agrees with ${nodes}`)]
  const direction = (aheadMs: number) => `${describeDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`
  const advice = 'check that NTP runs there, because gossip, AWS and certificates need the right time'
  if (differences.length > 1 && 2 * wrong.length > differences.length) {
    const own = direction(-first.aheadMs)
    return [
      warned(
        `the clock of this machine is ${own}, compared with ${wrong.length} nodes: ${advice.replace(' there', '')}`,
        'clock_wrong',
      ),
    ]
  }
  return wrong.map(({ node, aheadMs }) =>
    warned(`the clock of ${node} is ${direction(aheadMs)}: ${advice}`, 'clock_wrong'),
  )
}
