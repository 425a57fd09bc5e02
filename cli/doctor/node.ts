// The `node` checks of doctor, for the local node of a sidecar, and the way in which all checks connect to a node without disturbing its agent.
import type { BeamConfig, DistributionConfig } from '../../core/config/config.ts'
import { describeError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../core/model/node-name.ts'
import type { Connection } from '../../beam/connection.ts'
import { registeredNames } from '../../beam/epmd/client.ts'
import { atom, textOf } from '../../beam/etf/term.ts'
import { call } from '../../beam/rpc.ts'
import {
  createIdentity,
  type Identity,
  isRefusalOfName,
  type IdentityDialOptions,
  type WireNames,
  wireNames,
} from '../../agent/distributions/erlang/identity.ts'
import { sidecarNames } from '../../agent/distributions/sidecar/sidecar.ts'
import { epmdOf } from '../../agent/distributions/erlang/diagnosis.ts'
import { createExecDistribution } from '../../agent/distributions/exec.ts'
import { namesOf } from '../../agent/distributions/erlang/peer-links.ts'
import { missingDistributionError } from '../project/load-config.ts'
import type { Plan } from '../../core/plan/types.ts'
import { type CheckContext, type CheckResult, failed, passed } from './check.ts'
import { checkClocks } from './clock.ts'
import { checkTickTimes } from './disconnects.ts'
import { checkRings, findRings } from './hash-rings.ts'

/** The state of the local node. */
interface LocalNodeChecks {
  readonly results: readonly CheckResult[]
  /** The nodes that it is connected to. Undefined if neither the node nor its agent responds. */
  readonly links?: readonly NodeName[]
}

/** A node to dial, with the address from its source if that has one. */
export type DialTarget = Pick<Plan['connect'][number], 'node' | 'address'>

/** The timeout for each step of a dial, in ms. A node on the same network responds immediately, and a person is waiting. */
export const STEP_MS = 3_000
// As many as an agent dials at once.
const CONCURRENCY = 64
// About 1,000 dead nodes take this long, and nobody wants to wait longer.
const DEADLINE_MS = 60_000

/**
 * Returns the names that the checks use on other nodes. They differ from the agent's, or they would replace its connection. They never
 * change, because a BEAM node keeps every node name as an atom and never frees it.
 */
export function doctorIdentity(self: NodeName): Identity {
  return createIdentity(wireNames(nodeName(`rollcall-doctor-${basenameOf(self)}`, hostOf(self)), { isDefault: true }))
}

/**
 * Dials a node for a check. A node may accept only the agent's name, by an allow list or a cookie for that name. So if it refuses the check's own
 * names, the agent's are tried, without replacing a connection. `name_in_use` then means that the agent is connected.
 */
export async function dialForCheck(
  node: NodeName,
  { self, agentNames, ...options }: IdentityDialOptions & { self: NodeName; agentNames: WireNames },
): Promise<Connection> {
  return await doctorIdentity(self)
    .dial(node, options)
    .catch((error: unknown) => {
      if (!isRefusalOfName(error)) throw error
      return createIdentity(agentNames).dial(node, { ...options, replaces: false })
    })
}

/** Says that a dial for a check has succeeded. */
export function describeReachable(node: NodeName, { tls }: BeamConfig): string {
  return `${node} is reachable and accepts the cookie${tls === undefined ? '' : ', over TLS'}`
}

/** Runs `work` for each item, 64 at a time. After a minute, the remaining items get the result of `late` instead. Keeps the order. */
export async function forEachNode<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  late: (item: Item) => Result,
): Promise<Result[]> {
  const endsAt = Date.now() + DEADLINE_MS
  const results: Result[] = []
  const queue = items.entries()
  async function take(): Promise<void> {
    // The workers share one iterator, so each takes the next item.
    for (const [index, item] of queue) results[index] = Date.now() > endsAt ? late(item) : await work(item)
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, take))
  return results
}

/** Checks whether the local node runs and lets an agent connect. Asks it for its connections. */
export async function checkNode(context: CheckContext): Promise<LocalNodeChecks> {
  const { config, file } = context
  const { distribution, node: self } = config
  if (distribution === undefined) return { results: [failed(missingDistributionError(file))] }
  if ('beam' in distribution) return await checkBeam(distribution.beam, context)
  const programs = createExecDistribution(distribution.exec, { self })
  try {
    const links = await programs.list()
    return { results: [passed(`the list command printed ${links.length} connected nodes`)], links }
  } catch (error) {
    return { results: [failed(error)] }
  } finally {
    await programs.close()
  }
}

/** Asks the local node for its connections, or runs the list command of an `exec` distribution. Throws if the node does not respond. */
export async function queryLinks(
  distribution: DistributionConfig,
  { self, env }: { self: NodeName; env: CheckContext['env'] },
): Promise<readonly NodeName[]> {
  if (!('beam' in distribution)) {
    // Each of its programs runs for one call, so there is nothing to close.
    return await createExecDistribution(distribution.exec, { self }).list()
  }
  const connection = await dialLocalNode(distribution.beam, { self, env })
  try {
    return await listLinks(connection, distribution.beam)
  } finally {
    connection.close()
  }
}

function dialLocalNode(
  beam: BeamConfig,
  { self, env }: { self: NodeName; env: CheckContext['env'] },
): Promise<Connection> {
  const { cookie, port, tls } = beam
  const agentNames = sidecarNames(beam, self)
  return dialForCheck(self, {
    self,
    agentNames,
    cookie,
    origin: beam,
    port,
    tls,
    epmd: epmdOf(beam, env),
    stepTimeoutMs: STEP_MS,
  })
}

async function checkBeam(beam: BeamConfig, { config, env, running }: CheckContext): Promise<LocalNodeChecks> {
  const { node: self } = config
  const { port, mode } = beam
  const isMember = mode === 'member'
  if (isMember && running === undefined)
    return { results: [passed(`${self} is not running: in member mode it starts with rollcall agent`)] }
  const epmd = epmdOf(beam, env)
  const results: CheckResult[] = []
  try {
    if (port === undefined) {
      const host = epmd.host ?? hostOf(self)
      const names = (await registeredNames({ host, port: epmd.port, timeoutMs: STEP_MS })).map(({ name }) => name)
      results.push(passed(`epmd at ${host} port ${epmd.port} is reachable (registered: ${listNames(names) || 'none'})`))
    }
    const connection = await dialLocalNode(beam, { self, env })
    try {
      const accepted = describeReachable(self, beam)
      if (isMember) return { results: [...results, passed(accepted)], ...linksOf(running) }
      const reported = await inspectNode(connection, beam)
      return {
        results: [...results, passed(`${accepted}: OTP ${reported.release}`), ...reported.results],
        links: reported.links,
      }
    } finally {
      connection.close()
    }
  } catch (error) {
    const isConnected = describeError(error).code === 'name_in_use'
    const result = isConnected ? passed(`${self} accepts only its agent's name, which is connected`) : failed(error)
    return { results: [...results, result], ...linksOf(running) }
  }
}

/** The connections as the running agent sees them, if it knows them. */
function linksOf(running: CheckContext['running']): Pick<LocalNodeChecks, 'links'> {
  if (running === undefined || running.error !== undefined) return {}
  return { links: running.peers.flatMap(({ node, state }) => (state === 'connected' ? [node] : [])) }
}

/** The connections of the node, except those to its agent and to this check. */
async function listLinks(connection: Connection, beam: BeamConfig): Promise<NodeName[]> {
  const [module = '', name = '', ...args] = beam.list ?? ['erlang', 'nodes', 'connected']
  const own = [connection.self.name, ...sidecarNames(beam, connection.peer)]
  return namesOf(await call(connection, module, name, args.map(atom))).filter((node) => !own.includes(node))
}

async function inspectNode(connection: Connection, beam: BeamConfig) {
  const [release, links, visible, rings] = await Promise.all([
    call(connection, 'erlang', 'system_info', [atom('otp_release')]),
    listLinks(connection, beam),
    call(connection, 'erlang', 'nodes', []),
    findRings(connection),
  ])
  const peers = namesOf(visible)
  const comparisons = await Promise.all([checkClocks(connection, peers), checkTickTimes(connection, peers)])
  return {
    release: textOf(release),
    links,
    results: [
      ...checkRings(rings, { name: sidecarNames(beam, connection.peer)[0], option: 'distribution.beam.name' }),
      ...comparisons.flat(),
    ],
  }
}
