// What a single round logs as an error although its cluster may be formed. Each error fails the round, which is all
// that a scheduler sees, and cron mails it. So each must be something that no later run can repair.
import type { Config } from '../../core/config/config.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { ownEntry, type SourceState, type State } from '../../core/plan/state.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import type { Log } from '../../runtime/log.ts'
import type { AgentPlan } from '../state/agent-plan.ts'
import { listWithCodes } from '../state/formation.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { Discovery } from './discover.ts'

// A service retries these within seconds, and reports its recovery. After a round they last until the next one,
// which cannot know of them.
const LASTING_FAULTS = new Set<unknown>(['registration_failed', 'state_not_written', 'lease_too_short'])
// The codes with which a function, an HTTP API, AWS or PostgreSQL refuses the credentials.
const REFUSED = /^(unauthenticated|tls_required|(\w+_)?forbidden|http_40[13]|credentials_refused|postgres_refused)$/

/**
 * Hosts that are off must not fail each round, and state/warnings.ts warns about each of them. But the other side of a
 * partition looks the same, so a round that reaches only a minority logs an error.
 */
export function reportSilentMajority({ outsiders, members, role }: Snapshot, log: Log): void {
  // After a scale-down, the hosts of delisted nodes may be gone.
  const silent = outsiders.filter(({ name, reach }) => reach === 'silent' && (members.get(name)?.isListed ?? true))
  const present = [...members.values()].filter(({ state }) => state === 'connected' || state === 'not_chosen')
  const own = role.kind === 'node' ? 1 : 0
  if (silent.length <= present.length + own) return
  const fact = `The cluster may be split. No reply from most listed nodes: ${listWithCodes(silent)}.`
  log.error({ code: 'not_connected' }, `${fact} Check the network and the firewall, and delist any node that is gone.`)
}

/** Raises the level of the warnings that last until someone acts. */
export function withLastingFaultsAsErrors(log: Log): Log {
  return {
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields: { type?: unknown; code?: unknown }, message) =>
      log[LASTING_FAULTS.has(fields.type ?? fields.code) ? 'error' : 'warn'](fields, message),
    error: (fields, message) => log.error(fields, message),
  }
}

/** A log that remembers its errors. */
export interface RecordingLog extends Log {
  /** The code or event type of each error so far, whether or not the log's level has let it through. */
  readonly errorCodes: ReadonlySet<string>
}

/** Passes every line on to `log`, and remembers the errors. */
export function recordErrors(log: Log): RecordingLog {
  const errorCodes = new Set<string>()
  return {
    errorCodes,
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields, message) => log.warn(fields, message),
    error(fields: { type?: unknown; code?: unknown } | undefined, message) {
      // A plugin may log anything, also without fields.
      const code = fields?.type ?? fields?.code
      errorCodes.add(typeof code === 'string' ? code : 'no code')
      log.error(fields ?? {}, message)
    },
  }
}

interface FinishedRound {
  readonly config: Config
  readonly log: Log
  readonly now: number
  readonly plan: AgentPlan | undefined
  /** Whether to skip the sources that have never responded. */
  readonly skipsUnknown: boolean
}

/**
 * Logs an error for each source that refuses the credentials, or has been down for longer than `policy.stale` or for an
 * unknown time. The known nodes stay connected, so nothing else shows that new ones are no longer found.
 */
export function reportDownSources(
  { errors }: Discovery,
  { config, log, now, plan, skipsUnknown }: FinishedRound,
): void {
  for (const { topology, source, code, message } of errors) {
    if (topology === undefined || source === undefined) continue
    const { answeredAt, outcome, error } = plan?.state.topologies[topology]?.sources[source] ?? {}
    // A discovery function has responded without one of its sources. It has already waited for its own `stale`.
    if (outcome === 'partial' && error !== undefined) {
      log.error({ topology, source, code }, `The ${source} source may not find all nodes. ${message}`)
      continue
    }
    if (answeredAt === undefined && skipsUnknown) continue
    if (REFUSED.test(code)) {
      log.error(
        { topology, source, code },
        `The ${source} source is denied access, so it finds no new nodes. ${message}`,
      )
      continue
    }
    const downMs = now - (answeredAt ?? -Infinity)
    if (downMs <= (config.topologies[topology]?.policy.stale ?? 0)) continue
    const duration =
      answeredAt === undefined
        ? 'is down, and no earlier response is known'
        : `has been down for ${describeDuration(downMs)}`
    log.error({ topology, source, code }, `The ${source} source ${duration}, so it finds no new nodes. ${message}`)
  }
}

/**
 * Logs an error for each topology whose sources list nobody. A new node can be unlisted for a moment, so a job with a
 * state file waits for a second run. `earlier` is the state that this run has started with.
 */
export function reportEmptyLists(
  { plan }: Snapshot,
  { config, log, earlier }: { config: Config; log: Log; earlier: State | undefined },
): void {
  for (const [topology, { policy }] of Object.entries(config.topologies)) {
    const sources = sourcesIn(plan?.state, topology)
    if (policy.minPeers === 0 || !listNobody(sources)) continue
    if (config.agent.state !== undefined && !listNobody(sourcesIn(earlier, topology))) continue
    const reasons = sources.flatMap(([id, { reason }]) => (reason ? `The ${id} source says: ${reason}` : []))
    const advice = "Check each source's name or filter. If the app may have no nodes, set minPeers: 0."
    const message = joinMessages([`The sources of ${topology} list no node.`, ...reasons, advice])
    log.error({ topology, code: 'source_empty' }, message)
  }
}

function sourcesIn(state: State | undefined, topology: string): [string, SourceState][] {
  return Object.entries(ownEntry(state?.topologies ?? {}, topology)?.sources ?? {})
}

/** A source that fails has its own error, and one that listens may hear no node in a single round. */
function listNobody(sources: readonly [string, SourceState][]): boolean {
  const isEmpty = ([, { outcome = 'failed', listed, listens }]: [string, SourceState]) =>
    outcome !== 'failed' && !listens && listed.length === 0
  return sources.length > 0 && sources.every(isEmpty)
}
