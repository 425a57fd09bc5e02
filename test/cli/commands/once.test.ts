import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { runRound } from '../../../agent/once.ts'
import { once } from '../../../cli/commands/once.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { remarksOf, upstreamNotice } from '../../../core/model/notice.ts'
import { serve } from '../../../functions/node.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import type { Log } from '../../../runtime/log.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { complete, createMemoryLog, createScripted, failing } from '../../support/scripted.ts'
import { HANG_MS } from '../../support/until.ts'
import { directoryWith, IDLE } from '../set-up.ts'

/** Waits for a round, and returns its error lines. The round must fail if there is one, and only then. */
async function errorsAfter(round: Promise<unknown>, { lines }: ReturnType<typeof createMemoryLog>) {
  const [result] = await Promise.allSettled([round])
  const errors = lines.filter(({ level }) => level === 'error')
  if (errors.length === 0) assert.equal(result.status, 'fulfilled', result.reason)
  else await assert.rejects(round, { code: 'not_formed', message: /failed with an error/ })
  return errors
}

test('`once` writes its state to the file of --state, else to that of the config', async (t) => {
  const states = await directoryWith(t)
  const topologies = { web: { sources: [{ static: { nodes: ['a@h'] } }] } }
  const raw = { node: 'a@h', topologies, agent: { state: join(states, 'from-config.json') }, distribution: IDLE }
  const options = {
    config: join(await directoryWith(t, { 'rollcall.json': raw }), 'rollcall.json'),
    logLevel: 'silent',
  }
  const files = async () => (await readdir(states)).filter((name) => name.startsWith('from-'))

  await once({ ...options, state: join(states, 'from-flag.json') })
  assert.deepEqual(await files(), ['from-flag.json'])
  await once(options)
  assert.deepEqual(await files(), ['from-config.json', 'from-flag.json'])
})

test("a node's job dials the peers of its state file while its source hangs", async (t) => {
  const sources = [{ static: { nodes: ['a@h', 'b@h'] } }]
  const raw = { node: 'a@h', topologies: { web: { sources } }, agent: { state: join(await directoryWith(t), 'state') } }
  const config = parseConfig(raw, { file: 'test', env: {} })
  const log = createMemoryLog()
  await runRound(config, { log, distribution: createFakeMesh('a@h') })

  const clock = createManualClock()
  const distribution = createFakeMesh('a@h')
  const asked = Promise.withResolvers<void>()
  const { source } = createScripted(() => new Promise(() => asked.resolve()))
  const round = runRound(config, { log, clock, distribution, loadSource: async () => source })
  await asked.promise
  await clock.advance(4_000)
  assert.deepEqual(await distribution.list(), [])
  await clock.advance(2_000)
  assert.deepEqual(await distribution.list(), ['b@h'])
  await Promise.all([round, clock.advance(30_000)])
})

test("a node's job ends only when it has taken its node out of the cluster, as its plan says", async () => {
  const web = { sources: [{ static: { nodes: [] } }], policy: { drain: '0s' } }
  const config = parseConfig({ node: 'a@h', topologies: { web } }, { file: 'test', env: {} })
  const { source } = createScripted(complete({ node: 'a@h', status: 'leaving' }, 'b@h'))
  let atClose: string[]
  const distribution = createFakeMesh('a@h', {
    leave: () => setImmediate(),
    close: async () => void (atClose = [...distribution.links]),
  })
  distribution.links.add('b@h')
  const round = runRound(config, { log: createMemoryLog(), distribution, loadSource: async () => source })
  await assert.rejects(round, { code: 'not_formed' })
  assert.deepEqual(atClose, [])
})

test('a node is not alone while a source of its discovery function is down', async () => {
  const raw = { node: 'a@h', topologies: { web: { sources: [{ static: { nodes: [] } }] } } }
  const log = createMemoryLog()
  const { source } = createScripted(async (context) => ({
    ...(await complete('a@h')(context)),
    outcome: 'partial',
    ...remarksOf([upstreamNotice('The inventory is down.')]),
  }))
  const seams = { log, distribution: createFakeMesh('a@h'), loadSource: async () => source }
  await assert.rejects(runRound(parseConfig(raw, { file: 'test', env: {} }), seams), {
    code: 'not_formed',
    message: /inventory is down/,
  })
  assert.ok(log.lines.some(({ level, message }) => level === 'error' && message.includes('inventory is down')))
})

describe('a round logs an error and fails', () => {
  const MINUTE_MS = 60_000
  const [healthy, down] = [complete('a@h', 'b@h'), failing(new Error('the inventory is down'))]

  /** Returns a function that runs a round some minutes later, and gives its errors. The node is connected to its peer. */
  async function createJob(t: TestContext, state = 'state.json') {
    const sources = [{ static: { name: 'inventory', nodes: [] } }, { static: { name: 'seeds', nodes: [] } }]
    const raw = {
      node: 'a@h',
      topologies: { web: { interval: '1m', sources } },
      agent: { state: join(await directoryWith(t), state) },
    }
    const config = parseConfig(raw, { file: 'test', env: {} })
    const distribution = { self: 'a@h', list: async () => ['b@h'], close: async () => {} }
    let offsetMs = 0
    const clock = { ...systemClock, now: () => Date.now() + offsetMs }
    return async (minutes: number, look: typeof healthy) => {
      offsetMs += minutes * MINUTE_MS
      const log = createMemoryLog()
      const loadSource = async ({ id }) => createScripted(id === 'inventory' ? look : healthy).source
      const errors = await errorsAfter(runRound(config, { log, clock, distribution, loadSource }), log)
      return errors.map(({ message }) => message)
    }
  }

  test('for a source that has been down for longer than policy.stale, until it responds', async (t) => {
    const run = await createJob(t)
    assert.deepEqual([await run(0, healthy), await run(1, down), await run(58, down)], [[], [], []])
    for (const minutes of [61, 63]) {
      assert.match(
        (await run(2, down)).join(),
        new RegExp(`^The inventory source has been down for ${minutes} min.*inventory is down$`),
      )
    }
    assert.deepEqual([await run(1, healthy), await run(1, down)], [[], []])
  })

  test('at once for a source that refuses the credentials', async (t) => {
    for (const code of ['unauthenticated', 'verb_forbidden', 'http_403', 'credentials_refused'] as const) {
      const run = await createJob(t)
      await run(0, healthy)
      assert.match((await run(1, failing(new RollcallError(code, 'Check the token.')))).join(), /denied .*the token/)
    }
  })

  test('for a source that is down for an unknown time', async (t) => {
    const run = await createJob(t)
    assert.match((await run(0, down)).join(), /^The inventory source is down, and no earlier response is known/)
  })

  test('for a state file that cannot be written', async (t) => {
    const run = await createJob(t, 'missing/state.json')
    assert.match((await run(0, healthy)).join(), /^Cannot write the state file/)
  })

  test('for a node that cannot register', async (t) => {
    const run = await createJob(t)
    const refused = (context) => {
      emitEvent(context.log, { type: 'registration_failed' }, 'cannot register this node')
      return healthy(context)
    }
    assert.deepEqual(await run(0, refused), ['cannot register this node'])
  })
})

describe('a round whose sources list nobody', () => {
  const empty = async (context) => ({ ...(await complete()(context)), reason: 'no instance has the tag app=shpo' })

  async function errorsOf(looks: (typeof empty)[], { state, policy = {} }): Promise<string[]> {
    const web = { sources: [{ static: { nodes: [] } }], policy }
    const config = parseConfig({ node: 'a@h', topologies: { web }, agent: { state } }, { file: 'test', env: {} })
    const errors = []
    for (const look of looks) {
      const log = createMemoryLog()
      const { source } = createScripted(look)
      const round = runRound(config, { log, distribution: createFakeMesh('a@h'), loadSource: async () => source })
      errors.push((await errorsAfter(round, log)).map(({ message }) => message).join())
    }
    return errors
  }

  test("logs an error with the source's reason, from the second such run on", async (t) => {
    const state = join(await directoryWith(t), 'state.json')
    const errors = await errorsOf([empty, complete('a@h', 'b@h'), empty, empty], { state })
    assert.deepEqual(errors.slice(0, 3), ['', '', ''])
    assert.match(errors[3], /list no node.*app=shpo/)
  })

  test('does so at once without a state file, and never with minPeers: 0', async () => {
    assert.match((await errorsOf([empty], {})).join(), /list no node/)
    assert.deepEqual(await errorsOf([empty], { policy: { minPeers: 0 } }), [''])
  })
})

test('a round fails for an error at its stop, also one without fields', async () => {
  const topologies = { web: { sources: [{ static: { nodes: [] } }] } }
  const config = parseConfig({ node: 'a@h', topologies }, { file: 'test', env: {} })
  let sourceLog: Log
  const { source } = createScripted((context) => {
    sourceLog = context.log
    return complete('a@h')(context)
  })
  const distribution = createFakeMesh('a@h', { close: async () => sourceLog.error(undefined, 'cleanup failed') })
  const log = createMemoryLog()
  const errors = await errorsAfter(runRound(config, { log, distribution, loadSource: async () => source }), log)
  assert.equal(errors.length, 1)
})

test("the first round with a new registry passes, although the registry's list is partial", async (t) => {
  const origin = { file: 'test', env: {} }
  const served = { web: { hosts: 'any', sources: [{ registry: { store: 'memory', ttl: '3m' } }] } }
  const { url, close } = await serve({
    config: parseConfig({ auth: 'local', topologies: served }, origin),
    log: createMemoryLog(),
    port: 0,
  })
  t.after(close)
  const web = { interval: '1m', sources: [{ function: { url, register: true, timeout: `${HANG_MS}ms` } }] }
  for (const node of ['a@h', 'b@h']) {
    const config = parseConfig({ node, topologies: { web } }, origin)
    await runRound(config, { log: createMemoryLog(), distribution: createFakeMesh(node), timeoutMs: HANG_MS })
  }
})

test('a round logs an error if its lease ends before the next one, whether or not it asks for a ttl', async (t) => {
  const topologies = {
    short: { hosts: 'any', sources: [{ registry: { store: 'memory' } }] },
    long: { hosts: 'any', sources: [{ registry: { store: 'memory', ttl: '150s' } }] },
  }
  const origin = { file: 'test', env: {} }
  const { url, close } = await serve({
    config: parseConfig({ auth: 'local', topologies }, origin),
    log: createMemoryLog(),
    port: 0,
  })
  t.after(close)
  for (const register of [true, { ttl: '3m' }]) {
    const own = { interval: '1m', sources: [{ function: { url, register, timeout: `${HANG_MS}ms` } }] }
    const config = parseConfig({ node: 'a@h', topologies: { short: own, long: own } }, origin)
    const log = createMemoryLog()
    const round = runRound(config, { log, distribution: createFakeMesh('a@h'), timeoutMs: HANG_MS })
    const errors = await errorsAfter(round, log)
    assert.deepEqual(
      errors.map(({ fields }) => [fields.topology, fields.code]),
      [['short', 'lease_too_short']],
    )
    assert.match(errors[0].message, /30 s .*60 s.*ttl/)
  }
})
