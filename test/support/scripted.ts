import { parseConfig } from '../../core/config/config.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'

type Look = (context: SourceContext) => Promise<Observation>

/** A clock that only moves when the test moves it. */
export function createClock(): { now: () => number; pass(ms: number): void } {
  let time = Date.UTC(2026, 0, 1)
  return {
    now: () => time,
    pass(ms) {
      time += ms
    },
  }
}

/** A log that stores its lines. */
export function createMemoryLog(): Log & {
  lines: { level: string; fields: Record<string, unknown>; message: string }[]
} {
  const lines: { level: string; fields: Record<string, unknown>; message: string }[] = []
  const write = (level: string) => (fields: object, message: string) => {
    lines.push({ level, fields: { ...fields }, message })
  }
  return { lines, debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') }
}

/** A source with answers from the test. It counts how often it was asked. */
export function createScripted(first: Look): { source: Source<unknown>; say(look: Look): void; asked(): number } {
  let look = first
  let count = 0
  return {
    source: {
      options: { parse: () => ({}) } as never,
      look(_options, context) {
        count++
        return look(context)
      },
    },
    say(next) {
      look = next
    },
    asked: () => count,
  }
}

/** A response with these members, as `complete`. */
export function complete(...members: (string | Member)[]): Look {
  return async ({ source, now }) => ({
    source,
    at: now(),
    outcome: 'complete',
    members: members.map((member) => (typeof member === 'string' ? { node: member, status: 'up' } : member)),
  })
}

/** A failed response. */
export function failing(error: Error): Look {
  return async () => {
    throw error
  }
}

/**
 * Parses topologies. Unless one says otherwise, its registry is in memory and allows any host, so that a test can name
 * a node `a@h`. `hosts: undefined` gets the config's own default.
 */
export function topologiesOf(topologies: object): ReturnType<typeof parseConfig>['topologies'] {
  const inMemory = (source) => (source.registry ? { registry: { store: 'memory', ...source.registry } } : source)
  const entries = Object.entries(topologies).map(([name, topology]) => [
    name,
    { hosts: 'any', ...topology, sources: topology.sources.map(inMemory) },
  ])
  return parseConfig({ topologies: Object.fromEntries(entries) }, { file: 'test', env: {} }).topologies
}
