// The sentences that `status`, `plan`, `doctor` and the page share, so that they all describe a state in the same words.
import type { ErrorInfo } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { Plan } from '../../core/plan/types.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { describeDrop, type LastDisconnect, RECENT_DROPS_MS } from '../state/drops.ts'
import type { UnexpectedNodes } from '../state/inputs.ts'
import type { GroupReport } from '../state/agent-plan.ts'
import { DELISTED_ADVICE, describeDelisted } from '../../core/health/delisted.ts'
import { describeUnsynced } from '../../core/health/unsynced.ts'
import type { PeerReport } from '../state/peers.ts'

/** Why a plan connects, disconnects or holds a node. */
export type StepReason = Plan['connect' | 'disconnect' | 'hold'][number]['reason']

/** Every reason for a step, in words. */
export const REASON_SENTENCES: Readonly<Record<StepReason, string>> = {
  new: 'listed, and not connected yet',
  lost: 'its connection was lost',
  retry: 'the last dial failed',
  leaving: 'it is leaving the cluster',
  absent: 'it has been missing from its sources for long enough',
  dialling: 'a dial is in progress',
  backoff: 'in backoff after failed dials or lost connections',
  round_full: 'too many other dials are in progress',
  grace: 'no source lists it any more, and it is in its grace period',
  misses: 'no source lists it any more, and its grace period has just begun',
  source_failed: 'a source is failing or has not responded yet, and a failure removes no node',
  doubted: 'it is missing only from a partial or suspect response',
  budget: 'more nodes would be removed at once than the budget allows',
  limit: 'more nodes are missing than the limit allows, so none of them is removed',
  policy: 'the policy has disconnect: never, or reconnect: false',
  disputed: 'its own agent or another controller disagrees with its removal',
  not_chosen: 'the partial mesh needs no direct connection to it',
}

/** Describes the reason for a step of a plan. `until` and `now` are in ms since the Unix epoch. */
export function describeReason({ reason, until }: { reason: StepReason; until?: number }, now: number): string {
  // The running agent may have another version than the command.
  const sentence = REASON_SENTENCES[reason] ?? reason
  if (until === undefined || until <= now) return sentence
  return `${sentence}, for another ${Math.ceil((until - now) / 1_000)} s`
}

/** Says why a connected peer is about to be removed, or why it stays. Undefined if it is simply listed. */
export function describeRemoval({ removal }: PeerReport, now: number): string | undefined {
  if (removal === undefined) return undefined
  return `${removal.step === 'hold' ? 'removal on hold' : 'being removed'}: ${describeReason(removal, now)}`
}

/** Says when and why a peer last lost its connection: `12 s ago (net_tick_timeout), 3 times in 10 min`. */
export function describeLastDisconnect(last: LastDisconnect, now: number): string {
  const repeats = last.recentCount > 1 ? `, ${last.recentCount} times in ${describeDuration(RECENT_DROPS_MS)}` : ''
  const reason = last.reason === 'unknown' ? 'reason unknown' : describeDrop(last)
  return `${describeDuration(now - last.at)} ago (${reason})${repeats}`
}

/** Describes the state of a group without its name, for `status` and the page. */
export function describeGroup({ formed, nodes, connected }: GroupReport): string {
  const isAlone = nodes.length === 1 && connected === 1
  const count = isAlone ? '1 node, without peers' : `${connected} of ${nodes.length} nodes are connected to each other`
  return formed ? count : `not formed: ${count}`
}

const SELF_UNLISTED = {
  code: 'not_listed',
  message: `No source lists this node any more. ${DELISTED_ADVICE}`,
}

interface NotableNodes extends Partial<UnexpectedNodes> {
  readonly unsynced?: readonly string[] | undefined
  readonly delisted?: readonly string[] | undefined
  readonly selfUnlisted?: boolean | undefined
}

/** Describes each kind of unexpected node in one warning, for `status`, `doctor` and the page. */
export function describeUnexpectedNodes({
  unlisted = [],
  hidden = [],
  unsynced = [],
  delisted = [],
  selfUnlisted = false,
}: NotableNodes = {}): ErrorInfo[] {
  const warnings = [
    describeDelisted(delisted),
    {
      code: 'not_listed',
      nodes: unlisted,
      message: `In the cluster, but not listed by any source: ${listNames(unlisted)}. rollcall leaves such a node alone. List it or stop it.`,
    },
    {
      code: 'node_hidden',
      nodes: hidden,
      message: `Running with -hidden: ${listNames(hidden)}. Other nodes do not have such a node in nodes(), global or pg.`,
    },
    { code: 'not_joined', nodes: unsynced, message: describeUnsynced(unsynced) },
  ]
  const others = warnings.filter(({ nodes }) => nodes.length > 0).map(({ code, message }) => ({ code, message }))
  return selfUnlisted ? [SELF_UNLISTED, ...others] : others
}

/** Whether a message has this node's name, and not just a longer one that contains it. */
export function mentions(message: string, node: string): boolean {
  return message.split(/[\s(]+/).some((word) => word === node || word.replace(/(?:'s)?[.,:;)]*$/, '') === node)
}

/** What `status`, `doctor` and `plan` say after an edit. */
export const CONFIG_CHANGED =
  'The config file differs from the config that the agent runs. Run rollcall reload to apply it.'
