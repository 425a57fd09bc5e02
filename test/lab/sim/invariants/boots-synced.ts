import type { Invariant } from '../invariant.ts'
import { answers } from '../machine.ts'
import { hasWatched, overlooked } from './true-reports.ts'

/** Looks at each boot caller when its controller releases it as joined. */
export const bootsSynced: Invariant = {
  name: '(t) A boot caller is released as joined only if it has synced with every running member, or no other listed node may be running.',
  watch(world, report) {
    const { machines, beam, network } = world
    return {
      bootJoined(agent, node) {
        const caller = machines.get(node)
        if (!caller.isBooting || caller.power !== 'up') return
        if (caller.joinedAt === undefined)
          return report({ message: `${node} is released as joined without rollcall_joined` })
        const other = overlooked(agent, caller, world)
        if (other !== undefined) return report({ message: `${node} is released alone, but ${other} is running` })
        // A running member is one that has joined, and is connected to all that the caller has synced with.
        const synced = [...(caller.synced ?? [])]
        const missed = [...machines.values()].find((each) => {
          const isRunning = answers(each) && !each.isBooting && !each.isStopping && each.joinedAt !== undefined
          const isMember = synced.length > 0 && synced.every((peer) => beam.links(peer).has(each.node))
          return isRunning && isMember && hasWatched(agent, each) && !network.canFail(agent.self, each.node)
        })
        if (missed !== undefined) report({ message: `${node} is released before it has synced with ${missed.node}` })
      },
    }
  },
}
