// The events that an agent emits. docs/reference/monitoring.md describes each of them, and run/events.ts delivers them.
import type { NodeName } from '../../core/model/node-name.ts'
import type { PlanEvent } from '../../core/plan/types.ts'

/** An event, as listeners and the log receive it. `type` is stable across versions. */
export type AgentEvent =
  | (PlanEvent & { reason?: undefined })
  | {
      type: Exclude<keyof typeof EVENT_LEVELS, PlanEvent['type']>
      topology?: string
      source?: string
      node?: NodeName
      /** The code of the error that the event reports. */
      code?: string
      /** For `nodedown`: OTP's `nodedown_reason`, such as `net_tick_timeout`. Absent if it is not known. */
      reason?: string
      /** For `partition_healed`: the nodes of each side, and for how many ms the controller saw them apart. */
      sides?: NodeName[][]
      durationMs?: number
      message: string
    }

/** The type of an event, such as `nodeup`. */
export type AgentEventType = AgentEvent['type']

/**
 * The log level of each event. `warn` is for what a person should check, and warnings.ts defers it where a deploy may
 * be the cause. `debug` is for events that come once for each member: a start would log them all.
 */
export const EVENT_LEVELS = {
  member_listed: 'debug',
  member_absent: 'info',
  member_forgotten: 'debug',
  member_leaving: 'info',
  member_renewed: 'debug',
  members_skipped: 'warn',
  source_failed: 'warn',
  source_recovered: 'info',
  source_doubted: 'warn',
  source_trusted: 'info',
  source_blocks_removal: 'warn',
  guard_raised: 'warn',
  limit_reached: 'warn',
  source_slow: 'info',
  source_unknown: 'warn',
  guard_released: 'info',
  self_not_listed: 'warn',
  state_discarded: 'warn',
  nodeup: 'info',
  nodedown: 'info',
  node_silent: 'warn',
  node_responding: 'info',
  partition_healed: 'warn',
  dial_failed: 'warn',
  formed: 'info',
  not_formed: 'warn',
  disconnect_disputed: 'warn',
  disconnect_failed: 'warn',
  eviction_undone: 'warn',
  distribution_unreachable: 'warn',
  distribution_recovered: 'info',
  agent_replaced: 'warn',
  boot_joined: 'info',
  boot_refused: 'warn',
  boot_failed: 'warn',
  node_not_listed: 'warn',
  node_ignored: 'warn',
  similar_basenames: 'warn',
  cookie_changed: 'info',
  cookie_unreadable: 'warn',
  leaving: 'info',
  left: 'info',
  leave_failed: 'warn',
  leave_not_announced: 'warn',
  plan_failed: 'warn',
  plan_recovered: 'info',
  paused: 'warn',
  resumed: 'info',
  reloaded: 'info',
  reload_failed: 'warn',
  control_failed: 'warn',
  exposed: 'warn',
  state_not_written: 'warn',
  state_written: 'info',
  registration_failed: 'warn',
  registration_recovered: 'info',
  lease_shortened: 'warn',
  gossip_ignored: 'warn',
  postgres_ignored: 'warn',
  leaving_hidden: 'warn',
  watch_refused: 'warn',
  source_went_back: 'warn',
  accept_failed: 'warn',
  epmd_limited: 'warn',
  events_dropped: 'info',
} as const
