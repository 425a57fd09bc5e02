import { RollcallError } from '../../core/common/error.ts'
import { type ControlCommand, sendCommand } from '../../agent/server/control-client.ts'
import type { Discovery } from '../../agent/run/discover.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, openAsNode } from '../shared/load-config.ts'
import { printJson, printLines } from '../shared/print.ts'

/** Has the running agent query its sources and dial every peer now. Prints the connections and the failures. Returns 1 if anything failed. */
export async function discover(given: CommonOptions): Promise<number> {
  const { connected, errors } = (await order(given, 'discover')) as Discovery
  if (given.json) printJson({ connected, errors })
  else printLines(describeDiscovery({ connected, errors }))
  return errors.length === 0 ? 0 : 1
}

/** Gives a line for each connected node, and one for each failure with the node or the source that it is about. */
export function describeDiscovery({ connected, errors }: Discovery): string[] {
  const count = `${connected.length} ${connected.length === 1 ? 'node is' : 'nodes are'} connected`
  const failures = errors.map(({ topology, source, node, message }) => {
    const about = node ?? [topology, source].filter((part) => part !== undefined).join(' ')
    return about === '' ? message : `${about}: ${message}`
  })
  return [count, ...connected.map((node) => `  ${node}`), ...failures]
}

/** Has the running agent change no connection until {@link resume}. It goes on querying its sources. */
export async function pause(given: CommonOptions): Promise<number> {
  await order(given, 'pause')
  return 0
}

/** Has a paused agent connect and disconnect again. */
export async function resume(given: CommonOptions): Promise<number> {
  await order(given, 'resume')
  return 0
}

async function order(given: CommonOptions, name: ControlCommand): Promise<unknown> {
  const { config } = await openAsNode(given)
  const control = findControl(config, given.config)
  const answer = control && (await sendCommand(control, name))
  if (answer !== undefined) return answer
  const message = `[${name}] expected a running agent on ${control ?? 'a control socket'}, got none: start rollcall agent as this user with this config, or restart one of an older version`
  throw new RollcallError('agent_unreachable', message)
}
