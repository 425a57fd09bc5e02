// How long the controller waits before it dials a node again. An error decides only that, never whether it does.
import { isDown, traitsOf } from '../../../core/model/dial-errors.ts'
import type { Failure } from '../node-record.ts'

interface Outage {
  /** How long the controller has had no connection to this node. */
  readonly downForMs: number
  /** To how many nodes it has none. */
  readonly nodesDown: number
  /** The topology's `maxWait`. */
  readonly maxWaitMs: number
}

// A node that is restarted is usually back within seconds, and should be connected at once. After some minutes nobody
// waits for it.
const FAST = { everyMs: 50, forMs: 10_000 }
const MEDIUM = { everyMs: 250, forMs: 120_000 }
const SLOW_MS = 5_000
// The connection that holds the controller's name ends within seconds, if at all.
const NAME_IN_USE_MS = 1_000
// A running node may log each failed handshake, so these waits grow fast. The first is short, because a node that is
// starting or stopping fails in the same ways.
const HANDSHAKE_BACKOFF = { firstMs: 100, factor: 10 }
// Caps the total rate of redials: each node that is down adds this much to the shortest wait.
const WAIT_PER_NODE_MS = 5

/** The wait after a failed dial, in ms. It is never longer than `maxWait`. */
export function redialWaitMs(failure: Failure, { downForMs, nodesDown, maxWaitMs }: Outage): number {
  const waitMs = Math.max(waitAfter(failure, downForMs), WAIT_PER_NODE_MS * nodesDown)
  return Math.min(waitMs, maxWaitMs)
}

function waitAfter({ code, count }: Failure, downForMs: number): number {
  const { cause, operator } = traitsOf(code)
  if (operator !== undefined || cause === 'not_erlang') return Infinity
  const mayBeLogged = !isDown(code) && cause !== 'hang' && cause !== 'caller'
  if (mayBeLogged) return HANDSHAKE_BACKOFF.firstMs * HANDSHAKE_BACKOFF.factor ** (count - 1)
  if (downForMs >= MEDIUM.forMs) return SLOW_MS
  if (cause === 'caller') return NAME_IN_USE_MS
  return downForMs < FAST.forMs ? FAST.everyMs : MEDIUM.everyMs
}
