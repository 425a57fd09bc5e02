import { constants, existsSync } from 'node:fs'
import { access, lstat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isController } from '../../core/config/config.ts'
import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { requireFree } from '../../agent/server/http.ts'
import { readState } from '../../agent/loop/state-file.ts'
import { describeTopology } from '../../agent/loop/formation.ts'
import { isMissing, peersIn } from '../../agent/loop/peer-states.ts'
import { describeUnexpectedNodes } from '../../agent/status/unexpected-nodes.ts'
import { describeRemoval } from '../../agent/status/plan-reasons.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { isStaleSocket } from '../shared/running-agent.ts'
import { attempt, type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'

// A clock is corrected by less than this in normal operation.
const CLOCK_TOLERANCE_MS = 5_000

/** Checks the agent of this node: whether it runs and is in its mesh, else whether it could start. `cause` says why none answers. */
export async function checkAgent(
  { config, log, running }: CheckContext,
  { control, cause }: { control: string | undefined; cause: unknown },
): Promise<CheckResult[]> {
  const { listen, state } = config.agent
  const stateFile = state === undefined ? [] : await attempt(() => checkState(state, { self: config.node, log }))
  if (running === undefined) {
    const socket =
      control === undefined ? [failed(cause)] : await attempt(() => checkSocket(control, cause, isController(config)))
    const port = listen === undefined ? [] : await attempt(() => checkPort(listen))
    return [...socket, ...port, ...stateFile]
  }
  const { version, missing, paused } = running
  const isDeaf = control === undefined || !existsSync(control)
  const deaf = `the agent answers on ${listen}, and has no control socket: run this command as its user, with the same --config`
  return [
    isDeaf && process.platform !== 'win32'
      ? warned(deaf, 'agent_without_control')
      : passed(`the agent ${version} answers`),
    ...missing.map((sentence) => {
      const what = isController(config) ? 'the mesh is not formed' : 'this node is not in its mesh'
      return failed(new RollcallError('not_ready', `${what}: ${sentence}`))
    }),
    ...describeCluster(running),
    ...(paused ? [warned('the agent is paused and changes no connection: run rollcall resume', 'paused')] : []),
    ...stateFile,
  ]
}

/** What the agent says about its connections. The later groups check each listed node, so they miss those that are not listed any more. */
function describeCluster(running: AgentStatus): CheckResult[] {
  const { at, error, topologies, peers } = running
  if (error !== undefined) return []
  const formed = Object.entries(topologies).flatMap(([topology, report]) => {
    if (!report.formed) return []
    const message = `${topology} is ${describeTopology(topology, { formed: true, peers, isController: running.controller === true })}`
    return peersIn(topology, peers).some(isMissing) ? warned(message, 'not_connected') : passed(message)
  })
  const removals = peers.flatMap((peer) => {
    const removal = describeRemoval(peer, at)
    return removal === undefined ? [] : warned(`${peer.node} is connected; ${removal}`, 'removal_pending')
  })
  return [
    ...formed,
    ...removals,
    ...describeUnexpectedNodes({ selfUnlisted: running.selfUnlisted === true }).map(({ message, code }) =>
      warned(message, code),
    ),
  ]
}

async function checkSocket(path: string, cause: unknown, isController: boolean): Promise<CheckResult> {
  const found = await lstat(path).catch(() => undefined)
  if (found !== undefined && !found.isSocket() && process.platform !== 'win32') {
    const message = `expected a socket or nothing at ${path}, got another file: remove it, or set agent.control to another path`
    throw new RollcallError('control_failed', message)
  }
  if (found !== undefined) {
    const { code, message } = failed(cause)
    if (!isStaleSocket(cause)) return { status: 'error', message, ...(code !== undefined && { code }) }
    return warned(
      `the agent on ${path} has died and left its socket: start rollcall agent, which replaces it`,
      'agent_dead',
    )
  }
  const folder = dirname(path)
  // The agent makes the folder of its socket, but not the folders above.
  const existing = (await lstat(folder).catch(() => undefined)) === undefined ? dirname(folder) : folder
  await requireWritable(existing, 'control_failed', 'the control socket', 'agent.control')
  const advice = isController
    ? 'no agent runs: start rollcall agent, which connects the nodes to each other'
    : 'no agent runs for this node: start rollcall agent, which keeps the node in its mesh'
  return warned(advice, 'agent_unreachable')
}

async function checkPort(listen: string): Promise<CheckResult> {
  await requireFree(listen)
  return passed(`agent.listen: ${listen} is free`)
}

async function checkState(file: string, { self, log }: { self: NodeName; log: Log }): Promise<CheckResult> {
  let isDamaged = false
  const state = await readState(file, { ...log, warn: () => (isDamaged = true) })
  await requireWritable(dirname(file), 'state_not_written', `the state ${file}`, 'agent.state')
  if (isDamaged) {
    const got = `expected the state of an earlier run in ${file}, got something else`
    return warned(
      `${got}: the next agent starts anew and replaces it, so check that the file is no other's`,
      'state_discarded',
    )
  }
  if (state === undefined) return passed(`the state file ${file} can be written`)
  const ageMs = Date.now() - state.at
  if (state.self !== self) {
    const message = `expected the state of ${self} in ${file}, got that of ${state.self}: give each node a state file of its own`
    return warned(message, 'state_discarded')
  }
  if (ageMs < -CLOCK_TOLERANCE_MS) {
    const message = `${file} was written ${describeDuration(-ageMs)} in the future: the clock of this machine was set back; check that NTP runs`
    return warned(message, 'clock_wrong')
  }
  return passed(`the state file ${file} is from ${describeDuration(ageMs)} ago`)
}

async function requireWritable(folder: string, code: ErrorCode, what: string, option: string): Promise<void> {
  try {
    await access(folder, constants.W_OK | constants.X_OK)
  } catch (cause) {
    const got = (cause as NodeJS.ErrnoException).code
    const advice = `make the folder, let this user write there, or set ${option} to another path`
    throw new RollcallError(code, `expected to write ${what} in ${folder}, got ${got}: ${advice}`, { cause })
  }
}
