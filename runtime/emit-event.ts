// Sources, distributions and the Erlang protocol also run without an agent: in a discovery function, in `rollcall look`, or as a library. They are
// given only a log. An agent's log has a sink for events, and any other log gets each event as an ordinary line.
import type { Log, LogLevel } from './log.ts'

const SOURCE_EVENT_TYPES = [
  'gossip_ignored',
  'lease_shortened',
  'leaving_hidden',
  'postgres_ignored',
  'registration_failed',
  'registration_recovered',
  'source_went_back',
  'watch_refused',
] as const

/** The type of an event that does not come from the agent's loop. */
export type ComponentEventType =
  | (typeof SOURCE_EVENT_TYPES)[number]
  | 'accept_failed'
  | 'agent_replaced'
  | 'cookie_changed'
  | 'cookie_unreadable'
  | 'epmd_limited'
  | 'leave_not_announced'
  | 'node_ignored'
  | 'partition_healed'
  | 'similar_basenames'
  | 'state_discarded'
  | 'state_not_written'
  | 'state_written'

/** The fields of such an event. Any others appear only in its log line. */
export interface ComponentEvent {
  readonly type: ComponentEventType
  readonly topology?: string
  readonly source?: string
  readonly node?: string
  readonly code?: string
  readonly sides?: string[][]
  readonly durationMs?: number
  readonly [detail: string]: unknown
}

/** The key of an event sink in a log. It is a symbol because users pass their own loggers, which may have any method. */
export const EVENT_SINK: unique symbol = Symbol('event sink')

/** A log that may also deliver events. */
export interface EventLog extends Log {
  readonly [EVENT_SINK]?: (event: ComponentEvent, message: string) => void
}

const INFO_TYPES: ReadonlySet<ComponentEventType> = new Set([
  'cookie_changed',
  'registration_recovered',
  'state_written',
])

/** Logs an event. In an agent, it also reaches the listeners and the metrics. */
export function emitEvent(log: EventLog, event: ComponentEvent, message: string): void {
  log[INFO_TYPES.has(event.type) ? 'info' : 'warn'](event, message)
  log[EVENT_SINK]?.(event, message)
}

/**
 * Creates the log of a plugin, or of a user's source. It emits one of the events of sources by logging its `type`. Any
 * other `type`, such as `paused`, is the source's own data.
 */
export function createPluginLog(log: EventLog): Log {
  const write = (level: LogLevel) => (fields: object, message: string) => {
    log[level](fields, message)
    if (isSourceEvent(fields)) log[EVENT_SINK]?.(fields, message)
  }
  return { debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') }
}

function isSourceEvent(fields: { type?: unknown } | undefined): fields is ComponentEvent {
  return SOURCE_EVENT_TYPES.some((type) => type === fields?.type)
}
