import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createDirectory, createWarningLimit } from '../../../agent/controller/names/directory.ts'
import { NO_SCAN } from '../../../agent/controller/names/host-scan.ts'

function open({ hasGroupBy = false } = {}) {
  const clock = { ms: 0 }
  const directory = createDirectory({
    isSplit: true,
    hasGroupBy,
    requiresCookie: true,
    isConnected: () => false,
    now: () => clock.ms,
  })
  const list = () => directory.list([...directory.scans.keys()].map((host) => ({ host, status: 'up' })))
  return {
    clock,
    directory,
    list,
    members: () => list().members.map(({ node, status, address }) => `${node} ${status} at ${address.host}`),
    set: (host, ...nodes) => {
      const defaults = { port: 1, creation: 1, state: 'running', seenAt: 0, hasCookie: true }
      directory.set(host, { ...NO_SCAN, nodes: nodes.map((node) => ({ ...defaults, ...node })) })
    },
  }
}

test('a node that has crashed stays listed, unless its build is being replaced', () => {
  const { set, members, directory, clock } = open()
  set('a', { node: 'old@a', state: 'stopped' })
  set('b', { node: 'old@b' })
  assert.deepEqual(members(), ['old@a up at a', 'old@b up at b'])
  set('a', { node: 'old@a', state: 'stopped' }, { node: 'new@a', seenAt: 1 })
  assert.deepEqual(members(), ['new@a up at a', 'old@a leaving at a', 'old@b up at b'])
  directory.dropReplaced()
  set('b', { node: 'old@b', state: 'stopped' })
  assert.deepEqual(members(), ['new@a up at a', 'old@b leaving at b'])
  clock.ms += 600_000
  assert.deepEqual(members(), ['new@a up at a', 'old@b up at b'])
})

test('a name belongs to the address at which its node responds and has the cookie', () => {
  const { set, members, list } = open()
  set('a', { node: 'shop@pod', state: 'silent' })
  set('b', { node: 'shop@pod', creation: 2 })
  assert.deepEqual([members(), list().warnings], [['shop@pod up at b'], []])
  set('c', { node: 'shop@pod', creation: 3, seenAt: 1, hasCookie: false })
  assert.deepEqual(members(), ['shop@pod up at b'])
  assert.match(list().warnings[0].message, /Both b and c have a node named shop@pod/)
})

test('the last node of one build and the first of the next get no hint to write a pattern', () => {
  const { set, list } = open()
  set('a', { node: 'shop-1@a' })
  set('b', { node: 'shop-1@b' })
  list()
  set('a', { node: 'shop-2@a' })
  assert.deepEqual(list().warnings, [])
  set('c', { node: 'shop-3@c' })
  assert.match(list().warnings[0].message, /shop-2, shop-3 are not connected.*basename: "shop\*"/)
})

test('similar basenames get no hint if groupBy asks for separate clusters', () => {
  const { set, list } = open({ hasGroupBy: true })
  set('a', { node: 'app1@a' })
  set('b', { node: 'app2@b' })
  assert.deepEqual(list().warnings, [])
})

test('an address is unnamed while something keeps it from having a member, with the cause and since when', () => {
  const { set, directory, list, clock } = open()
  const unnamed = () => list().unnamed.map(({ host, code, reach, since }) => `${host} ${code} ${reach} ${since}`)
  const blocked = (basename) => ({ code: 'port_unreachable', message: '', reach: 'refuses', basename })
  const withProblem = (host, problem) => directory.set(host, { ...directory.scans.get(host), problems: [problem] })
  set('member', { node: 'app@member' })
  set('stopped', { node: 'app@stopped', state: 'stopped' })
  set('neighbour', { node: 'app@neighbour' }, { node: 'rabbit@neighbour', hasCookie: false })
  withProblem('neighbour', blocked('ejabberd'))
  set('known', { node: 'app@known', state: 'silent' })
  withProblem('known', blocked('app'))
  assert.deepEqual(unnamed(), [])

  set('empty')
  directory.set('off', { ...NO_SCAN, hostError: { code: 'epmd_unreachable', message: '', reach: 'silent' } })
  assert.deepEqual(unnamed(), ['empty not_registered stopped 0', 'off epmd_unreachable silent 0'])
  clock.ms = 5
  set('stopped', { node: 'app@stopped', state: 'stopped' }, { node: 'next@stopped', hasCookie: false })
  set('two', { node: 'worker@two' })
  withProblem('two', blocked('app'))
  set('copy', { node: 'app@member', creation: 2 })
  assert.deepEqual(unnamed(), [
    'stopped cookie_rejected refuses 5',
    'empty not_registered stopped 0',
    'off epmd_unreachable silent 0',
    'two port_unreachable refuses 5',
    'copy wrong_node refuses 5',
  ])
})

test('a closed port is no failure if it is that of a node at another address of the machine', () => {
  for (const [host, port, reach] of [
    ['127.0.0.3', 9_100, 'stopped'],
    ['10.0.0.3', 41_234, 'stopped'],
    // Machines that pin the port all have the same one.
    ['10.0.0.3', 9_100, 'refuses'],
  ]) {
    const { set, directory, list } = open()
    const problems = [{ code: 'port_unreachable', message: '', reach: 'refuses', basename: 'app', closedPort: port }]
    set('first', { node: 'app@first', port })
    set('second', { node: 'worker@second' })
    directory.set('second', { ...directory.scans.get('second'), problems })
    directory.set(host, { ...NO_SCAN, problems })
    assert.deepEqual(
      list().unnamed.map((address) => [address.host, address.reach]),
      [[host, reach]],
    )
  }
})

test('an address gets one warning a minute, and one that still applies then is not lost', () => {
  let now = 0
  const pick = createWarningLimit(() => now)
  const [first, second] = ['first', 'second'].map((message) => ({ type: 'node_ignored', host: '10.0.0.1', message }))
  const elsewhere = { type: 'node_ignored', host: '10.0.0.2', message: 'elsewhere' }
  assert.deepEqual(pick([first]), [first])
  now = 59_999
  assert.deepEqual(pick([second, elsewhere]), [elsewhere])
  now = 60_000
  assert.deepEqual(pick([second, elsewhere]), [second])
  now = 600_000
  assert.deepEqual(pick([second, elsewhere]), [])
})
