// A reload replaces the sources that have changed (plugins/fingerprint.ts), and the loop goes on with its state. The
// other sources, the driver and the servers stay open, so no connection closes, a join or a boot call in progress goes
// on, and the probes keep responding. config/restart.ts lists the settings that cannot change this way.
//
// Invariant: everything that can fail comes before the first change, so a config is applied whole or not at all.
import { isDeepStrictEqual } from 'node:util'
import type { Config, SourceConfig } from '../core/config/config.ts'
import { describeError, RollcallError } from '../core/common/error.ts'
import { joinMessages } from '../core/common/excerpt.ts'
import { ownEntry } from '../core/plan/state.ts'
import { withTimeout } from '../runtime/with-timeout.ts'
import { securityWarningsOf } from './config/security-warnings.ts'
import type { AgentLoop } from './loop.ts'
import type { OpenSource } from './plugins/open.ts'
import { groupsOf } from './run/resources.ts'
import type { SourceWatches } from './run/watch.ts'
import type { ConfigFile } from './seams.ts'
import type { QueuedObservation, SourceId } from './state/inputs.ts'

interface Daemon {
  readonly loop: AgentLoop
  readonly watches: SourceWatches
}

// The default timeout of a source.
const FIRST_LOOKUP_MS = 5_000

/** Reloads the config file, and emits `reloaded`. If that is refused, it emits `reload_failed` and rejects. */
export async function reloadConfig(file: ConfigFile, daemon: Daemon): Promise<void> {
  const { events, log, config, running } = daemon.loop
  try {
    await file.reload((next) => applyConfig(next, daemon))
  } catch (error) {
    const { code, message } = describeError(error)
    events.emit({ type: 'reload_failed', code, message: `config not reloaded, keeping the previous one: ${message}` })
    throw error
  }
  events.emit({ type: 'reloaded', message: 'config reloaded' })
  for (const { message, ...fields } of config().warnings ?? []) log.warn(fields, message)
  const warnings = securityWarningsOf(config(), running.runner.state.self)
  if (warnings.length > 0) events.emit({ type: 'exposed', message: joinMessages(warnings) })
}

async function applyConfig(next: Config, { loop, watches }: Daemon): Promise<void> {
  const { runner } = loop.running
  const before = loop.config()
  const resources = await loop.open()
  const { driver } = resources
  // A registry may refuse an id permanently, and only a new source has a new one.
  const reusable = resources.sources.filter((source) => !loop.events.isRegistrationFailing(source))
  const { sources, controller } = await resources.openSources(next, reusable)
  const kept = sources.filter((source) => reusable.includes(source))
  const opened = sources.filter((source) => !kept.includes(source))
  const added = opened.filter((source) => entryOf(source, before) === undefined)
  let observations: QueuedObservation[] = []
  try {
    if (driver.kind === 'cluster') observations = await lookUp(added, loop)
    requireRunning(loop)
  } catch (error) {
    for (const source of opened) source.close()
    throw error
  }

  if (driver.kind === 'cluster' && controller !== undefined) driver.configure(controller.seams.settings)
  loop.replace(next, { ...resources, sources, groupOf: driver.kind === 'cluster' ? groupsOf(next, driver) : undefined })
  loop.events.forgetSourceTroubles(kept)
  const watching = watches.replace(sources)
  const changed = opened.filter((source) => !isDeepStrictEqual(entryOf(source, before), entryOf(source, next)))
  runner.post({ type: 'reloaded', changed: changed.map(({ topology, id }) => ({ topology, id })), observations })
  // The operator may have edited what a source reads, such as a hosts file.
  for (const source of kept) source.pollNow()
  await watching
}

function requireRunning({ running: { runner, signal } }: AgentLoop): void {
  if (signal.aborted) throw new RollcallError('stopped', 'The agent is shutting down.')
  if (runner.state.leave.request !== undefined) {
    const fact = 'This node has left its cluster, and new sources would announce it again.'
    throw new RollcallError('leaving', `${fact} Start the node again, or restart the agent.`)
  }
}

/**
 * Queries the sources that are new to a controller. If they replace the old ones, it would otherwise know no node
 * until they respond, and every /readyz/NODE would fail.
 */
async function lookUp(sources: readonly OpenSource[], { running }: AgentLoop): Promise<QueuedObservation[]> {
  const lookups = sources.map(({ topology, id, look }) =>
    withTimeout({ ...running, ms: FIRST_LOOKUP_MS }, async (signal) => {
      const observation = await look(signal)
      return signal.aborted ? [] : [{ topology, observation: { ...observation, source: id } }]
    }),
  )
  return (await Promise.all(lookups)).flat()
}

function entryOf({ topology, id }: SourceId, config: Config): Pick<SourceConfig, 'kind' | 'options'> | undefined {
  const entry = ownEntry(config.topologies, topology)?.sources.find((source) => source.id === id)
  return entry && { kind: entry.kind, options: entry.options }
}
