import type { Intent } from '../../../agent/distributions/erlang/leave-notices.ts'
import { type CheckedNotices, createCheckedNotices } from '../../../agent/distributions/erlang/restarts.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import { type Machine, on } from './machine.ts'
import type { Network } from './network.ts'
import type { VirtualTime } from './virtual-time.ts'
import { creationOf } from './watch.ts'

/** Models the leave notice protocol: nodes with an agent tell their peers whether they intend to stay or leave. */
export interface Intents {
  /** The agent of a node starts. The node stays, and the agent has heard nothing yet. */
  begin(node: NodeName, wallClock: () => number): void
  /** The agent of a node stops, so the node announces no intent any more. */
  end(node: NodeName): void
  /** Tells all connected nodes. */
  say(node: NodeName, intent: Intent): void
  /** Two nodes are connected. Each announces its intent to the other. */
  meet(a: NodeName, b: NodeName): void
  readonly hasLeft: (node: NodeName) => boolean
  /** The age of each leave notice that this node has received, in ms. */
  heardBy(node: NodeName): ReturnType<CheckedNotices['ages']>
  /** The notices that the node's current agent has received. */
  noticesOf(node: NodeName): CheckedNotices | undefined
}

interface AgentProcess {
  intent: Intent
  /** Set while the node leaves again, because a peer without its leave notice connected to it. */
  leaver?: symbol | undefined
  /** The peers that were connected since its last announcement. */
  told: Set<NodeName>
  readonly farewells: CheckedNotices
}

// The watcher's backoff, in ms.
const [FIRST_WAIT, LAST_WAIT] = [100, 4_000]

/** Creates the model, without any agent yet. */
export function createIntents(world: {
  time: VirtualTime
  network: Network
  beam: () => Beam
  machine: (node: NodeName) => Machine | undefined
}): Intents {
  const { time, network, beam, machine } = world
  const processes = new Map<NodeName, AgentProcess>()

  function tell(from: NodeName, to: NodeName): void {
    const [intent, agent, target] = [processes.get(from)?.intent, machine(from), machine(to)]
    if (intent === undefined || agent === undefined || target === undefined || !processes.has(to)) return
    on(target, () => {
      processes.get(to)?.farewells.note({ node: from, creation: creationOf(agent) }, intent)
      if (intent === 'stays') return
      time.after(2 * network.latencyMs(), () => on(agent, () => leaveAgain(from, agent)))
    })
  }

  function askCreation(from: NodeName, to: NodeName): Promise<number | undefined> {
    return new Promise((resolve) => {
      beam().meet(from, to, (error) => resolve(error === undefined ? creationOf(machine(to)) : undefined))
    })
  }

  function greet(node: NodeName, peer: NodeName): void {
    const agent = processes.get(node)
    if (agent?.intent === 'leaves' && !agent.told.has(peer)) {
      agent.told.add(peer)
      agent.leaver = undefined
    }
    tell(node, peer)
  }

  function leaveAgain(node: NodeName, own: Machine): void {
    const agent = processes.get(node)
    if (agent === undefined || agent.leaver !== undefined) return
    const leaver = (agent.leaver = Symbol(node))
    const leave = (waitMs: number) => {
      if (processes.get(node) !== agent || agent.intent !== 'leaves' || waitMs > LAST_WAIT) {
        if (agent.leaver === leaver) agent.leaver = undefined
        return
      }
      beam().leave(node)
      time.after(waitMs, () => on(own, () => leave(2 * waitMs)))
    }
    leave(FIRST_WAIT)
  }

  return {
    begin(node, wallClock) {
      const farewells = createCheckedNotices(wallClock, (peer) => askCreation(node, peer))
      processes.set(node, { intent: 'stays', told: new Set(), farewells })
      for (const peer of beam().links(node)) tell(node, peer)
    },
    end: (node) => void processes.delete(node),
    say(node, intent) {
      const agent = processes.get(node)
      if (agent === undefined || agent.intent === intent) return
      agent.intent = intent
      agent.told = new Set(beam().links(node))
      for (const peer of beam().links(node)) tell(node, peer)
    },
    meet(a, b) {
      greet(a, b)
      greet(b, a)
    },
    hasLeft: (node) => processes.get(node)?.intent === 'leaves',
    noticesOf: (node) => processes.get(node)?.farewells,
    heardBy: (node) => processes.get(node)?.farewells.ages() ?? {},
  }
}
