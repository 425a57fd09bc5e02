import type { MeshShape } from '../../../core/model/mesh-shape.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Policy } from '../../../core/model/policy.ts'
import type { SourceOptions } from './source.ts'
import type { Step } from './step.ts'

/** A world and what happens in it. Everything else follows from the seed. */
export interface Scenario {
  readonly name: string
  /** What happens, in one sentence. */
  readonly about: string
  /** The nodes that run and are listed from the beginning. */
  readonly nodes: readonly NodeName[]
  readonly steps: readonly Step[]
  readonly durationMs: number
  /** The sources by id. Default: one source, `dns`. */
  readonly sources?: Record<string, SourceOptions>
  /** How often each agent queries each source. Default: 5 s. */
  readonly intervalMs?: number
  readonly policy?: Partial<Policy>
  /** Other policies for some agents, as in an unfinished rollout. */
  readonly policies?: Readonly<Record<NodeName, Partial<Policy>>>
  /** `members`: hidden nodes without `global`. */
  readonly mesh?: 'beam' | 'members'
  /** Which members each node connects to. @default 'full' */
  readonly shape?: MeshShape
  /** Nodes without an agent. */
  readonly agentless?: readonly NodeName[]
  /** Agents that connect all nodes to each other, each on a machine of its own. The nodes then have no agents. */
  readonly controllers?: readonly NodeName[]
  /** Whether the nodes call the controllers while they boot. */
  readonly boots?: boolean
  /** Whether each basename is a cluster of its own. */
  readonly isSplit?: boolean
}
