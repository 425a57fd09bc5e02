import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { AnyCodeError } from '../../../core/common/error.ts'
import { createLeaseKeeper, limitRetryAfter } from '../../../clients/typescript/lease.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

/** Keeps a lease for two minutes, and returns the times between its registrations. */
async function keep(register: () => Promise<{ ttlMs: number }>, ttlMs = 30_000) {
  const [clock, log, stop] = [createManualClock(), createFakeLog(), new AbortController()]
  const times: number[] = []
  const keeper = createLeaseKeeper({
    client: {
      register: () => {
        times.push(clock.now())
        return register()
      },
      leave: async () => undefined,
    },
    source: 'registry',
    self: 'a@h',
    address: () => undefined,
    ttlMs,
    meta: undefined,
    clock,
    log,
    id: () => '1',
  })
  const kept = keeper.keep(stop.signal)
  await clock.advance(120_000)
  stop.abort()
  await kept
  return { log, waits: times.slice(1).map((time, index) => time - (times[index] ?? 0)) }
}

test('a refused registration is repeated not before the registry wants it', async () => {
  const { waits, log } = await keep(() =>
    Promise.reject(new AnyCodeError('busy', 'Slow down.', { retryAfterMs: 7_000 })),
  )
  assert.ok(waits.length > 2 && waits.every((ms) => ms >= 7_000), waits.join())
  assert.equal(log.lines.length, 1, log.lines.join('\n'))
})

test('a lease is renewed in time, and nothing is said of it', async () => {
  const { waits, log } = await keep(async () => ({ ttlMs: 30_000 }))
  assert.ok(waits.length > 2 && waits.every((ms) => ms >= 10_000 && ms <= 18_000), waits.join())
  assert.deepEqual(log.lines, [])
})

test('a long Retry-After is cut short once to save the lease, and a lapsed lease is taken again', async () => {
  let calls = 0
  const { waits, log } = await keep(async () => {
    calls++
    if (calls === 2 || calls === 3) throw new AnyCodeError('http_429', 'Slow down.', { retryAfterMs: 60_000 })
    return { ttlMs: 30_000 }
  })
  const [, whileHeld = 0, afterwards = 0, repaired = Infinity] = waits
  assert.ok(whileHeld < 20_000 && afterwards >= 60_000 && repaired < 20_000, waits.join())
  assert.match(log.lines.join('\n'), /registered again/)
})

test('a failed registration is repeated within 10 s, however long the lease is', async () => {
  const { waits } = await keep(() => Promise.reject(new AnyCodeError('unreachable', 'No route.')), 180_000)
  assert.equal(Math.max(...waits), 10_000)
})

test('Retry-After delays a renewal as in the Erlang client', () => {
  const table = readFileSync(new URL('../erlang/retry-after.txt', import.meta.url), 'utf8')
  for (const row of table.match(/^\d.*/gm)) {
    const [ttlMs, remainingMs, retryAfterMs, honouredMs] = row.split(/ +/).map(Number)
    assert.equal(limitRetryAfter(retryAfterMs, { ttlMs, remainingMs }).waitMs, honouredMs, row)
  }
})
