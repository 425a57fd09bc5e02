import type { BeamConfig, DistributionConfig } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import { describeError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../core/model/node-name.ts'
import type { Connection } from '../../beam/connection.ts'
import type { DialOptions } from '../../beam/dial.ts'
import { registeredNames } from '../../beam/epmd/client.ts'
import { atom, textOf } from '../../beam/etf/term.ts'
import { call } from '../../beam/rpc.ts'
import {
  createIdentity,
  type Identity,
  isRefusalOfName,
  type WireNames,
  wireNames,
} from '../../agent/distributions/erlang/identity.ts'
import { sidecarNames } from '../../agent/distributions/sidecar/sidecar.ts'
import { epmdOf } from '../../agent/distributions/erlang/diagnosis.ts'
import { createExecDistribution } from '../../agent/distributions/exec.ts'
import { namesOf } from '../../agent/distributions/erlang/peer-links.ts'
import { type CheckContext, type CheckResult, failed, passed } from './check.ts'
import { checkClocks } from './clock.ts'
import { checkRings, findRings } from './hash-rings.ts'

/** The state of the own node. */
export interface OwnNode {
  readonly results: readonly CheckResult[]
  /** The nodes that it is connected to. Absent if neither the node nor its agent answers. */
  readonly links?: readonly NodeName[]
}

/** The time limit of each step of a dial, in ms. A node on the same network answers at once, and a person is waiting. */
export const STEP_MS = 3_000

/**
 * Returns the names that the checks use on other nodes. They are not those of the agent, whose connection they would replace. They are always the
 * same, because a BEAM node never forgets a name.
 */
export function doctorIdentity(self: NodeName): Identity {
  return createIdentity(wireNames(nodeName(`rollcall-doctor-${basenameOf(self)}`, hostOf(self)), { isDefault: true }))
}

/**
 * Dials a node for a check. A node may accept only the agent's name, by an allow list or a cookie for that name. So if it refuses the check's own
 * names, those of the agent are tried, without replacing a connection. `name_in_use` then means that the agent is connected.
 */
export async function dialForCheck(
  node: NodeName,
  { self, agentNames, ...options }: Omit<DialOptions, 'self'> & { self: NodeName; agentNames: WireNames },
): Promise<Connection> {
  return await doctorIdentity(self)
    .dial(node, options)
    .catch((error: unknown) => {
      if (!isRefusalOfName(error)) throw error
      return createIdentity(agentNames).dial(node, { ...options, replaces: false })
    })
}

/** Checks whether the own node runs and lets an agent connect. Asks it for its connections. */
export async function checkNode(context: CheckContext): Promise<OwnNode> {
  const { config, file } = context
  const { distribution, node: self } = config
  if (distribution === undefined) {
    const sentence = 'expected beam or exec, got none: an agent needs a mesh to dial in'
    return { results: [failed(configError(file, ['distribution'], sentence))] }
  }
  if ('beam' in distribution) return await checkBeam(distribution.beam, context)
  const programs = createExecDistribution(distribution.exec, { self })
  try {
    const links = await programs.list()
    return { results: [passed(`the program list prints ${links.length} connected nodes`)], links }
  } catch (error) {
    return { results: [failed(error)] }
  } finally {
    await programs.close()
  }
}

/**
 * Asks the own node for its connections, or the programs that list them. The hidden connection for it ends at once. Throws why the node does not
 * answer.
 */
export async function askLinks(
  distribution: DistributionConfig,
  { self, env }: { self: NodeName; env: CheckContext['env'] },
): Promise<readonly NodeName[]> {
  if (!('beam' in distribution)) {
    // Each of its programs runs for one call, so there is nothing to close.
    return await createExecDistribution(distribution.exec, { self }).list()
  }
  const connection = await dialOwnNode(distribution.beam, { self, env })
  try {
    return await listLinks(connection, distribution.beam)
  } finally {
    connection.close()
  }
}

function dialOwnNode(
  beam: BeamConfig,
  { self, env }: { self: NodeName; env: CheckContext['env'] },
): Promise<Connection> {
  const { cookie, port, tls } = beam
  const agentNames = sidecarNames(beam, self)
  return dialForCheck(self, { self, agentNames, cookie, port, tls, epmd: epmdOf(beam, env), stepTimeoutMs: STEP_MS })
}

async function checkBeam(beam: BeamConfig, { config, env, running }: CheckContext): Promise<OwnNode> {
  const { node: self } = config
  const { port, tls, mode } = beam
  const isMember = mode === 'member'
  if (isMember && running === undefined)
    return { results: [passed(`${self} starts with its agent, which is the node`)] }
  const epmd = epmdOf(beam, env)
  const results: CheckResult[] = []
  try {
    if (port === undefined) {
      const host = epmd.host ?? hostOf(self)
      const names = (await registeredNames({ host, port: epmd.port, timeoutMs: STEP_MS })).map(({ name }) => name)
      results.push(passed(`the epmd at ${host} port ${epmd.port} answers, and knows ${listNames(names) || 'no node'}`))
    }
    const connection = await dialOwnNode(beam, { self, env })
    try {
      const accepted = `${self} answers and accepts the cookie${tls === undefined ? '' : ', over TLS'}`
      if (isMember) return { results: [...results, passed(accepted)], ...linksOf(running) }
      const asked = await askNode(connection, beam)
      return {
        results: [...results, passed(`${accepted}: OTP ${asked.release}`), ...asked.results],
        links: asked.links,
      }
    } finally {
      connection.close()
    }
  } catch (error) {
    const isConnected = describeError(error).code === 'name_in_use'
    const result = isConnected
      ? passed(`${self} accepts only the name of its agent, which is connected`)
      : failed(error)
    return { results: [...results, result], ...linksOf(running) }
  }
}

/** The connections as the running agent saw them last. */
function linksOf(running: CheckContext['running']): Pick<OwnNode, 'links'> {
  const links = running?.peers.flatMap(({ node, state }) => (state === 'connected' ? [node] : []))
  return links === undefined ? {} : { links }
}

/** The connections of the node, without that of its agent and this one. */
async function listLinks(connection: Connection, beam: BeamConfig): Promise<NodeName[]> {
  const [module = '', name = '', ...args] = beam.list ?? ['erlang', 'nodes', 'connected']
  const own = [connection.self.name, ...sidecarNames(beam, connection.peer)]
  return namesOf(await call(connection, module, name, args.map(atom))).filter((node) => !own.includes(node))
}

async function askNode(connection: Connection, beam: BeamConfig) {
  const [release, links, visible, rings] = await Promise.all([
    call(connection, 'erlang', 'system_info', [atom('otp_release')]),
    listLinks(connection, beam),
    call(connection, 'erlang', 'nodes', []),
    findRings(connection),
  ])
  return {
    release: textOf(release),
    links,
    results: [
      ...checkRings(rings, { name: sidecarNames(beam, connection.peer)[0], option: 'distribution.beam.name' }),
      ...(await checkClocks(connection, namesOf(visible))),
    ],
  }
}
