import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createFunctionSource } from '../../../../agent/plugins/function/source.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { parseOptions } from '../../../contract/source-contract.ts'
import { takeOverEventLoop } from '../../../lab/sim/event-loop.ts'
import { randomFor } from '../../../lab/sim/random.ts'
import { createVirtualTime } from '../../../lab/sim/virtual-time.ts'

// `AGENTS=5000 node --test …` prints the most requests that a larger fleet sends in a second.
const AGENTS = Number(process.env.AGENTS ?? 1_000)
const INTERVAL_MS = 5_000
const SECOND = 1_000
const MINUTE = 60_000

type State = 'up' | 'refuses connections' | 'asks to wait'

/** How a fleet of agents, all started at once, calls its function. */
interface Fleet {
  /** Lets the time pass. Gives the number of requests in each second of it. */
  during(ms: number): Promise<number[]>
  /** Sets what the function does from now on. Calls that wait for a change end with a response, or `cut` ends their connections. */
  become(state: State, how?: 'cut'): void
}

interface Held {
  readonly reply: () => void
  readonly cut: () => void
}

/** Starts real sources of the kind `function` on a virtual clock. The function itself is a model that counts its requests. */
async function startFleet(
  t: TestContext,
  { agents = AGENTS, canWait = true, register = false }: { agents?: number; canWait?: boolean; register?: boolean },
): Promise<Fleet> {
  const time = createVirtualTime()
  const loop = takeOverEventLoop()
  const random = randomFor(1, 'fleet')
  const ended = new AbortController()
  const held = new Set<Held>()
  let state: State = 'up'
  const counts: number[] = []

  const clock: Clock = {
    now: () => 1_700_000_000_000 + time.now(),
    random,
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (ms <= 0 || signal.aborted) return resolve()
        const cancel = ms === Infinity ? () => undefined : time.after(ms, end)
        signal.addEventListener('abort', end)
        function end(): void {
          cancel()
          signal.removeEventListener('abort', end)
          resolve()
        }
      }),
  }

  function reply(status: number, headers: Record<string, string>, body: object | null): Response {
    const common = { 'Content-Type': 'application/json', ETag: 'W/"r"', 'Rollcall-Age-Ms': '0', Age: '0' }
    return new Response(body && JSON.stringify(body), { status, headers: { ...common, ...headers } })
  }

  async function handle(url: string, { method = 'GET', headers, signal }: RequestInit): Promise<Response> {
    const second = Math.floor(time.now() / SECOND)
    counts[second] = (counts[second] ?? 0) + 1
    if (state === 'refuses connections') throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
    if (state === 'asks to wait') return reply(429, { 'Retry-After': '1' }, { code: 'too_many_requests', detail: '' })
    const document = { topology: 'web', revision: 'r', outcome: 'complete', ageMs: 0, stale: false, members: [] }
    const list = { ...document, sources: [{ source: 'registry', outcome: 'complete', ageMs: 0 }] }
    if (method === 'PUT')
      return reply(200, { 'Preference-Applied': 'return=representation' }, { ...list, ttlMs: 30_000 })
    if ((headers as Record<string, string>)['If-None-Match'] === undefined) return reply(200, {}, list)
    const [, waitMs = '0'] = /wait=(\d+)ms/.exec(url) ?? []
    if (canWait) await hold(Number(waitMs), signal ?? ended.signal)
    return reply(304, canWait ? {} : { 'Rollcall-Wait': 'no' }, null)
  }

  function hold(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = time.after(ms, () => waiting.reply())
      const end = (settle: () => void) => () => {
        cancel()
        held.delete(waiting)
        signal.removeEventListener('abort', waiting.cut)
        settle()
      }
      const cut = end(() => reject(new TypeError('fetch failed', { cause: { code: 'ECONNRESET' } })))
      const waiting: Held = { reply: end(resolve), cut }
      held.add(waiting)
      signal.addEventListener('abort', waiting.cut)
    })
  }

  const options = parseOptions('function', { url: 'http://127.0.0.1', topology: 'web', register }) as never
  const log = createFakeLog()
  const following = Array.from({ length: agents }, async (_, index) => {
    const self = `app@10.0.${index >> 8}.${index & 255}` as const
    const context = { source: 'function', self, now: clock.now, intervalMs: INTERVAL_MS, log, signal: ended.signal }
    const fetch = handle as typeof globalThis.fetch
    for await (const _observation of createFunctionSource({ clock }).watch?.(options, { ...context, fetch }) ?? []);
  })

  t.after(async () => {
    ended.abort()
    await loop.settle()
    loop.restore()
    await Promise.all(following)
  })

  return {
    async during(ms) {
      const from = time.now()
      await time.runUntil(from + ms - 1, loop.settle)
      await time.runUntil(from + ms)
      return Array.from({ length: ms / SECOND }, (_, index) => counts[from / SECOND + index] ?? 0)
    },
    become(next, how) {
      state = next
      if (next !== 'up') for (const waiting of held) waiting[how ?? 'reply']()
    },
  }
}

/** Fails if a second has more than `times` the requests of agents that poll at their interval. Gives the most requests in a second. */
function assertEven(counts: readonly number[], { agents = AGENTS, times = 2 } = {}): number {
  const ordinary = (agents * SECOND) / INTERVAL_MS
  const most = Math.max(...counts)
  assert.ok(most > 0 && most <= times * ordinary, `up to ${most / ordinary} times as many: ${counts.join(' ')}`)
  return most
}

describe(`${AGENTS} agents that start together`, () => {
  for (const [host, canWait] of [
    ['a function that waits for changes', true],
    ['a function that answers at once', false],
  ] as const) {
    it(`send ${host} two requests each at first, and then never come together again`, async (t) => {
      const fleet = await startFleet(t, { canWait })
      const [first = 0, ...rest] = await fleet.during(10 * SECOND)
      assert.ok(first < 2.2 * AGENTS, `${first} requests`)
      t.diagnostic(`${first} requests in the first second, then at most ${assertEven(rest, { times: 1.5 })}`)
      fleet.become('refuses connections', 'cut')
      t.diagnostic(`at most ${assertEven(await fleet.during(3 * SECOND))} after all connections were cut`)
      fleet.become('up')
      t.diagnostic(`at most ${assertEven(await fleet.during(8 * SECOND))} when the function is back`)
      fleet.become('refuses connections')
      assertEven(await fleet.during(SECOND))
      fleet.become('up')
      assertEven(await fleet.during(8 * SECOND))
      fleet.become('asks to wait')
      assertEven(await fleet.during(4 * SECOND))
      fleet.become('up')
      assertEven(await fleet.during(8 * SECOND))
    })
  }

  it('come back one by one after a long outage, and so do their registrations', async (t) => {
    const agents = 0.3 * AGENTS
    const fleet = await startFleet(t, { agents, register: true })
    await fleet.during(10 * SECOND)
    fleet.become('refuses connections', 'cut')
    // The waits are the longest after half a minute, so an hour of it would be no different.
    await fleet.during(MINUTE)
    fleet.become('up')
    // Each agent retries both its lookup and its registration about once per interval.
    const most = assertEven(await fleet.during(MINUTE), { agents, times: 3 })
    t.diagnostic(`${agents} agents: at most ${most} requests in a second after a long outage`)
  })
})
