// Turns a public `Distribution` into a driver. Every default of an optional member is here.
import type { NodeName } from '../../core/model/node-name.ts'
import { createStream } from '../../runtime/stream.ts'
import type { Distribution } from './distribution.ts'
import { NO_CLUSTER_FINDINGS, type NodeDriver } from './driver.ts'

/** Returns the driver of a distribution. The result of `distributionOf` is a driver already. */
export function driverOf(distribution: Distribution | NodeDriver): NodeDriver {
  return isDriver(distribution) ? distribution : adapt(distribution)
}

/** Whether a distribution is one of rollcall's own. */
export function isDriver(given: Distribution | NodeDriver): given is NodeDriver {
  return 'kind' in given && given.kind === 'node' && 'report' in given
}

function adapt(distribution: Distribution): NodeDriver {
  async function list(): Promise<NodeName[]> {
    const connected = await distribution.list()
    if (Array.isArray(connected)) return connected
    throw new TypeError(`The distribution's list() returned ${typeof connected}. Return an array of node names.`)
  }

  return {
    kind: 'node',
    self: distribution.self,
    isNode: distribution.isNode,
    // A program may learn its port only after it has created the agent.
    get address() {
      return distribution.address
    },
    linksOf: undefined,
    pairs: undefined,
    list,
    report: async () => ({ ...NO_CLUSTER_FINDINGS, connected: await list(), leaveNotices: {} }),
    connect: (node, options) => distribution.connect(node, options),
    disconnect: (node, options) => distribution.disconnect(node, options),
    leave: (members) => distribution.leave(members),
    stay: async () => undefined,
    // Without `changes` nothing wakes the loop, which lists the connections at each interval anyway.
    changes: (signal) => distribution.changes?.(signal) ?? createStream<never>(() => undefined, signal).read(),
    track: () => undefined,
    incarnation: () => undefined,
    close: () => distribution.close(),
  }
}
