import { describeError } from '../../core/common/error.ts'
import { type AgentResponse, json, problem } from './respond.ts'
import type { RecentEvent } from '../run/events.ts'
import type { Snapshot } from '../state/snapshot.ts'
import type { StatusView } from '../status/view.ts'
import { type AgentStatus, statusOf } from '../status/status.ts'

/** Handles a GET for one report of the agent. */
export type ReportHandler = (query: URLSearchParams) => AgentResponse | Promise<AgentResponse>

/**
 * The reports that both servers of an agent serve to an authorized caller:
 * - /v1/status: the peers, the sources and the last events. `config` is the digest of the caller's config file.
 * - /v1/plan: the last plan, and the connections as `links`. `state` adds the state that the next plan starts from.
 * - /v1/mesh: the connections of all members, at most a minute old. `fresh` asks the members now.
 * - /v1/events: each event from now on as a line of JSON, until the caller closes the connection.
 */
export function reportsOf(view: StatusView): Readonly<Record<string, ReportHandler>> {
  return {
    '/v1/status': (query) => json(200, statusFor(view, query.get('config'))),
    '/v1/plan': (query) => planOf(view.snapshot(), query.has('state')),
    '/v1/mesh': (query) => meshOf(view, query.has('fresh')),
    '/v1/events': () => ({ status: 200, type: 'application/x-ndjson', body: '', rest: linesOf(view.events.stream()) }),
  }
}

/** The agent never shows the digest of its own config, from which a weak secret in the file could be guessed. */
function statusFor(view: StatusView, digest: string | null): AgentStatus {
  const status = statusOf(view.snapshot(), view.events.recent())
  return digest !== null && view.isConfigChanged(digest) ? { ...status, configChanged: true } : status
}

function planOf({ plan, error, links, causes }: Snapshot, hasState: boolean): AgentResponse {
  if (plan === undefined) {
    const why = (error ?? causes[0])?.message
    return problem(503, 'no_plan_yet', `There is no plan yet. ${why}`, error && { error })
  }
  // The state is long, and only the next plan needs it.
  const { state, ...shown } = plan
  return json(200, { ...(error && { error }), links: [...links].sort(), ...shown, ...(hasState && { state }) })
}

async function meshOf(view: StatusView, fresh: boolean): Promise<AgentResponse> {
  try {
    return json(200, await view.survey.report({ fresh }))
  } catch (error) {
    const { code, message } = describeError(error)
    return problem(503, code, message)
  }
}

/** Not an async generator: that would end only after the next event. */
function linesOf(events: AsyncIterableIterator<RecentEvent>): AsyncIterableIterator<string> {
  return {
    async next() {
      const { value, done } = await events.next()
      return done ? { value: undefined, done } : { value: `${JSON.stringify(value)}\n`, done: false }
    },
    async return() {
      await events.return?.()
      return { value: undefined, done: true }
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
