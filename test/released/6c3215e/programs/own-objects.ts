import assert from 'node:assert/strict'
import { parseConfig } from 'rollcall/core'
import { type Observer, readiness, type StoreOptions, stores, type View } from 'rollcall/functions'

const raw = { topologies: { web: { sources: [{ registry: { store: 'memory' } }] } } }
const { web: config = assert.fail() } = parseConfig(raw, { file: 'own-objects.ts', env: {} }).topologies
const nothing = () => undefined

const view: View = { revision: 'r', etag: 'W/"r"', at: 0, render: () => '{}' }
const asker = {
  id: 'own',
  limitMs: 1,
  due: nothing,
  expire: nothing,
  last: nothing,
  answer: nothing,
  retryAfterMs: () => 0,
}
const observer: Observer = {
  topology: 'web',
  config,
  askers: [{ ...asker, hasAnswered: () => true }],
  refresh: nothing,
  view: () => view,
  observations: () => [],
  retryAfterMs: () => 0,
  expire: nothing,
  onAnswer: nothing,
}
assert.equal((await readiness([observer])).status, 200)

const options: StoreOptions = {
  topology: 'web',
  options: config.sources[0]?.options as StoreOptions['options'],
  context: { now: Date.now, log: { debug: nothing, info: nothing, warn: nothing, error: nothing }, fetch },
}
assert.deepEqual((await (await stores.memory(options)).read(new AbortController().signal)).leases, [])
