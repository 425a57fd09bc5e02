// When the time for a recovery is over, and which nodes must be connected by then. Both follow from the simulated
// world alone: an agent that wrongly gives up on a node has a plan that agrees with it.
//
// The time starts again whenever a step begins or ends, because `global` lets a fault of one node disconnect others.
// What an agent can only learn from a source may take longer: see `learningMs`.
import { answers, type Machine } from './machine.ts'
import { freeSince } from './operator.ts'
import type { Scenario } from './scenario.ts'
import type { AgentView, Monitor, World } from './world.ts'

/** The guaranteed time from the end of a fault to a complete mesh, with default options. */
export const RECOVERY_MS = 15_000
const DEFAULT_INTERVAL_MS = 5_000

/** What a check of the world gets. */
export interface Due {
  /** The nodes that respond, were not told to stop or leave, and have been listed for long enough. */
  readonly members: readonly Machine[]
  /** `deadline`: the time for a recovery has just ended. */
  readonly occasion: 'deadline' | 'minute'
}

/** The part of the polling interval that exceeds the default. */
function slowPollMs({ intervalMs = DEFAULT_INTERVAL_MS }: Scenario): number {
  return Math.max(0, intervalMs - DEFAULT_INTERVAL_MS)
}

/** The slowest source's lag and TTL, and the wait for a slow poll. */
function learningMs(scenario: Scenario): number {
  const { sources = {} } = scenario
  const ages = Object.values(sources).map(({ lagMs = 0, cache }) => lagMs + (cache?.ttlMs ?? 0))
  return Math.max(0, ...ages) + slowPollMs(scenario)
}

/** Calls `check` at each deadline, and every minute from then until the next step. Not while a source has a fault. */
export function watchDeadlines(world: World, check: (due: Due) => void): Monitor {
  const { time, machines, platform, agents, sources, scenario } = world
  const listingMs = RECOVERY_MS + learningMs(scenario)
  const listedAt = ({ node }: Machine) => platform.upSince(node) + listingMs
  let changedAt = 0
  let cancel = () => {}

  function dueAt(): number {
    const repairs = Array.from(sources.values(), (source) => source.wellSince() + listingMs)
    return Math.max(changedAt + RECOVERY_MS, ...repairs)
  }

  function isMember(machine: Machine): boolean {
    const isLeaving = machine.isStopping || agents.get(machine.node)?.leaving
    return answers(machine) && !isLeaving && listedAt(machine) <= time.now()
  }

  function checkIfDue(occasion: Due['occasion']): void {
    if (time.now() >= dueAt()) check({ members: [...machines.values()].filter(isMember), occasion })
  }

  function awaitDeadline(): void {
    cancel()
    const listings = Array.from(machines.values(), listedAt).filter((at) => at > time.now())
    const at = dueAt() > time.now() ? dueAt() : Math.min(...listings)
    if (at === Infinity) return
    cancel = time.after(at - time.now(), () => {
      checkIfDue('deadline')
      awaitDeadline()
    })
  }

  awaitDeadline()
  return {
    everyMinute: () => checkIfDue('minute'),
    worldChanged() {
      changedAt = time.now()
      awaitDeadline()
    },
  }
}

/** Whether an agent runs, and neither an operator's pause nor a failing call stops it. */
export function canAct(agent: AgentView, { time, scenario }: World): boolean {
  // An agent that cannot plan does not poll either. A sidecar needs no poll, because its peers dial it.
  const pollMs = agent.host === undefined ? 0 : slowPollMs(scenario)
  const freeAt = Math.max(freeSince(agent), agent.machine.resumedAt)
  return answers(agent.machine) && freeAt + pollMs <= time.now()
}

/** Whether a controller has a node's cookie: in its file, or from before a rotation. */
export function hasCookieOf({ self, host }: AgentView, { cookie }: Machine, { cookieFiles }: World): boolean {
  return cookieFiles.read(self) === cookie || host.cookies.all().includes(cookie)
}
