// The `agent` checks of doctor: the status of a running agent, or else whether one could start (control socket, port, state file).
import { constants, existsSync } from 'node:fs'
import { access, lstat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isController } from '../../core/config/config.ts'
import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { requireFree } from '../../agent/server/http.ts'
import { readStateFile } from '../../agent/run/state-file.ts'
import { describeTopology } from '../../agent/state/formation.ts'
import { countConnected, rosterOf } from '../../agent/state/peers.ts'
import { roleOf } from '../../agent/state/role.ts'
import { CONFIG_CHANGED, describeRemoval, describeUnexpectedNodes } from '../../agent/status/sentences.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { isStaleSocket } from '../remote/running-agent.ts'
import { attempt, type CheckContext, type CheckResult, failed, passed, warned, failedWith } from './check.ts'
import { describeFlapping } from './disconnects.ts'

// A clock is corrected by less than this in normal operation.
const CLOCK_TOLERANCE_MS = 5_000

/** Checks whether the agent is running and ready, or else whether it could start. `cause` is the error from trying to reach it. */
export async function checkAgent(
  { config, log, running }: CheckContext,
  { control, cause }: { control: string | undefined; cause: unknown },
): Promise<CheckResult[]> {
  const { listen, state } = config.agent
  const stateFile =
    state === undefined ? [] : await attempt(() => checkState(state, { self: config.node, log, running }))
  if (running === undefined) {
    const socket =
      control === undefined ? [failed(cause)] : await attempt(() => checkSocket(control, cause, isController(config)))
    const port = listen === undefined ? [] : await attempt(() => checkPort(listen))
    return [...socket, ...port, ...stateFile]
  }
  const { version, health, missing, paused } = running
  const lacksControl = control === undefined || !existsSync(control)
  const noControl = `The agent responds on ${listen}, but has no control socket here. Run this command as the agent's user, with the same --config.`
  return [
    lacksControl && process.platform !== 'win32'
      ? warned(noControl, 'agent_without_control')
      : passed(`the agent (${version}) is running`),
    ...(running.configChanged ? [warned(CONFIG_CHANGED, 'config_changed')] : []),
    ...missing.map((cause) =>
      failed(new RollcallError('not_ready', `${roleOf(running.controller).words.notReady}: ${cause}`)),
    ),
    ...(health.status !== 'true' && missing.length === 0 ? [failedWith(health)] : []),
    ...describeCluster(running),
    ...describeFlapping(running),
    ...(paused ? [warned('The agent is paused, so no connections change. Run rollcall resume.', 'paused')] : []),
    ...stateFile,
  ]
}

/** What the agent says about its connections. The later checks cover only listed nodes, so they would miss pending removals. */
function describeCluster(running: AgentStatus): CheckResult[] {
  const { at, error, topologies, peers, unsynced, delisted, selfUnlisted } = running
  if (error !== undefined) return []
  const formed = Object.entries(topologies).flatMap(([topology, report]) => {
    if (!report.formed) return []
    const message = `${topology} is ${describeTopology(topology, { formed: true, roster: running, role: roleOf(running.controller) })}`
    const { connected, total } = countConnected(rosterOf(topology, running))
    return connected < total ? warned(message, 'not_connected') : passed(message)
  })
  const removals = peers.flatMap((peer) => {
    const removal = describeRemoval(peer, at)
    return removal === undefined ? [] : warned(`${peer.node} is connected; ${removal}`, 'removal_pending')
  })
  return [
    ...formed,
    ...removals,
    ...describeUnexpectedNodes({ unsynced, delisted, selfUnlisted }).map(({ message, code }) => warned(message, code)),
  ]
}

async function checkSocket(path: string, cause: unknown, isController: boolean): Promise<CheckResult> {
  const found = await lstat(path).catch(() => undefined)
  if (found !== undefined && !found.isSocket() && process.platform !== 'win32') {
    const message = `${path} exists and is not a socket. Remove it, or set a different agent.control.`
    throw new RollcallError('control_failed', message)
  }
  if (found !== undefined) {
    if (!isStaleSocket(cause)) return failed(cause)
    return warned(
      `The agent has died and left a stale socket at ${path}. Start rollcall agent, which replaces it.`,
      'agent_dead',
    )
  }
  const directory = dirname(path)
  // The agent creates the directory of its socket, but not its parents.
  const existing = (await lstat(directory).catch(() => undefined)) === undefined ? dirname(directory) : directory
  await requireWritable(existing, 'control_failed', 'the control socket', 'agent.control')
  const advice = isController
    ? 'No controller is running. Start rollcall agent to connect the nodes, unless rollcall once runs on a schedule.'
    : 'No agent is running for this node. Start rollcall agent to keep it connected.'
  return warned(advice, 'agent_unreachable')
}

async function checkPort(listen: string): Promise<CheckResult> {
  await requireFree(listen)
  return passed(`agent.listen: ${listen} is free`)
}

async function checkState(
  file: string,
  { self, log, running }: { self: NodeName; log: Log; running: AgentStatus | undefined },
): Promise<CheckResult> {
  let isDamaged = false
  const { saved: state, isPaused } = await readStateFile(file, { ...log, warn: () => (isDamaged = true) })
  await requireWritable(dirname(file), 'state_not_written', `the state file ${file}`, 'agent.state')
  if (isDamaged) {
    const advice = 'The next agent starts without state and overwrites it, so check that nothing else needs this file.'
    return warned(`${file} is not a valid state file. ${advice}`, 'state_discarded')
  }
  if (state === undefined) return passed(`the state file ${file} can be written`)
  if (isPaused && running === undefined) {
    return warned(`${file} has a pause, so the next agent changes no connection. Run rollcall resume.`, 'paused')
  }
  const ageMs = Date.now() - state.at
  if (state.self !== self) {
    const message = `${file} holds the state of ${state.self}, not of ${self}. Give each node its own state file.`
    return warned(message, 'state_discarded')
  }
  if (ageMs < -CLOCK_TOLERANCE_MS) {
    const message = `${file} was written ${describeDuration(-ageMs)} in the future, so this machine's clock was set back. Check that NTP is running.`
    return warned(message, 'clock_wrong')
  }
  return passed(`the state file ${file} is from ${describeDuration(ageMs)} ago`)
}

async function requireWritable(directory: string, code: ErrorCode, what: string, option: string): Promise<void> {
  try {
    await access(directory, constants.W_OK | constants.X_OK)
  } catch (cause) {
    const { code: errno } = cause as NodeJS.ErrnoException
    const advice = `Create the directory, make it writable for this user, or set a different ${option}.`
    throw new RollcallError(code, `Cannot write ${what} in ${directory} (${errno}). ${advice}`, { cause })
  }
}
