// The `peers` checks of doctor, for a sidecar: probes each listed node that the local node is not connected to.
import type { BeamConfig } from '../../core/config/config.ts'
import type { Plan } from '../../core/plan/types.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { epmdOf, nameKindMismatch } from '../../agent/distributions/erlang/diagnosis.ts'
import { isMember } from '../../agent/state/members.ts'
import { forEachNode, doctorIdentity, STEP_MS, describeReachable, type DialTarget } from './node.ts'
import { type CheckContext, type CheckResult, describeNextDial, passed, warned, failedWith } from './check.ts'

/**
 * Checks each peer that an agent would dial, and closes each connection right away. Connected peers are not dialled. `links` are the
 * connections of the local node, if it could be asked.
 */
export async function checkPeers(
  { connect, state }: Pick<Plan, 'connect' | 'state'>,
  { links, ...context }: CheckContext & { links: readonly NodeName[] | undefined },
): Promise<CheckResult[]> {
  const { config } = context
  const connected = (links ?? []).filter((node) => isMember(state, node))
  const connectedResults = connected.map((node) => passed(`${node} is connected`))
  if (connect.length === 0 && connected.length === 0) return [passed('there is no other node to check')]
  const { distribution } = config
  if (distribution === undefined) return connectedResults
  if ('exec' in distribution) {
    const advice = 'See rollcall status for the cause: doctor does not run the connect command.'
    return [
      ...connectedResults,
      ...connect.map(({ node }) => warned(`${node} is not connected. ${advice}`, 'not_connected')),
    ]
  }
  const { beam } = distribution
  const results = await forEachNode(
    connect,
    (peer) => checkPeer(peer, { ...context, beam, knowsLinks: links !== undefined }),
    ({ node }) =>
      warned(`${node} was not checked, because too many nodes are not responding. See rollcall status.`, 'timeout'),
  )
  return [...connectedResults, ...results]
}

interface PeerContext extends CheckContext {
  readonly beam: BeamConfig
  /** Whether the local node could be asked for its connections. */
  readonly knowsLinks: boolean
}

async function checkPeer(
  peer: DialTarget,
  { config, env, running, beam, knowsLinks }: PeerContext,
): Promise<CheckResult> {
  const { node } = peer
  const { node: self } = config
  const { state, lastError } = running?.peers.find((each) => each.node === node) ?? {}
  // The agent has asked the other side too, so it knows more than a dial from here would show.
  if (lastError?.code === 'pair_apart') return failedWith(lastError, node)
  const error = await probePeer(peer, { self, beam, env })
  if (error?.code === 'not_allowed') {
    // The list refuses the check's name, but may still allow the local node.
    return warned(`${node} has an allow list. Check that its net_kernel:allow/1 includes ${self}.`, 'not_allowed')
  }
  if (error !== undefined) return failedWith(error, node)
  const reached = describeReachable(node, beam)
  if (!knowsLinks) return passed(reached)
  if (lastError !== undefined) return failedWith(lastError, `${reached}, but ${self} cannot connect to it`)
  const next =
    state === 'leaving'
      ? 'One of the two is leaving or is kept out of the cluster.'
      : running && describeNextDial(node, running)
  const why = next ?? 'Start rollcall agent to connect them.'
  return warned(`${reached}, but is not connected to ${self}. ${why}`, 'not_connected')
}

/** Dials a peer of `self` as a hidden node, and closes the connection at once. Returns why that failed, or undefined if the peer accepts it. */
export async function probePeer(
  { node, address }: DialTarget,
  { self, beam, env }: { self: NodeName; beam: BeamConfig; env: CheckContext['env'] },
): Promise<ErrorInfo | undefined> {
  if (isLongName(node) !== isLongName(self)) return describeError(nameKindMismatch(self, node))
  const { cookie, tls } = beam
  // An Erlang node finds a peer by its name alone. Only a JavaScript node uses the address from a source.
  const { host, port = beam.port } = beam.mode === 'member' ? (address ?? {}) : {}
  const epmd = { port: epmdOf(beam, env).port }
  try {
    const connection = await doctorIdentity(self).dial(node, { cookie, host, port, tls, epmd, stepTimeoutMs: STEP_MS })
    connection.close()
    return undefined
  } catch (error) {
    return describeError(error)
  }
}
