// Detects clock skew between this machine and the nodes.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Connection } from '../../beam/connection.ts'
import { atom, isAtom, isTuple } from '../../beam/etf/term.ts'
import { call } from '../../beam/rpc.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { type CheckResult, passed, warned } from './check.ts'

// Gossip with a secret and AWS both tolerate 5 minutes of skew. Clocks that use NTP differ by much less than this.
const TOLERANCE_MS = 30_000
const TIMEOUT_MS = 3_000
// Enough to see which clock is wrong.
const MAX_SAMPLED = 20

/** Compares the clock of this machine with those of connected peers. The local node asks them, so no new connection is made. */
export async function checkClocks(connection: Connection, peers: readonly NodeName[]): Promise<CheckResult[]> {
  const sample = peers.slice(0, MAX_SAMPLED)
  if (sample.length === 0) return []
  const args = [sample.map(atom), atom('erlang'), atom('system_time'), [atom('millisecond')], TIMEOUT_MS]
  const before = Date.now()
  const results = await call(connection, 'erpc', 'multicall', args, { timeoutMs: 2 * TIMEOUT_MS })
  // The peers responded between these two instants.
  const now = (before + Date.now()) / 2
  if (!Array.isArray(results)) return []
  const differences = sample.flatMap((node, index) => {
    const result = results[index]
    return isTuple(result, 2) && isAtom(result.elements[0], 'ok')
      ? [{ node, aheadMs: Number(result.elements[1]) - now }]
      : []
  })
  return describeClocks(differences)
}

/** Reports the wrong clocks. If most peers differ from this machine, it is this machine's clock that is wrong. */
export function describeClocks(differences: readonly { node: NodeName; aheadMs: number }[]): CheckResult[] {
  const wrong = differences.filter(({ aheadMs }) => Math.abs(aheadMs) > TOLERANCE_MS)
  const [first] = wrong
  if (differences.length === 0) return []
  const nodes = differences.length === 1 ? 'one node' : `${differences.length} nodes`
  if (first === undefined) return [passed(`the clock of this machine agrees with ${nodes}`)]
  const direction = (aheadMs: number) => `${describeDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`
  const advice = 'Check that NTP is running: gossip, AWS and certificates need the correct time.'
  if (differences.length > 1 && 2 * wrong.length > differences.length) {
    const own = direction(-first.aheadMs)
    return [
      warned(`The clock of this machine is ${own}, compared with ${wrong.length} nodes. ${advice}`, 'clock_wrong'),
    ]
  }
  return wrong.map(({ node, aheadMs }) =>
    warned(`The clock of ${node} is ${direction(aheadMs)}. ${advice}`, 'clock_wrong'),
  )
}
