import type { Plan } from '../../core/plan/types.ts'
import type { PeerReport } from '../state/peers.ts'

/** Why a plan connects, disconnects or holds a node. */
export type StepReason = Plan['connect' | 'disconnect' | 'hold'][number]['reason']

const SENTENCES: Readonly<Record<StepReason, string>> = {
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
  policy: 'the policy does not allow it',
  disputed: 'its own agent or another controller disagrees with its removal',
  not_chosen: 'the partial mesh needs no direct connection to it',
}

/** Describes the reason for a step of a plan. `until` and `now` are in ms since the Unix epoch. */
export function describeReason({ reason, until }: { reason: StepReason; until?: number }, now: number): string {
  // The running agent may have another version than the command.
  const sentence = SENTENCES[reason] ?? reason
  if (until === undefined || until <= now) return sentence
  return `${sentence}, for another ${Math.ceil((until - now) / 1_000)} s`
}

/** Says why a connected peer is about to be removed, or why it stays. Undefined if it is simply listed. */
export function describeRemoval({ removal }: PeerReport, now: number): string | undefined {
  if (removal === undefined) return undefined
  return `${removal.step === 'hold' ? 'removal on hold' : 'being removed'}: ${describeReason(removal, now)}`
}
