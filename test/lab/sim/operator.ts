import type { Driver } from '../../../agent/distributions/driver.ts'
import type { StatusView } from '../../../agent/status/view.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Machine } from './machine.ts'

/** What an operator can do with a running agent. The fast driver has none of it. */
export interface Controls {
  readonly view: StatusView
  pause(): void
  resume(): void
  discover(): void
}

/** An agent, as the steps of a scenario change it. */
export interface OperatedAgent {
  readonly self: NodeName
  readonly machine: Machine
  controls?: Controls
  /** An operator has told this node to leave. */
  leaving?: true
  /** Takes the order to leave. */
  leave?: () => void
  /** How many pauses of an operator are in force. */
  pauses: number
  readonly faults: Set<CallFault>
  /** When it could act again after its last pause or failing call. */
  freeAt: number
}

/** Since when an agent can act. Infinity while it is paused, or one of its calls fails. */
export function freeSince(agent: OperatedAgent | undefined): number {
  return agent === undefined ? 0 : agent.pauses > 0 || agent.faults.size > 0 ? Infinity : agent.freeAt
}

/** A call of an agent to its driver, or a command of an operator. */
export interface Call {
  readonly name: 'list' | 'connect' | 'disconnect' | 'leave' | 'leave command' | 'discover command'
  /** Whether it has ended, or its caller has aborted it. */
  readonly isOver: () => boolean
  /** Resolves when it ends: for `list` with the connected nodes, and with undefined after an error. */
  readonly result: Promise<readonly NodeName[] | undefined>
}

/** A call of the driver that fails at once, or never returns. */
export interface CallFault {
  readonly call: 'list' | 'disconnect' | 'leave'
  readonly hangs: boolean
}

/** What the simulator injects into an agent's calls, and how it learns of them. */
export interface CallWatch {
  readonly faults: ReadonlySet<CallFault>
  readonly called: (call: Call) => void
}

/** Reports a call, and returns its promise. */
export function watchCall<Result>(
  name: Call['name'],
  promise: Promise<Result>,
  { called }: CallWatch,
  signal?: AbortSignal,
): Promise<Result> {
  let hasEnded = false
  const end = (value) => {
    hasEnded = true
    return value?.connected
  }
  called({ name, isOver: () => hasEnded || signal?.aborted === true, result: promise.then(end, () => end(undefined)) })
  return promise
}

/** Wraps a driver, so that its calls are reported and can fail. */
export function withFaults(driver: Driver, watch: CallWatch): Driver {
  function call<Result>(name: Call['name'], run: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    const fault = [...watch.faults].find((each) => each.call === name)
    if (fault === undefined) return watchCall(name, run(), watch, signal)
    const error = new RollcallError('connection_lost', `${name} has failed`)
    return watchCall(name, fault.hangs ? new Promise(() => {}) : Promise.reject(error), watch, signal)
  }
  return {
    ...driver,
    report: () => call('list', () => driver.report()),
    connect: (node, options) => call('connect', () => driver.connect(node, options), options.signal),
    disconnect: (node, options) => call('disconnect', () => driver.disconnect(node, options), options.signal),
    ...(driver.kind === 'node' && { leave: (members) => call('leave', () => driver.leave(members)) }),
  }
}
