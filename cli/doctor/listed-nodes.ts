// The `nodes` checks of doctor, for a controller: whether each listed node can be reached, and whether the nodes are connected to each other.
import type { BeamConfig } from '../../core/config/config.ts'
import type { Plan } from '../../core/plan/types.ts'
import { describeError, type ErrorInfo, RollcallError } from '../../core/common/error.ts'
import { joinMessages, listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { traitsOf } from '../../core/model/dial-errors.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { meshesOf, unlistedPeers } from '../../agent/controller/cluster-view.ts'
import { isCausedByBalancer } from '../../agent/distributions/erlang/balancer.ts'
import { wireNames } from '../../agent/distributions/erlang/identity.ts'
import type { UnnamedAddress } from '../../agent/state/facts.ts'
import { peersAt } from '../../agent/state/peers.ts'
import { configuredGroups, describeLoneNodes } from '../../agent/state/groups.ts'
import { describeUnexpectedNodes } from '../../agent/status/sentences.ts'
import { checkBoot } from './boot.ts'
import { type CheckContext, type CheckResult, describeNextDial, failed, passed, warned, failedWith } from './check.ts'
import { describeClocks } from './clock.ts'
import { describeTickTimes } from './disconnects.ts'
import { checkRings } from './hash-rings.ts'
import { type NodeView, viewNodes } from './node-views.ts'
import { startHelpFor, type StartHelp } from './start-help.ts'
import { describeReachable } from './node.ts'

// A node that runs without a name looks like one that does not run.
const UNNAMED_ADVICE = 'It may also be running without a name, as with RELEASE_DISTRIBUTION=none or iex without --name.'

/**
 * Checks each node that a controller connects: its epmd, its port, its cookie, and whether it is connected. `start` is set if a node has to be
 * started differently.
 */
export async function checkListedNodes(
  { connect, unnamed }: { connect: Plan['connect']; unnamed: readonly UnnamedAddress[] },
  { config, env, running, beam }: CheckContext & { readonly beam: BeamConfig },
): Promise<{ results: readonly CheckResult[]; start: StartHelp | undefined }> {
  // The running agent may know a node that this lookup could not name, such as one with the previous cookie. It is checked by that name.
  const knownAt = ({ host }: UnnamedAddress) =>
    peersAt(host, running?.peers ?? []).filter(({ node }) => !connect.some((each) => each.node === node))
  const targets = [...connect, ...unnamed.flatMap(knownAt)]
  const nameless = unnamed
    .filter((address) => knownAt(address).length === 0)
    .map((address) => describeUnreachable(address.host, address))
  if (targets.length === 0)
    return { results: nameless.length > 0 ? nameless : [passed('there is no node to check')], start: undefined }
  const { node: self, isDefaultName = false } = config
  const views = await viewNodes(targets, { beam, self, isDefaultName, env, checksBoot: true })
  const peers = new Map(running?.peers.map((peer) => [peer.node, peer]))
  const groupOf = configuredGroups(config)
  const groups = Map.groupBy(views.keys(), groupOf)
  const minorityByGroup = new Map(Array.from(groups, ([group, nodes]) => [group, minorityNames(nodes)]))
  const unready: NodeName[] = []

  function check(node: NodeName, view: NodeView): CheckResult {
    const { state, lastError } = peers.get(node) ?? {}
    // The agent's connection to a node outlives a node that hangs.
    const hangs = 'error' in view && traitsOf(describeError(view.error).code).cause === 'hang'
    if (state === 'connected' && running?.error === undefined && !hangs) return passed(`${node} is connected`)
    const minority = minorityByGroup.get(groupOf(node))
    if (minority?.names.includes(node)) {
      unready.push(node)
      return failed(new RollcallError('name_kind_mismatch', minority.message), node)
    }
    const accepts = describeReachable(node, beam)
    if ('error' in view) {
      const { code, message } = describeError(view.error)
      const { cause } = traitsOf(code)
      if (cause === 'not_erlang') return passed(`${accepts}. It is not an Erlang node, so it connects itself`)
      if (code === 'name_in_use') return passed(`${node} accepts only the controller's name, which is connected`)
      if (code === 'timeout') return warned(`${node} ${message}`, code)
      // Starting the node differently does not fix a firewall, a hung node or a load balancer.
      if (cause !== 'port' && cause !== 'hang' && !isCausedByBalancer(view.error)) unready.push(node)
      return describeUnreachable(node, { code, message })
    }
    if (running === undefined) return passed(`${accepts}: OTP ${view.release ?? 'unknown'}`)
    if (lastError === undefined) {
      return warned(`${node} is reachable, but not connected yet. ${describeNextDial(node, running)}`, 'not_connected')
    }
    return failedWith(lastError, `${node} is reachable, but not connected`)
  }

  const sorted = [...views].toSorted(([one], [other]) => (one < other ? -1 : 1))
  const results = sorted.map(([node, view]) => check(node, view))
  const seen = sorted.flatMap(([node, view]) => ('error' in view ? [] : [{ node, ...view }]))
  const odds = describeUnexpectedNodes({
    // The running agent also knows the nodes that are missing from the last response but within their grace period. With `boot`, only the agent
    // knows which callers are still within theirs.
    unlisted:
      running !== undefined && beam.boot !== undefined
        ? (running.unlisted ?? [])
        : unlistedPeers(seen, (node) => views.has(node) || peers.has(node)),
    hidden: seen.flatMap(({ node, isHidden }) => (isHidden ? [node] : [])),
  })
  const boots = seen.flatMap(({ node, boot }) => (boot === undefined ? [] : [[node, boot] as const]))
  const meshes = [...meshesOf(new Map(seen.map((view) => [view.node, view])), groups)].flatMap(([group, mesh]) => {
    const reachable = seen.flatMap(({ node }) => (groupOf(node) === group ? node : []))
    return describeMesh(reachable, mesh, groups.size > 1 ? `${group}: ` : '')
  })
  const apart = Object.values(config.topologies)
    .flatMap((topology) => describeLoneNodes([...views.keys()], topology) ?? [])
    .map((message) => failedWith({ code: 'not_formed', message }))
  const [name] = wireNames(self, { isDefault: isDefaultName })
  return {
    results: [
      ...results,
      ...nameless,
      // A running agent's own verdict has these.
      ...(running === undefined ? [...meshes, ...apart] : []),
      ...odds.map(({ message, code }) => warned(message, code)),
      ...checkRings(
        seen.flatMap(({ rings }) => rings),
        { name, option: 'node' },
      ),
      ...(beam.boot === undefined ? [] : checkBoot(new Map(boots), beam.boot)),
      ...describeClocks(seen),
      ...[...Map.groupBy(seen, ({ node }) => groupOf(node)).values()].flatMap(describeTickTimes),
    ],
    start: startHelpFor(unready, {
      beam,
      env,
      isLong: minorityByGroup.get(groupOf(unready[0] ?? self))?.isLong ?? true,
    }),
  }
}

function describeUnreachable(name: string, { code, message }: ErrorInfo): CheckResult {
  const mayBeUnnamed = traitsOf(code).cause === 'epmd'
  return failedWith({ code, message: mayBeUnnamed ? joinMessages([message, UNNAMED_ADVICE]) : message }, name)
}

/** Whether most names are long, and the nodes with the other kind of name. They cannot connect to the others. */
function minorityNames(nodes: readonly NodeName[]): { isLong: boolean; names: readonly NodeName[]; message: string } {
  const isLong = 2 * nodes.filter(isLongName).length >= nodes.length
  const [usual, minority] = isLong ? ['long', 'short'] : ['short', 'long']
  const advice = 'Long and short names cannot connect, so rename the node and list the new name.'
  const message = `It has a ${minority} name, but the other nodes have ${usual} names. ${advice}`
  return { isLong, names: nodes.filter((node) => isLongName(node) !== isLong), message }
}

/** Says which of the reachable nodes are connected to each other, and what an agent would do. */
function describeMesh(reachable: readonly NodeName[], mesh: readonly NodeName[], prefix: string): CheckResult[] {
  const { length } = reachable
  if (length < 2) return []
  const outside = reachable.filter((node) => !mesh.includes(node))
  if (outside.length === 0) return [passed(`${prefix}the ${length} reachable nodes are connected to each other`)]
  const [found, rest] =
    mesh.length === 0
      ? [`None of the ${length} reachable nodes is connected to all others`, 'them']
      : [`${length - outside.length} of ${length} reachable nodes are connected to each other`, listNames(outside)]
  return [warned(`${prefix}${found}. Run rollcall agent or rollcall once to connect ${rest}.`, 'not_connected')]
}
