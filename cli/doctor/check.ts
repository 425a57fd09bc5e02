// The result of a doctor check, and the context that the checks share.
import type { Config } from '../../core/config/config.ts'
import { AnyCodeError, describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import type { AgentStatus } from '../../agent/status/status.ts'

/** The result of one check. `warning`: it works, but a person should know. `error`: it does not work. */
export interface CheckResult {
  readonly status: 'ok' | 'warning' | 'error'
  /** The code of the error, for programs. */
  readonly code?: string
  /** What was found and, unless the status is `ok`, what to do. */
  readonly message: string
}

/** What the checks of one node share. */
export interface CheckContext {
  readonly config: Config & { readonly node: NodeName }
  /** The path of the config file. */
  readonly file: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly log: Log
  /** What the running agent reports. Undefined if none responds. */
  readonly running?: AgentStatus | undefined
}

/** Makes the result of a check that found nothing wrong. */
export function passed(message: string): CheckResult {
  return { status: 'ok', message }
}

/** Makes the result of a check that found something a person should know. */
export function warned(message: string, code?: string): CheckResult {
  return { status: 'warning', message, ...(code !== undefined && { code }) }
}

/** Makes the result for an error. `about` is what was checked, if the message does not say that. */
export function failed(error: unknown, about?: string): CheckResult {
  const { code, message } = describeError(error)
  return { status: 'error', code, message: `${about === undefined ? '' : `${about}: `}${message}` }
}

/** Makes the result for an error that arrived as data, from the agent or a source. */
export function failedWith({ code, message }: ErrorInfo, about?: string): CheckResult {
  return failed(new AnyCodeError(code, message), about)
}

/** Runs a check. An error that it throws is its result. */
export async function attempt(check: () => Promise<CheckResult | readonly CheckResult[]>): Promise<CheckResult[]> {
  try {
    return [await check()].flat()
  } catch (error) {
    return [failed(error)]
  }
}

/** Says when the running agent will connect a reachable node that no dial has failed for. */
export function describeNextDial(node: NodeName, { configChanged, paused, peers, controller }: AgentStatus): string {
  const agent = controller ? 'The controller' : 'The agent'
  const isKnown = peers.some((peer) => peer.node === node)
  if (configChanged && !isKnown) return `${agent} runs a config that does not list it. Run rollcall reload.`
  if (paused) return `${agent} is paused. Run rollcall resume.`
  if (isKnown) return `${agent} will connect it shortly.`
  return `${agent}'s sources have not listed it yet. If that lasts, check that it has the same config and variables.`
}
