import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { exchange } from '../../../runtime/dns/exchange.ts'
import { dnsSource } from '../../../sources/dns/source.ts'
import { observe } from '../../../sources/source.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { randomFor } from '../../lab/sim/random.ts'
import { runCachedMesh } from '../../lab/cached.ts'
import { startDnsdist } from './named.ts'
import { missingPrograms } from '../../support/programs.ts'
import { startSamples } from './samples.ts'
import { until } from '../../support/until.ts'

// With this seed, nodes are removed if each copy of a response counts, and also if a full response of eight counts as complete.
const SEED = 209

test('the cache repeats one response, and counts its TTL down', { skip: missingPrograms('dnsdist') }, async (t) => {
  const origin = await startSamples({ name: 'app.cached.test', ttlMs: 60_000, next: randomFor(SEED, 'cache') })
  t.after(() => origin.stop())
  origin.serve(Array.from({ length: 10 }, (_, index) => `10.0.0.${index}`))
  const cache = await startDnsdist({ backend: origin, caches: true })
  t.after(() => cache.stop())
  const query = { query: 'app.cached.test', types: ['A'], basename: 'app', server: cache.server }
  const look = () =>
    observe(dnsSource, dnsSource.options.parse(query), {
      source: 'dns',
      signal: new AbortController().signal,
      now: Date.now,
      log: createFakeLog(),
      fetch,
      exchange,
    })
  // Lookups that miss the cache together must count as one response.
  const [first] = await Promise.all([look(), look(), look(), look()])
  assert.equal(first.members?.length, 8)
  await until('less of the TTL', async () => ((await look()).holdsMs ?? Infinity) < (first.holdsMs ?? 0))
  assert.deepEqual((await look()).members, first.members)
  assert.equal(origin.answers.length, 1)
})

describe('a cluster whose DNS responses are cached samples', {
  skip: missingPrograms('erl', 'dnsdist'),
  concurrency: true,
}, () => {
  for (const [caches, shared, net] of [
    ['a cache for each agent', false, 71],
    ['one cache for all agents', true, 72],
  ] as const) {
    test(`${caches}: only a node that is stopped or consistently missing is removed`, async () => {
      const policy = { grace: '10s', confirm: '10s' }
      const pace = { ttlMs: 5_000, intervalMs: 1_000, answers: 13 }
      const { sampled, leftOut } = await runCachedMesh({ ...pace, net, shared, policy, seed: SEED })
      assert.deepEqual(sampled, { removals: [], losses: 0 })
      assert.deepEqual(leftOut.losses, [1, 3, 1, 1])
      // The first response that omits the node counts as no time, and each later one as one TTL. After three more, the grace has passed, or after
      // four if a response comes while the node is being removed.
      assert.ok([4, 5].includes(leftOut.answers), `${leftOut.answers} answers`)
    })
  }
})
