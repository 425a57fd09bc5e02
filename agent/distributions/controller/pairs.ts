// Probes and connects pairs of nodes for joins.ts. Firewalls can be asymmetric, so each attempt is made from one node and, if that fails, from the
// other. A pair is dialled in the direction in which its probe passed.
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { explainStep, type FailedStep } from '../erlang/preflight.ts'
import { areLinked, haveStrayLink } from './cluster-view.ts'
import type { WatchedNode } from './watched-node.ts'
import type { WatchedGroup } from './watched-group.ts'

/** `unknown`: one of the two nodes stopped, restarted or stopped responding meanwhile. That says nothing about the pair. */
export type PairOutcome = 'passed' | 'failed' | 'unknown'

/** Probes and connects two nodes, and remembers the pairs that failed. Neither method rejects. */
export interface NodePairs {
  /** Checks that two nodes can connect, without connecting them. */
  probe(a: NodeName, b: NodeName): Promise<PairOutcome>
  connect(a: NodeName, b: NodeName): Promise<PairOutcome>
  /** For each node, the peers that it could not connect to at the last attempt, with the cause. Symmetric. */
  readonly failed: ReadonlyMap<NodeName, ReadonlyMap<NodeName, string>>
  /** Forgets everything about a node. */
  forget(node: NodeName): void
}

/** Resolves with the step that fails, or with undefined. */
type Attempt = (from: WatchedNode, ends: { from: NodeName; to: NodeName }) => Promise<FailedStep | undefined>

// The host of an unreachable node is probably off, and a round of `once` waits for this probe.
const UNREACHABLE_PROBE_MS = 3_000

/** Creates the pairs of one group. */
export function createPairs(group: WatchedGroup, { clock, signal }: { clock: Clock; signal: AbortSignal }): NodePairs {
  const { views } = group
  const failed = new Map<NodeName, Map<NodeName, string>>()
  /** The nodes that can dial others but cannot be dialled, for example behind a firewall. */
  const outboundOnly = new Set<NodeName>()
  /** For each joining node, the peers whose probe of it passed. They make the dial: the other direction was not tested, or failed. */
  const probedBy = new Map<NodeName, Set<NodeName>>()

  /** Makes an attempt from one node to the other, and if that fails the other way round. */
  async function tryBothWays(a: NodeName, b: NodeName, attempt: Attempt): Promise<PairOutcome> {
    const before = [views.get(a), views.get(b)]
    const ways = [
      { from: a, to: b },
      { from: b, to: a },
    ]
    if (probedBy.get(a)?.delete(b) || (outboundOnly.has(b) && !outboundOnly.has(a))) ways.reverse()
    const causes = new Map<FailedStep, string>()
    for (const ends of ways) {
      // `global` and the application connect pairs too.
      if (areLinked(views, a, b)) return record(a, b, undefined)
      const from = views.get(ends.from)
      if (from === undefined) continue
      // If the call itself fails, the step is unknown.
      const step = await attempt(from, ends).catch(() => 'dial' as const)
      if (step === undefined && causes.size > 0 && group.isWanted(ends.from)) outboundOnly.add(ends.from)
      if (step === undefined) return record(a, b, undefined)
      if (!causes.has(step)) causes.set(step, explainStep(step, ends.from, ends.to))
    }
    await Promise.all(before.map(async (view) => await view?.requireResponse(signal)))
    const isSame = views.get(a) === before[0] && views.get(b) === before[1]
    return isSame ? record(a, b, [...causes.values()].join(' ')) : 'unknown'
  }

  /** Records why two nodes cannot connect to each other, or clears that record if `cause` is undefined. */
  function record(a: NodeName, b: NodeName, cause: string | undefined): PairOutcome {
    const isKept = cause !== undefined && group.isWanted(a) && group.isWanted(b)
    for (const [node, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const others = failed.get(node) ?? new Map<NodeName, string>()
      if (isKept) others.set(other, cause)
      else others.delete(other)
      if (others.size > 0) failed.set(node, others)
      else failed.delete(node)
    }
    return cause === undefined ? 'passed' : 'failed'
  }

  return {
    failed,

    probe: (a, b) =>
      tryBothWays(a, b, async (prober, { from, to }) => {
        const rules = await views.get(to)?.handshakeRules(from, signal)
        const peer = { node: to, rules: rules ?? { hasAllowList: false } }
        const limit = { ms: rules === undefined ? UNREACHABLE_PROBE_MS : Infinity, signal, clock }
        const step = await withTimeout(limit, (callSignal) => prober.preflight(peer, callSignal))
        if (step === undefined && from === b && group.isWanted(a))
          probedBy.set(a, (probedBy.get(a) ?? new Set<NodeName>()).add(b))
        return step
      }),

    connect: (a, b) =>
      tryBothWays(a, b, async (dialler, { from, to }) => {
        if (haveStrayLink(views, from, to)) await dialler.disconnectHidden(to, signal)
        return (await dialler.connect(to, signal)) ? undefined : 'dial'
      }),

    forget(node) {
      for (const other of failed.get(node)?.keys() ?? []) record(node, other, undefined)
      outboundOnly.delete(node)
      probedBy.delete(node)
      for (const peers of probedBy.values()) peers.delete(node)
    },
  }
}
