// The plan as the agent reports it, for `Agent.plan()` and /v1/plan: the result of `plan()`, and what became of its steps.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'

/** Why the last dial of a peer failed. */
export interface DialFailure extends Readonly<ErrorInfo> {
  /** When it failed, ms since the Unix epoch. */
  readonly at: number
  /** How many dials have failed in a row, this one included. */
  readonly attempt: number
  /** When the first of them failed, ms since the Unix epoch. */
  readonly since: number
}

/** One group of a controller. */
export interface GroupReport {
  /** The basename, or the name of the topology. During a rotation it ends with `(previous cookie)` for the old nodes. */
  readonly name: string
  /** False if too few of its nodes are connected to each other, and a dial of another one has failed. */
  readonly formed: boolean
  /** Its listed nodes, and those that are still connected. */
  readonly nodes: readonly NodeName[]
  /** How many of them are connected to all others. */
  readonly connected: number
}

/** The plan as the agent reports it. A peer that is not connected has the error of its last dial. */
export interface AgentPlan extends Omit<Plan, 'connect' | 'hold'> {
  connect: (Plan['connect'][number] & { lastError?: DialFailure })[]
  hold: (Plan['hold'][number] & { lastError?: DialFailure })[]
  /** At a controller: the sets of nodes that it connects to each other. */
  groups?: readonly GroupReport[]
  /** The agent is paused: it changes no connection. */
  paused?: true
}

/** Adds what became of a plan's steps: a peer whose dial failed has the error, and a disputed disconnect is a hold until its next attempt. */
export function withOutcomes(
  plan: Plan,
  failures: ReadonlyMap<NodeName, { readonly error: DialFailure }> = new Map(),
  disputes: ReadonlyMap<NodeName, number> = new Map(),
): AgentPlan {
  function explain<Step extends { node: NodeName }>(step: Step): Step & { lastError?: DialFailure } {
    const failure = failures.get(step.node)
    return failure === undefined ? step : { ...step, lastError: failure.error }
  }
  const disputed = plan.disconnect.flatMap(({ node }) => {
    const until = disputes.get(node)
    return until === undefined ? [] : [{ node, reason: 'disputed' as const, until }]
  })
  return {
    ...plan,
    connect: plan.connect.map(explain),
    disconnect: plan.disconnect.filter(({ node }) => !disputes.has(node)),
    hold: [...plan.hold.map(explain), ...disputed],
  }
}
