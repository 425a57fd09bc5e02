import type { Crash } from '../../core/registry/crashes.ts'
import type { Claim } from '../../core/registry/lease.ts'
import type { StoredReport } from '../../core/health/report.ts'
import type { Observation } from '../../core/model/member.ts'
import { parseFunctionConfig, type TopologyConfig } from '../../core/config/function-config.ts'
import { buildApp } from '../../functions/api/app.ts'
import { createRegistry } from '../../functions/registry/registry.ts'
import type { Stores } from '../../functions/stores/store.ts'

export const TTL_MS = 30_000
export const MAX_MEMBERS = 130
/** The limit of a registry that is filled with registrations of the largest size. */
export const MANY_MEMBERS = 3_000
/** The same for a store whose program is slow. It is just enough for the longest list. */
export const FEW_MEMBERS = 650
// Only a limit for tests that hang: the program behind a store may be slow.
const TIMEOUT_MS = 120_000

/** One instance of a function with a store. The test gives the time of each call. */
export interface Instance {
  claim(claim: Claim, now: number): Promise<{ ttlMs: number; isChanged: boolean; duplicate?: object }>
  release(claim: Pick<Claim, 'node' | 'id'>, now: number): Promise<{ ttlMs: number; isChanged: boolean }>
  recordCrash(crash: Crash, now: number): Promise<{ isChanged: boolean }>
  look(now: number): Promise<Observation>
  /** The report of a node after the last `look`, or null. */
  reportOf(node: string): Promise<StoredReport | null>
  /** The lost nodes after the last `look`. */
  lostNodes(): Promise<string[]>
}

const quiet = () => {}
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }

/** An instance in this process. */
export function createInstance(registry: { store: string }, stores: Stores, topology: string): Instance {
  const entry = { registry: { ttl: `${TTL_MS}ms`, ...registry } }
  const config = configOf(topology, entry, MAX_MEMBERS)[topology]
  if (config === undefined) throw new TypeError('the config has the topology')
  let time = 0
  const context = { now: () => time, log, fetch }
  const made = createRegistry({ topology, config, stores, context, timeoutMs: TIMEOUT_MS })
  if (made === undefined) throw new TypeError('the topology has a registry')
  return {
    async claim(claim, now) {
      time = now
      const { update, ...granted } = await made.claim(claim)
      return { ...granted, isChanged: update !== undefined }
    },
    async release(claim, now) {
      time = now
      const { ttlMs, update } = await made.release(claim)
      return { ttlMs, isChanged: update !== undefined }
    },
    async recordCrash(crash, now) {
      time = now
      return { isChanged: (await made.recordCrash(crash)).update !== undefined }
    },
    reportOf: async (node) => made.reportOf(node)?.report ?? null,
    lostNodes: async () => made.expired(() => true).lost.map(({ node }) => node),
    async look(now) {
      time = now
      const signal = AbortSignal.timeout(TIMEOUT_MS)
      const observation = await made.source.look?.({}, { ...context, source: 'registry', signal })
      if (observation === undefined) throw new TypeError('a registry can be asked')
      return observation
    },
  }
}

/** The function in this process, with real time. No lease ends during a test. */
export function createFunction(
  registry: { store: string },
  stores: Stores,
  topology: string,
  maxMembers = MANY_MEMBERS,
): typeof fetch {
  const topologies = configOf(topology, { registry: { ttl: '10m', ...registry } }, maxMembers)
  const app = buildApp({ topologies, auth: 'none', loaders: {}, stores, log })
  return async (url, init) => await app.fetch(new Request(url, init))
}

function configOf(topology: string, source: object, maxMembers: number): Record<string, TopologyConfig> {
  const topologies = { [topology]: { interval: '1h', sources: [source], policy: { maxMembers } } }
  return parseFunctionConfig({ topologies }, { file: 'test', env: {} }).topologies
}
