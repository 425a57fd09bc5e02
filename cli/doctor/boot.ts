// Checks the join at boot from the nodes' side: whether each did join, and whether its next boot can make the call.
import { listNames } from '../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { Channel } from '../../beam/channel.ts'
import { isAtom, isTuple } from '../../beam/etf/term.ts'
import type { CallOptions } from '../../beam/request.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { evaluate } from '../../beam/rpc.ts'
import { namesOf } from '../../agent/distributions/erlang/peer-links.ts'
import {
  explainStep,
  type FailedStep,
  readHandshakeRules,
  runPreflight,
} from '../../agent/distributions/erlang/preflight.ts'
import { bootFlags, extendSyncNodes } from '../project/boot-flags.ts'
import { type CheckResult, passed, warned } from './check.ts'

/** What a node does at boot. */
export interface BootView {
  /** The controllers in its `sync_nodes_optional`, in order. */
  readonly names: readonly NodeName[]
  /** The other nodes in its `sync_nodes_optional` and `sync_nodes_mandatory`. */
  readonly ownNodes: readonly NodeName[]
  /** Whether a controller joined this incarnation at its boot. */
  readonly hasJoined: boolean
  /** Whether it starts its distribution only after the boot, with `net_kernel:start`. */
  readonly startsLate: boolean
  readonly hasLongName: boolean
  /** Its `sync_nodes_timeout`. Undefined if it has none. */
  readonly timeoutMs: number | undefined
  /** Whether it has `dist_auto_connect never`. */
  readonly neverConnects: boolean
  /** For each name that it cannot reach now, the step that fails. `dial` means that no probe could be made. */
  readonly failures: ReadonlyMap<NodeName, FailedStep>
}

const FLAGS = `{
  application:get_env(kernel, sync_nodes_optional, []),
  application:get_env(kernel, sync_nodes_timeout, undefined),
  application:get_env(kernel, dist_auto_connect, undefined),
  application:get_env(kernel, sync_nodes_mandatory, []),
  persistent_term:get(rollcall_joined_at_boot, false),
  lists:keymember(net_sup_dynamic, 1, supervisor:which_children(kernel_sup)),
  net_kernel:longnames()
}`

// vm.args is part of the release, so a literal name there would make staging's nodes call production's controller.
const OTHER_ENVIRONMENTS =
  'If other environments run this release, they must not call this controller: see docs/guides/boot.md#several-environments.'

// The node gives each step of the probe its `net_setuptime`, 7 s by default.
const PROBE_MS = 20_000
// A wait that nobody would notice.
const SHORT_TIMEOUT_MS = 100

/** Asks a node for its flags, and has it probe each controller that it calls. Those are the names with the same basename as `boot`. */
export async function viewBoot(channel: Channel, boot: NodeName, limits: CallOptions): Promise<BootView> {
  const flags = await evaluate(channel, FLAGS, {}, limits)
  const [optional, timeout, autoConnect, mandatory, hasJoined, startsLate, hasLongName] = isTuple(flags, 7)
    ? flags.elements
    : []
  const names = namesOf(optional).filter((name) => basenameOf(name) === basenameOf(boot))
  const { hasAllowList } = await readHandshakeRules(channel, boot, limits)
  const failures = new Map<NodeName, FailedStep>()
  // A node refuses to dial a name of the other kind, although the probe would pass.
  const callable = names.filter((name) => mayDial(name, isAtom(hasLongName, 'true')))
  const probes = callable.map(async (node) => {
    // With an allow list, the preflight would make a real dial, which the node refuses and logs.
    const step = hasAllowList
      ? 'dial'
      : await runPreflight(channel, { node, rules: { hasAllowList } }, { timeoutMs: PROBE_MS }).catch(
          () => 'dial' as const,
        )
    if (step !== undefined) failures.set(node, step)
  })
  await Promise.all(probes)
  return {
    names,
    ownNodes: [...namesOf(mandatory), ...namesOf(optional).filter((name) => !names.includes(name))],
    hasJoined: isAtom(hasJoined, 'true'),
    startsLate: isAtom(startsLate, 'true'),
    hasLongName: isAtom(hasLongName, 'true'),
    timeoutMs: typeof timeout === 'number' ? timeout : isAtom(timeout, 'infinity') ? Infinity : undefined,
    neverConnects: isAtom(autoConnect, 'never'),
    failures,
  }
}

/** Checks that the nodes join at boot. All findings are warnings: without it, the controller still connects a node after its start. */
export function checkBoot(views: ReadonlyMap<NodeName, BootView>, boot: NodeName): CheckResult[] {
  const faults = [...views].flatMap(([node, view]) => flagFaults(view, boot).map((fault) => ({ node, fault })))
  const results = [...Map.groupBy(faults, ({ fault }) => fault)].map(([fault, found]) =>
    warned(`${listNames(found.map(({ node }) => node))}: ${fault}`, 'boot_flags'),
  )
  const orders = new Set([...views.values()].flatMap(({ names }) => (names.length > 0 ? names.join(', ') : [])))
  if (orders.size > 1) {
    const found = `The nodes call different controllers at boot: ${[...orders].join('; ')}.`
    results.push(
      warned(`${found} Give all the same list in the same order, or a cold start can form two clusters.`, 'boot_flags'),
    )
  }
  return [...results, ...checkReach(views), ...checkResults(views, boot)]
}

/** Says for each node whether it joined at its last boot. It passes only if the next boot can do so too. */
function checkResults(views: ReadonlyMap<NodeName, BootView>, boot: NodeName): CheckResult[] {
  const nodesWhere = (holds: (view: BootView) => boolean) =>
    [...views].flatMap(([node, view]) => (holds(view) ? node : []))
  const canCall = (view: BootView) => callFault(view, boot) === undefined && !view.failures.has(boot)
  const confirmed = nodesWhere((view) => view.hasJoined && canCall(view))
  const earlier = nodesWhere((view) => view.hasJoined && !canCall(view))
  const missed = nodesWhere(({ hasJoined }) => !hasJoined)
  const advice =
    'Look for boot_refused or boot_failed in the log. A node that started while no controller ran shows the same until it restarts.'
  return [
    ...confirmed.map((node) => passed(`${node} joined at boot, and can reach ${boot}`)),
    ...earlier.map((node) => warned(`${node} joined at boot, but its next call is not confirmed.`, 'boot_unreachable')),
    ...missed.map((node, index) =>
      warned(`${node} did not join at boot.${index === 0 ? ` ${advice}` : ''}`, 'boot_missed'),
    ),
  ]
}

/** The first fault in a node's flags, if there is one. */
function flagFaults(view: BootView, boot: NodeName): string[] {
  const { timeoutMs = 0, ownNodes } = view
  const fault = callFault(view, boot)
  if (fault !== undefined) return [fault]
  if (timeoutMs <= SHORT_TIMEOUT_MS) return []
  const advice =
    ownNodes.length === 0
      ? 'Set it to 1: it is not the timeout of the boot call.'
      : `It also waits for ${listNames(ownNodes)}. Set it to 1 only after you have removed those: the controller connects them.`
  return [`sync_nodes_timeout makes every boot last at least ${timeoutMs} ms. ${advice}`]
}

/** OTP refuses a host with a dot to a node with a short name, and one without to a node with a long name, unless that is an IPv6 address. */
function mayDial(name: NodeName, hasLongName: boolean): boolean {
  return hasLongName ? isLongName(name) : !hostOf(name).includes('.')
}

/** Why a node makes no call to `boot`, and what to change. Undefined if it makes one. */
function callFault(view: BootView, boot: NodeName): string | undefined {
  const { names, ownNodes, timeoutMs, hasLongName } = view
  if (view.startsLate)
    return 'the distribution starts after the boot, with net_kernel:start, so there is no boot call. Start it with -name or -sname.'
  if (!mayDial(boot, hasLongName)) {
    const [kind, host] = hasLongName ? ['long', 'a dot'] : ['short', 'no dot']
    return `a node with a ${kind} name cannot call ${boot}. Give the boot name a host with ${host}, or rename the node.`
  }
  if (view.neverConnects)
    return 'with dist_auto_connect never, a node makes no boot call. Remove that flag, or set it to once.'
  if (names.includes(boot) && timeoutMs !== undefined) return undefined
  if (ownNodes.length > 0 && timeoutMs === undefined)
    return `there is no boot call without sync_nodes_timeout, but that would also make it wait for ${listNames(ownNodes)}. ${OTHER_ENVIRONMENTS} Remove those nodes from its sync_nodes settings, then use this in vm.args: ${bootFlags([...new Set([...names, boot])]).join(' ')}`
  if (names.includes(boot))
    return 'without sync_nodes_timeout, a node makes no boot call. Add -kernel sync_nodes_timeout 1.'
  const advice =
    ownNodes.length > 0
      ? `It already waits for ${listNames(ownNodes)}. ${extendSyncNodes([boot])}`
      : `Add this to vm.args, with only this environment's controllers: ${bootFlags([...names, boot]).join(' ')}`
  return `no boot call to ${boot}, so applications can start without peers. ${OTHER_ENVIRONMENTS} ${advice}`
}

/** One warning for each name and step, however many nodes it affects. */
function checkReach(views: ReadonlyMap<NodeName, BootView>): CheckResult[] {
  const failures = [...views].flatMap(([node, view]) =>
    Array.from(view.failures, ([name, step]) => ({ node, name, step })),
  )
  return [...Map.groupBy(failures, ({ name, step }) => `${name} ${step}`).values()].flatMap((found) => {
    const [first] = found
    if (first === undefined) return []
    const nodes = listNames(found.map(({ node }) => node))
    const message =
      first.step === 'dial'
        ? `Could not check whether ${nodes} can reach ${first.name}. Look for the event boot_joined at the next start.`
        : `${nodes} cannot reach ${first.name} for the boot call. ${explainStep(first.step, first.node, first.name)} Is that controller running?`
    return warned(message, 'boot_unreachable')
  })
}
