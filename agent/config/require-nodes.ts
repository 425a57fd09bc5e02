import { RollcallError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'

/** Throws `config` if a topology lists services. `parseConfig` accepts one, because `rollcall serve` uses it too. */
export function requireNodes(topologies: Config['topologies']): void {
  for (const [topology, { sources }] of Object.entries(topologies)) {
    const source = sources.find(({ listsServices }) => listsServices)
    if (source === undefined) continue
    const fact = `topologies.${topology}: source ${source.id} has port, so it lists services, which an agent cannot dial.`
    const advice = 'For Erlang nodes, remove port. For services, run rollcall serve with this topology instead.'
    throw new RollcallError('config', `${fact} ${advice}`)
  }
}
