import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Observation } from '../../core/model/member.ts'
import { revisionOf } from '../../core/protocol/revision.ts'
import { createClient, type Registration } from '../../clients/typescript/index.ts'
import { itInFullRun } from '../support/suites.ts'
import { type Instance, MANY_MEMBERS, MAX_MEMBERS, TTL_MS } from './store-instance.ts'

const URL = 'http://function.test'

export interface StoreHost {
  /** Opens an instance that uses the store of a topology. If the store allows several instances, every call opens a new one. */
  open(topology: string): Promise<Instance>
  /** Starts a function for a topology. Returns its `fetch`. */
  serve(topology: string): typeof fetch
  /** Ends every instance and the program that stores the leases. */
  restart(): Promise<void>
  close(): Promise<void>
}

export interface StoreContractOptions {
  name: string
  start: () => Promise<StoreHost>
  /** Whether leases survive a restart. */
  survives: boolean
  /** How many nodes the functions of `serve` take. @default 3000 */
  maxMembers?: number
  skip?: string | false
}

/** Gives the refusal of a full registry such a long `Retry-After` that a client rejects at once, and does not sleep. */
function withoutRetryWhenFull(serve: typeof fetch): typeof fetch {
  return async (url, init) => {
    const response = await serve(url, init)
    if (response.status !== 503) return response
    const body = await response.text()
    const headers = new Headers(response.headers)
    if (body.includes('"registry_full"')) headers.set('Retry-After', '600')
    return new Response(body, { status: response.status, headers })
  }
}

/** The behaviour of a store. Every store must pass these tests with its real backend. */
export function describeStore(options: StoreContractOptions): void {
  const { name, start, survives, maxMembers = MANY_MEMBERS, skip = false } = options
  describe(`the leases in ${name}`, { skip }, () => {
    const from = Date.UTC(2026, 0, 1)
    let host: StoreHost
    let count = 0

    before(async () => {
      host = await start()
    })
    after(async () => await host?.close())

    /** Two instances that use the same store. It has existed, with renewals, for longer than a lease. */
    async function openTwo(): Promise<{ topology: string; one: Instance; other: Instance; now: number }> {
      const topology = `t${count++}`
      const [one, other] = [await host.open(topology), await host.open(topology)]
      let now = from
      for (; now <= from + 2 * TTL_MS; now += TTL_MS / 3) await one.claim({ node: 'keeper@h', id: 'k' }, now)
      return { topology, one, other, now }
    }

    it('are the same for every instance, with equal revisions, from the moment of the write', async () => {
      const { one, other, now } = await openTwo()
      const meta = { b: '2', a: '1' }
      const claim = { node: 'a@h', id: '1', address: { host: '10.0.0.1', port: 4370 }, meta }
      assert.deepEqual(await one.claim(claim, now), { ttlMs: TTL_MS, isChanged: true })
      assert.deepEqual(await other.claim({ node: 'b@h', id: '2', ttlMs: 5_000 }, now), {
        ttlMs: 5_000,
        isChanged: true,
      })
      const looks = [await one.look(now), await other.look(now)]
      for (const look of looks) {
        assert.equal(look.outcome, 'complete')
        assert.deepEqual(look.members, [
          { node: 'a@h', status: 'up', id: '1', address: { host: '10.0.0.1', port: 4370 }, meta },
          { node: 'b@h', status: 'up', id: '2' },
          { node: 'keeper@h', status: 'up', id: 'k' },
        ])
      }
      assert.equal(revision(looks[0]), revision(looks[1]))
    })

    it('end if they are not renewed, at every instance', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'a@h', id: '1' }, now)
      await one.claim({ node: 'b@h', id: '1' }, now)
      for (let passed = 0; passed <= TTL_MS; passed += TTL_MS / 3) {
        await one.claim({ node: 'keeper@h', id: 'k' }, now + passed)
        await other.claim({ node: 'b@h', id: '1' }, now + passed)
      }
      assert.deepEqual(names(await one.look(now + TTL_MS + 1)), ['b@h up', 'keeper@h up'])
      assert.deepEqual(names(await other.look(now + TTL_MS + 1)), ['b@h up', 'keeper@h up'])
      assert.equal((await one.claim({ node: 'a@h', id: '1' }, now + TTL_MS + 1)).isChanged, true)
    })

    it('of lost nodes are kept, with their first registration and a successor that has left', async () => {
      const { one, other, now } = await openTwo()
      async function keep(from: number, to: number, node: string): Promise<void> {
        for (let third = 3 * from; third <= 3 * to; third++) {
          const time = now + (third * TTL_MS) / 3
          for (const each of ['keeper@h', node]) await one.claim({ node: each, id: 'k' }, time)
          await one.look(time)
        }
      }
      for (const node of ['a@h', 'b@h', 'c@h']) await one.claim({ node, id: '1' }, now)
      await keep(0, 3, 'keeper@h')
      await keep(3, 4, 'successor@h')
      await one.release({ node: 'successor@h', id: 'k' }, now + 4 * TTL_MS)
      await keep(4, 9, 'c@h')
      await other.look(now + 9 * TTL_MS)
      assert.equal((await other.lostNodes()).length, 1)
    })

    it('that have ended stay so when nobody writes for a while, and after the next write, also those of nodes that left', async () => {
      const { one, other, now } = await openTwo()
      for (const node of ['silent@h', 'left@h']) await one.claim({ node, id: '1', ttlMs: 1_000 }, now)
      await other.release({ node: 'left@h', id: '1' }, now)
      for (const quietMs of [2_001, TTL_MS / 2 + 1, TTL_MS]) {
        for (const instance of [one, other]) {
          assert.deepEqual(names(await instance.look(now + quietMs)), ['keeper@h up'])
        }
      }
      await other.claim({ node: 'new@h', id: '1' }, now + TTL_MS)
      for (const instance of [one, other]) {
        assert.deepEqual(names(await instance.look(now + TTL_MS)), ['keeper@h up', 'new@h up'])
      }
    })

    it('become tombstones when their node leaves, which last longer and refuse the old id', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'a@h', id: 'old' }, now)
      assert.equal((await other.release({ node: 'a@h', id: 'old' }, now)).isChanged, true)
      assert.deepEqual(names(await one.look(now)), ['a@h leaving', 'keeper@h up'])
      await assert.rejects(one.claim({ node: 'a@h', id: 'old' }, now + 1), { code: 'left' })
      assert.equal((await one.release({ node: 'a@h', id: 'old' }, now + 1)).isChanged, false)
      await one.claim({ node: 'a@h', id: 'new' }, now + 2)
      await assert.rejects(other.release({ node: 'a@h', id: 'old' }, now + 3), { code: 'replaced' })
      assert.deepEqual(names(await other.look(now + 3)), ['a@h up', 'keeper@h up'])
      assert.equal((await other.release({ node: 'unknown@h', id: 'x' }, now + 3)).isChanged, false)
    })

    it('show two running nodes with one name, which renew at different instances', async () => {
      const { one, other, now } = await openTwo()
      const notices = []
      for (let time = now; time <= now + 70_000; time += TTL_MS / 3) {
        await one.claim({ node: 'a@h', id: 'old', report: { version: '1', connected: 1 } }, time)
        notices.push((await other.claim({ node: 'a@h', id: 'new' }, time + 1_000)).duplicate)
      }
      const recent = { lasting: false, pauseMs: TTL_MS - 1_000 }
      assert.deepEqual(notices, [
        undefined,
        undefined,
        ...Array.from({ length: 5 }, () => recent),
        { ...recent, lasting: true },
      ])
      await one.release({ node: 'a@h', id: 'old' }, now + 72_000)
      assert.deepEqual(names(await other.look(now + 72_000)), ['a@h up'])
    })

    it('are shared by workers that renew at different instances, and end with the last of them', async () => {
      const { one, other, now } = await openTwo()
      const worker = (id: string) => ({ node: 'a@h', id, workerGroup: 'group' })
      await Promise.all([one.claim(worker('first'), now), other.claim(worker('second'), now)])
      assert.equal((await other.release(worker('first'), now + 1)).isChanged, false)
      assert.deepEqual(names(await one.look(now + 1)), ['a@h up', 'keeper@h up'])
      await assert.rejects(one.claim(worker('first'), now + 2), { code: 'left' })
      await one.release(worker('second'), now + 3)
      assert.deepEqual(names(await other.look(now + 3)), ['a@h leaving', 'keeper@h up'])
    })

    it('show a failing check at every instance, also that of a worker, until it passes or its node leaves', async () => {
      const { one, other, now } = await openTwo()
      const address = { host: '10.0.0.1', port: 3000 }
      const worker = { node: 'a@h', id: 'a1', workerGroup: 'a', address }
      const member = { node: 'a@h', id: 'a', address }
      const listed = async () => (await other.look(now)).members[0]
      await one.claim({ ...worker, status: 'failing' }, now)
      assert.deepEqual(await listed(), { ...member, status: 'leaving', failing: true })
      assert.equal((await other.claim({ ...worker, id: 'a2', status: 'leaving' }, now)).isChanged, false)
      await other.claim(worker, now)
      assert.deepEqual(await listed(), { ...member, status: 'up' })
      await one.claim({ ...worker, status: 'failing' }, now)
      for (const id of ['a2', 'a1']) await one.release({ node: 'a@h', id }, now)
      assert.deepEqual(await listed(), { ...member, status: 'leaving' })
    })

    it('show a crash at every instance until a renewal, which a late verdict does not overrule', async () => {
      const { one, other, now } = await openTwo()
      const worker = { node: 'a@h', id: 'a1', workerGroup: 'a' }
      const crash = { node: 'a@h', id: 'a1', at: now + 1, isDown: true }
      await one.claim(worker, now)
      assert.equal((await one.recordCrash({ ...crash, id: 'earlier' }, now + 2)).isChanged, false)
      await one.recordCrash(crash, now + 2)
      const [listed] = (await other.look(now + 2)).members
      assert.deepEqual(listed, { node: 'a@h', id: 'a', status: 'leaving', crashed: true })
      assert.deepEqual(await other.lostNodes(), ['a@h'])
      await other.claim(worker, now + 3)
      assert.equal((await one.recordCrash(crash, now + 4)).isChanged, false)
      assert.deepEqual(names(await one.look(now + 4)), ['a@h up', 'keeper@h up'])
    })

    it('of gateways are in no list', async () => {
      const { one, other, now } = await openTwo()
      assert.equal((await one.claim({ node: 'a@h', id: '1', gateway: true }, now)).isChanged, false)
      assert.deepEqual(names(await other.look(now)), ['keeper@h up'])
      assert.equal((await other.claim({ node: 'a@h', id: '1' }, now + 1)).isChanged, true)
    })

    it('are not written while more than three quarters of them are left', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'a@h', id: '1' }, now)
      assert.equal((await other.claim({ node: 'a@h', id: '1' }, now + 1_000)).isChanged, false)
      await one.claim({ node: 'keeper@h', id: 'k' }, now + TTL_MS / 3)
      await one.claim({ node: 'keeper@h', id: 'k' }, now + (2 * TTL_MS) / 3)
      await one.claim({ node: 'keeper@h', id: 'k' }, now + TTL_MS)
      assert.deepEqual(names(await other.look(now + TTL_MS)), ['keeper@h up'], 'a write after 1 s would have kept it')
    })

    it('have the last report of their node, dated across instances, and outside the member', async () => {
      const { one, other, now } = await openTwo()
      const missing = [{ node: 'b@h', code: '<"\\>', unexpected: true, pair: ['a@h', 'b@h'] }]
      const report = {
        version: '1',
        connected: 1,
        expected: 2,
        missing,
        firstPeer: 'keeper@h',
        unsynced: true,
        silent: ['dead@h'],
      }
      await one.claim({ node: 'a@h', id: '1', report }, now)
      assert.equal((await other.claim({ node: 'a@h', id: '1', report }, now + 5_000)).isChanged, false)
      assert.deepEqual((await one.look(now + 5_000)).members[0], { node: 'a@h', status: 'up', id: '1' })
      const dated = { ...report, missing: [{ ...missing[0], since: now }], since: now, at: now + 5_000 }
      assert.deepEqual(await one.reportOf('a@h'), { ...dated, sentAt: dated.at })
      await one.claim({ node: 'a@h', id: '1', report: { ...report, version: 'late', sentAt: now } }, now + 6_000)
      assert.equal((await one.reportOf('a@h')).version, '1')
    })

    it('are all stored when many nodes write at once through two instances', async () => {
      const { one, other, now } = await openTwo()
      const nodes = Array.from({ length: 60 }, (_, index) => `n${index}@h`)
      const claims = nodes.map((node, index) => (index % 2 === 0 ? one : other).claim({ node, id: '1' }, now))
      await Promise.all(claims)
      const listed = names(await one.look(now))
      assert.deepEqual(new Set(listed), new Set([...nodes.map((node) => `${node} up`), 'keeper@h up']))
      assert.equal(revision(await other.look(now)), revision(await one.look(now)))
    })

    it('of one node belong to one start when many claim it at once, and each gets its own result', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'a@h', id: 'old' }, now)
      await one.release({ node: 'a@h', id: 'old' }, now)
      const ids = Array.from({ length: 12 }, (_, index) => (index % 3 === 0 ? 'old' : `new${index}`))
      const claims = ids.map((id, index) => (index % 2 === 0 ? one : other).claim({ node: 'a@h', id }, now))
      const results = await Promise.allSettled(claims)
      const [member] = (await one.look(now)).members ?? []
      assert.equal(member?.status, 'up')
      const refused = results.filter(({ status }) => status === 'rejected').length
      assert.ok(refused <= 4, `only the start that left may be refused, got ${refused}`)
    })

    it('stay tombstones if a renewal comes at the same time through another instance', async () => {
      const { one, other, now } = await openTwo()
      const nodes = Array.from({ length: 30 }, (_, index) => `n${index}@h`)
      // The first call of an instance also connects it, which would delay its side of the race.
      await Promise.all(nodes.map((node, index) => (index % 2 === 0 ? one : other).claim({ node, id: '1' }, now)))
      const meta = { renewed: 'changed, so that it is written' }
      // A store may write all changes of an instance at once. Whichever instance is the last one, it also renews.
      const races = nodes.flatMap((node, index) => {
        const [renewing, leaving] = index % 2 === 0 ? [one, other] : [other, one]
        return [
          renewing.claim({ node, id: '1', meta }, now).catch((error: unknown) => assert.equal(codeOf(error), 'left')),
          leaving.release({ node, id: '1' }, now),
        ]
      })
      await Promise.all(races)
      // In either order, the node is leaving after both calls.
      const listed = names(await one.look(now)).filter((name) => name !== 'keeper@h up')
      assert.deepEqual(listed.toSorted(compare), nodes.map((node) => `${node} leaving`).toSorted(compare))
    })

    it('do not run while no node can renew, and those of stopped nodes end afterwards', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'a@h', id: '1' }, now)
      await one.claim({ node: 'keeper@h', id: 'k' }, now)
      const back = now + 10 * TTL_MS
      const away = await one.look(now + TTL_MS)
      assert.deepEqual([away.outcome, names(away).length], ['partial', 2])
      await Promise.all([
        one.claim({ node: 'keeper@h', id: 'k' }, back),
        other.claim({ node: 'b@h', id: '1' }, back),
        one.claim({ node: 'c@h', id: '1' }, back),
      ])
      const looks = [await one.look(back), await other.look(back)]
      for (const look of looks) assert.equal(look.outcome, 'partial', 'away for longer than a lease: who is there?')
      for (let passed = TTL_MS / 3; passed <= TTL_MS; passed += TTL_MS / 3) {
        for (const node of ['keeper@h', 'b@h', 'c@h']) {
          await other.claim({ node, id: node === 'keeper@h' ? 'k' : '1' }, back + passed)
        }
      }
      const later = await other.look(back + TTL_MS)
      assert.deepEqual([later.outcome, names(later)], ['complete', ['b@h up', 'c@h up', 'keeper@h up']])
    })

    it('are extended by an outage only once, whichever node comes back first', async () => {
      const { one, other, now } = await openTwo()
      await one.claim({ node: 'keeper@h', id: 'k' }, now)
      await one.claim({ node: 'a@h', id: '1' }, now)
      // Without a write for two thirds of a lease, the time that is left grows by a third of a lease, and only once.
      const back = now + (2 * TTL_MS) / 3
      const nodes = Array.from({ length: 10 }, (_, index) => `n${index}@h`)
      await Promise.all(nodes.map((node, index) => (index % 2 ? one : other).claim({ node, id: '1' }, back)))
      for (let passed = TTL_MS / 3; passed <= TTL_MS; passed += TTL_MS / 3) {
        assert.ok(names(await one.look(back + passed - 1)).includes('a@h up'), `${passed}`)
        await one.claim({ node: 'keeper@h', id: 'k' }, back + passed)
      }
      assert.ok(!names(await one.look(back + TTL_MS)).includes('a@h up'))
    })

    it('refuse a node beyond the limit', async () => {
      const { one, now } = await openTwo()
      for (let index = 1; index < MAX_MEMBERS; index++) await one.claim({ node: `n${index}@h`, id: '1' }, now)
      await assert.rejects(one.claim({ node: 'z@h', id: '1' }, now), { code: 'registry_full' })
      assert.equal((await one.claim({ node: 'n7@h', id: '2' }, now)).isChanged, true)
    })

    itInFullRun(
      'of the largest size fill a registry only as far as clients can read it, and leave room for small ones',
      async () => {
        const topology = `t${count++}`
        // On a busy machine the program behind the store may take longer than the function waits.
        const patience = { timeoutMs: 60_000, retries: 20 }
        const clientOf = (fetch: typeof globalThis.fetch) => createClient({ url: URL, topology, fetch, ...patience })
        const registering = clientOf(withoutRetryWhenFull(host.serve(topology)))
        /** Registers nodes until one is refused. Returns the number of registered ones. */
        async function fill(limit: number, registrationOf: (index: number) => Registration): Promise<number> {
          let taken = 0
          const atOnce = Math.ceil(maxMembers / 100)
          for (let index = 0; index < limit && taken === index; index += atOnce) {
            const burst = Array.from({ length: Math.min(atOnce, limit - index) }, (_, offset) => index + offset)
            const results = await Promise.allSettled(burst.map((at) => registering.register(registrationOf(at))))
            for (const result of results) {
              if (result.status === 'fulfilled') taken++
              else assert.equal(codeOf(result.reason), 'registry_full')
            }
          }
          return taken
        }
        // Each quote becomes four bytes in the response of AWS Lambda, which is JSON in JSON.
        const pad = '"'.repeat(500)
        const large = await fill(maxMembers, (index) => ({
          node: `large${index}@h`,
          id: '1',
          meta: { a: pad, b: pad, c: pad, d: pad },
        }))
        assert.ok(large > 100 && large < maxMembers, `${large}`)
        const small = await fill(maxMembers, (index) => ({ node: `app@${index}.internal`, id: 'x'.repeat(160) }))
        assert.equal(large + small, maxMembers)
        if (survives) await host.restart()
        const fetch = host.serve(topology)
        assert.equal((await clientOf(fetch).members()).members.length, maxMembers)
        const text = await (await fetch(`${URL}/v1/topologies/${topology}/members`)).text()
        const bytes = Buffer.byteLength(JSON.stringify(text))
        assert.ok(bytes > 4_500_000 && bytes < 6_000_000, `${bytes}: AWS Lambda sends at most 6 MB`)
      },
    )

    it(survives ? 'survive a restart, with their tombstones and reports' : 'end with what keeps them', async () => {
      const { topology, one, now } = await openTwo()
      await one.claim({ node: 'a@h', id: '1', report: { version: '1.2.3', connected: 0 } }, now)
      await one.claim({ node: 'b@h', id: '1' }, now)
      await one.release({ node: 'b@h', id: '1' }, now)
      const before = await one.look(now)
      await host.restart()
      const again = await host.open(topology)
      if (!survives) {
        const look = await again.look(now)
        return assert.deepEqual([look.outcome, look.members], ['partial', []])
      }
      assert.deepEqual(await again.look(now), before)
      assert.equal((await again.reportOf('a@h')).version, '1.2.3')
      await assert.rejects(again.claim({ node: 'b@h', id: '1' }, now), { code: 'left' })
    })
  })
}

function compare(a: string, b: string): number {
  return a < b ? -1 : 1
}

function codeOf(error: unknown): string | undefined {
  return (error as { code?: string }).code
}

function names({ members = [] }: Observation): string[] {
  return members.map(({ node, status }) => `${node} ${status}`)
}

function revision(observation: Observation | undefined): string {
  assert.ok(observation)
  return revisionOf(observation.members ?? [], [observation])
}
