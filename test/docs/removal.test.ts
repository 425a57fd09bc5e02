// Holds the times in docs/removal.md to the real `plan`, behind a cache that behaves like a DNS resolver.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BOOKMARK_MS } from '../../agent/plugins/kubernetes/reflector.ts'
import { readDocument } from '../support/documents.ts'
import { agent } from '../support/rounds.ts'
import { namesOf } from '../support/stories.ts'

const page = await readDocument('docs/removal.md')
// All times are in seconds. Every cache expires at noon.
const NOON = 1_200
const END = NOON + 3_600

/** The cells of the table row that starts with `label`, without the first. */
function cellsOf(label: string): string[] {
  const row = page.split('\n').find((line) => line.startsWith(`| ${label}`)) ?? assert.fail(`No row "${label}".`)
  return row.slice(2, -2).split(' | ').slice(1)
}

function resolver(ttlAt: (time: number) => number) {
  let cached = { names: [], expiry: 0 }
  return (time: number, names: string[]) => {
    if (time >= cached.expiry) cached = { names, expiry: time + ttlAt(time) }
    return { names: cached.names, holdsMs: (cached.expiry - time) * 1_000 }
  }
}

/** The API server sends each change, and a bookmark once a minute. */
function watch() {
  let count = 0
  return (time: number, names: string[]) => {
    const hasChanged = names.length !== count
    count = names.length
    return hasChanged || time % 60 === 0 ? { names, holdsMs: BOOKMARK_MS } : 'silent'
  }
}

/** Whole minutes from the delisting to the disconnect, or undefined if there is none. */
function minutesToRemove({ size = 10, missing = 1, interval = 5, at = NOON, source = resolver(() => 0) }) {
  const mesh = agent({ intervalMs: interval * 1_000 })
  const all = namesOf(`n1..n${size}`)
  for (const node of all.slice(1)) mesh.alive.add(node)
  for (let time = 0; time < END; time += interval) {
    const { disconnect } = mesh.round({ dns: source(time, time < at ? all : all.slice(0, -missing)) })
    if (disconnect.length > 0) return Math.round((time - at) / 60)
  }
  return undefined
}

describe('docs/removal.md', () => {
  for (const label of ['1 to 3', '4 or 5', '6 or more']) {
    it(`has the time at which ${label} of ten nodes are disconnected`, () => {
      for (const missing of label.match(/\d/g).map(Number)) {
        const minutes = minutesToRemove({ missing })
        assert.equal(cellsOf(label)[0], minutes === undefined ? 'Never' : `12:0${minutes}`)
      }
    })
  }

  const SOURCES = {
    'Polled every 5 s': () => ({ source: resolver(() => 5) }),
    'Polled once a minute': () => ({ interval: 60 }),
    'DNS with a TTL of 60 s': () => ({ source: resolver(() => 60) }),
    'DNS with a TTL of 300 s': () => ({ source: resolver(() => 300) }),
    Kubernetes: () => ({ source: watch() }),
  }
  for (const [label, create] of Object.entries(SOURCES)) {
    it(`has both delays for "${label}"`, () => {
      const ranges = [10, 3].map((size) => {
        const minutes = [0, 5, 30].map((offset) => minutesToRemove({ ...create(), size, at: NOON + offset }))
        return [...new Set([Math.min(...minutes), Math.max(...minutes)])].join(' to ')
      })
      const shown = cellsOf(label).map((cell) => cell.replace(/ minutes?$/, ''))
      assert.deepEqual(shown, ranges)
    })
  }

  it('says how long to wait after lowering a TTL from 300 s to 5 s', () => {
    const wait = 60 * Number(/wait (\d+) minutes/.exec(page)[1])
    const minutesAfter = (lowered: number, waited: number) =>
      minutesToRemove({ at: lowered + waited, source: resolver((time) => (time < lowered ? 300 : 5)) })
    for (const lowered of [5, 305, 605, 905, 1_200]) assert.equal(minutesAfter(lowered, wait), 1)
    assert.ok(minutesAfter(305, 300) >= 15)
  })
})
