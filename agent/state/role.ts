// What differs between the agent of one node and a controller, as data. The agent picks its role once, so no other part asks which kind it is.

/** The thresholds and the wording of one kind of agent. */
export interface Role {
  /** `node`: a sidecar, a JavaScript node or `exec`. `cluster`: a controller. */
  readonly kind: 'node' | 'cluster'
  /** Whether the agent stays ready after it has lost its peers. A controller serves no traffic, so it always reports the current state. */
  readonly mayLatch: boolean
  /** Whether a member that is running and not connected is a failure of this agent. A sidecar answers only for its own node. */
  readonly answersForAll: boolean
  /** How many members must be connected for `minPeers`. That applies to each node: if each has one peer, a controller counts two nodes. */
  readonly required: (minPeers: number) => number
  readonly words: {
    readonly agent: string
    /** What it calls a member, and all members in a count. */
    readonly peer: string
    readonly members: string
    /** The state in which `/readyz` responds with 200, and the sentences for it and for its opposite. */
    readonly state: string
    readonly ready: string
    readonly notReady: string
    readonly nodeup: string
    readonly nodedown: string
    /** What a dial waits for. */
    readonly dial: (node: string) => string
    /** Why `rollcall once` fails when the agent is not ready. */
    readonly roundFailed: string
  }
}

/** The role of a sidecar, a JavaScript node or an `exec` agent. */
export const NODE_ROLE: Role = {
  kind: 'node',
  mayLatch: true,
  answersForAll: false,
  required: (minPeers) => minPeers,
  words: {
    agent: 'Node',
    peer: 'peer',
    members: 'other members',
    state: 'ready',
    ready: 'This node is ready',
    notReady: 'This node is not ready',
    nodeup: 'node connected',
    nodedown: 'node disconnected',
    dial: (node) => `a connection to ${node}`,
    roundFailed: 'This node has not joined its cluster',
  },
}

/** The role of a controller. */
export const CLUSTER_ROLE: Role = {
  kind: 'cluster',
  mayLatch: false,
  answersForAll: true,
  required: (minPeers) => minPeers + 1,
  words: {
    agent: 'Controller',
    peer: 'node',
    members: 'members',
    state: 'formed',
    ready: 'The cluster is formed',
    notReady: 'The cluster is not formed',
    nodeup: 'node connected to all others',
    nodedown: 'node no longer connected to all others',
    dial: (node) => `${node} to join the cluster`,
    roundFailed: 'The cluster is not formed',
  },
}

/** The role of a controller, or else that of the agent of one node. */
export function roleOf(controlsAll: boolean | undefined): Role {
  return controlsAll ? CLUSTER_ROLE : NODE_ROLE
}
