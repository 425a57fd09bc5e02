import type { NodeName } from '../../../core/model/node-name.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { exemptionsOf, type Threshold } from './exemptions.ts'
import { answers } from './machine.ts'
import type { Monitor, World } from './world.ts'

/** A decision to remove a node that runs, answers and should be a member. */
export interface WrongRemoval {
  /** The node of the agent that decided. */
  readonly agent: NodeName
  readonly node: NodeName
  /** The threshold that the scenario had exceeded by then, if any. */
  readonly threshold: Threshold | undefined
}

// Before a node goes out, it dials its peer three more times, for up to 7 s each. Behind a broken network it cannot see that the peer stops meanwhile.
const LAST_TRIES_MS = 25_000

/** Reports each decision to remove a true member: the node runs, the platform lists it, and nobody has told it to leave. */
export function watchRemovals(world: World, found: (removal: WrongRemoval) => void): Monitor {
  const exemptions = exemptionsOf(world.scenario)
  const { sources = {}, intervalMs = 5_000 } = world.scenario
  // An agent may learn this late that a node is listed.
  const lags = Object.values(sources).map((source) => (source.lagMs ?? 0) + (source.cache?.ttlMs ?? 0))
  const lagMs = 2 * intervalMs + 5_000 + Math.max(0, ...lags)
  const ages = [0, 0.25, 0.5, 0.75, 1].map((share) => share * lagMs)
  const isMember = (node: NodeName) => {
    const id = world.platform.entry(node)?.id
    const isListed = (ageMs: number) => {
      return world.platform
        .members(ageMs)
        .some((member) => member.node === node && member.status === 'up' && member.id === id)
    }
    return answers(world.machines.get(node)) && ages.every(isListed) && !world.agents.get(node)?.leaving
  }

  const plannedAt = new Map<NodeName, number>()
  const seemsToRun = (node: NodeName) =>
    answers(world.machines.get(node)) || world.time.now() - (plannedAt.get(node) ?? -Infinity) < LAST_TRIES_MS

  /** Whether a node cannot connect to another one that runs, in either direction. Then one of the two stays out of the mesh. */
  const isApart = (node: NodeName) => {
    const { machines, network } = world
    return [...machines.keys()].some((peer) => {
      return peer !== node && seemsToRun(peer) && network.canFail(node, peer) && network.canFail(peer, node)
    })
  }

  // Such a node leaves again until it notices the repair. Invariant (e) limits that time.
  const rightlyOut = new Set<NodeName>()

  function checkRemoval(agent: NodeName, node: NodeName): void {
    if (!isMember(node) || rightlyOut.has(node)) return
    const now = world.time.now()
    const exemption = exemptions.find((each) => {
      return each.node === node && each.from <= now && now <= each.to && (each.seenBy?.has(agent) ?? true)
    })
    found({ agent, node, threshold: exemption?.threshold })
  }

  return {
    cut: checkRemoval,
    planned({ self, apart }) {
      plannedAt.set(self, world.time.now())
      if (!apart) rightlyOut.delete(self)
      else if (!rightlyOut.has(self) && isApart(self)) rightlyOut.add(self)
    },
  }
}

/** The nodes whose connections an agent makes: its own one, or for a controller all that are listed. */
export function servedBy(agent: NodeName, { scenario, platform }: World): readonly NodeName[] {
  return scenario.controllers === undefined ? [agent] : platform.members(0).map(({ node }) => node)
}

/** Whether more than half of the nodes that an agent has connected are unlisted but run. Then the rules remove none of them (`limit`). */
export function isBeyondLimit(self: NodeName, world: World): boolean {
  const { platform, beam } = world
  const served = servedBy(self, world)
  const connected = [...new Set(served.flatMap((node) => [node, ...beam.links(node)]))]
  const unlisted = connected.filter((node) => platform.entry(node) === undefined)
  return unlisted.length > defaultPolicy.limit * connected.length
}
