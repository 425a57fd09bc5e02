// Probes and connects pairs of nodes for run-joins.ts. Firewalls can be asymmetric, so each attempt is made from one
// node and, if that fails, from the other. A pair is dialled in the direction in which its probe passed.
import type { NodeName } from '../../../core/model/node-name.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import {
  explainStep,
  type FailedStep,
  type HandshakeRules,
  hashOfCookie,
} from '../../distributions/erlang/preflight.ts'
import { areLinked, haveStrayLink } from '../cluster-view.ts'
import type { NodeRecord } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import type { NodeHandle } from '../node-handle.ts'
import type { NodeGroup } from '../node-group.ts'

/** `unknown`: one of the two nodes stopped, restarted or stopped responding meanwhile. That says nothing about the pair. */
type PairOutcome = 'passed' | 'failed' | 'unknown'

/** Resolves with the step that fails, or with undefined. */
type Attempt = (from: NodeHandle, ends: { from: NodeName; to: NodeName }) => Promise<FailedStep | undefined>

// The host of an unreachable node is probably off, and a round of `once` waits for this probe.
const UNREACHABLE_PROBE_MS = 3_000

/** Creates the functions that probe and connect two nodes of a group. They report the outcome to the table, and never reject. */
export function createPairs(group: NodeGroup, { table, clock, signal }: ClusterContext) {
  const { views, records } = group

  /** Makes an attempt from one node to the other, and if that fails the other way round. */
  async function tryBothWays(a: NodeName, b: NodeName, attempt: Attempt): Promise<PairOutcome> {
    const before = [views.get(a), views.get(b)]
    const ways = [
      { from: a, to: b },
      { from: b, to: a },
    ]
    const [ofA, ofB] = [records.get(a), records.get(b)]
    if (ofA?.probedBy.has(b) || (ofB?.isOutboundOnly && !ofA?.isOutboundOnly)) ways.reverse()
    table.noteProber(a, b, false)
    const causes = new Map<FailedStep, string>()
    for (const ends of ways) {
      // `global` and the application connect pairs too.
      if (areLinked(views, a, b)) return conclude(a, b, undefined)
      const from = views.get(ends.from)
      if (from === undefined) continue
      // If the call itself fails, the step is unknown.
      const step = await attempt(from, ends).catch(() => 'dial' as const)
      const dialler = records.get(ends.from)
      if (step === undefined && causes.size > 0 && dialler) table.update(dialler, { isOutboundOnly: true })
      if (step === undefined) return conclude(a, b, undefined)
      if (!causes.has(step)) causes.set(step, explainStep(step, ends.from, ends.to))
    }
    await Promise.all(before.map(async (view) => await view?.requireResponse(signal)))
    const isSame = views.get(a) === before[0] && views.get(b) === before[1]
    return isSame ? conclude(a, b, [...causes.values()].join(' ')) : 'unknown'
  }

  function conclude(a: NodeName, b: NodeName, cause: string | undefined): PairOutcome {
    table.notePair(a, b, cause)
    return cause === undefined ? 'passed' : 'failed'
  }

  return {
    /** Checks that two nodes can connect, without connecting them. */
    probe: (a: NodeName, b: NodeName) =>
      tryBothWays(a, b, async (prober, { from, to }) => {
        const rules = await views.get(to)?.handshakeRules(from, signal)
        const peer = { node: to, rules: rules ?? expectedRules(records.get(to)) }
        const limit = { ms: rules === undefined ? UNREACHABLE_PROBE_MS : Infinity, signal, clock }
        const step = await withTimeout(limit, (callSignal) => prober.preflight(peer, callSignal))
        if (step === undefined && from === b) table.noteProber(a, b, true)
        const probed = records.get(to)
        if (step === undefined && probed !== undefined) table.update(probed, { probedAt: clock.now() })
        return step
      }),

    connect: (a: NodeName, b: NodeName) =>
      tryBothWays(a, b, async (dialler, { from, to }) => {
        if (haveStrayLink(views, from, to)) await dialler.disconnectHidden(to, signal)
        return (await dialler.connect(to, signal)) ? undefined : 'dial'
      }),
  }
}

/**
 * The rules of a node that the controller cannot ask. Its cookie is unknown, so the probe does not compare it. An early caller has proven its cookie in
 * its call, but the probe misses any cookie that it has set for a single peer.
 */
function expectedRules(record: NodeRecord | undefined): HandshakeRules {
  const cookie = record?.boot?.isEarly ? record.boot.caller.cookie : undefined
  return { ...(cookie !== undefined && { cookieHash: hashOfCookie(cookie) }), hasAllowList: false }
}
