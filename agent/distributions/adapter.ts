// Turns a public `Distribution` into a driver. Every default of an optional member is here.
import { type Config, isController } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { createStream } from '../../runtime/stream.ts'
import { type Role, roleOf } from '../state/role.ts'
import type { Distribution } from './distribution.ts'
import type { Driver } from './driver.ts'
import { DROP_LOG, type WithDropLog } from './erlang/drop-log.ts'
import type { ConnectionReport, LeaveCause } from '../state/inputs.ts'

/** The key under which a sidecar names its node while `global:sync` hangs. A user's distribution cannot have it. */
export const UNSYNCED: unique symbol = Symbol('unsynced')

/** A distribution that checks its node's `global`. */
export interface WithSyncCheck {
  readonly [UNSYNCED]?: () => NodeName[]
}

/** The key of a sidecar's own `leave`, which also takes the cause. */
export const LEAVE: unique symbol = Symbol('leave')

/** A distribution that repeats a leave by itself. */
export interface WithLeaveCause {
  readonly [LEAVE]?: (members: readonly NodeName[], cause: LeaveCause) => Promise<void>
}

const NO_NODES: ReadonlySet<NodeName> = new Set()

/** The role of an agent: that of the driver or distribution that it was given, or else that of the config. */
export function roleFor(
  config: Config,
  { driver, distribution }: { driver?: Driver; distribution?: Distribution },
): Role {
  return roleOf(driver === undefined ? (distribution?.isController ?? isController(config)) : driver.kind === 'cluster')
}

/** Wraps a distribution. Its members are looked up at each call, because a program may replace them. */
export function driverOf(
  distribution: Distribution & WithDropLog & WithSyncCheck & WithLeaveCause,
  { kind }: Role,
): Driver {
  const { self } = distribution

  async function list(): Promise<NodeName[]> {
    const connected = await distribution.list()
    if (Array.isArray(connected)) return connected
    throw new TypeError(`The distribution's list() returned ${typeof connected}. Return an array of node names.`)
  }

  async function report(): Promise<ConnectionReport> {
    const connected = await list()
    return {
      connected,
      drops: distribution[DROP_LOG]?.take(connected),
      stale: distribution.trouble?.(),
      incarnation: kind === 'node' ? distribution.life?.() : undefined,
      leaveNotices: distribution.farewells?.() ?? {},
      awake: distribution.awake?.() ?? NO_NODES,
      silent: new Map(),
      ended: NO_NODES,
      unsynced: distribution[UNSYNCED]?.() ?? [],
      ...(distribution.oddNodes?.() ?? { unlisted: [], hidden: [] }),
    }
  }

  /** A distribution asks only other nodes, so the connections of this one come from `list`. */
  const linksOf: Driver['linksOf'] = async (nodes, options) => {
    if (distribution.linksOf === undefined) {
      throw new RollcallError('survey_unsupported', 'This distribution cannot ask other nodes for their connections.')
    }
    const own = await list()
    const others = nodes.filter((node) => node !== self)
    const responses = await distribution.linksOf(others, options)
    const byNode = new Map(others.map((node, index) => [node, responses[index] ?? []]))
    return nodes.map((node) => byNode.get(node) ?? own)
  }

  const base: Omit<Driver, 'kind'> = {
    self,
    canSurvey: distribution.linksOf !== undefined,
    report,
    linksOf,
    connect: (node, options) => distribution.connect(node, options),
    disconnect: (node, options) => distribution.disconnect(node, options),
    // Without `changes` nothing wakes the loop, which lists the connections at each interval anyway.
    changes: (signal) => distribution.changes?.(signal) ?? createStream(() => undefined, signal).read(),
    track: (members) => distribution.notePlan?.(members),
    confirm: async (node) => await distribution.confirm?.(node),
    close: () => distribution.close(),
  }
  if (kind === 'cluster') {
    return {
      ...base,
      kind,
      creationOf: (node) => distribution.creationOf?.(node),
      cookieLabelOf: (node) => distribution.cookieLabelOf?.(node),
      remove: () =>
        Promise.reject(new RollcallError('usage', 'A custom distribution cannot remove a node on command.')),
      configure: () => undefined,
      relayScan: async () => undefined,
      answerBootCalls: async (rules) => await distribution.answerBootCalls?.(rules),
    }
  }
  return {
    ...base,
    kind,
    stopsWithAgent: distribution.isNode ?? false,
    pairs: distribution.pairs,
    address: () => distribution.address,
    incarnation: () => distribution.life?.(),
    askIncarnation: () => list().then(() => distribution.life?.()),
    leave: (members, cause) => distribution[LEAVE]?.(members, cause) ?? distribution.leave(members),
    stay: async () => await distribution.stay?.(),
  }
}
