// Boot calls: joins a node before its applications start.
//
// With `sync_nodes_optional`, a booting node's kernel pings the controller's boot name, and starts no application until the ping ends. The listener
// (beam/boot-listener.ts) checks the caller's cookie, and holds back the last message of the handshake. Meanwhile this module opens the usual hidden
// connection to the caller, joins it (plan-joins.ts), makes it sync `global`, and sets `rollcall_joined`. Then the listener closes the socket, the
// ping fails as if nobody had been listening, and the boot continues. agent/loop/boot-rules.ts decides which callers are admitted.
//
// Invariants:
// - No connection to the boot name ever comes up. So the node's `net_setuptime` ends the wait, whatever happens to the controller.
// - A caller is released as joined only after it has exchanged its `global` names with every member whose applications may be running. That includes
//   the callers released before it, so of two nodes that boot together, the later one knows the earlier one.
import { isIP } from 'node:net'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { hostOf, type NodeName } from '../../../core/model/node-name.ts'
import type { BootCaller } from '../../../beam/boot-listener.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { withDeadline } from '../../../runtime/with-timeout.ts'
import type { BootRules, PlannedMembers } from '../distribution.ts'
import type { Joins } from './joins.ts'
import type { BootProgress, NodeRecord } from './node-record.ts'
import type { NodeTable } from './node-table.ts'
import type { WatchedGroup } from './watched-group.ts'
import type { WatchedNode } from './watched-node.ts'
import type { HiddenConnections } from './watching.ts'

/** The calls of booting nodes, and the callers that no source lists yet. */
export interface BootCalls {
  /** Joins a caller. Its applications start when this resolves. `gone` aborts when it has stopped waiting. Never rejects. */
  readonly hold: (caller: BootCaller, gone: AbortSignal) => Promise<void>
  /** Called after each plan. */
  notePlan(members: PlannedMembers): void
  /** The callers in the mesh that no source has listed within `grace`. */
  unlisted(): NodeName[]
}

/** What {@link createBootCalls} needs. */
export interface BootCallsOptions {
  readonly table: NodeTable
  readonly watching: HiddenConnections
  readonly joins: Joins
  readonly rules: BootRules
  /** Whether the controller asks the nodes for their names. It may then be unable to resolve the hosts in those names. */
  readonly discoversNames: boolean
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Called when `unlisted` has another node. */
  readonly onChange: () => void
}

interface BootCall extends BootCaller {
  /** What the caller waits for. It completes the sentence "It waited for …". */
  waitsFor: string
}

// A node gives up by itself after `net_setuptime`, 7 s by default. This limit is for one that has vanished, or that would wait for minutes.
const HOLD_MS = 30_000
// A healthy node responds within milliseconds. A listed host that is off must not hold up the callers of a controller that has just started.
const FIRST_ATTEMPT_MS = 2_000
// While many nodes join, the largest mesh can consist of held callers only. A caller that was released within this time still counts.
const RECENT_MS = 10_000
const POLL_MS = 10

/** Creates the boot calls of one controller. */
export function createBootCalls(options: BootCallsOptions): BootCalls {
  const { table, watching, joins, rules, discoversNames, clock, signal, onChange } = options
  const { views, records } = table
  let listed: ReadonlySet<NodeName> = new Set()
  /** When every source had first responded. */
  let respondedAt: number | undefined

  const isRunning = (node: NodeName) => !records.get(node)?.boot?.isHeld && views.get(node)?.isStopping === false
  const hasRunningMember = (group: WatchedGroup) => [...group.mesh()].some(isRunning)
  const isRecent = ({ boot }: NodeRecord) => clock.now() - (boot?.releasedAt ?? -Infinity) <= RECENT_MS

  /** Changes the progress of a node's last call. With `caller`, only if that call is still the last one. */
  function update(node: NodeName, progress: Partial<BootProgress>, caller?: BootCaller): void {
    const record = records.get(node)
    if (record?.boot === undefined || record.boot.caller !== (caller ?? record.boot.caller)) return
    table.update(record, { boot: { ...record.boot, ...progress } })
  }

  /** The nodes that a caller of this group must be connected to. */
  function runningNodes(group: WatchedGroup): NodeName[] {
    const isPeer = (node: NodeName) => group.records.has(node) && isRunning(node)
    const released = [...group.records.values()].filter(isRecent).map(({ node }) => node)
    const members = [...new Set([...group.mesh(), ...released])].filter(isPeer)
    return members.length > 0 ? members : [...listed].filter(isPeer)
  }

  /** A controller that has just started must not take a caller for the first node of the cluster. */
  function knowsCluster(group: WatchedGroup): boolean {
    // The nodes of the state file can show where the cluster is, even if no source responds.
    if (respondedAt === undefined) return hasRunningMember(group) && !group.isOpening()
    const isTried = (node: NodeName) => records.get(node)?.hasResponded || records.get(node)?.failure !== undefined
    return clock.now() - respondedAt >= FIRST_ATTEMPT_MS || [...listed].every(isTried)
  }

  async function until(isDone: () => boolean, callSignal: AbortSignal): Promise<void> {
    while (!isDone()) await pause(callSignal)
  }

  async function pause(callSignal: AbortSignal): Promise<void> {
    await clock.sleep(POLL_MS, callSignal)
    callSignal.throwIfAborted()
  }

  async function watch(call: BootCall): Promise<WatchedNode> {
    const { name, creation, address } = call
    // The removal of an earlier incarnation can delete the record during the call.
    const record = table.add(name)
    if (record.boot?.caller !== call) table.update(record, { boot: { caller: call, isHeld: true, unlisted: 'new' } })
    // After a power loss, the connection to the node's earlier incarnation still looks alive.
    if (views.get(name)?.creation !== creation) views.get(name)?.close()
    const listedAt = record.address
    // A pod keeps its host name when it moves. The caller's address can be that of a proxy, so the listed one is tried second.
    const dialsCaller =
      discoversNames && address !== undefined && isIP(hostOf(name)) === 0 && rules.mayDial(name, address)
    // The first attempt may also be one that began before the node ran.
    return await watching
      .open(name, dialsCaller ? { host: address } : listedAt)
      .catch(() => watching.open(name, listedAt))
  }

  /** Brings the caller and the running nodes into one mesh. A running node that cannot join is skipped, unless the mesh has no other running node. */
  async function connect(node: NodeName, group: WatchedGroup): Promise<void> {
    if (!table.isInMesh(node)) await joins.join(node)
    const outside = runningNodes(group).filter((other) => !table.isInMesh(other))
    const attempts = outside.map((other) =>
      joins.join(other).catch((error: unknown) => {
        update(other, { releasedAt: undefined })
        if (!hasRunningMember(group)) throw error
      }),
    )
    await Promise.all(attempts)
  }

  /** Resolves with the number of the caller's peers. */
  async function join(call: BootCall, callSignal: AbortSignal): Promise<number> {
    const { name } = call
    for (; ; await pause(callSignal)) {
      call.waitsFor = 'the controller to connect to it. Check that the controller can reach its epmd and its port'
      const watched = await watch(call)
      const group = table.groupOf(name)
      call.waitsFor = 'the first response of the sources'
      await until(() => knowsCluster(group), callSignal)
      call.waitsFor = 'its connections to the members. Check the firewall between them'
      // A member that restarts or stops meanwhile makes a join fail without a broken pair.
      await connect(name, group).catch((error: unknown) => {
        if (describeError(error).code !== 'not_joined') throw error
      })
      call.waitsFor = 'global:sync. Check whether a member is dead or hangs'
      const synced = await watched.syncGlobal([...views.keys()], callSignal)
      // No await between this check and the release: the next caller's check must see this one as running.
      if (!table.isInMesh(name) || !runningNodes(group).every((other) => synced.has(other))) continue
      update(name, { isHeld: false, releasedAt: clock.now() }, call)
      await watched.markJoined()
      return synced.size
    }
  }

  async function admit(call: BootCall, callSignal: AbortSignal): Promise<number | RollcallError> {
    const { name } = call
    await until(() => respondedAt !== undefined || rules.canDecide(name), callSignal)
    const refusal = rules.refusal(name)
    if (refusal !== undefined) return refusal
    rules.onAdmitted(name)
    void reportIfUnlisted(call)
    return await join(call, callSignal)
  }

  async function reportIfUnlisted(call: BootCall): Promise<void> {
    await clock.sleep(rules.graceMs, signal)
    const { boot } = records.get(call.name) ?? {}
    if (boot?.caller !== call || boot.unlisted === undefined) return
    update(call.name, { unlisted: 'overdue' })
    if (!table.isInMesh(call.name)) return
    onChange()
    rules.onUnlisted(call.name)
  }

  return {
    async hold(caller, gone) {
      const call: BootCall = { ...caller, waitsFor: 'the first response of the sources' }
      const startedAt = clock.now()
      const ended = () => ({ node: call.name, waitedMs: clock.now() - startedAt })
      try {
        const limits = { ms: HOLD_MS, signal: gone, clock, expected: 'the join' }
        const outcome = await withDeadline((callSignal) => admit(call, callSignal), limits)
        if (typeof outcome === 'number') rules.onResult({ ...ended(), result: 'joined', peers: outcome })
        else rules.onResult({ ...ended(), result: 'refused', error: outcome })
      } catch (thrown) {
        const isOutOfTime = gone.aborted || describeError(thrown).code === 'timeout'
        const error = isOutOfTime ? new RollcallError('timeout', `It waited for ${call.waitsFor}.`) : thrown
        if (!signal.aborted) rules.onResult({ ...ended(), result: 'failed', error })
      } finally {
        update(call.name, { isHeld: false }, call)
      }
    },

    notePlan(members) {
      listed = members.listed
      if (members.sources === 'answered') respondedAt ??= clock.now()
      for (const { node, boot } of records.values()) {
        if (boot?.unlisted === undefined) continue
        const isAlive = boot.isHeld || views.has(node) || table.isInMesh(node)
        if (members.known.has(node) || !isAlive) update(node, { unlisted: undefined })
      }
    },

    unlisted: () =>
      [...records.values()].flatMap(({ node, boot }) =>
        boot?.unlisted === 'overdue' && table.isInMesh(node) ? node : [],
      ),
  }
}
