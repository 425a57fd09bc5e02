import { basenameOf, type NodeName } from '../../../core/model/node-name.ts'

/** A node of the simulated mesh, and its machine. */
export interface Machine {
  readonly node: NodeName
  /** The id of this process. After a restart the node has the same name and another id. */
  readonly id: string
  readonly startedAt: number
  /** `down`: the process has stopped, and its host refuses connections. `off`: nothing answers. */
  power: 'up' | 'down' | 'off'
  /** Its node is in `init:stop`. */
  isStopping?: boolean
  /** Its kernel waits for a boot call, so no application runs yet. */
  isBooting?: boolean
  /** When it got `rollcall_joined`. */
  joinedAt?: number
  /** The nodes with which it last synced `global`. */
  synced?: ReadonlySet<NodeName>
  /** Undefined for the machine of a controller. */
  cookie?: string
  /** The machine does nothing and does not answer, as in a long GC, after SIGSTOP or in a sleeping laptop. Its work waits in `backlog`. */
  paused: boolean
  /** When its last pause was over. */
  resumedAt: number
  /** The difference between its wall clock and the true time, in ms. */
  clockOffsetMs: number
  /** The work that waits for the end of the pause. */
  readonly backlog: (() => void)[]
}

/** Creates a machine that runs. */
export function createMachine(node: NodeName, id: string, startedAt: number): Machine {
  return { node, id, startedAt, power: 'up', paused: false, resumedAt: startedAt, clockOffsetMs: 0, backlog: [] }
}

/** Whether the machine runs and answers. */
export function answers(machine: Machine | undefined): boolean {
  return machine !== undefined && machine.power === 'up' && !machine.paused
}

/** Runs a function on the machine: now, or after its pause. Does nothing if the machine has stopped. */
export function on(machine: Machine, run: () => void): void {
  if (machine.power !== 'up') return
  if (machine.paused) machine.backlog.push(run)
  else run()
}

/** Whether a controller should connect two nodes to each other. */
export function areInOneGroup(a: Machine | undefined, b: Machine | undefined, isSplit = false): boolean {
  return a?.cookie === b?.cookie && (!isSplit || basenameOf(a.node) === basenameOf(b.node))
}
