import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createPartitionTracker, describeHealed } from '../../../agent/controller/joins/healed-partitions.ts'
import { createNodeTable } from '../../../agent/controller/node-table.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [A, B, C, D] = [1, 2, 3, 4].map((number) => `app@10.0.0.${number}`)
const ALL = [A, B, C, D]
const LEFT = [A, B]
const RIGHT = [C, D]
const REJECTED = { code: 'epmd_unreachable', message: 'ECONNREFUSED', reach: 'stopped', isKnownStopped: true, count: 1 }

/** A controller that watches four nodes without connections. With `wasJoined`, they have `rollcall_joined`. */
function setUp(t: TestContext, { wasJoined = false } = {}) {
  const ending = new AbortController()
  t.after(() => ending.abort())
  const clock = createManualClock()
  const rules = { isSplit: false, cookies: () => ['cookie'] }
  const table = createNodeTable({ clock, signal: ending.signal, rules, onChange() {} })
  const tracker = createPartitionTracker(table, clock.now)

  function watch(node: string, { creation = 1, peers = [] as string[], hasTerm = wasJoined } = {}): void {
    const links = new Map(peers.map((peer) => [peer, 'visible']))
    table.noteHandshake(table.add(node), { creation, cookie: 'cookie' })
    table.noteConnected(table.add(node), { links, wasJoined: hasTerm, close() {} })
  }

  /** Each of `nodes` that is watched reports this about each of `peers`. */
  function report(change: 'up' | 'down', nodes: string[], peers: string[]): void {
    for (const node of nodes.filter((each) => table.views.has(each))) {
      const { links } = table.views.get(node)
      for (const peer of peers.filter((each) => each !== node)) {
        if (change === 'up') links.set(peer, 'visible')
        else if (links.delete(peer)) tracker.noteLoss(node, peer)
        table.noteReport(table.add(node), peer)
      }
    }
  }

  function split(some: string[], others: string[]): void {
    report('down', some, others)
    report('down', others, some)
  }

  for (const node of ALL) watch(node)
  return {
    clock,
    table,
    watch,
    report,
    connect: (nodes: string[]) => report('up', nodes, nodes),
    split,
    review: ({ isConnecting = false } = {}) => tracker.review(table.groupOf(A), { isConnecting }),
  }
}

/** As `setUp`, with nodes that have joined each other. */
function setUpCluster(t: TestContext) {
  const cluster = setUp(t, { wasJoined: true })
  cluster.connect(ALL)
  assert.deepEqual(cluster.review(), [])
  return cluster
}

test('a partition that begins before the nodes have rollcall_joined is reported once when it heals', async (t) => {
  const { clock, connect, split, review } = setUp(t)
  connect(ALL)
  assert.deepEqual(review(), [])
  split(LEFT, RIGHT)
  assert.deepEqual(review(), [])
  await clock.advance(10_000)
  connect(ALL)
  assert.deepEqual(review(), [{ sides: [LEFT, RIGHT], durationMs: 10_000, wasSeenToSplit: true }])
  assert.deepEqual(review(), [])
})

test('a partition that begins and heals between two reviews is reported once', (t) => {
  const { connect, split, review } = setUpCluster(t)
  split(LEFT, RIGHT)
  connect(ALL)
  const [healed] = review()
  assert.deepEqual(healed?.sides, [LEFT, RIGHT])
  assert.match(describeHealed(healed), /ran apart briefly/)
  assert.deepEqual(review(), [])
})

test('a partition is reported although a firewall that rejects packets made one side look stopped', async (t) => {
  const { clock, table, watch, connect, split, review } = setUpCluster(t)
  for (const node of RIGHT) {
    table.noteEnded(table.add(node))
    table.noteFailure(table.add(node), REJECTED)
  }
  split(LEFT, RIGHT)
  assert.deepEqual(review(), [])
  await clock.advance(10_000)
  connect(ALL)
  watch(C, { peers: [A, B, D] })
  watch(D, { peers: [A, B, C] })
  assert.deepEqual(review(), [{ sides: [LEFT, RIGHT], durationMs: 10_000, wasSeenToSplit: true }])
})

test('one connection that ends and returns is not a partition', (t) => {
  const { connect, split, review } = setUpCluster(t)
  split([A], [B])
  connect(ALL)
  assert.deepEqual(review(), [])
})

test('the parts that form during a first join are not sides', (t) => {
  const { connect, review } = setUp(t)
  connect(RIGHT)
  assert.deepEqual(review({ isConnecting: true }), [])
  connect(LEFT)
  assert.deepEqual(review({ isConnecting: true }), [])
  connect(ALL)
  assert.deepEqual(review(), [])
})

test('new nodes that connect to each other before they join the mesh are not a side', (t) => {
  const { connect, review } = setUp(t)
  connect(LEFT)
  connect(RIGHT)
  assert.deepEqual(review(), [])
  connect(ALL)
  assert.deepEqual(review(), [])
})

test('a boot caller that loses the mesh while it is held is not a side', (t) => {
  const { table, connect, split, review } = setUp(t)
  table.update(table.add(D), { boot: { isHeld: true } })
  connect(ALL)
  assert.deepEqual(review(), [])
  split([A, B, C], [D])
  assert.deepEqual(review(), [])
  connect(ALL)
  assert.deepEqual(review(), [])
})

test('a node that restarts is not a side, even if it reconnects before the controller reaches it', (t) => {
  const { table, watch, connect, split, review } = setUpCluster(t)
  table.noteEnded(table.add(D))
  split([A, B, C], [D])
  assert.deepEqual(review(), [])
  connect(ALL)
  assert.deepEqual(review(), [])
  watch(D, { creation: 2, peers: [A, B, C], hasTerm: false })
  assert.deepEqual(review(), [])
})

test('a node that restarts after a power cut is not a side while its old hidden connection looks open', (t) => {
  const { report, review } = setUpCluster(t)
  report('down', [A, B, C], [D])
  report('up', [A, B, C], [D])
  assert.deepEqual(review(), [])
})
