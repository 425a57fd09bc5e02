// The file `agent.state`, which carries the state of `plan()` and an operator's pause across restarts and between the
// runs of a cron job. Without it, an agent starts again from its sources.
import { open, readFile, rename, stat, unlink } from 'node:fs/promises'
import * as z from 'zod/mini'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { NEVER_MS } from '../../core/plan/plan.ts'
import { dictionary, ownEntry, type SourceState, type State, update } from '../../core/plan/state.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import type { Log } from '../../runtime/log.ts'
import type { Clock } from '../../runtime/clock.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import type { DeferredWarning } from '../state/inputs.ts'

/** The contents of the file. A stored file may lack the warnings and the pause. */
type StoredState = State & { readonly deferredWarnings?: readonly DeferredWarning[]; readonly paused?: true }

/** What an earlier run has left. */
export interface StateFileContents {
  readonly saved?: State | undefined
  readonly deferred?: DeferredWarning[] | undefined
  readonly isPaused?: boolean
}

const field = z.optional(z.string())
const warningSchema = z.object({
  type: field,
  topology: field,
  source: field,
  node: field,
  code: field,
  message: z.string(),
})
const deferredSchema = z.object({
  deferredWarnings: z.array(z.object({ warning: warningSchema, since: z.optional(z.number()) })),
})

const pausedSchema = z.object({ paused: z.literal(true) })

// The state of 50,000 nodes has about 20 MB. A larger file is something else, and the first write would replace it.
const MAX_BYTES = 64 * 1024 * 1024

/**
 * Reads what an earlier run has saved. There is no state if the file does not exist, or, with a warning in the log, if
 * it does not contain one. `plan` discards a state of another version or node. Throws `state_unreadable`.
 */
export async function readStateFile(file: string, log: Log): Promise<StateFileContents> {
  const text = await readText(file)
  if (text === undefined) return {}
  const stored = parseJson(text)
  const state = parseState(stored)
  if (state === undefined)
    emitEvent(log, { type: 'state_discarded', file }, 'state file is not valid, starting without it')
  const deferred = deferredSchema.safeParse(stored).data?.deferredWarnings
  return { saved: state, deferred, isPaused: pausedSchema.safeParse(stored).success }
}

/**
 * Adjusts a saved state for a start at `now`: the responses in it age by the time in which no agent ran. Without this, each
 * restart would extend `stale`, the time for which the last response of a failing source counts. No other time limit changes.
 */
export function ageState(
  state: State,
  { now, topologies }: { now: number; topologies: Readonly<Record<string, { intervalMs: number }>> },
): State {
  const aged = Object.entries(state.topologies).map(([name, topology]) => {
    const intervalMs = ownEntry(topologies, name)?.intervalMs || NEVER_MS
    // The plan itself counts up to one interval between two runs, as with a cron job.
    const uncountedMs = Math.max(0, now - state.at - intervalMs)
    const sources = Object.entries(topology.sources).map(([id, source]) => [
      id,
      ageSource(state.at > now ? undated(source) : source, uncountedMs, state.self),
    ])
    return [name, { ...topology, sources: Object.fromEntries(sources) }]
  })
  return { ...state, topologies: Object.fromEntries(aged) }
}

/** Drops the dials that an agent had in progress: none outlives it. A program that applies plans itself may still be dialling. */
export function withoutDials(state: State): State {
  const peers = Object.entries(state.peers).map(([node, { dialledAt: _over, ...peer }]) => [node, peer] as const)
  return { ...state, peers: dictionary(peers) }
}

/** Lets the next response of each source count, even if it was made before the one in the state. */
export function withoutDates(state: State): State {
  const topologies = Object.entries(state.topologies).map(([name, topology]) => {
    const sources = Object.entries(topology.sources).map(([id, source]) => [id, undated(source)])
    return [name, { ...topology, sources: Object.fromEntries(sources) }]
  })
  return { ...state, topologies: Object.fromEntries(topologies) }
}

/** If the clock of the last run was ahead, `plan` would mistake the first response of this run for an older one. */
function undated(source: SourceState): SourceState {
  return update({ ...source }, { statedAt: undefined })
}

function ageSource(source: SourceState, ms: number, self: NodeName): SourceState {
  const missing = Object.entries(source.missing).map(([node, each]) => {
    return [node, { ...each, namedClock: each.namedClock - ms }] as const
  })
  // Remove the error: if the source still fails, this run should report that in its own log.
  // Remove `at`: a discovery function may repeat the response of the last run with new registrations in it. `statedAt` keeps it from counting twice.
  const { error: _reported, at: _counted, answeredClock, ...rest } = source
  // This node has restarted, so drop the record that it is leaving. If it still is, the source's next response says so.
  const { [self]: _lastIncarnation, ...leavingClocks } = source.leavingClocks
  return {
    ...rest,
    leavingClocks,
    missing: dictionary(missing),
    ...(answeredClock !== undefined && { answeredClock: answeredClock - ms }),
  }
}

/**
 * Writes the state into a file with mode 0600. Replaces the file atomically, so a crash leaves the old or the new state. Throws
 * `state_not_written`.
 */
export async function writeState(file: string, state: StoredState): Promise<void> {
  // Use the global `crypto`: an import of node:crypto costs each agent 1.5 MB of memory.
  const temporary = `${file}.${crypto.randomUUID()}.tmp`
  try {
    await writeNew(temporary, `${JSON.stringify(state)}\n`)
    await rename(temporary, file)
  } catch (cause) {
    await unlink(temporary).catch(() => undefined) // the file may not exist; the first error counts
    const { code } = cause as NodeJS.ErrnoException
    throw new RollcallError(
      'state_not_written',
      `Cannot write the state file ${file} (${code}). Check that the directory exists, has free space and is writable by this user.`,
      { cause },
    )
  }
}

/** Writes the newest state to a file, at most once a second. */
export interface StateWriter {
  /** Writes this state soon, unless a later call replaces it. */
  offer(state: State, deferred?: readonly DeferredWarning[]): void
  /** Writes whether the agent is paused, with this state. Resolves with false if the write has failed. */
  savePause(isPaused: boolean, state: State): Promise<boolean>
  /** Writes the last offered state now, if it is not written yet. */
  flush(): Promise<void>
}

const PERIOD_MS = 1_000

/** Creates the writer of one file. The first failed write is the event `state_not_written`, and the next successful one is `state_written`. */
export function createStateWriter(
  file: string,
  { signal, clock, log, wasPaused = false }: { signal: AbortSignal; clock: Clock; log: Log; wasPaused?: boolean },
): StateWriter {
  let offered: StoredState | undefined
  let writing: Promise<void> | undefined
  let lastWrite: Promise<void> = Promise.resolve()
  let isPaused = wasPaused
  let failing = false

  /** Writes one at a time, so that an older state cannot replace a newer one. */
  function write(): Promise<void> {
    const state = offered
    offered = undefined
    if (state !== undefined) lastWrite = lastWrite.then(() => writeAndReport(state))
    return lastWrite
  }

  async function writeAndReport(state: StoredState): Promise<void> {
    try {
      await writeState(file, isPaused ? { ...state, paused: true } : state)
      if (failing) emitEvent(log, { type: 'state_written', file }, 'state file can be written again')
      failing = false
    } catch (error) {
      const { code, message } = describeError(error)
      if (!failing) emitEvent(log, { type: 'state_not_written', file, code }, message)
      failing = true
    }
  }

  async function writeWhileOffered(): Promise<void> {
    while (offered !== undefined) {
      await write()
      await clock.sleep(PERIOD_MS, signal)
    }
    writing = undefined
  }

  return {
    offer(state, deferred = []) {
      const deferredWarnings = deferred.map(({ warning, since }) => ({ warning, since }))
      offered = deferred.length === 0 ? state : { ...state, deferredWarnings }
      writing ??= writeWhileOffered()
    },
    async savePause(next, state) {
      if (next === isPaused && !failing) return true
      isPaused = next
      offered ??= state
      await write()
      return !failing
    },
    async flush() {
      await writing
      await write()
    },
  }
}

async function readText(file: string): Promise<string | undefined> {
  let problem = 'is a directory, a pipe or a device'
  try {
    // A pipe or a device may never end, and the first write would replace it.
    const found = await stat(file)
    if (found.isFile() && found.size <= MAX_BYTES) return await readFile(file, 'utf8')
    if (found.isFile()) problem = `is too large (${found.size} bytes)`
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    if (code === 'ENOENT') return undefined
    throw new RollcallError(
      'state_unreadable',
      `Cannot read the state file ${file} (${code}). Check that this user may read it.`,
      { cause },
    )
  }
  const message = `Cannot use ${file} as the state file: it ${problem}. Choose another path.`
  throw new RollcallError('state_unreadable', message)
}

async function writeNew(file: string, text: string): Promise<void> {
  const handle = await open(file, 'wx', 0o600)
  try {
    await handle.writeFile(text)
    // Without `sync`, a crash after the rename may leave a file of zeros.
    await handle.sync()
  } finally {
    await handle.close()
  }
}
