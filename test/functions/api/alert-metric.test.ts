import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { FRESH_WAIT_MS } from '../../../functions/cache/deadline.ts'
import { metrics } from '../../../functions/api/metrics.ts'
import { complete, createScripted, topologiesOf } from '../../support/scripted.ts'
import { setUp } from '../registry/registry-app.ts'

const policy = { minPeers: 0 }

function scraperOf(topologies: object, loaders = {}): () => Promise<unknown> {
  const routes = { '/metrics': metrics }
  const { app } = setUp({ topologies: topologiesOf(topologies), loaders, routes, now: Date.now })
  return async () => (await (await app.request('/metrics')).text()).match(/(?<=^rollcall_function_alert).*/gm)
}

describe('rollcall_function_alert', { timeout: 60_000 }, () => {
  it('has each topology with a registry unless it opts out, and others that opt in, also in a function that no node has ever called', async () => {
    const sources = [{ registry: {} }]
    const scrape = scraperOf({
      dead: { sources },
      scaled: { sources, policy },
      off: { sources, alert: false },
      unset: { sources: ['none'] },
      on: { sources: ['none'], alert: true, policy },
    })
    assert.deepEqual(await scrape(), ['{topology="dead"} 1', '{topology="scaled"} 0', '{topology="on"} 0'])
  })

  it('waits for a slow source if nobody else has called lately', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.UTC(2026, 0, 1) })
    const scripted = createScripted(complete())
    const web = { sources: [{ static: { nodes: ['a@h'] } }], alert: true, policy }
    const scrape = scraperOf({ web }, { static: async () => scripted.source })
    await scrape()
    t.mock.timers.tick(60_000)
    const slow = Promise.withResolvers<void>()
    scripted.say((context) => slow.promise.then(() => complete()(context)))
    const scraped = scrape()
    await setImmediate()
    t.mock.timers.tick(2 * FRESH_WAIT_MS)
    await setImmediate()
    slow.resolve()
    assert.deepEqual(await scraped, ['{topology="web"} 0'])
  })
})
