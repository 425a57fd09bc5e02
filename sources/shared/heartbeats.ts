// The loop of the passive sources, `gossip` and `postgres`. Each node sends its name at a fixed interval, and lists the nodes whose heartbeats it has
// received recently. A node also receives its own heartbeats, and that echo shows that the transport works. Invariant: an observation is never
// `complete`, because a silent node may still be running, so lost heartbeats alone disconnect nobody.
import { describeError, type RollcallError } from '../../core/common/error.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import type { Clock } from '../../runtime/clock.ts'
import { jitter } from '../../core/common/backoff.ts'
import type { SourceContext } from '../source.ts'

// The heartbeats that arrive within this time make one observation.
const DEBOUNCE_MS = 20
// A node that has been silent this long is no longer listed. This alone disconnects no node. libcluster sends a heartbeat at least every
// 5 s, so a node drops out only after twelve lost heartbeats.
const EXPIRY_MS = 60_000
const EXPIRY_HEARTBEATS = 12

/** Collects the heartbeats of other nodes, and sends those of this node. */
export interface HeartbeatListener {
  /** Sends one heartbeat. Gives the error if that fails. */
  sendHeartbeat(): Promise<RollcallError | undefined>
  /**
   * Whether the last heartbeat came back. Only then does an empty list mean that no other node sends. A node that only listens cannot know
   * this.
   */
  isReceiving(): boolean
  members(): Member[]
  close(): void
}

/** The options of {@link followHeartbeats}. */
export interface HeartbeatOptions {
  context: Pick<SourceContext, 'source' | 'signal' | 'now'>
  clock: Clock
  /** How often this node sends a heartbeat, in ms. */
  heartbeatMs: number
  /** Opens the listener. It calls `onChange` when its members have changed. */
  open: (onChange: () => void) => HeartbeatListener
  /** Why the list may be incomplete. */
  reason: () => string
}

/** Returns how long a node stays listed after its last heartbeat, in ms. */
export function expiryMsOf(heartbeatMs: number): number {
  return Math.max(EXPIRY_MS, EXPIRY_HEARTBEATS * heartbeatMs)
}

/**
 * Sends heartbeats, and gives an observation after each of them and at each change. It never gives `complete`, because a silent node may
 * still run.
 */
export async function* followHeartbeats(options: HeartbeatOptions): AsyncGenerator<Observation> {
  const { context, clock, heartbeatMs } = options
  const done = new AbortController()
  const signal = AbortSignal.any([context.signal, done.signal])
  if (signal.aborted) return
  let [at, hasChanged] = [-Infinity, false]
  let woken = new AbortController()
  const listener = options.open(() => {
    hasChanged = true
    woken.abort()
  })
  function end(): void {
    listener.close()
    woken.abort()
  }
  signal.addEventListener('abort', end, { once: true })
  try {
    for (let isFirst = true; ; isFirst = false) {
      const error = await listener.sendHeartbeat()
      if (signal.aborted) return
      // Until the first heartbeat is over, an empty list means nothing.
      if (error !== undefined || (!isFirst && listener.isReceiving())) yield observe(error)
      const waitMs = jitter(heartbeatMs, clock)
      const dueAt = clock.now() + waitMs
      for (;;) {
        // A clock that is set back must not delay the next heartbeat.
        if (!hasChanged) await clock.sleep(Math.min(waitMs, dueAt - clock.now()), woken.signal)
        if (!hasChanged || signal.aborted) break
        await clock.sleep(DEBOUNCE_MS, signal)
        if (signal.aborted) return
        woken = new AbortController()
        hasChanged = false
        yield observe()
        // Changes must not delay the next heartbeat.
        if (clock.now() >= dueAt) break
      }
      if (signal.aborted) return
    }
  } finally {
    done.abort()
  }

  function observe(error?: RollcallError): Observation {
    const now = context.now()
    // The core needs a later time for each observation. If the clock was set back, the new time counts.
    at = now > at || now < at - DEBOUNCE_MS ? now : at + 1
    const head = { source: context.source, at }
    if (error !== undefined) return { ...head, outcome: 'failed', error: describeError(error) }
    return { ...head, outcome: 'partial', members: listener.members(), reason: options.reason(), listens: true }
  }
}
