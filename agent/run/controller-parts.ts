// The parts that only a controller needs. resources.ts imports this file lazily, so that a sidecar does not load them.
import type { BeamConfig, Config } from '../../core/config/config.ts'
import { basenamePattern, groupsByBasename } from '../../core/config/controller.ts'
import { whyNotDialable } from '../../core/model/allowlist.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { ownEntry, type State } from '../../core/plan/state.ts'
import type { Log } from '../../runtime/log.ts'
import type { ControllerSeams } from '../controller/controller.ts'
import { type Cookies, createCookies } from '../controller/cookies.ts'
import { createSourceOpener, type NamingOptions } from '../controller/names/named-source.ts'
import type { ControllerSettings } from '../distributions/driver.ts'
import { addressesIn, membersOf } from '../state/members.ts'
import type { openSource } from '../plugins/open.ts'

/** What {@link openControllerParts} needs. */
export interface ControllerPartOptions
  extends Required<Pick<NamingOptions, 'self' | 'creationOf' | 'relayScan' | 'isKnown' | 'openSocket'>> {
  readonly beam: BeamConfig
  readonly log: Log
  /** The state of an earlier run. */
  readonly state: State | undefined
  /** The cookies that the controller had before a reload. */
  readonly cookies: Cookies | undefined
}

/** How a controller opens its sources, and what its driver needs. */
export interface ControllerParts {
  readonly openSource: typeof openSource
  readonly seams: Omit<ControllerSeams, 'self' | 'log'> & { readonly settings: ControllerSettings }
}

/** Creates what the sources and the distribution of a controller share: its cookies, and the nodes of an earlier run. */
export function openControllerParts(
  config: Config,
  { beam, log, state, cookies = createCookies(beam, log), ...naming }: ControllerPartOptions,
): ControllerParts {
  const [[name, topology] = ['']] = Object.entries(config.topologies)
  const sources = topology?.sources ?? []
  const { minPeers, maxWait: maxWaitMs } = topology?.policy ?? defaultPolicy
  const discoversNames = sources.some(basenamePattern)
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
      addressOf: (node) => addresses.get(node),
      settings: {
        discoversNames,
        isSplit: groupsByBasename({ sources, groupBy: topology?.groupBy }),
        minPeers,
        maxWaitMs,
      },
    },
  }
}
