import type { NodeName } from '../../../core/model/node-name.ts'
import { answers } from './machine.ts'
import type { World } from './world.ts'

/** Lost connections. Horde, Swarm and Presence take each one for a netsplit. */
export interface Netsplits {
  netsplits: number
  /** Those that were right when they were made, and could not stay: a node has stopped, left or is not listed, or the network between them fails. */
  unavoidable: number
}

/** Returns a function that takes each change of a connection, and adds the lost ones to `counts`. */
export function countNetsplits({ machines, platform, agents, network }: World, counts: Netsplits) {
  const wereRight = new Set<string>()
  const isMember = (node: NodeName) =>
    answers(machines.get(node)) && platform.entry(node)?.status === 'up' && !agents.get(node)?.leaving

  return (a: NodeName, b: NodeName, up: boolean): void => {
    const key = a < b ? `${a} ${b}` : `${b} ${a}`
    const isRight = isMember(a) && isMember(b) && network.isReachable(a, b)
    if (up) {
      if (isRight) wereRight.add(key)
      return
    }
    counts.netsplits++
    if (wereRight.delete(key) && !isRight) counts.unavoidable++
  }
}
