// The parts that only a controller needs. resources.ts imports this file lazily, so that a sidecar does not load them.
import type { BeamConfig, Config } from '../../core/config/config.ts'
import { basenamePattern, splitsByBasename } from '../../core/config/controller.ts'
import { whyNotDialable } from '../../core/model/allowlist.ts'
import { ownEntry, type State } from '../../core/plan/state.ts'
import type { Log } from '../../runtime/log.ts'
import type { ControllerSeams } from '../controller/controller.ts'
import { createCookies } from '../controller/cookies.ts'
import { createSourceOpener, type NamingOptions } from '../controller/names/named-source.ts'
import { addressesIn, membersOf } from '../state/members.ts'
import type { openSource } from '../plugins/open.ts'

/** What {@link openControllerParts} needs. */
export interface ControllerPartOptions
  extends Required<Pick<NamingOptions, 'self' | 'creationOf' | 'relayScan' | 'isKnown' | 'openSocket'>> {
  readonly beam: BeamConfig
  readonly log: Log
  /** The state of an earlier run. */
  readonly state: State | undefined
}

/** Creates what the sources and the distribution of a controller share: its cookies, and the nodes of an earlier run. */
export function openControllerParts(
  config: Config,
  { beam, log, state, ...naming }: ControllerPartOptions,
): { openSource: typeof openSource; seams: Omit<ControllerSeams, 'self' | 'log'> } {
  const [[name, topology] = ['']] = Object.entries(config.topologies)
  const sources = topology?.sources ?? []
  const cookies = createCookies(beam, log)
  const stored = ownEntry(state?.topologies ?? {}, name)
  const addresses = addressesIn(state)
  // The state may be older than `hosts`.
  const known = membersOf(state).filter(
    (node) => whyNotDialable({ node, address: addresses.get(node) }, { ...topology, names: 'erlang' }) === undefined,
  )
  const stateOf = (source: string) => ownEntry(stored?.sources ?? {}, source)
  return {
    openSource: createSourceOpener(config, { ...naming, probePrefix: 'names', cookies, stateOf }),
    seams: {
      openSocket: naming.openSocket,
      cookies,
      known,
      minPeers: topology?.policy.minPeers,
      maxWaitMs: topology?.policy.maxWait,
      addressOf: (node) => addresses.get(node),
      naming: sources.some(basenamePattern) ? { isSplit: splitsByBasename(sources) } : undefined,
    },
  }
}
