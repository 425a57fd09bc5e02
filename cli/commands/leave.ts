import { isController } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { createAgent } from '../../agent/agent.ts'
import { isAgentListening, sendCommand } from '../../agent/server/control-client.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, loadAgentConfig, refuseMember } from '../shared/load-config.ts'
import { locateAgent } from '../shared/locate-agent.ts'
import { localAddress } from '../shared/running-agent.ts'

/**
 * Disconnects this node gracefully. If an agent is running, it has to do this, or it would reconnect the node. Otherwise the command does it itself.
 * Throws `agent_without_control` if an agent is running without a control socket.
 */
export async function leave(options: CommonOptions): Promise<number> {
  const { config: located } = await locateAgent(options)
  if (isController(located)) {
    const sentence =
      'a controller is not a node, so it cannot run rollcall leave. To remove a node, stop it or remove it from its source.'
    throw configError(options.config, ['distribution', 'beam', 'mode'], sentence)
  }
  const control = findControl(located, options.config)
  if (control !== undefined && (await sendCommand(control, 'leave')) !== undefined) return 0
  await refuseAgentWithoutControl(located.agent.listen, control)
  const { config, log } = await loadAgentConfig(options)
  refuseMember(config, { file: options.config, command: 'leave without an agent on agent.control' })
  const agent = createAgent(config, { log })
  try {
    await agent.leave()
    return 0
  } finally {
    await agent.stop()
  }
}

/** Throws if an agent listens on `agent.listen` but has no control socket: it is an older version, or could not create the socket. */
async function refuseAgentWithoutControl(listen: string | undefined, control: string | undefined): Promise<void> {
  if (listen === undefined) return
  if (!(await isAgentListening(localAddress(listen)))) return
  const problem = `The agent on ${listen} has no control socket${control === undefined ? '' : ` at ${control}`}, so it would reconnect the node.`
  const advice =
    'Restart it with this version, set agent.control if its log shows control_failed, and run this command as the same user.'
  throw new RollcallError('agent_without_control', `${problem} ${advice}`)
}
