// The agent's loop as a state machine. `step` takes one input, changes the state, and returns what to do and when to be called again. Like all of
// this directory it has no clock and does no I/O. run/runner.ts does that for a real agent, and the simulator and the stories have their own runners:
//
//   const { effects, wakeAt } = step(state, input, { ...settings, now })
//   set the timer to wakeAt, to post { type: 'timer' }
//   start each effect, and post its result as an input
//
// Most inputs only record a fact and request a *round* (round.ts), which lists the connections, calls `plan()` and applies the result. A round starts
// only on the timer (jobs.ts), so changes that arrive together share one.
import { recordBootCall } from './boot-rules.ts'
import { followClock } from './clock-change.ts'
import { recordList } from './connections.ts'
import { endDial, skipBackoff } from './dials.ts'
import { endDisconnect } from './disconnects.ts'
import { recordEpmdNames, resetFormed } from './formed-history.ts'
import type { AgentInput, Effect } from './inputs.ts'
import { dueJobs, wakeTime } from './jobs.ts'
import { checkLeft, disconnectAgain, endAnnouncing, endDisconnecting, requestLeave } from './leave.ts'
import { adoptConfig, isConfigured } from './reload.ts'
import { continueRound, endListing, startRound } from './round.ts'
import { type AgentState, emit, type StepContext, type Turn } from './state.ts'
import { deferWarnings, restoreWarnings, reviewWarnings } from './warnings.ts'

/** What a step asks of its runner. */
export interface StepResult {
  readonly effects: readonly Effect[]
  /** When to post `timer`, in ms since the Unix epoch. It replaces the earlier timer. A time in the past means soon, and Infinity never. */
  readonly wakeAt: number
}

/** Applies one input to the state. */
export function step(state: AgentState, input: AgentInput, context: StepContext): StepResult {
  const turn: Turn = { ...context, effects: [] }
  const { round } = state
  followClock(state, turn)
  handle(state, input, turn)
  deferWarnings(state, turn)
  if (state.round !== round && state.round.phase === 'idle') reviewWarnings(state, turn)
  return { effects: turn.effects, wakeAt: wakeTime(dueJobs(state, turn)) }
}

function handle(state: AgentState, input: AgentInput, turn: Turn): void {
  switch (input.type) {
    case 'start':
      if (state.life === 'new') state.life = 'running'
      state.self = input.self
      state.planState = input.saved
      restoreWarnings(state, input.deferred)
      if (input.wasPaused) restorePause(state, turn)
      skipBackoff(state)
      return resetFormed(state, turn)
    case 'flush_warnings':
      return reviewWarnings(state, turn, { isFinal: true })
    case 'stop':
      state.life = 'stopped'
      state.observations.queued = []
      // A leave that waits for its timer must end too. Its call fails, as each call does now.
      return disconnectAgain(state, turn)
    case 'reloaded':
      adoptConfig(state, input, turn)
      return requestRound(state)
    case 'timer':
      return startDueJobs(state, turn)
    case 'observation':
      if (!isConfigured({ topology: input.topology, id: input.observation.source }, turn)) return
      if (state.life !== 'stopped') state.observations.queued.push(input)
      return requestRound(state)
    case 'changed':
      return requestRound(state)
    case 'discover':
      state.observations.hasDiscovered = true
      skipBackoff(state)
      return requestRound(state)
    case 'pair':
      if (input.isOut !== state.pair.isOut) requestRound(state)
      state.pair = input
      return
    case 'pause':
    case 'resume':
      setPaused(state, input.type === 'pause', turn)
      return requestRound(state)
    case 'leave':
      return requestLeave(state, input.incarnation, turn)
    case 'announced':
      endAnnouncing(state, turn)
      return requestRound(state)
    case 'left':
      endDisconnecting(state, input.failure, turn)
      // After a failure, a round schedules the next attempt.
      return input.failure && requestRound(state)
    case 'listed':
      return endList(state, input, turn)
    case 'continue':
      return continueRound(state, turn)
    case 'dialled':
      endDial(state, input, turn)
      recordEpmdNames(state, input)
      return requestRound(state)
    case 'disconnected':
      endDisconnect(state, input, turn)
      return requestRound(state)
    default:
      return recordBootCall(state, input, turn)
  }
}

function requestRound(state: AgentState): void {
  state.isRoundRequested = true
}

function endList(state: AgentState, { purpose, result }: Extract<AgentInput, { type: 'listed' }>, turn: Turn): void {
  const isStopped = state.life === 'stopped'
  // The fault is what schedules the retry of a round, and a leave's list may clear it.
  const hadFault = state.connections.fault !== undefined
  const report = isStopped ? undefined : recordList(state, result, turn)
  if (purpose === 'round') return isStopped ? undefined : endListing(state, report, turn)
  if (hadFault && state.connections.fault === undefined) requestRound(state)
  checkLeft(state, result, turn)
}

function startDueJobs(state: AgentState, turn: Turn): void {
  const jobs = dueJobs(state, turn)
  // The timer measures real time. So the job that it was set for is due, even if the clock was set back meanwhile.
  const dueBy = Math.max(turn.now, wakeTime(jobs))
  const due = new Set(jobs.flatMap(({ job, at }) => (at <= dueBy ? job : [])))
  if (due.has('round')) startRound(state, turn)
  if (due.has('disconnect_again')) disconnectAgain(state, turn)
}

function restorePause(state: AgentState, turn: Turn): void {
  state.isPaused = true
  const message = 'agent is still paused from before its restart: no connects or disconnects until rollcall resume'
  emit(turn, { type: 'paused', message })
}

function setPaused(state: AgentState, isPaused: boolean, turn: Turn): void {
  if (isPaused === state.isPaused) return
  state.isPaused = isPaused
  if (isPaused)
    emit(turn, { type: 'paused', message: 'agent paused: no connects or disconnects until rollcall resume' })
  else emit(turn, { type: 'resumed', message: 'agent resumed' })
}
