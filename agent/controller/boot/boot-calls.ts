// Boot calls: joins a node before its applications start.
//
// With `sync_nodes_optional`, a booting node's kernel pings the controller's boot name, and starts no application until the ping ends. The listener
// (beam/boot-listener.ts) checks the caller's cookie, and holds back the last message of the handshake. Meanwhile this module opens the usual hidden
// connection to the caller, joins it (plan-joins.ts), makes it sync `global`, and sets `rollcall_joined`. Then the listener closes the socket, the
// ping fails as if nobody had been listening, and the boot continues. agent/state/boot-rules.ts decides which callers are admitted.
//
// The hidden connection takes six round trips. So in a running cluster the members probe and dial the caller without it, and one of
// them relays the sync: an early join. Two callers that the controller cannot ask could not probe each other, so only one at a time joins early.
// An early join makes the whole call 8 round trips to the controller: five for the call itself, and one each for the probes, the dials and the sync.
//
// With several controllers, the kernel calls their boot names in turn, so the first one that is running orders all callers.
//
// Invariants:
// - No connection to the boot name ever comes up. So the node's `net_setuptime` ends the wait, whatever happens to the controller.
// - A caller is released as joined only after it has exchanged its `global` names with every member whose applications may be running. That includes
//   the callers released before it, so of two nodes that boot together, the later one knows the earlier one.
// - A caller without such a member is released as joined only if no other listed node may be running (joined-marks.ts).
import { isIP } from 'node:net'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { hostOf, type NodeName } from '../../../core/model/node-name.ts'
import type { BootCaller } from '../../../beam/boot-listener.ts'
import { withDeadline } from '../../../runtime/with-timeout.ts'
import type { BootRules } from '../../distributions/driver.ts'
import type { PlannedMembers } from '../../state/inputs.ts'
import { type JoinedMarks, notWithOthers } from '../joins/joined-marks.ts'
import type { Joins } from '../joins/run-joins.ts'
import { hasRunningPeer, connectedPeers, runningWithout } from '../cluster-facts.ts'
import { type BootProgress, hasGlobal, mayBeRunning, type NodeRecord } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import type { NodeGroup } from '../node-group.ts'
import type { NodeHandle } from '../node-handle.ts'
import type { HiddenConnections } from '../connections/hidden-connections.ts'

/** The calls of booting nodes, and the callers that no source lists yet. */
export type BootCalls = ReturnType<typeof createBootCalls>

interface BootCallsOptions {
  readonly connections: HiddenConnections
  readonly joins: Joins
  readonly marks: JoinedMarks
  readonly rules: BootRules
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
// In an early join the controller dials the caller once the members have, or after this time. Its dial would compete with theirs for the caller's CPU.
const HEAD_START_MS = 100
const WAITS_FOR_MEMBERS = 'its connections to the members. Check the firewall between them'

/** Creates the boot calls of one controller. */
export function createBootCalls({ table, facts, settings, clock, signal }: ClusterContext, options: BootCallsOptions) {
  const { connections, joins, marks, rules, onChange } = options
  const { views, records } = table
  /** When every source had first responded. */
  let respondedAt: number | undefined

  function isRunning(node: NodeName): boolean {
    const { boot } = records.get(node) ?? {}
    const handle = views.get(node)
    if (boot?.isHeld) return false
    return handle === undefined ? boot?.isEarly === true && table.isInMesh(node) : !handle.isStopping
  }

  const hasRunningMember = (group: NodeGroup) => [...group.mesh()].some(isRunning)
  const isRecent = ({ boot }: NodeRecord) => clock.now() - (boot?.releasedAt ?? -Infinity) <= RECENT_MS

  /** Changes the progress of a node's last call. With `caller`, only if that call is still the last one. */
  function update(node: NodeName, progress: Partial<BootProgress>, caller?: BootCaller): void {
    const record = records.get(node)
    if (record?.boot === undefined || record.boot.caller !== (caller ?? record.boot.caller)) return
    table.update(record, { boot: { ...record.boot, ...progress } })
  }

  /** The nodes that a caller of this group must be connected to. */
  function runningNodes(group: NodeGroup): NodeName[] {
    const isPeer = (node: NodeName) => group.records.has(node) && isRunning(node)
    const released = [...group.records.values()].filter(isRecent).map(({ node }) => node)
    const members = [...new Set([...group.mesh(), ...released])].filter(isPeer)
    return members.length > 0 ? members : [...facts().planned.listed].filter(isPeer)
  }

  /** The running nodes, and those that only they or the caller can reach. `global` connects the caller to those of the running nodes. */
  function requiredPeers(caller: NodeName): NodeName[] {
    const group = table.groupOf(caller)
    const running = runningNodes(group)
    const reporters = views.get(caller)?.preventsPartitions ? [caller, ...running] : [caller]
    const isUnwatchedMember = (record: NodeRecord) =>
      !views.has(record.node) &&
      mayBeRunning(record) &&
      hasGlobal(record) &&
      reporters.some((node) => views.get(node)?.links.get(record.node) === 'visible')
    return [...running, ...[...group.records.values()].filter(isUnwatchedMember).map(({ node }) => node)]
  }

  /** A controller that has just started must not take a caller for the first node of the cluster. */
  function knowsCluster(group: NodeGroup): boolean {
    // The nodes of the state file can show where the cluster is, even if no source responds.
    if (respondedAt === undefined) return hasRunningMember(group) && !group.isOpening()
    const isTried = (node: NodeName) => records.get(node)?.hasResponded || records.get(node)?.failure !== undefined
    return clock.now() - respondedAt >= FIRST_ATTEMPT_MS || [...facts().planned.listed].every(isTried)
  }

  async function until(isDone: () => boolean, callSignal: AbortSignal): Promise<void> {
    while (!isDone()) await pause(callSignal)
  }

  async function pause(callSignal: AbortSignal): Promise<void> {
    await clock.sleep(POLL_MS, callSignal)
    callSignal.throwIfAborted()
  }

  /** Returns the caller's record, with what its call has shown. */
  function recordOf(call: BootCall): NodeRecord {
    const { name, creation, cookie } = call
    // The removal of an earlier incarnation can delete the record during the call.
    const record = table.add(name)
    if (record.boot?.caller === call) return record
    table.update(record, { boot: { caller: call, isHeld: true, unlisted: 'new' } })
    // After a power loss, the connection to the node's earlier incarnation still looks alive.
    const handle = views.get(name)
    if (handle?.creation !== creation) handle?.close()
    if (!views.has(name)) connections.noteHandshake(record, { creation, cookie })
    return record
  }

  async function watch(call: BootCall): Promise<NodeHandle> {
    const { name, address } = call
    const listedAt = recordOf(call).address
    // The controller may be unable to resolve the host in a name that it has discovered.
    // A pod keeps its host name when it moves. The caller's address can be that of a proxy, so the listed one is tried second.
    const dialsCaller =
      settings.discoversNames && address !== undefined && isIP(hostOf(name)) === 0 && rules.mayDial(name, address)
    // The first attempt may also be one that began before the node ran.
    return await connections
      .open(name, dialsCaller ? { host: address } : listedAt)
      .catch(() => connections.open(name, listedAt))
  }

  /** Brings the caller and the running nodes into one mesh. A running node that cannot join is skipped, unless the mesh has no other running node. */
  async function connect(node: NodeName, group: NodeGroup): Promise<void> {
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

  /** The controller reaches no running node. It may be cut off, so the caller looks for them, and joins those that it finds. */
  async function joinUnreachable(node: NodeName): Promise<void> {
    const found = await marks.findPeers(node)
    // They join together, so one that the caller cannot reach would keep it out. It may be a member.
    const canReachAll = [...table.groupOf(node).unreachable()].every((other) => found.includes(other))
    if (canReachAll) await Promise.all(found.map((other) => joins.join(other).catch(unlessNotJoined)))
  }

  /** Makes the caller sync `global`, through its own watcher or a member's. Resolves with its peers. */
  async function sync(call: BootCall, via: NodeHandle, callSignal: AbortSignal): Promise<ReadonlySet<NodeName>> {
    call.waitsFor = 'global:sync. Check whether a member is dead or hangs'
    const record = records.get(call.name)
    const members = [...records.values()].filter(hasGlobal).map(({ node }) => node)
    const required = requiredPeers(call.name)
    const synced = await via.syncGlobal({ caller: call, members, required }, callSignal)
    const isMarked = required.length > 0 && required.every((other) => synced.has(other))
    if (isMarked && record?.handshake?.creation === call.creation) table.noteJoined(record)
    return synced
  }

  /** Releases a caller if it has synced with all that it must. It does not wait: the next caller's check must see this one as running. */
  function release(call: BootCall, synced: ReadonlySet<NodeName>): boolean {
    const isSynced = table.isInMesh(call.name) && requiredPeers(call.name).every((other) => synced.has(other))
    if (isSynced) update(call.name, { isHeld: false, releasedAt: clock.now() }, call)
    return isSynced
  }

  /** Resolves with the number of the caller's peers, or with undefined if the cluster has changed meanwhile. */
  async function joinWatched(call: BootCall, handle: NodeHandle, callSignal: AbortSignal): Promise<number | undefined> {
    const { name } = call
    const group = table.groupOf(name)
    call.waitsFor = 'the first response of the sources'
    await until(() => respondedAt !== undefined || knowsCluster(group), callSignal)
    const isAlone = requiredPeers(name).length === 0
    await Promise.all([isAlone && joinUnreachable(name), until(() => knowsCluster(group), callSignal)])
    if (table.groupOf(name) !== group) return undefined
    call.waitsFor = WAITS_FOR_MEMBERS
    await connect(name, group).catch(unlessNotJoined)
    const synced = connectedPeers(name, group).length === 0 ? new Set<NodeName>() : await sync(call, handle, callSignal)
    const record = group.records.get(name)
    if (record === undefined || views.get(name) !== handle) return undefined
    if (table.isInMesh(name) && requiredPeers(name).length === 0 && !hasRunningPeer(name, group)) {
      if (!isAlone) return undefined
      const others = runningWithout(name, facts())
      if (others.length > 0) throw notWithOthers(name, others)
    }
    if (!release(call, synced)) return undefined
    if (record.joinedAt === undefined) await marks.mark(record)
    return synced.size
  }

  /** The member that relays the sync of an early join. Undefined if the caller cannot join early. */
  function relayFor({ node, isOutboundOnly }: NodeRecord): NodeHandle | undefined {
    const group = table.groupOf(node)
    // Each pair needs a node that the controller can ask to probe it.
    const canProbeAll = [...group.mesh(), ...group.earlyCallers()].every((other) => other === node || views.has(other))
    if (views.has(node) || isOutboundOnly || !canProbeAll || !knowsCluster(group)) return undefined
    return runningNodes(group).flatMap((other) => views.get(other) ?? [])[0]
  }

  /** Has the members join a caller. If that fails, the usual join takes over, which knows more about the caller and reports the error. */
  async function joinEarly(call: BootCall, relay: NodeHandle, callSignal: AbortSignal) {
    const { name } = call
    update(name, { isEarly: true }, call)
    call.waitsFor = WAITS_FOR_MEMBERS
    const connecting = connect(name, table.groupOf(name))
    const dial = withDeadline(() => connecting, { ms: HEAD_START_MS, clock, expected: 'the members' })
      .catch(() => undefined)
      .then(() => watch(call))
    void Promise.allSettled([dial]).then(() => update(name, { isEarly: false }, call))
    const synced = await connecting.then(() => sync(call, relay, callSignal)).catch(() => undefined)
    const isJoined = synced !== undefined && records.get(name)?.joinedAt !== undefined && release(call, synced)
    return { dial, peers: isJoined ? synced.size : undefined }
  }

  async function join(call: BootCall, callSignal: AbortSignal): Promise<number> {
    const relay = relayFor(recordOf(call))
    let { dial, peers } =
      relay === undefined ? { dial: watch(call), peers: undefined } : await joinEarly(call, relay, callSignal)
    while (peers === undefined) {
      call.waitsFor = 'the controller to connect to it. Check that the controller can reach its epmd and its port'
      peers = await joinWatched(call, await dial, callSignal)
      if (peers === undefined) dial = pause(callSignal).then(() => watch(call))
    }
    // Only `doctor` reads this, so the caller does not wait for it.
    dial.then(
      (handle) => handle.noteBootJoin(),
      () => undefined,
    )
    return peers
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
    /** Joins a caller. Its applications start when this resolves. `gone` aborts when it has stopped waiting. Never rejects. */
    async hold(this: void, caller: BootCaller, gone: AbortSignal): Promise<void> {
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

    /** Called after each plan. */
    notePlan(members: PlannedMembers): void {
      if (members.sources === 'answered') respondedAt ??= clock.now()
      for (const { node, boot } of records.values()) {
        if (boot?.unlisted === undefined) continue
        const isAlive = boot.isHeld || views.has(node) || table.isInMesh(node)
        if (members.known.has(node) || !isAlive) update(node, { unlisted: undefined })
      }
    },

    /** The callers in the mesh that no source has listed within `grace`. */
    unlisted: (): NodeName[] =>
      [...records.values()].flatMap(({ node, boot }) =>
        boot?.unlisted === 'overdue' && table.isInMesh(node) ? node : [],
      ),
  }
}

/** A member that restarts or stops meanwhile makes a join fail without a broken pair. The caller then tries again. */
function unlessNotJoined(error: unknown): void {
  if (describeError(error).code !== 'not_joined') throw error
}
