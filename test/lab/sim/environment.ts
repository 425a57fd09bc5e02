import type { ControllerSeams } from '../../../agent/controller/controller.ts'
import type { BootRules, PairProbe } from '../../../agent/distributions/driver.ts'
import type { PlannedMembers } from '../../../agent/state/inputs.ts'
import type { Config } from '../../../core/config/config.ts'
import type { DisconnectReason } from '../../../core/plan/types.ts'
import type { Observation } from '../../../core/model/member.ts'
import type { MeshShape } from '../../../core/model/mesh-shape.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { plan } from '../../../core/plan/plan.ts'
import type { Policy } from '../../../core/model/policy.ts'
import type { DialEnd } from './beam.ts'
import type { CallWatch, Controls } from './operator.ts'

/** Decides which nodes to connect to and which to disconnect: rollcall's `plan`, or the function of another library. */
export type Decide = typeof plan

/** Everything that a simulated agent can use: its clock, sources, connections and config. */
export interface AgentEnvironment extends CallWatch {
  readonly self: NodeName
  /** The names of the sources in its config. */
  readonly sources: readonly string[]
  readonly intervalMs: number
  readonly policy: Policy
  readonly mesh?: MeshShape | undefined
  /** The wall clock of its machine. It may jump. */
  readonly now: () => number
  /** A clock in ms that never jumps. */
  readonly elapsed: () => number
  readonly random: () => number
  /** Calls `run` on its machine after `ms`. Returns a function that cancels this. */
  readonly after: (ms: number, run: () => void) => () => void
  /** Queries a source. `ended` gets a function that returns the observation or throws. If the source hangs, `ended` is never called. */
  ask(source: string, ended: (response: () => Observation) => void): void
  links(): NodeName[]
  /** Calls `listener` after each change of the node's connections. Returns a function that removes the listener. */
  readonly onLinks: (listener: (node: NodeName, up: boolean) => void) => () => void
  dial(node: NodeName, ended: DialEnd): void
  /** Disconnects a node, in the way of the algorithm that is simulated. */
  cut(node: NodeName, reason: DisconnectReason, ended: DialEnd): void
  /** Calls `leave` when an operator orders this node to leave the mesh. */
  onOrder(leave: () => void): void
  /** Gives an operator the other commands, and the reports. */
  onControls(controls: Controls): void
  /** Takes each warning of its log. */
  warned(message: string): void
  /** Takes this node itself out of the mesh. */
  leave(): void
  /** Lets peers connect to this node again after `leave`. */
  stay(): void
  /** How many ms ago other nodes said that they leave. */
  readonly farewells: () => Readonly<Record<NodeName, number>>
  /** Asks the members that have left whether they have restarted. */
  readonly notePlan: (members: PlannedMembers) => void
  /** What this node can find out about a peer that it cannot connect to. */
  readonly pairs: PairProbe | undefined
  readonly decide: Decide
  /** What a controller has instead of connections: see `ControllerSeams`. Undefined for the agent of a node. */
  readonly controls?: (Omit<ControllerSeams, 'self'> & { readonly bootRules: BootRules }) | undefined
}

/** The config of a simulated agent. It has one topology, `web`. */
export function configOf({ self, sources, intervalMs, policy, mesh }: AgentEnvironment): Config {
  const web = {
    intervalMs,
    policy,
    ...(mesh && { mesh }),
    sources: sources.map((id) => ({ id, kind: 'static', options: {} })),
  }
  return { node: self, topologies: { web }, agent: { leaveOnExit: false }, log: { level: 'silent' } }
}
