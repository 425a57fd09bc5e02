// The runner of the state machine in ../state: the only loop of an agent. It passes each input to `step`, keeps the one timer, and performs the
// effects. It decides nothing. The other files in this directory are the I/O around it.
import { describeError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import { type Clock, yieldToLoop } from '../../runtime/clock.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { logFailure } from '../../runtime/guards.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { NodeDriver } from '../distributions/driver.ts'
import type { Events } from './events.ts'
import { createPairPartition, type PairPartition } from './pair-partition.ts'
import type { AgentInput, Effect, PairVerdict, Thrown } from '../state/inputs.ts'
import { membersOf } from '../state/members.ts'
import { type Snapshot, snapshotOf } from '../state/snapshot.ts'
import { type AgentState, createState, factsOf, type StepContext } from '../state/state.ts'
import { step } from '../state/step.ts'
import type { AgentResources } from './resources.ts'

/** Runs the loop of one agent. It takes commands, and has a snapshot, also before `start`. */
export interface Runner {
  readonly state: Readonly<AgentState>
  /** Starts the rounds. They end when the signal aborts. */
  start(resources: AgentResources): void
  /** Goes on with the config and the resources of a reload. The input `reloaded` must follow. */
  replace(config: Config, resources: AgentResources): void
  /** Steps at once, and starts the effects. */
  readonly post: (input: AgentInput) => void
  /** Resolves as soon as the state satisfies the predicate, which is tested now and after each step. */
  until(predicate: () => boolean): Promise<void>
  readonly snapshot: () => Snapshot
}

type RunnerOptions = Pick<StepContext, 'role' | 'plan' | 'names'> & {
  clock: Clock
  signal: AbortSignal
  events: Events
}

// A shared reason: without one, each abort of the timer would create an error and capture a stack.
const REPLACED = Symbol('replaced')

/** Creates the runner of an agent that has not started. */
export function createRunner(initial: Config, { clock, signal, events, ...settings }: RunnerOptions): Runner {
  let config = initial
  const state = createState(config)
  const isInKubernetes = process.env.KUBERNETES_SERVICE_HOST !== undefined
  const waiters = new Set<{ predicate: () => boolean; resolve: () => void }>()
  let resources: AgentResources | undefined
  let pairPartition: PairPartition | undefined
  let timer = { at: Infinity, cancel: new AbortController() }
  let dialling = new AbortController()

  function context(): StepContext {
    return {
      config,
      ...settings,
      now: clock.now(),
      random: () => clock.random(),
      groupOf: resources?.groupOf,
      isInKubernetes,
    }
  }

  function post(input: AgentInput): void {
    const { effects, wakeAt } = step(state, input, context())
    // An effect can post the next input before it returns. So set the timer first, and the later step replaces it.
    if (wakeAt !== timer.at) void setTimer(wakeAt)
    for (const waiter of waiters) if (waiter.predicate() && waiters.delete(waiter)) waiter.resolve()
    for (const effect of effects) {
      if (effect.type === 'emit') events.emit(effect.event, effect.info)
      else if (resources !== undefined) perform(effect, resources)
    }
  }

  async function setTimer(at: number): Promise<void> {
    const cancel = new AbortController()
    timer.cancel.abort(REPLACED)
    timer = { at, cancel }
    if (at === Infinity) return
    if (at > clock.now()) await clock.sleep(at - clock.now(), cancel.signal)
    // Changes that arrive together share one round.
    if (!cancel.signal.aborted) await yieldToLoop()
    if (cancel.signal.aborted) return
    timer.at = Infinity
    post({ type: 'timer' })
  }

  function perform(effect: Exclude<Effect, { type: 'emit' }>, opened: AgentResources): void {
    const { driver, sources, writer, log } = opened
    switch (effect.type) {
      case 'list': {
        const { purpose, timeoutMs: ms } = effect
        return void withDeadline(() => driver.report(), {
          ms,
          signal,
          clock,
          expected: 'the list of connections',
        }).then(
          (result) => post({ type: 'listed', purpose, result }),
          (thrown: unknown) => post({ type: 'listed', purpose, result: { thrown } }),
        )
      }
      case 'connect': {
        const { node, address, timeoutMs: ms } = effect
        const limit = { ms, signal: dialling.signal, clock, expected: settings.role.words.dial(node) }
        const dial = withDeadline(
          (child) => driver.connect(node, { ...(address && { address }), signal: child }),
          limit,
        )
        return whenEnded(dial, (failure) => post({ type: 'dialled', node, failure }))
      }
      case 'cancel_dials':
        dialling.abort()
        dialling = new AbortController()
        return
      case 'disconnect': {
        const { node, reason, timeoutMs: ms } = effect
        const limit = { ms, signal, clock, expected: `${node} to be disconnected` }
        const disconnect = withDeadline((child) => driver.disconnect(node, { reason, signal: child }), limit)
        return whenEnded(disconnect, (failure) => post({ type: 'disconnected', node, failure }))
      }
      case 'announce':
        return whenEnded(announceLeave(effect.timeoutMs, opened), () => post({ type: 'announced' }))
      case 'leave': {
        const limit = { ms: effect.timeoutMs, signal, clock, expected: 'the node to leave the cluster' }
        const leave = withDeadline(() => nodeDriver(opened).leave(effect.members, effect.cause), limit)
        return whenEnded(leave, (failure) => post({ type: 'left', failure }))
      }
      case 'stay':
        return void logFailure(() => nodeDriver(opened).stay(), log, "the distribution's stay() failed")
      case 'restart_sources':
        for (const { leave, restart } of sources) if (leave !== undefined) void restart()
        return
      case 'review_pairs':
        return pairPartition?.review(state.dials.failures, membersOf(state.planState), state.connections.links)
      case 'continue':
        return post({ type: 'continue' })
      case 'planned':
        void logFailure(() => driver.track(effect.members), log, 'cannot pass the members to the distribution')
        return writer?.offer(effect.state, [...state.warnings.deferred.values()])
      case 'warn':
        return log.warn(effect.fields, effect.message)
    }
  }

  /** Tells the other nodes, through every source that can, that this node is leaving. A failure is logged, and the node leaves anyway. */
  async function announceLeave(ms: number, { sources, log }: AgentResources): Promise<void> {
    const announcements = sources.map(async ({ topology, id, leave }) => {
      try {
        if (leave !== undefined) await withDeadline(leave, { ms, signal, clock, expected: `the ${id} source` })
      } catch (error) {
        const { code, message } = describeError(error)
        const event = { type: 'leave_not_announced', topology, source: id, code } as const
        emitEvent(log, event, `could not announce that this node is leaving: ${message}`)
      }
    })
    await Promise.all(announcements)
  }

  signal.addEventListener('abort', () => {
    post({ type: 'stop' })
    dialling.abort()
  })

  return {
    state,
    post,
    snapshot: () => snapshotOf(factsOf(state, context())),

    start(opened) {
      const { self } = opened.driver
      resources = opened
      if (opened.driver.kind === 'node') {
        const onVerdict = (verdict: PairVerdict) => post({ type: 'pair', ...verdict })
        pairPartition = createPairPartition({
          self,
          pairs: opened.driver.pairs,
          clock,
          signal,
          emit: events.emit,
          onVerdict,
        })
      }
      post({ type: 'start', self, saved: opened.saved, deferred: opened.deferred, wasPaused: opened.wasPaused })
    },

    replace(next, opened) {
      config = next
      resources = opened
    },

    async until(predicate) {
      if (!predicate()) await new Promise<void>((resolve) => void waiters.add({ predicate, resolve }))
    },
  }
}

function whenEnded(work: Promise<unknown>, end: (failure?: Thrown) => void): void {
  void work.then(
    () => end(),
    (thrown: unknown) => end({ thrown }),
  )
}

function nodeDriver({ driver }: AgentResources): NodeDriver {
  if (driver.kind === 'node') return driver
  throw new TypeError('Only the agent of a node can leave or stay.')
}
