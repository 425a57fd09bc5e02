// The settings that a reload cannot change: those of the connections, the sockets and the state file, which stay open.
import { isDeepStrictEqual } from 'node:util'
import type { Config } from '../../core/config/config.ts'

/** The paths of such settings that differ between two configs. */
export function settingsNeedingRestart(running: Config, next: Config): string[] {
  const before = fixedSettingsOf(running)
  const after = fixedSettingsOf(next)
  return Object.keys({ ...before, ...after }).filter((path) => !isDeepStrictEqual(before[path], after[path]))
}

function fixedSettingsOf({ node, isDefaultName, agent, distribution, topologies }: Config): Record<string, unknown> {
  const settings: Record<string, unknown> = {
    node: [node, isDefaultName],
    'agent.listen': agent.listen,
    'agent.control': agent.control,
    'agent.state': agent.state,
  }
  if (distribution === undefined || 'exec' in distribution) return { ...settings, 'distribution.exec': distribution }
  const { cookie, cookieOrigin: _origin, ...beam } = distribution.beam
  for (const [name, value] of Object.entries(beam)) settings[`distribution.beam.${name}`] = value
  // The controller follows the contents of `cookieFile` by itself.
  if (beam.cookieFile === undefined) settings['distribution.beam.cookie'] = cookie
  // For a change between a full and a partial mesh, the node must restart with another `-connect_all` anyway.
  if (beam.mode === 'sidecar')
    settings['mesh'] = Object.values(topologies).every(({ mesh = 'full' }) => mesh === 'full')
  return settings
}
