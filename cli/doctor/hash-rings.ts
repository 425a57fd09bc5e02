// Some libraries put every connected node into a hash ring, even a hidden one. Keys would then be routed to the agent, which cannot serve them.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Channel } from '../../beam/channel.ts'
import { atom, isTuple } from '../../beam/etf/term.ts'
import type { CallOptions } from '../../beam/request.ts'
import { call } from '../../beam/rpc.ts'
import { isSkippedByRings, withRingPrefix } from '../../agent/distributions/erlang/identity.ts'
import { type CheckResult, warned } from './check.ts'

/** The libraries whose hash rings can include hidden nodes, by their OTP application. */
const LIBRARIES = { libring: 'libring', cachex: 'Cachex', swarm: 'Swarm' }

/** Asks a node which libraries with such a hash ring it has loaded. */
export async function findRings(channel: Channel, limits?: CallOptions): Promise<string[]> {
  const found = Object.entries(LIBRARIES).map(async ([application, library]) => {
    const version = await call(channel, 'application', 'get_key', [atom(application), atom('vsn')], limits)
    return isTuple(version) ? [library] : []
  })
  return (await Promise.all(found)).flat()
}

/** Warns if these libraries would put the agent into their rings. `option` sets its `name` in the config. */
export function checkRings(
  libraries: readonly string[],
  { name, option }: { name: NodeName; option: string },
): CheckResult[] {
  if (libraries.length === 0 || isSkippedByRings(name)) return []
  const found = `The application uses ${[...new Set(libraries)].join(' and ')}, whose hash ring can give keys to the hidden node ${name}.`
  return [warned(`${found} Set ${option} to ${withRingPrefix(name)}.`, 'name_in_ring')]
}
