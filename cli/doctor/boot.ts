// Checks the join at boot from the nodes' side: their kernel flags, and whether they can reach the names that they call.
import { listNames } from '../../core/common/excerpt.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import type { Channel } from '../../beam/channel.ts'
import { isAtom, isTuple } from '../../beam/etf/term.ts'
import type { CallOptions } from '../../beam/request.ts'
import { evaluate } from '../../beam/rpc.ts'
import { namesOf } from '../../agent/distributions/erlang/peer-links.ts'
import {
  explainStep,
  type FailedStep,
  readHandshakeRules,
  runPreflight,
} from '../../agent/distributions/erlang/preflight.ts'
import { bootFlags } from '../shared/boot-flags.ts'
import { type CheckResult, passed, warned } from './check.ts'

/** What a node does at boot. */
export interface BootView {
  /** The controllers in its `sync_nodes_optional`, in order. */
  readonly names: readonly NodeName[]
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
  application:get_env(kernel, dist_auto_connect, undefined)
}`

// The node gives each step of the probe its `net_setuptime`, 7 s by default.
const PROBE_MS = 20_000
// A wait that nobody would notice.
const SHORT_TIMEOUT_MS = 100

/** Asks a node for its flags, and has it probe each controller that it calls. Those are the names with the same basename as `boot`. */
export async function viewBoot(channel: Channel, boot: NodeName, limits: CallOptions): Promise<BootView> {
  const flags = await evaluate(channel, FLAGS, {}, limits)
  const [optional, timeout, autoConnect] = isTuple(flags, 3) ? flags.elements : []
  const names = namesOf(optional).filter((name) => basenameOf(name) === basenameOf(boot))
  const { hasAllowList } = await readHandshakeRules(channel, boot, limits)
  const failures = new Map<NodeName, FailedStep>()
  const probes = names.map(async (node) => {
    // With an allow list, the preflight would make a real dial, which the node refuses and logs.
    const step = hasAllowList
      ? 'dial'
      : await runPreflight(channel, { node, rules: { hasAllowList } }, { timeoutMs: PROBE_MS }).catch(
          () => 'dial' as const,
        )
    if (step !== undefined) failures.set(node, step)
  })
  await Promise.all(probes)
  const timeoutMs = typeof timeout === 'number' ? timeout : undefined
  return { names, timeoutMs, neverConnects: isAtom(autoConnect, 'never'), failures }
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
  results.push(...checkReach(views))
  return results.length > 0 || views.size === 0
    ? results
    : [passed(`each node calls ${boot} at boot, and can reach it`)]
}

/** The first fault in a node's flags, if there is one. */
function flagFaults({ names, timeoutMs, neverConnects }: BootView, boot: NodeName): string[] {
  if (!names.includes(boot)) {
    const lines = bootFlags([...names, boot]).join(' ')
    return [
      `no boot call to ${boot}, so applications can start without peers. Add this to vm.args, with each controller's name: ${lines}`,
    ]
  }
  if (neverConnects)
    return ['with dist_auto_connect never, a node makes no boot call. Remove that flag, or set it to once.']
  if (timeoutMs === undefined)
    return ['without sync_nodes_timeout, a node makes no boot call. Add -kernel sync_nodes_timeout 1.']
  if (timeoutMs <= SHORT_TIMEOUT_MS) return []
  return [
    `sync_nodes_timeout makes every boot last at least ${timeoutMs} ms. Set it to 1: it is not the timeout of the boot call.`,
  ]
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
