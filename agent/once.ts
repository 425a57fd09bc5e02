// A single round of an agent, for `rollcall once`, Lambda and Workers: start an agent, query, plan, dial, and stop it again.
import type { Config } from '../core/config/config.ts'
import { RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import { plan } from '../core/plan/plan.ts'
import { describeDuration } from '../core/schema/duration.ts'
import { systemClock } from '../runtime/clock.ts'
import { backoffMs } from '../core/common/backoff.ts'
import type { Log } from '../runtime/log.ts'
import { assembleLoop } from './loop.ts'
import type { AgentPlan } from './state/agent-plan.ts'
import { awaitingLookups } from './run/await-lookups.ts'
import { type AgentFailure, DISCOVER_TIMEOUT_MS, type Discovery } from './run/discover.ts'
import type { HostSeams } from './seams.ts'
import { listWithCodes } from './state/formation.ts'
import type { Snapshot } from './state/snapshot.ts'
import { whyRoundFailed } from './state/verdicts.ts'

/** The time limit of a scheduled round. It must end before the next minute's round begins: a node accepts only one connection for each name. */
export const MAX_ROUND_MS = 45_000

const BACKOFF = { baseMs: 500, maxMs: 8_000, clock: systemClock }
// With less time, an attempt could end before it knows whether the name is still in use.
const MIN_ATTEMPT_MS = 5_000
// The share of a round for which its dials wait for the lookups. By default that is a source's timeout of 5 s.
const LOOKUP_SHARE = 1 / 6
// A service retries these within seconds, and reports its recovery. After a round they last until the next one, which cannot know of them.
const LASTING_FAULTS = new Set<unknown>(['registration_failed', 'state_not_written'])

/**
 * Runs an agent for one round: it queries the sources, plans and dials. Throws `not_formed` with the causes if the node has not joined its cluster
 * by then or, for a controller, if any listed node that is running has not. A controller whose name is in use retries with backoff, and ends without
 * an error at its time limit.
 */
export async function runRound(
  config: Config,
  { timeoutMs = DISCOVER_TIMEOUT_MS, ...seams }: HostSeams & { log: Log; timeoutMs?: number },
): Promise<Discovery> {
  const endsAt = Date.now() + timeoutMs
  for (let attempts = 0, remainingMs = timeoutMs; ; attempts++) {
    const discovery = await attemptRound(attempts === 0 ? config : { ...config, warnings: [] }, seams, remainingMs)
    const inUse = nameInUse(discovery)
    if (inUse === undefined) return discovery
    // Two rounds with one name can each get some of the groups of nodes, and would wait for each other. So a round backs off with no connection open.
    const delayMs = backoffMs(attempts, BACKOFF)
    remainingMs = Math.floor(endsAt - Date.now() - delayMs)
    if (remainingMs < MIN_ATTEMPT_MS) {
      seams.log.warn({ code: inUse.code }, joinMessages([inUse.message, 'This round leaves its nodes to that agent.']))
      return discovery
    }
    await systemClock.sleep(delayMs, new AbortController().signal)
  }
}

function nameInUse({ errors }: Discovery): AgentFailure | undefined {
  return errors.find(({ code }) => code === 'name_in_use')
}

async function attemptRound(config: Config, seams: HostSeams & { log: Log }, timeoutMs: number): Promise<Discovery> {
  const { log } = seams
  const { view, discover, stop } = assembleLoop(config, {
    ...seams,
    log: withLastingFaultsAsErrors(log),
    plan: awaitingLookups(seams.plan ?? plan, timeoutMs * LOOKUP_SHARE),
  })
  try {
    const discovery = await discover({ timeoutMs })
    if (nameInUse(discovery) !== undefined) return discovery
    const snapshot = view.snapshot()
    const failure = whyRoundFailed(snapshot)
    // The failure already names a source that has never responded.
    reportDownSources(discovery, {
      config,
      log,
      now: snapshot.at,
      plan: snapshot.plan,
      skipsUnknown: failure !== undefined,
    })
    if (failure !== undefined) throw new RollcallError('not_formed', failure)
    reportSilentMajority(snapshot, log)
    return discovery
  } finally {
    await stop()
  }
}

/**
 * Hosts that are off must not fail each round, and state/warnings.ts warns about each of them. But the other side of a
 * partition looks the same, so a round that reaches only a minority logs an error.
 */
function reportSilentMajority({ outsiders, members, role }: Snapshot, log: Log): void {
  // After a scale-down, the hosts of delisted nodes may be gone.
  const silent = outsiders.filter(({ name, reach }) => reach === 'silent' && (members.get(name)?.isListed ?? true))
  const present = [...members.values()].filter(({ state }) => state === 'connected' || state === 'not_chosen')
  const own = role.kind === 'node' ? 1 : 0
  if (silent.length <= present.length + own) return
  const fact = `The cluster may be split. No reply from most listed nodes: ${listWithCodes(silent)}.`
  log.error({ code: 'not_connected' }, `${fact} Check the network and the firewall, and delist any node that is gone.`)
}

/** Cron jobs log only errors, so that a mail means that someone has to act. */
function withLastingFaultsAsErrors(log: Log): Log {
  return {
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields: { type?: unknown }, message) =>
      log[LASTING_FAULTS.has(fields.type) ? 'error' : 'warn'](fields, message),
    error: (fields, message) => log.error(fields, message),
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
 * Logs an error for each source that has been down for longer than `policy.stale`, or for an unknown time. The known nodes stay connected, so nothing
 * else shows that new ones are no longer found.
 */
function reportDownSources({ errors }: Discovery, { config, log, now, plan, skipsUnknown }: FinishedRound): void {
  for (const { topology, source, code, message } of errors) {
    if (topology === undefined || source === undefined) continue
    const { answeredAt, outcome, error } = plan?.state.topologies[topology]?.sources[source] ?? {}
    // A discovery function has responded without one of its sources. It has already waited for its own `stale`.
    if (outcome === 'partial' && error !== undefined) {
      log.error({ topology, source, code }, `The ${source} source may not find all nodes. ${message}`)
      continue
    }
    const downMs = now - (answeredAt ?? -Infinity)
    if (downMs <= (config.topologies[topology]?.policy.stale ?? 0) || (answeredAt === undefined && skipsUnknown))
      continue
    const duration =
      answeredAt === undefined
        ? 'is down, and no earlier response is known'
        : `has been down for ${describeDuration(downMs)}`
    log.error({ topology, source, code }, `The ${source} source ${duration}, so it finds no new nodes. ${message}`)
  }
}
