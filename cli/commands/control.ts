// The commands that are sent to the running agent over its control socket.
import { writeFile } from 'node:fs/promises'
import type { Config } from '../../core/config/config.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { readName } from '../../core/model/parse-name.ts'
import {
  type CommandResult,
  type ControlCommand,
  isAgentListening,
  sendCommand,
} from '../../agent/server/control-client.ts'
import type { Discovery } from '../../agent/run/discover.ts'
import { createLog } from '../../agent/run/log.ts'
import { readStateFile } from '../../agent/run/state-file.ts'
import { findControl } from '../remote/find-control.ts'
import type { CommonOptions } from '../project/load-config.ts'
import { locateAgent } from '../remote/locate-agent.ts'
import { printJson, printLines, printWarning } from '../terminal/print.ts'
import { type AgentLocation, localAddress } from '../remote/running-agent.ts'

/** Makes the running agent query its sources now, and dial the peers that are due. Prints the connections and the failures. Returns 1 if anything failed. */
export async function discover(options: CommonOptions): Promise<number> {
  const { connected, errors } = (await sendToAgent(await locateAgent(options), 'discover')) as Discovery
  if (options.json) printJson({ connected, errors })
  else printLines(describeDiscovery({ connected, errors }))
  return errors.length === 0 ? 0 : 1
}

/** Returns a line for each connected node, and one for each failure with its node or source. */
export function describeDiscovery({ connected, errors }: Discovery): string[] {
  const count = `${connected.length} ${connected.length === 1 ? 'node is' : 'nodes are'} connected`
  const failures = errors.map(({ topology, source, node, message }) => {
    const about = node ?? [topology, source].filter((part) => part !== undefined).join(' ')
    return about === '' ? message : `${about}: ${message}`
  })
  return [count, ...connected.map((node) => `  ${node}`), ...failures]
}

/** Stops the running agent from changing connections until {@link resume}. It keeps querying its sources. */
export async function pause(options: CommonOptions): Promise<number> {
  const location = await locateAgent(options)
  printWarning(await sendToAgent(location, 'pause'))
  if (location.config.agent.state === undefined) {
    printWarning({ warning: 'A restart of the agent ends this pause. Set agent.state to keep it.' })
  }
  return 0
}

/** Resumes a paused agent. If none is running, it ends the pause in the state file, which also stops `once`. */
export async function resume(options: CommonOptions): Promise<number> {
  const location = await locateAgent(options)
  printWarning(await sendToAgent(location, 'resume', { otherwise: () => resumeStored(location.config.agent) }))
  return 0
}

async function resumeStored({ state: file, listen }: Config['agent']): Promise<CommandResult | undefined> {
  if (file === undefined) return undefined
  // An agent without a control socket would stay paused.
  if (listen !== undefined && (await isAgentListening(localAddress(listen)))) return undefined
  const { saved, isPaused } = await readStateFile(file, createLog('silent'))
  if (saved === undefined || !isPaused) return undefined
  // In place, so that the file keeps its owner when root runs this.
  await writeFile(file, `${JSON.stringify(saved)}\n`)
  return { warning: `No agent is running. The pause in ${file} has ended.` }
}

/** Makes the running agent read its config file again. If the agent refuses it, the previous config stays in force. */
export async function reload(options: CommonOptions): Promise<number> {
  try {
    const { file } = (await sendToAgent(await locateAgent(options), 'reload')) as { file: string }
    printLines([`Reloaded ${file}.`])
    return 0
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    const outcome =
      error.code === 'agent_unreachable'
        ? 'A change of node, agent.control or agent.state moves the socket, and needs a restart.'
        : 'Nothing was reloaded.'
    throw new AnyCodeError(error.code, joinMessages([error.message, outcome]), { cause: error })
  }
}

/** Makes the running controller disconnect a delisted node now. */
export async function remove(options: CommonOptions, given = ''): Promise<number> {
  const node = readName(given)
  if (node === undefined) {
    throw new RollcallError('usage', `Invalid node name ${JSON.stringify(given)}. Pass a name like app@10.0.0.1.`)
  }
  await sendToAgent(await locateAgent(options), 'remove', { node })
  printLines([`${node} is out of the cluster. It joins again if a source lists it.`])
  return 0
}

/** `otherwise` runs if no agent is listening. Unless it has a result, this throws `agent_unreachable`. */
async function sendToAgent(
  { config, file }: AgentLocation,
  name: ControlCommand,
  { node, otherwise }: { node?: NodeName; otherwise?: () => Promise<unknown> } = {},
): Promise<unknown> {
  const control = findControl(config, file)
  const response = (control && (await sendCommand(control, name, node))) ?? (await otherwise?.())
  if (response !== undefined) return response
  const message = `Cannot send ${name}: no agent is listening on ${control ?? 'a control socket'}. Start rollcall agent as this user with this config.`
  throw new RollcallError('agent_unreachable', message)
}
