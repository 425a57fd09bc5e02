// Which node is lost, and what ends that. test/functions/health/losses.test.ts has the store and the health.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { claim, isDeletable, release, remainingMs, startClock } from '../../../core/registry/lease.ts'
import { findLosses, isOpen, recordOf } from '../../../core/registry/losses.ts'

const MINUTE = 60

/** Starts these services, and lets them run for ten minutes. Each has a letter as its name. */
function startCluster(names: string) {
  const at = { now: 1_000_000, clock: startClock(1_000_000), ttlMs: 30_000 }
  const leases = new Map()
  const running = new Map()
  let starts = 0

  function store({ write }): void {
    if (write === undefined) return
    leases.set(write.lease.member.node, write.lease)
    at.clock = write.clock
  }

  const renew = (node: string) => store(claim({ node, ...running.get(node) }, leases.get(node), at))

  /** Does what a registry does at each read of its store. */
  function read() {
    for (const [node, lease] of leases) if (isDeletable(lease, at)) leases.delete(node)
    const losses = findLosses([...leases.values()], at)
    for (const loss of losses) {
      if (remainingMs(loss.lease, at) <= 0) leases.set(loss.lease.member.node, recordOf(loss) ?? loss.lease)
    }
    return losses
  }

  function run(seconds: number): void {
    for (let round = 0; round < seconds / 10; round++) {
      at.now += 10_000
      for (const name of running.keys()) renew(name)
      read()
    }
  }

  function start(all: string, extra = {}): void {
    at.now += 1
    for (const name of all) {
      running.set(name, { id: `start-${starts++}`, ...extra })
      renew(name)
    }
  }

  function kill(all: string): void {
    for (const name of all) running.delete(name)
  }

  function leave(node: string): void {
    store(release({ node, id: running.get(node).id }, leases.get(node), at))
    running.delete(node)
  }

  /** The nodes that nobody has replaced. */
  function lost(): string {
    const open = read().filter(isOpen)
    return open
      .map(({ lease }) => lease.member.node)
      .toSorted()
      .join(' ')
  }

  start(names)
  run(10 * MINUTE)
  return { run, start, kill, leave, lost }
}

describe('a loss', () => {
  it('begins when the lease expires, and ends an hour later', () => {
    const { kill, run, lost } = startCluster('ab')
    kill('b')
    const seen = [20, 10, 60 * MINUTE - 10, 10].map((seconds) => {
      run(seconds)
      return lost()
    })
    assert.deepEqual(seen, ['', 'b', 'b', ''])
  })

  it('ends when the node returns, which replaces no other', () => {
    const { kill, start, run, lost } = startCluster('abc')
    kill('bc')
    run(MINUTE)
    assert.equal(lost(), 'b c')
    start('b')
    run(MINUTE)
    assert.equal(lost(), 'c')
    start('c')
    assert.equal(lost(), '')
  })

  it('does not end when a survivor restarts, with or without a leave', () => {
    const { kill, leave, start, run, lost } = startCluster('abc')
    kill('c')
    run(MINUTE)
    leave('a')
    start('ab')
    run(MINUTE)
    assert.equal(lost(), 'c')
  })

  it('needs one new member for each node, and a gateway is none', () => {
    const { kill, start, run, lost } = startCluster('abc')
    kill('bc')
    run(MINUTE)
    start('g', { gateway: true, status: 'leaving' })
    assert.equal(lost(), 'b c')
    start('x')
    assert.match(lost(), /^[bc]$/)
    start('y')
    assert.equal(lost(), '')
  })

  for (const [overlap, expected] of [
    [0, ''],
    [290, ''],
    [310, 'b'],
  ]) {
    it(`${expected ? 'stays' : 'ends'} if the successor has started ${overlap} s before the last renewal`, () => {
      const { kill, start, run, lost } = startCluster('ab')
      run(10)
      start('x')
      run(overlap)
      kill('b')
      run(MINUTE)
      assert.equal(lost(), expected)
    })
  }

  for (const [younger, expected] of [
    [50, 'x'],
    [60, ''],
  ]) {
    it(`${expected ? 'stays' : 'ends'} beside a member that is ${younger} s younger`, () => {
      const { kill, start, run, lost } = startCluster('a')
      start('x')
      run(younger)
      start('y')
      run(20)
      kill('x')
      run(MINUTE)
      assert.equal(lost(), expected)
    })
  }

  it('does not show in two deploys that start the new nodes first and never leave', () => {
    const { kill, start, run, lost } = startCluster('abc')
    for (const [before, after] of ['ax', 'by', 'cz', 'xk', 'yl', 'zm']) {
      start(after)
      run(10)
      kill(before)
      run(30)
      assert.equal(lost(), '')
    }
    kill('m')
    run(MINUTE)
    assert.equal(lost(), 'm')
  })

  it('is not ended by a younger node that has died with it, or has left before', () => {
    const { kill, leave, start, run, lost } = startCluster('ab')
    start('xy')
    run(MINUTE)
    leave('y')
    run(20)
    kill('bx')
    run(40)
    assert.equal(lost(), 'b x')
  })

  it('is one loss after a crash loop with new names', () => {
    const { kill, start, run, lost } = startCluster('ab')
    kill('b')
    for (const name of 'xyz') {
      run(10)
      start(name)
      kill(name)
    }
    run(MINUTE)
    assert.equal(lost(), 'z')
  })

  it('is none after a scale-down, a drain or the death of a gateway', () => {
    const { kill, leave, start, run, lost } = startCluster('ab')
    start('g', { gateway: true, status: 'leaving' })
    start('d', { draining: true, status: 'leaving' })
    run(10 * MINUTE)
    leave('b')
    kill('gd')
    for (let round = 0; round < 10; round++) {
      run(10)
      assert.equal(lost(), '')
    }
  })
})
