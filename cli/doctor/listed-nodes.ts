import type { BeamConfig } from '../../core/config/config.ts'
import type { Plan } from '../../core/plan/types.ts'
import { AnyCodeError, describeError, RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { createClusterView, type LinkView, unlistedPeers } from '../../agent/distributions/controller/cluster-view.ts'
import { wireNames } from '../../agent/distributions/erlang/identity.ts'
import { configuredGroups } from '../../agent/loop/groups.ts'
import { describeUnexpectedNodes } from '../../agent/status/unexpected-nodes.ts'
import { checkBoot } from './boot.ts'
import { type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'
import { describeClocks } from './clock.ts'
import { checkRings } from './hash-rings.ts'
import { type NodeView, viewNodes } from './node-views.ts'
import { helpToStart, type StartHelp } from './start-help.ts'

/** The state of the nodes that a controller connects to each other. */
export interface ListedNodes {
  readonly results: readonly CheckResult[]
  /** Set if a node is not ready for a mesh. */
  readonly start: StartHelp | undefined
}

// A node that runs without a name looks like one that does not run.
const UNNAMED = new Set(['epmd_unreachable', 'not_registered'])
const UNNAMED_ADVICE = 'Or does it run without a name, as with RELEASE_DISTRIBUTION=none or with iex without --name?'

// Another way to start the node does not help against a firewall, or a node that hangs.
const SLOW = new Set(['port_unreachable', 'handshake_timeout', 'rpc_timeout'])

/** Checks each node that a controller connects: its epmd, its port, its cookie, and whether it is in the mesh. */
export async function checkListedNodes(
  connect: Plan['connect'],
  { config, env, running, beam }: CheckContext & { readonly beam: BeamConfig },
): Promise<ListedNodes> {
  if (connect.length === 0) return { results: [passed('there is no node to check')], start: undefined }
  const { node: self, isDefaultName = false } = config
  const views = await viewNodes(connect, { beam, self, isDefaultName, env, checksBoot: true })
  const peers = new Map(running?.peers.map((peer) => [peer.node, peer]))
  const groupOf = configuredGroups(config)
  const groups = Map.groupBy(views.keys(), groupOf)
  const oddByGroup = new Map(Array.from(groups, ([group, nodes]) => [group, oddNames(nodes)]))
  const unready: NodeName[] = []

  function check(node: NodeName, view: NodeView): CheckResult {
    const { state, lastError } = peers.get(node) ?? {}
    if (state === 'connected') return passed(`${node} is in the mesh`)
    const odd = oddByGroup.get(groupOf(node))
    if (odd?.names.includes(node)) {
      unready.push(node)
      return failed(new RollcallError('name_kind_mismatch', odd.message), node)
    }
    const accepts = `${node} answers and accepts the cookie${beam.tls === undefined ? '' : ', over TLS'}`
    if ('error' in view) {
      const { code, message } = describeError(view.error)
      // It has accepted the cookie, and does not know the functions of Erlang.
      if (code === 'rpc_failed') return passed(`${accepts}. It is no Erlang node, so it connects itself`)
      if (code === 'name_in_use') return passed(`${node} accepts only the name of the controller, which is connected`)
      if (code === 'timeout') return warned(`${node} ${message}`, code)
      if (!SLOW.has(code)) unready.push(node)
      return failed(new AnyCodeError(code, UNNAMED.has(code) ? `${message} ${UNNAMED_ADVICE}` : message), node)
    }
    if (running === undefined) return passed(`${accepts}: OTP ${view.release ?? 'unknown'}`)
    if (lastError === undefined) {
      return warned(`${node} answers, but is not in the mesh: the agent connects it soon`, 'not_connected')
    }
    const { code, message } = lastError
    return failed(new AnyCodeError(code, message), `${node} answers, but is not in the mesh`)
  }

  const sorted = [...views].toSorted(([one], [other]) => (one < other ? -1 : 1))
  const results = sorted.map(([node, view]) => check(node, view))
  const seen = sorted.flatMap(([node, view]) => ('error' in view ? [] : [{ node, ...view }]))
  const odds = describeUnexpectedNodes({
    // The running agent also knows the nodes that the last response omits, and keeps for their grace period. With `boot`, only it knows which
    // callers are still within theirs.
    unlisted:
      running !== undefined && beam.boot !== undefined
        ? (running.unlisted ?? [])
        : unlistedPeers(seen, (node) => views.has(node) || peers.has(node)),
    hidden: seen.flatMap(({ node, isHidden }) => (isHidden ? [node] : [])),
  })
  const boots = seen.flatMap(({ node, boot }) => (boot === undefined ? [] : [[node, boot] as const]))
  const meshes = [...Map.groupBy(seen, ({ node }) => groupOf(node))].flatMap(([group, own]) =>
    describeMesh(own, groups.size > 1 ? `${group}: ` : ''),
  )
  const [name] = wireNames(self, { isDefault: isDefaultName })
  return {
    results: [
      ...results,
      ...(running === undefined ? meshes : []),
      ...odds.map(({ message, code }) => warned(message, code)),
      ...checkRings(
        seen.flatMap(({ rings }) => rings),
        { name, option: 'node' },
      ),
      ...(beam.boot === undefined ? [] : checkBoot(new Map(boots), beam.boot)),
      ...describeClocks(seen),
    ],
    start: helpToStart(unready, { beam, env, isLong: oddByGroup.get(groupOf(unready[0] ?? self))?.isLong ?? true }),
  }
}

/** Whether most names are long, and the nodes whose names are not like that. They cannot connect to the others. */
function oddNames(nodes: readonly NodeName[]): { isLong: boolean; names: readonly NodeName[]; message: string } {
  const isLong = 2 * nodes.filter(isLongName).length >= nodes.length
  const [expected, got] = isLong ? ['long', 'short'] : ['short', 'long']
  const advice = 'give it another name, and list that: nodes with long and short hosts cannot connect'
  const message = `expected a ${expected} host, as in the names of the others, got a ${got} one: ${advice}`
  return { isLong, names: nodes.filter((node) => isLongName(node) !== isLong), message }
}

/** Says which of the nodes that answer are connected to each other, and what an agent would do. */
function describeMesh(seen: readonly (LinkView & { node: NodeName })[], prefix: string): CheckResult[] {
  if (seen.length < 2) return []
  const mesh = [...createClusterView(seen.map((view) => [view.node, view])).mesh()]
  const outside = seen.flatMap(({ node }) => (mesh.includes(node) ? [] : [node]))
  if (outside.length === 0) return [passed(`${prefix}the ${seen.length} nodes that answer are connected to each other`)]
  const [found, rest] =
    mesh.length < 2
      ? [`none of the ${seen.length} nodes that answer is connected to all others`, 'them']
      : [`${mesh.length} of ${seen.length} nodes that answer are connected to each other`, listNames(outside)]
  return [warned(`${prefix}${found}: rollcall agent would connect ${rest}`, 'not_connected')]
}
