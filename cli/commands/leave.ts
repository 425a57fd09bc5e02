import { type Config, isController } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { assembleAgent } from '../../agent/agent.ts'
import { type CommandResult, isAgentListening, sendCommand } from '../../agent/server/control-client.ts'
import { describeLeave } from '../../agent/state/leave.ts'
import { reachOf } from '../../agent/state/reach.ts'
import { queryLinks } from '../doctor/node.ts'
import { findControl } from '../remote/find-control.ts'
import { type CommonOptions, loadAgentConfig, refuseMember } from '../project/load-config.ts'
import { locateAgent } from '../remote/locate-agent.ts'
import { printWarning } from '../terminal/print.ts'
import { localAddress } from '../remote/running-agent.ts'

/**
 * Disconnects this node gracefully. If an agent is running, it has to do this, or it would reconnect the node. Otherwise the command does it itself.
 * Throws `agent_without_control` if an agent is running without a control socket.
 */
export async function leave(options: CommonOptions): Promise<number> {
  const { config: located } = await locateAgent(options)
  if (isController(located)) {
    const sentence =
      'a controller is not a node, so it cannot run rollcall leave. To remove a node, stop it, or take it out of its source and run rollcall remove NODE.'
    throw configError(options.config, ['distribution', 'beam', 'mode'], sentence)
  }
  const control = findControl(located, options.config)
  const result = control && (await sendCommand(control, 'leave'))
  if (result === undefined) await refuseAgentWithoutControl(located.agent.listen, control)
  printWarning(result ?? (await leaveWithoutAgent(options)))
  return 0
}

async function leaveWithoutAgent(options: CommonOptions): Promise<CommandResult> {
  const { config, log } = await loadAgentConfig(options)
  refuseMember(config, { file: options.config, command: 'leave without an agent on agent.control' })
  const assembled = assembleAgent(config, { log })
  let result: CommandResult
  try {
    result = await assembled.leave()
  } finally {
    await assembled.agent.stop()
  }
  return { warning: result.warning ?? (await describeRemainingPeers(config)) }
}

/** Without a state file, this command does not know the members. So it asks the node for all its visible peers. */
async function describeRemainingPeers({
  node: self,
  distribution,
}: Config & { node: NodeName }): Promise<string | undefined> {
  if (distribution === undefined) return undefined
  const visible = 'beam' in distribution ? { beam: { list: ['erlang', 'nodes'], ...distribution.beam } } : distribution
  try {
    return describeLeave(self, { kind: 'connected', peers: await queryLinks(visible, { self, env: process.env }) })
  } catch (error) {
    if (reachOf(error) === 'stopped') return undefined
    return describeLeave(self, { kind: 'unknown', error: describeError(error) })
  }
}

/** Throws if an agent listens on `agent.listen` but could not create its control socket. */
async function refuseAgentWithoutControl(listen: string | undefined, control: string | undefined): Promise<void> {
  if (listen === undefined) return
  if (!(await isAgentListening(localAddress(listen)))) return
  const problem = `The agent on ${listen} has no control socket${control === undefined ? '' : ` at ${control}`}, so it would reconnect the node.`
  const advice = 'If its log shows control_failed, set agent.control and restart it. Run this command as the same user.'
  throw new RollcallError('agent_without_control', `${problem} ${advice}`)
}
