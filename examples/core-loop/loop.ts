// The whole loop around `plan`. The core decides, and this file gives it the facts and applies its decisions. It calls
// `plan` after each lookup, after each dial, when a connection opens or closes, and at `recheckAt`.
import {
  describeError,
  type Member,
  type NodeName,
  type Observation,
  plan,
  type PlanInput,
  type Policy,
  type State,
} from 'rollcall/core'

/** The connections of one node. */
export interface Transport {
  /** The nodes that are connected now. */
  list(): NodeName[]
  /** Resolves once the node is connected. Rejects if that fails, or takes longer than `timeoutMs`. */
  connect(node: NodeName, address: Member['address'], timeoutMs: number): Promise<void>
  disconnect(node: NodeName): void
  /** Calls `listener` whenever a connection has opened or closed. */
  onChange(listener: () => void): void
}

export interface LoopOptions {
  self: NodeName
  /** Returns all members. It must reject if it does not know them, because an empty list means that there are none. */
  lookUp: () => Promise<Member[]>
  intervalMs: number
  policy: Policy
  transport: Transport
  log: (message: string) => void
}

const SOURCE = 'list'

/** Keeps this node connected to all members, for as long as the process runs. */
export function keepConnected({ self, lookUp, intervalMs, policy, transport, log }: LoopOptions): void {
  // All that the core remembers, such as backoffs and how long a node has been missing. It is plain JSON.
  let state: State | undefined
  // What has happened since the last plan.
  const observations: Observation[] = []
  const outcomes: NonNullable<PlanInput['outcomes']>[number][] = []
  let timer: ReturnType<typeof setTimeout> | undefined

  // A timer makes one plan of several changes, and keeps `step` from calling itself.
  function stepIn(ms: number): void {
    clearTimeout(timer)
    timer = setTimeout(step, ms)
  }

  function step(): void {
    const now = Date.now()
    const topology = { sources: [SOURCE], intervalMs, policy, observations: observations.splice(0) }
    const input = { self, now, links: transport.list(), outcomes: outcomes.splice(0), topologies: { web: topology } }
    const result = plan(state, input)
    state = result.state
    stepIn(result.recheckAt - now)
    for (const { type, node, message } of result.events) log(`${type} ${node ?? SOURCE}: ${message}`)
    for (const { node, address } of result.connect) void dial(node, address)
    for (const { node, reason } of result.disconnect) {
      log(`disconnecting ${node}: ${reason}`)
      transport.disconnect(node)
    }
    if (result.leave) for (const node of transport.list()) transport.disconnect(node)
  }

  async function dial(node: NodeName, address: Member['address']): Promise<void> {
    try {
      await transport.connect(node, address, policy.dialTimeout)
      outcomes.push({ node, ok: true })
    } catch (error) {
      log(`cannot connect to ${node}: ${describeError(error).message}`)
      outcomes.push({ node, ok: false })
    }
    stepIn(0)
  }

  async function poll(): Promise<void> {
    // The list may be as old as the start of the lookup.
    const at = Date.now()
    try {
      observations.push({ source: SOURCE, at, outcome: 'complete', members: await lookUp() })
    } catch (error) {
      const { message } = describeError(error)
      observations.push({ source: SOURCE, at, outcome: 'failed', error: { code: 'lookup_failed', message } })
    }
    stepIn(0)
    setTimeout(() => void poll(), intervalMs)
  }

  transport.onChange(() => stepIn(0))
  void poll()
}
