import { parseConfig } from '../../core/config/config.ts'
import { createApp } from '../../functions/index.ts'
import { createFakeLog, looking } from '../support/fakes.ts'
import { SELF } from './situations.ts'
import { withRequest } from '../support/request.ts'

const PATH = '/v1/topologies/web'

/** A discovery function in this process, whose source and clock follow the ticks. */
export function createFunction({ minPeers, registry }) {
  const source = registry ? { registry: { store: 'memory' } } : { dns: { query: 'app.test', basename: 'app' } }
  const web = { sources: [source], policy: { minPeers } }
  let current = { now: 0 }
  const app = withRequest(
    createApp({
      ...parseConfig({ auth: 'none', topologies: { web } }),
      loaders: { dns: async () => looking(async () => current.observation) },
      now: () => current.now,
      log: createFakeLog(),
    }),
  )

  async function plan(tick, body: string): Promise<string> {
    current = tick
    for (const { node } of registry ? tick.observation.members : []) {
      await app.request(`${PATH}/members/${node}`, { method: 'PUT', body: '{"id":"1"}' })
    }
    const response = await app.request(`${PATH}/plan`, { method: 'POST', body, headers: { Accept: 'text/plain' } })
    return await response.text()
  }

  /** The health, when the node and its connected peers have all sent this report. */
  async function judge(tick, report) {
    const side = [SELF, ...tick.connected]
    for (const self of side) {
      const firstPeer = side.find((node) => node !== self)
      await plan(tick, JSON.stringify({ self, connected: [], report: report && { ...report, firstPeer } }))
    }
    const { status } = await (await app.request(`${PATH}/health`)).json()
    return { fine: status === 'connected', warns: status === 'degraded' }
  }

  return { plan, judge }
}
