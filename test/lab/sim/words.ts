import {
  createLeaveNotices,
  type LeaveNotices,
  type Intent,
} from '../../../agent/distributions/erlang/leave-notices.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import { type Machine, on } from './machine.ts'
import type { Network } from './network.ts'
import type { VirtualTime } from './virtual-time.ts'

/** What the nodes with an agent say to each other over their connections: whether they stay or leave. */
export interface Words {
  /** The agent of a node starts. The node stays, and the agent has heard nothing yet. */
  begin(node: NodeName, wallClock: () => number): void
  /** The agent of a node ends. Nobody speaks for the node any more. */
  end(node: NodeName): void
  /** Tells all connected nodes. */
  say(node: NodeName, word: Intent): void
  /** Two nodes are connected. Each says its word to the other. */
  meet(a: NodeName, b: NodeName): void
  readonly hasLeft: (node: NodeName) => boolean
  /** How many ms ago other nodes said to this one that they leave. */
  heardBy(node: NodeName): ReturnType<LeaveNotices['ages']>
}

interface Speaker {
  word: Intent
  /** Set while the node leaves again, because somebody who did not know that it has left connected it. */
  leaver?: symbol | undefined
  /** The peers that were connected since its last word. */
  told: Set<NodeName>
  readonly farewells: LeaveNotices
}

// The waits of the watcher, in ms.
const [FIRST_WAIT, LAST_WAIT] = [100, 4_000]

/** Creates the words of a world in which nobody speaks yet. */
export function createWords(world: {
  time: VirtualTime
  network: Network
  beam: () => Beam
  machine: (node: NodeName) => Machine | undefined
}): Words {
  const { time, network, beam, machine } = world
  const speakers = new Map<NodeName, Speaker>()

  function tell(from: NodeName, to: NodeName): void {
    const [word, speaker, target] = [speakers.get(from)?.word, machine(from), machine(to)]
    if (word === undefined || speaker === undefined || target === undefined || !speakers.has(to)) return
    on(target, () => {
      speakers.get(to)?.farewells.note(from, word)
      if (word === 'stays') return
      time.after(2 * network.latencyMs(), () => on(speaker, () => leaveAgain(from, speaker)))
    })
  }

  function greet(node: NodeName, peer: NodeName): void {
    const speaker = speakers.get(node)
    if (speaker?.word === 'leaves' && !speaker.told.has(peer)) {
      speaker.told.add(peer)
      speaker.leaver = undefined
    }
    tell(node, peer)
  }

  function leaveAgain(node: NodeName, own: Machine): void {
    const speaker = speakers.get(node)
    if (speaker === undefined || speaker.leaver !== undefined) return
    const leaver = (speaker.leaver = Symbol(node))
    const leave = (waitMs: number) => {
      if (speakers.get(node) !== speaker || speaker.word !== 'leaves' || waitMs > LAST_WAIT) {
        if (speaker.leaver === leaver) speaker.leaver = undefined
        return
      }
      beam().leave(node)
      time.after(waitMs, () => on(own, () => leave(2 * waitMs)))
    }
    leave(FIRST_WAIT)
  }

  return {
    begin(node, wallClock) {
      speakers.set(node, { word: 'stays', told: new Set(), farewells: createLeaveNotices(wallClock) })
      for (const peer of beam().links(node)) tell(node, peer)
    },
    end: (node) => void speakers.delete(node),
    say(node, word) {
      const speaker = speakers.get(node)
      if (speaker === undefined || speaker.word === word) return
      speaker.word = word
      speaker.told = new Set(beam().links(node))
      for (const peer of beam().links(node)) tell(node, peer)
    },
    meet(a, b) {
      greet(a, b)
      greet(b, a)
    },
    hasLeft: (node) => speakers.get(node)?.word === 'leaves',
    heardBy: (node) => speakers.get(node)?.farewells.ages() ?? {},
  }
}
