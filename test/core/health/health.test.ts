import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { HealthInput, KeptReport } from '../../../core/health/evidence.ts'
import { deriveHealth } from '../../../core/health/health.ts'
import { type HealthReport, parseReport, receiveReport } from '../../../core/health/report.ts'
import { up } from '../../../core/model/member.ts'
import { apart, nodesOf, reportOf, WHOLE, type Wiring } from '../../support/reports.ts'

const COOKIE = { code: 'cookie_rejected', unexpected: true }
const LOST = { code: 'epmd_unreachable', unexpected: true }
const SILENT = { code: 'epmd_unreachable' }
const NOT_RUNNING = { code: 'not_registered' }

/** What a function knows about these nodes. A report counts for 30 s. */
function createCluster(nodes: string[]) {
  const reports = new Map<string, KeptReport>()
  let now = 1_000_000

  function send(node: string, given: HealthReport): void {
    const report = receiveReport(given, reports.get(node)?.report, now)
    reports.set(node, { report, until: report.at + 30_000 })
  }

  return {
    send,
    pass: (ms: number) => void (now += ms),
    /** Lets some nodes report now, and then every 5 s for this long. */
    run(seconds: number, wiring: Wiring, { senders = nodes, known = nodes } = {}) {
      for (let passed = 0; passed <= seconds; passed += 5) {
        now += 5_000
        for (const node of senders) send(node, reportOf(node, known, wiring))
      }
    },
    health(changes: Partial<HealthInput> = {}) {
      const input = { members: nodes.map(up), outcome: 'complete', isPartial: false, now } as const
      return deriveHealth({ ...input, reportOf: (node) => reports.get(node), ...changes })
    },
    verdict(changes: Partial<HealthInput> = {}) {
      const { status, reasons } = this.health(changes)
      return [status, ...reasons.map(({ code, nodes: named, error }) => [code, ...named, error ?? []].flat().join(' '))]
    },
  }
}

const THREE = nodesOf(3)
const [A, B, C] = THREE

describe('a cluster is connected', () => {
  it('without a member if minPeers is 0, unless a source is in doubt or an unlisted node runs', () => {
    const statusOf = (changes) => createCluster([]).health({ minPeers: 0, ...changes }).status
    assert.equal(statusOf({}), 'connected')
    assert.equal(statusOf({ outcome: 'partial', isOnlyRegistryPartial: true }), 'connected')
    assert.equal(statusOf({ outcome: 'partial' }), 'unknown')
    assert.equal(statusOf({ outcome: 'failed' }), 'unknown')
    assert.equal(statusOf({ unlisted: [{ node: A, at: 0, missing: [] }] }), 'unknown')
  })

  it('if every member reports all its peers', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    cluster.pass(2_000)
    const { status, message, members } = cluster.health()
    assert.deepEqual([status, message], ['connected', 'All 3 members are connected to each other.'])
    const report = { version: '1.2.3', connected: 2, expected: 2, ageMs: 2_000, missing: [] }
    assert.deepEqual(members[0], { node: A, status: 'connected', report })
  })

  it('although its members still miss a node that is leaving or no longer listed', () => {
    const cluster = createCluster(THREE)
    cluster.run(90, apart([[C]], LOST), { senders: [A, B] })
    assert.deepEqual(cluster.verdict({ members: [up(A), up(B)] }), ['connected'])
    const members = [up(A), up(B), { node: C, status: 'leaving' } as const]
    assert.deepEqual(cluster.verdict({ members }), ['connected'])
    assert.equal(cluster.health({ members }).members[2].status, 'leaving')
  })
})

describe('the health is unknown', () => {
  it('without a member, and while the list may be incomplete', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    assert.deepEqual(cluster.verdict({ members: [] }), ['unknown', 'no_members'])
    for (const outcome of ['partial', 'failed'] as const) {
      assert.deepEqual(cluster.verdict({ outcome }), ['unknown', 'incomplete_list'])
    }
  })

  it('if one member has never reported, although all others are connected to it', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE, { senders: [A, B] })
    assert.deepEqual(cluster.verdict(), ['unknown', `no_report ${C}`])
  })

  it('if a report is old, or from a clock that was far ahead', () => {
    for (const ms of [30_001, -30_001]) {
      const cluster = createCluster(THREE)
      cluster.run(0, WHOLE)
      cluster.pass(ms)
      assert.deepEqual(cluster.verdict(), ['unknown', `old_report ${A} ${B} ${C}`])
    }
  })

  it('if the members miss nothing only because they do not know each other', () => {
    const cluster = createCluster(THREE)
    for (const node of THREE) cluster.send(node, reportOf(node, [node]))
    assert.deepEqual(cluster.verdict(), ['unknown', `incomplete_report ${A} ${B} ${C}`])
  })

  it('while a listed node starts or has stopped in order, for a minute', () => {
    for (const why of [NOT_RUNNING, SILENT, {}]) {
      const cluster = createCluster(THREE)
      cluster.run(0, WHOLE)
      cluster.run(55, apart([[C]], why), { senders: [A, B] })
      assert.deepEqual(cluster.verdict(), ['unknown', `pending ${C}`])
      cluster.run(0, apart([[C]], why), { senders: [A, B] })
      assert.equal(cluster.health().reasons[0].code, 'node_out')
    }
  })

  it('while a node that was slow to start joins, and the reports of its peers are behind', () => {
    const cluster = createCluster(THREE)
    cluster.run(30, apart([[C]], NOT_RUNNING), { senders: [A, B] })
    cluster.run(0, apart([[C]], {}), { senders: [C] })
    assert.deepEqual(cluster.verdict(), ['unknown', `pending ${C}`])
    cluster.run(10, WHOLE, { senders: [C] })
    assert.equal(cluster.health().status, 'unknown')
  })

  it('while nodes that start together wait for their first dial', () => {
    const cluster = createCluster(THREE)
    cluster.run(30, () => ({}))
    assert.equal(cluster.health().status, 'unknown')
  })

  it('while a node that has restarted in order reports a connection before its peer does', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    cluster.run(20, apart([[C]], NOT_RUNNING), { senders: [A, B] })
    cluster.run(0, WHOLE, { senders: [C] })
    assert.equal(cluster.health().status, 'unknown')
  })

  it('if a node that was slow to start fails one handshake', () => {
    const cluster = createCluster(THREE)
    cluster.run(20, apart([[C]], NOT_RUNNING), { senders: [A, B] })
    cluster.run(0, apart([[C]], { code: 'handshake_closed', unexpected: true }), { senders: [A, B] })
    assert.equal(cluster.health().status, 'unknown')
  })

  it('if a member misses more peers than it names', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    cluster.send(A, { version: '1', connected: 1, expected: 2, missing: [] })
    assert.deepEqual(cluster.verdict(), ['unknown', `incomplete_report ${A}`])
  })

  it('after a single report of a fault, however long ago', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, apart([[C]], COOKIE))
    cluster.pass(29_000)
    assert.equal(cluster.health().status, 'unknown')
  })
})

describe('a degraded cluster', () => {
  for (const count of [3, 10, 300]) {
    const nodes = nodesOf(count)

    it(`of ${count} names the node with another cookie, and not those that miss it`, () => {
      const cluster = createCluster(nodes)
      cluster.run(5, apart([[nodes[1]]], COOKIE))
      assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${nodes[1]} cookie_rejected`])
      const { message, members } = cluster.health()
      assert.equal(message, `${nodes[1]} is out of the cluster: the cookies differ (cookie_rejected).`)
      assert.equal(members.filter(({ status }) => status === 'connected').length, count - 1)
      cluster.run(0, WHOLE)
      assert.deepEqual(cluster.verdict(), ['connected'])
    })

    it(`of ${count} names a node that has died, although its last report had all peers`, () => {
      const cluster = createCluster(nodes)
      cluster.run(0, WHOLE)
      cluster.run(5, apart([[nodes[0]]], LOST), { senders: nodes.slice(1) })
      assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${nodes[0]} epmd_unreachable`])
      assert.equal(cluster.health().members[0].report.outdated, true)
    })
  }

  for (const sizes of [
    [3, 2],
    [150, 150],
    [40, 30, 30],
  ]) {
    it(`tells a split into ${sizes.join(' and ')} from nodes that are out`, () => {
      const nodes = nodesOf(sizes.reduce((sum, size) => sum + size))
      const rest = [...nodes]
      const sides = sizes.map((size) => rest.splice(0, size))
      const cluster = createCluster(nodes)
      // No node has lost a peer: they were never connected.
      cluster.run(5, apart(sides, SILENT))
      const { status, reasons } = cluster.health()
      assert.deepEqual([status, reasons.length, reasons[0].code, reasons[0].sides], ['degraded', 1, 'split', sides])
    })
  }

  it('names a split and a node that is out separately', () => {
    const nodes = nodesOf(6)
    const cluster = createCluster(nodes)
    const split = apart([nodes.slice(0, 2)], LOST)
    cluster.run(5, (from, to) => ([from, to].includes(nodes[5]) ? COOKIE : split(from, to)))
    assert.deepEqual(cluster.verdict(), [
      'degraded',
      `split ${nodes[0]} ${nodes[1]} epmd_unreachable`,
      `node_out ${nodes[5]} cookie_rejected`,
    ])
  })

  it('names all nodes if each has its own cookie', () => {
    const cluster = createCluster(THREE)
    cluster.run(5, () => COOKIE)
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${A} ${B} ${C} cookie_rejected`])
  })

  it('does not blame the last node that runs', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    cluster.run(5, () => LOST, { senders: [A] })
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${B} ${C} epmd_unreachable`])
  })

  it('blames a new node that reaches nobody, also before the others have heard of it', () => {
    const cluster = createCluster(THREE)
    for (let round = 0; round < 2; round++) {
      cluster.run(0, WHOLE, { senders: [A, B], known: [A, B] })
      cluster.run(0, apart([[C]], SILENT), { senders: [C] })
    }
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${C} epmd_unreachable`])
  })

  it('names a pair whose nodes both have other peers, also if one sends no report', () => {
    for (const senders of [THREE, [A, C]]) {
      const cluster = createCluster(THREE)
      cluster.run(5, (from, to) => (from !== C && to !== C ? LOST : undefined), { senders })
      assert.deepEqual(cluster.verdict(), ['degraded', `pair_apart ${A} ${B} epmd_unreachable`])
    }
  })

  it('is degraded again soon after the clock was set back', () => {
    const cluster = createCluster(THREE)
    cluster.run(5, apart([[C]], COOKIE))
    cluster.pass(-3_600_000)
    cluster.run(5, apart([[C]], COOKIE))
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${C} cookie_rejected`])
  })

  it('stays degraded when a source fails', () => {
    const cluster = createCluster(THREE)
    cluster.run(5, apart([[C]], COOKIE))
    assert.equal(cluster.health({ outcome: 'failed' }).status, 'degraded')
  })
})

describe('a crashed node is out, and no broken pair', () => {
  const FIVE = nodesOf(5)
  const [D, E] = FIVE.slice(3)
  const CRASHED = { code: 'not_registered', unexpected: true }

  for (const dead of [[A], [C], [A, B]]) {
    it(`once its replacement has registered: ${dead.join(' and ')}`, () => {
      const cluster = createCluster(FIVE)
      cluster.run(0, WHOLE, { senders: [A, B, C, D], known: [A, B, C, D] })
      cluster.run(10, apart([dead], CRASHED), { senders: FIVE.filter((node) => !dead.includes(node)) })
      assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${dead.join(' ')} not_registered`])
      assert.match(cluster.health().message, /not running/)
    })
  }

  it('while some of its peers have not reported since', () => {
    const cluster = createCluster(FIVE)
    cluster.run(0, WHOLE)
    cluster.run(5, apart([[A]], CRASHED), { senders: [D, E] })
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${A} not_registered`])
  })

  it('and is not called misaddressed when it restarts under its name', () => {
    const cluster = createCluster(THREE)
    cluster.run(0, WHOLE)
    cluster.run(5, apart([[C]], CRASHED), { senders: [A, B] })
    const { message } = cluster.health()
    cluster.run(0, () => ({}), { senders: [C] })
    assert.equal(cluster.health().message, message)
  })

  for (const [situation, known, why] of [
    ['has a wrong cookie', [A, B], COOKIE],
    ['has a wrong cookie, and replaces one that they still count', [A, B, D], COOKIE],
    ['cannot reach their ports', [A, B], { code: 'port_unreachable', unexpected: true }],
  ] as const) {
    it(`but members that have not reported since a new node came are not, if that ${situation}`, () => {
      const cluster = createCluster(THREE)
      cluster.run(0, WHOLE, { senders: [A, B], known: [...known] })
      cluster.run(5, apart([[C]], why), { senders: [C] })
      assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${C} ${why.code}`])
    })
  }
})

describe('a repair shows no new fault, whichever report arrives first', () => {
  const FOUR = nodesOf(4)
  const orders = FOUR.flatMap((first) => FOUR.flatMap((second) => (first === second ? [] : [[first, second]])))

  for (const [fault, wiring, input] of [
    ['a wrong cookie', apart([[C]], COOKIE), {}],
    ['a wrong cookie in a partial mesh', apart([[C]], COOKIE), { isPartial: true }],
    ['a split', apart([[A, C]], LOST), {}],
    ['a broken pair', (from, to) => ([from, to].every((node) => node === A || node === B) ? LOST : undefined), {}],
  ] as const) {
    it(`after ${fault}`, () => {
      for (const order of orders) {
        const cluster = createCluster(FOUR)
        cluster.run(10, wiring)
        const before = cluster.health(input).message
        for (const node of new Set([...order, ...FOUR])) {
          cluster.run(0, WHOLE, { senders: [node] })
          const { status, message } = cluster.health(input)
          assert.ok(status !== 'degraded' || message === before, `${order.join()}: ${message}`)
        }
        assert.deepEqual(cluster.verdict(input), ['connected'])
      }
    })
  }

  it('if the repaired node has not reported yet', () => {
    const cluster = createCluster(THREE)
    cluster.run(10, apart([[C]], COOKIE), { senders: [A, B] })
    cluster.run(0, WHOLE, { senders: [A] })
    assert.deepEqual(cluster.verdict(), ['unknown', `pending ${C}`])
  })

  it('but a peer that has not noticed a broken connection repairs nothing', () => {
    const cluster = createCluster(THREE)
    const oneWay: Wiring = (from, to) => (from === A && to === B ? LOST : undefined)
    cluster.run(0, WHOLE)
    cluster.run(5, oneWay)
    cluster.run(0, oneWay, { senders: [B] })
    assert.deepEqual(cluster.verdict(), ['degraded', `pair_apart ${A} ${B} epmd_unreachable`])
  })
})

describe('in a partial mesh', () => {
  const nodes = nodesOf(8)
  const neighboursOf = (index: number) => nodes.filter((_, other) => [1, 7].includes(Math.abs(index - other)))

  for (const [whose, input, own] of [
    ["the topology's", { isPartial: true }, {}],
    ["the sidecars'", {}, { partial: true }],
  ] as const) {
    it(`only the chosen connections count, with ${whose} setting`, () => {
      const cluster = createCluster(nodes)
      function report(wiring: Wiring, senders = nodes): void {
        cluster.pass(5_000)
        for (const node of senders) {
          cluster.send(node, { ...reportOf(node, neighboursOf(nodes.indexOf(node)), wiring), ...own })
        }
      }
      report(WHOLE)
      assert.deepEqual([cluster.health(input).mesh, ...cluster.verdict(input)], ['partial', 'connected'])
      for (let round = 0; round < 2; round++) report(apart([[A]], LOST), nodes.slice(1))
      assert.deepEqual(cluster.verdict(input), ['degraded', `node_out ${A} epmd_unreachable`])
    })
  }
})

describe('a report', () => {
  it('with only a count keeps the missing peers of the last one, until the count differs', () => {
    const cluster = createCluster(THREE)
    cluster.run(5, apart([[C]], COOKIE))
    for (const node of [A, B]) cluster.send(node, { version: '1', connected: 1 })
    cluster.send(C, { version: '1', connected: 0 })
    assert.equal(cluster.health().status, 'degraded')
    for (const node of THREE) cluster.send(node, { version: '1', connected: 2 })
    assert.equal(cluster.health().status, 'connected')
  })

  it('is truncated if it is too long', () => {
    const missing = nodesOf(500).map((node) => ({ node, code: `\u001B${'x'.repeat(999)}` }))
    const report = parseReport({ version: 'é'.repeat(999), connected: 0, expected: 500, missing, more: 1 })
    const silent = missing.map(({ node }) => node)
    assert.deepEqual(parseReport({ version: '1', connected: 0, silent })?.silent, silent.slice(0, 10))
    assert.deepEqual(parseReport({ version: '1', connected: 0, delisted: silent })?.delisted, silent.slice(0, 10))
    assert.deepEqual(Object.keys(report).sort(), ['connected', 'expected', 'missing', 'version'])
    assert.deepEqual([report.version, report.missing.length], ['?'.repeat(64), 10])
    assert.equal(report.missing[0].code, `?${'x'.repeat(63)}`)
  })

  it('is malformed if it has a wrong type, or counts that do not add up', () => {
    const good = { version: '1', connected: 1, expected: 1 }
    const changes = [{ connected: -1 }, { connected: 2 }, { version: 1 }, { missing: 'a' }, { missing: [{ node: A }] }]
    for (const given of ['text', 7, [], {}, ...changes.map((change) => ({ ...good, ...change }))]) {
      assert.equal(parseReport(given), undefined, JSON.stringify(given))
    }
  })
})

it('a report has at most 10 reasons for disconnects, each a short atom with a printable name', () => {
  const parse = (disconnects: unknown) => parseReport({ version: '1', connected: 0, disconnects })?.disconnects
  const entry = (reason: string, node = 'b@h') => ({ reason, count: 1, node })
  assert.equal(parse(Array(11).fill(entry('killed'))).length, 10)
  assert.deepEqual(parse([entry('x'.repeat(40))]), [entry('x'.repeat(40))])
  for (const reason of ['', 'a"b', 'a\n', '__proto__', 'x'.repeat(41)]) {
    assert.deepEqual(parse([entry(reason, '\n'.repeat(256))]), [entry('other', '?'.repeat(255))])
  }
})

it('a held join names the pair that cannot connect, and then the node that stays out', () => {
  const cluster = createCluster(THREE)
  cluster.run(5, apart([[C]], { code: 'pair_apart', pair: [C, A], unexpected: true }))
  assert.deepEqual(cluster.verdict(), ['degraded', `pair_apart ${A} ${C} pair_apart`, `node_out ${C} pair_apart`])
  const statuses = cluster.health().members.map(({ status }) => status)
  assert.deepEqual(statuses, ['degraded', 'connected', 'degraded'])
})

it('a node whose sync hangs is unknown, and degraded if its next report says so too', () => {
  const cluster = createCluster(THREE)
  const unsynced = { ...reportOf(C, THREE, WHOLE), unsynced: true }
  cluster.run(10, WHOLE)
  cluster.send(C, unsynced)
  assert.deepEqual(cluster.verdict(), ['unknown', `pending ${C}`])
  cluster.pass(5_000)
  cluster.send(C, unsynced)
  assert.deepEqual(cluster.verdict(), ['degraded', `not_joined ${C}`])
  cluster.run(0, WHOLE)
  assert.deepEqual(cluster.verdict(), ['connected'])
})

it('of the nodes that have not synced since a peer returned, the one that all wait for is named', () => {
  const cases = [
    [{ [A]: [B], [B]: [A, C], [C]: [B] }, B],
    // That node may have no client, or an older one.
    [{ [A]: [C], [B]: [C] }, C],
    [{ [B]: [A] }, B],
  ] as const
  for (const [waiting, expected] of cases) {
    const cluster = createCluster(THREE)
    function report(): void {
      cluster.pass(5_000)
      for (const [node, unsyncedWith] of Object.entries(waiting)) {
        cluster.send(node, parseReport({ ...reportOf(node, THREE, WHOLE), unsynced: true, unsyncedWith }))
      }
    }
    cluster.run(10, WHOLE)
    report()
    assert.equal(cluster.health().status, 'unknown')
    report()
    assert.deepEqual(cluster.verdict(), ['degraded', `not_synced ${expected}`])
    assert.ok(cluster.health().message.startsWith(`Restart ${expected}:`))
  }
})

it('a sync that waits for a silent node is the fault of that node, listed or not', () => {
  const reports = [
    { ...reportOf(C, THREE, WHOLE), silent: ['app@unlisted'] },
    { ...reportOf(C, THREE, WHOLE), connected: 1, missing: [{ node: B, unexpected: true }], silent: [B] },
  ]
  for (const report of reports) {
    const cluster = createCluster(THREE)
    cluster.run(10, WHOLE)
    cluster.send(C, { ...report, unsynced: true })
    cluster.pass(5_000)
    cluster.send(C, { ...report, unsynced: true })
    assert.deepEqual(cluster.verdict(), ['degraded', `node_out ${report.silent[0]}`])
    assert.equal(cluster.health().members.at(-1).status, 'connected')
  }
})

describe('a node that its epmd does not list', () => {
  it('is called not running only if it has no current report', () => {
    const nodes = nodesOf(4)
    const [misaddressed, stopped] = nodes.slice(2)
    const cluster = createCluster(nodes)
    cluster.run(70, apart([[misaddressed], [stopped]], NOT_RUNNING), { senders: nodes.slice(0, 3) })
    const messageOf = (node: string) => cluster.health().reasons.find((reason) => reason.nodes.includes(node)).message
    assert.match(messageOf(misaddressed), /^app@n3 is out .*address does not lead to the node.*\(not_registered\)/)
    assert.match(messageOf(stopped), /^app@n4 is out .*not running \(not_registered\)/)
  })

  it('is not called that on one side of a split', () => {
    const nodes = nodesOf(4)
    const cluster = createCluster(nodes)
    cluster.run(10, apart([nodes.slice(2)], NOT_RUNNING))
    assert.match(cluster.health().message, /split .*address does not lead to the node/)
  })
})
