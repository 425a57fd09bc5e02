import { isController } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { createAgent } from '../../agent/agent.ts'
import { isAgentListening, sendCommand } from '../../agent/server/control-client.ts'
import { CONTROLLER_STAYS } from '../../agent/config/node-name.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, openToDial, refuseMember } from '../shared/load-config.ts'
import { nearbyAddress } from '../shared/running-agent.ts'

/**
 * Takes this node out of the mesh. Asks the running agent to do it, which would otherwise dial the peers again. Does it itself if no agent
 * runs. Throws `agent_without_control` if one runs that takes no orders.
 */
export async function leave(given: CommonOptions): Promise<number> {
  const { config, log } = await openToDial(given)
  if (isController(config)) {
    const sentence = `expected sidecar or member for rollcall leave, got controller: ${CONTROLLER_STAYS}`
    throw configError(given.config, ['distribution', 'beam', 'mode'], sentence)
  }
  const control = findControl(config, given.config)
  if (control !== undefined && (await sendCommand(control, 'leave')) !== undefined) return 0
  await refuseDeafAgent(config.agent.listen, control)
  refuseMember(config, { file: given.config, command: 'leave without an agent on agent.control' })
  const agent = createAgent(config, { log })
  try {
    await agent.leave()
    return 0
  } finally {
    await agent.stop()
  }
}

/** Throws if an agent listens, but takes no orders on the control socket. It is of an older version, or could not make its socket. */
async function refuseDeafAgent(listen: string | undefined, control: string | undefined): Promise<void> {
  if (listen === undefined) return
  if (!(await isAgentListening(nearbyAddress(listen)))) return
  const expected = `[leave] expected the agent on ${listen} to take orders on ${control ?? 'a control socket'}, got no socket there`
  const advice =
    'that agent would connect the node again. Restart it with this version, set agent.control if its log says control_failed, and run this command as its user'
  throw new RollcallError('agent_without_control', `${expected}: ${advice}`)
}
