// A single round of an agent, for `rollcall once`, Lambda and Workers: start an agent, query, plan, dial, and stop it again.
import type { Config } from '../core/config/config.ts'
import { RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import { plan } from '../core/plan/plan.ts'
import type { State } from '../core/plan/state.ts'
import { systemClock } from '../runtime/clock.ts'
import { backoffMs } from '../core/common/backoff.ts'
import type { Log } from '../runtime/log.ts'
import { assembleLoop } from './loop.ts'
import { awaitingLookups } from './run/await-lookups.ts'
import { type AgentFailure, DISCOVER_TIMEOUT_MS, type Discovery } from './run/discover.ts'
import {
  recordErrors,
  reportDownSources,
  reportEmptyLists,
  reportSilentMajority,
  withLastingFaultsAsErrors,
} from './run/round-errors.ts'
import type { HostSeams } from './seams.ts'
import { whyRoundFailed } from './state/verdicts.ts'

type RoundOptions = HostSeams & { log: Log; timeoutMs?: number }

/** The time limit of a scheduled round. It must end before the next minute's round begins: a node accepts only one connection for each name. */
export const MAX_ROUND_MS = 45_000

const BACKOFF = { baseMs: 500, maxMs: 8_000, clock: systemClock }
// With less time, an attempt could end before it knows whether the name is still in use.
const MIN_ATTEMPT_MS = 5_000
// The share of a round for which its dials wait for the lookups. By default that is a source's timeout of 5 s.
const LOOKUP_SHARE = 1 / 6

/**
 * Runs an agent for one round: it queries the sources, plans and dials. Throws `not_formed` with the causes if the node
 * has not joined its cluster by then or, for a controller, if any listed node that is running has not. It also throws
 * that if the round has logged an error. Either way, it has saved the state first.
 */
export async function runRound(config: Config, options: RoundOptions): Promise<Discovery> {
  const log = recordErrors(options.log)
  const discovery = await attemptWhileNameInUse(config, { ...options, log })
  if (log.errorCodes.size === 0) return discovery
  const codes = [...log.errorCodes].join(', ')
  throw new RollcallError('not_formed', `The round has failed with an error (${codes}). See the log for the cause.`)
}

/** A controller whose name is in use retries with backoff, and ends without an error at its time limit. */
async function attemptWhileNameInUse(
  config: Config,
  { timeoutMs = DISCOVER_TIMEOUT_MS, ...seams }: RoundOptions,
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
  const makePlan = awaitingLookups(seams.plan ?? plan, timeoutMs * LOOKUP_SHARE)
  let start: { state: State | undefined } | undefined
  const { view, discover, stop } = assembleLoop(config, {
    ...seams,
    log: withLastingFaultsAsErrors(log),
    plan(state, input) {
      start ??= { state: state ?? undefined }
      return makePlan(state, input)
    },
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
    reportEmptyLists(snapshot, { config, log, earlier: start?.state })
    return discovery
  } finally {
    await stop()
  }
}
