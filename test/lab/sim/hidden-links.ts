import { AnyCodeError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { TICK_MS } from './beam.ts'
import { answers, type Machine } from './machine.ts'
import type { Network } from './network.ts'
import { between } from './random.ts'
import type { VirtualTime } from './virtual-time.ts'

/** The hidden connections of the controllers to the nodes. */
export interface HiddenLinks {
  /** Opens one. `here` runs what the controller hears, unless its process has ended. A node has one connection to each name. */
  open(
    ends: { controller: Machine; node: Machine; here: (run: () => void) => void },
    heard: { onReport: () => void; onEnd: () => void },
  ): HiddenLink
  /** Whether a node still has a connection with this controller's name. */
  hasName(controller: NodeName, node: Machine): boolean
  /** The nodes to which a controller has a connection that both ends consider open. */
  nodesOf(controller: Machine): ReadonlySet<Machine>
  /** To be called when the machines or the network have changed. */
  recheck(): void
  /** To be called when the connections of a node have changed. It reports that to its controllers. */
  noteLink(node: NodeName): void
  /** The process of a controller has ended, and its connections too. */
  end(controller: NodeName): void
}

/** One hidden connection, as its controller uses it. */
export interface HiddenLink {
  /** Whether it is the oldest one to its node. Then its controller decides about the node. */
  isFirst(): boolean
  /** Tells the node whether the controller's sources list it. */
  readonly setListed: (isListed: boolean) => void
  /** Whether another controller has told the node that its sources list it. */
  isListedElsewhere(): boolean
  /** Has the node do something that takes time. Rejects as `call` of beam/rpc.ts. */
  ask<Answer>(
    limits: { timeoutMs: number; signal: AbortSignal },
    work: (reply: (answer: Answer) => void) => void,
  ): Promise<Answer>
  /** Whether a packet and its reply would pass now. */
  passes(): boolean
  close(): void
}

interface Link {
  readonly controller: Machine
  readonly node: Machine
  readonly here: (run: () => void) => void
  readonly onReport: () => void
  /** Called when the controller has lost the connection. */
  readonly ended: Set<() => void>
  /** What waits for packets to pass again. */
  readonly waiting: (() => void)[]
  isOpen: boolean
  isListed: boolean
  cancelTick: (() => void) | undefined
}

// The nodes do not report at the same moment.
const REPORT_MS = 20
// As in watcher-process.ts: how long a node keeps a silent connection.
const SILENCE_MS = [8_000, 10_000] as const

/** Creates the hidden connections of a world that has none yet. */
export function createHiddenLinks(world: { time: VirtualTime; network: Network; random: () => number }): HiddenLinks {
  const { time, network, random } = world
  /** As the nodes see them, the oldest one first. */
  const links = new Set<Link>()
  const passes = ({ controller, node }: Link) => {
    return answers(controller) && answers(node) && network.isReachable(controller.node, node.node)
  }

  /** A packet goes over the connection: now, or when the network works again. */
  function pass(link: Link, arrive: () => void, ms = 0): void {
    if (!link.isOpen) return
    if (passes(link)) time.after(network.latencyMs() + ms, () => void (link.isOpen && arrive()))
    else link.waiting.push(() => pass(link, arrive, ms))
  }

  function report(link: Link): void {
    pass(link, link.onReport, REPORT_MS * random())
  }

  /** The connection ends at the controller. A node that cannot hear it notices that later. */
  function close(link: Link): void {
    if (!link.isOpen) return
    link.isOpen = false
    link.cancelTick?.()
    for (const end of link.ended) link.here(end)
    const isHeard = answers(link.node) && network.isReachable(link.controller.node, link.node.node)
    time.after(isHeard ? network.latencyMs() : between(...SILENCE_MS, random), () => release(link))
  }

  /** The connection ends at the node. Another controller may decide from now on. */
  function release(link: Link): void {
    if (!links.delete(link)) return
    for (const other of links) if (other.node === link.node) report(other)
  }

  function ask<Answer>(
    link: Link,
    { timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal },
    work: (reply: (answer: Answer) => void) => void,
  ): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>()
    const fail = (code: string) => () => reject(new AnyCodeError(code, `no answer from ${link.node.node}`))
    const [lose, expire, abort] = [fail('connection_lost'), fail('rpc_timeout'), () => reject(signal.reason)]
    const cancel = timeoutMs === Infinity ? () => {} : time.after(timeoutMs, () => link.here(expire))
    link.ended.add(lose)
    signal.addEventListener('abort', abort)
    if (signal.aborted) abort()
    else if (!link.isOpen) lose()
    pass(link, () => work((answer) => pass(link, () => resolve(answer))))
    return promise.finally(() => {
      cancel()
      link.ended.delete(lose)
      signal.removeEventListener('abort', abort)
    })
  }

  return {
    open(ends, { onReport, onEnd }) {
      for (const old of links) {
        if (old.node !== ends.node || old.controller.node !== ends.controller.node) continue
        close(old)
        release(old)
      }
      const ended = new Set([onEnd])
      const link: Link = { ...ends, onReport, ended, waiting: [], isOpen: true, isListed: false, cancelTick: undefined }
      links.add(link)
      let wasListed = false
      return {
        setListed(isListed) {
          if (isListed !== wasListed) pass(link, () => (link.isListed = wasListed))
          wasListed = isListed
        },
        isListedElsewhere: () =>
          [...links].some((other) => other !== link && other.node === link.node && other.isListed),
        isFirst: () => [...links].find(({ node }) => node === link.node) === link,
        ask: (limits, work) => ask(link, limits, work),
        passes: () => link.isOpen && passes(link),
        close: () => close(link),
      }
    },

    hasName: (controller, node) => [...links].some((link) => link.node === node && link.controller.node === controller),

    nodesOf(controller) {
      const open = [...links].filter((link) => link.isOpen && link.controller === controller)
      return new Set(open.map(({ node }) => node))
    },

    recheck() {
      for (const link of links) {
        if (!link.isOpen) continue
        if (link.controller.power === 'down' || link.node.power === 'down') {
          close(link)
        } else if (passes(link)) {
          link.cancelTick?.()
          link.cancelTick = undefined
          for (const send of link.waiting.splice(0)) send()
        } else {
          // The watcher ends the connection to a controller that hangs. The real heartbeat notices the other faults before the tick does.
          const [shortest, longest] = link.controller.paused ? SILENCE_MS : TICK_MS
          link.cancelTick ??= time.after(between(shortest, longest, random), () => close(link))
        }
      }
    },

    noteLink(node) {
      for (const link of links) if (link.node.node === node) report(link)
    },

    end(controller) {
      for (const link of links) if (link.controller.node === controller) close(link)
    },
  }
}
