// The two reasons for which a service probes a peer: the function asks it as a witness (functions/live/witnesses.ts),
// or the program suspects the peer after a failed call.
//
// Invariant: a probe goes only to an address that this service has had in its own list. The function sends only a name.
import type { ProbeResult } from '../../core/protocol/live.ts'
import { RollcallError } from '../../core/common/error.ts'
import { memberNamed } from '../../core/model/member.ts'
import type { Listing } from './api.ts'
import type { Peer } from './peer-list.ts'
import type { PeerView } from './peer-view.ts'
import { probe, type ProbeOptions } from './probe.ts'

/** The probes of one service. */
export interface PeerProbes {
  /** Probes the peer with this name for the function. */
  readonly witness: (name: string) => Promise<ProbeResult>
  /** Hides a peer for as long as it is listed and its port is closed. Throws `config` for anything but a peer. */
  readonly suspect: (peer: Pick<Peer, 'name'>) => void
}

// The pause between two probes of a hidden peer. It grows with their number, which limits the rate of connections.
const RECHECK_MS = 1_000
const RECHECK_MS_PER_SUSPECT = 10

/** Creates the probes. They send nothing and set no timer until they are called. */
export function createPeerProbes(view: PeerView, options: ProbeOptions): PeerProbes {
  const { clock, signal } = options
  const suspects = new Set<Peer>()
  let hidden: readonly Peer[] = []
  // The function goes on asking about a peer that it lists as crashed, which the view has dropped. `listing` is the
  // last whole list before its probe.
  const witnessed = new Map<string, { readonly peer: Peer; readonly listing: Listing | undefined }>()
  const peerNamed = (name: string) => view.tracked().find(({ peer }) => peer.name === name)?.peer

  async function witness(name: string): Promise<ProbeResult> {
    forgetUnlisted()
    const peer = peerNamed(name) ?? witnessed.get(name)?.peer
    if (peer === undefined) return 'unknown'
    witnessed.set(name, { peer, listing: view.listing() })
    return await probe(peer.address, options)
  }

  function forgetUnlisted(): void {
    const latest = view.listing()
    for (const [name, { listing }] of witnessed) {
      if (latest && latest !== listing && !memberNamed(latest.members, name)) witnessed.delete(name)
    }
  }

  function setHidden(peer: Peer, isHidden: boolean): void {
    if (signal.aborted || hidden.includes(peer) === isHidden) return
    hidden = isHidden ? [...hidden, peer] : hidden.filter((other) => other !== peer)
    view.hide(hidden)
  }

  async function hideWhileClosed(peer: Peer): Promise<void> {
    suspects.add(peer)
    // A peer that has restarted with another address is another object.
    while (peerNamed(peer.name) === peer && (await probe(peer.address, options)) === 'closed') {
      setHidden(peer, true)
      await clock.sleep(RECHECK_MS + RECHECK_MS_PER_SUSPECT * suspects.size, signal)
    }
    suspects.delete(peer)
    setHidden(peer, false)
  }

  function suspect(given: Pick<Peer, 'name'>): void {
    if (typeof given?.name !== 'string') throw new RollcallError('config', 'suspect needs an entry of cluster.peers.')
    const peer = peerNamed(given.name)
    if (peer !== undefined && !suspects.has(peer)) void hideWhileClosed(peer)
  }

  return { witness, suspect }
}
