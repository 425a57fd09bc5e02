// The event bus of an agent. Each event goes to the log, to listeners and streams, to the list of recent events, and to the counters of the metrics.
import { type ComponentEvent, EVENT_SINK, type EventLog } from '../../runtime/emit-event.ts'
import type { Log } from '../../runtime/log.ts'
import { type AgentEvent, type AgentEventType, EVENT_LEVELS } from '../state/event-types.ts'
import type { SourceId } from '../state/inputs.ts'

/** An event that has happened. `at` is in ms since the Unix epoch. */
export type RecentEvent = AgentEvent & { readonly at: number }

/** Receives events. If it throws or rejects, the error is logged and the agent continues. */
export type Listener = (event: RecentEvent) => void | Promise<void>

/** Sends events to the log, to listeners and to streams, and counts them for the metrics. */
export interface Events {
  /** With `info`, the log gets that message at the level `info`. */
  readonly emit: (event: AgentEvent, info?: string) => void
  /** A log for one part of the agent. Each of its lines and events has `fields`. */
  readonly logFor: (fields?: { topology?: string }) => EventLog
  /** Calls `listener` for each event of the type, or for every event with `*`. Returns a function that removes the listener. */
  readonly on: (type: AgentEventType | '*', listener: Listener) => () => void
  /** Every event from now on, until the agent stops. */
  readonly stream: () => AsyncIterableIterator<RecentEvent>
  /** The last 100 events that are not only for debugging, the newest first. */
  readonly recent: () => readonly RecentEvent[]
  /** The number of events since the start, for every type. */
  readonly counts: () => ReadonlyMap<string, number>
  /** The number of ongoing problems, by the type of the event that reported their start. */
  readonly troubles: () => ReadonlyMap<string, number>
  /** Whether a source has reported that it cannot register this node, and has not recovered. */
  readonly isRegistrationFailing: (source: SourceId) => boolean
  /** Ends the problems of sources that a reload has replaced. A new source reports its own. */
  readonly forgetSourceTroubles: (kept: readonly SourceId[]) => void
  readonly close: () => void
}

// The buffer of a stream must be bounded. A reader that falls this many events behind loses the oldest.
const MAX_BUFFERED = 1_000
const MAX_RECENT = 100

// The events that report the start of a problem, each with the event that reports its end. An alert needs to know whether a problem is ongoing.
const RESOLVED_BY: Partial<Record<AgentEventType, AgentEventType>> = {
  plan_failed: 'plan_recovered',
  paused: 'resumed',
  registration_failed: 'registration_recovered',
  state_not_written: 'state_written',
}

/** Creates the events of one agent. `log` is called for each event, because the agent may not have its log yet. */
export function createEvents(log: () => Log, now: () => number = Date.now): Events {
  const recent: RecentEvent[] = []
  const listeners = new Set<{ type: string; listener: Listener }>()
  const closed = new AbortController()
  const counts = new Map(Object.keys(EVENT_LEVELS).map((type) => [type, 0]))
  const ongoing = new Map(Object.keys(RESOLVED_BY).map((type) => [type, new Set<string>()]))

  /** Calls a listener. A listener that throws or rejects must not stop the agent. */
  async function notify(listener: Listener, event: RecentEvent): Promise<void> {
    try {
      await listener(event)
    } catch (err) {
      log().error({ err, type: event.type }, 'event listener threw')
    }
  }

  function on(type: AgentEventType | '*', listener: Listener): () => void {
    const entry = { type, listener }
    listeners.add(entry)
    return () => void listeners.delete(entry)
  }

  function publish(given: AgentEvent): void {
    const event = { at: now(), ...given }
    counts.set(event.type, (counts.get(event.type) ?? 0) + 1)
    if (EVENT_LEVELS[event.type] !== 'debug') recent.unshift(event)
    if (recent.length > MAX_RECENT) recent.pop()
    const about = keyOf(event.topology, event.source)
    ongoing.get(event.type)?.add(about)
    for (const [begun, ended] of Object.entries(RESOLVED_BY))
      if (ended === event.type) ongoing.get(begun)?.delete(about)
    for (const { type, listener } of listeners) {
      if (type === '*' || type === event.type) void notify(listener, event)
    }
  }

  return {
    on,

    emit(event, info) {
      const { message, ...fields } = event
      if (info === undefined) log()[EVENT_LEVELS[event.type]](fields, message)
      else log().info(fields, info)
      publish(event)
    },

    logFor(common = {}) {
      const write = (level: keyof Log) => (fields: object, message: string) =>
        log()[level]({ ...common, ...fields }, message)
      return {
        debug: write('debug'),
        info: write('info'),
        warn: write('warn'),
        error: write('error'),
        [EVENT_SINK]: (event, message) => publish(withoutDetails({ ...common, ...event }, message)),
      }
    },

    recent: () => recent,
    counts: () => counts,
    troubles: () => new Map([...ongoing].map(([type, about]) => [type, about.size])),
    isRegistrationFailing: ({ topology, id }) => ongoing.get('registration_failed')?.has(keyOf(topology, id)) ?? false,

    forgetSourceTroubles(kept) {
      const keys = kept.map(({ topology, id }) => keyOf(topology, id))
      const failing = ongoing.get('registration_failed')
      ongoing.set('registration_failed', new Set(keys.filter((key) => failing?.has(key))))
    },

    stream() {
      const buffer: RecentEvent[] = []
      let more = Promise.withResolvers<void>()
      function wake(): void {
        more.resolve()
        more = Promise.withResolvers()
      }
      const off = on('*', (event) => {
        if (buffer.length >= MAX_BUFFERED) {
          const message = `reader too slow: dropped the oldest ${MAX_BUFFERED} events`
          buffer.splice(0, MAX_BUFFERED, { at: event.at, type: 'events_dropped', message })
        }
        buffer.push(event)
        wake()
      })
      closed.signal.addEventListener('abort', wake, { once: true })
      const ended = new AbortController()
      return {
        async next() {
          while (buffer.length === 0 && !ended.signal.aborted && !closed.signal.aborted) await more.promise
          const value = ended.signal.aborted ? undefined : buffer.shift()
          return value === undefined ? { value, done: true } : { value, done: false }
        },
        async return() {
          ended.abort()
          off()
          closed.signal.removeEventListener('abort', wake)
          wake()
          return { value: undefined, done: true }
        },
        [Symbol.asyncIterator]() {
          return this
        },
      }
    },

    close: () => closed.abort(),
  }
}

function keyOf(topology: string | undefined, source: string | undefined): string {
  return JSON.stringify([topology, source])
}

/** Drops the fields that are only for the log. */
function withoutDetails(event: ComponentEvent, message: string): AgentEvent {
  const { type, topology, source, node, code, sides, durationMs } = event
  return {
    type,
    ...(topology !== undefined && { topology }),
    ...(source !== undefined && { source }),
    ...(node !== undefined && { node }),
    ...(code !== undefined && { code }),
    ...(type === 'partition_healed' && { sides, durationMs }),
    message,
  }
}
