// Which sources a reload keeps, and which it ends.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { assembleAgent } from '../../agent/agent.ts'
import { parseConfig } from '../../core/config/config.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { complete, createFakeController, createFakeLog, createFakeMesh, looking } from '../support/fakes.ts'
import { lend } from '../support/lent-plugin.ts'
import { createManualClock } from '../support/manual-clock.ts'
import { HANG_MS } from '../support/until.ts'

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2']
const PLUGIN = lend(undefined)
const entry = (name: string, options = {}) => ({ [PLUGIN]: { name, ...options } })
const ONE = { sources: [entry('a')] }

/** Starts an agent with the topology `first`. `reload` gives it another one. */
async function start(t: TestContext, first, { raw = {}, seams = {} } = {}) {
  const directory = await temporaryDirectory({})
  const clock = createManualClock()
  const file = join(directory.path, 'rollcall.yaml')
  let web = first
  const read = () => parseConfig(structuredClone({ node: A, topologies: { web }, ...raw }), { file, env: {} })
  const configFile = { path: file, differsFrom: () => false, reload: (apply) => apply(read()) }
  const distribution = createFakeMesh(A)
  const running = assembleAgent(read(), { log: createFakeLog(), clock, distribution, configFile, ...seams })
  t.after(() => running.agent.stop().then(() => directory.remove()))
  await running.agent.start()
  await clock.advance(100)

  async function reload(next = web): Promise<void> {
    web = next
    await running.reload()
    await clock.advance(100)
  }
  return { ...running, reload, distribution, directory: directory.path }
}

/** Lends a plugin that watches, and records the life of its numbered instances. `take` returns the new records. */
function lendWatcher({ onCreate = (_id, _signal): unknown => undefined, onWatch = (_options, _context) => {} } = {}) {
  const records: string[] = []
  let count = 0
  lend(async function () {
    const id = ++count
    records.push(`create ${id}`)
    this.signal.addEventListener('abort', () => records.push(`end ${id}`))
    await onCreate(id, this.signal)
    return {
      async *watch(options, context) {
        records.push(`watch ${id}`)
        context.signal.addEventListener('abort', () => records.push(`unwatch ${id}`))
        onWatch(options, context)
        yield [A, B]
        await once(context.signal, 'abort')
      },
    }
  })
  return { take: () => records.splice(0) }
}

const STARTED = ['create 1', 'watch 1']
const REPLACED = [...STARTED, 'create 2', 'unwatch 1', 'end 1', 'watch 2']
const failRegistration = ({ log, source }) => log.warn({ type: 'registration_failed', source }, 'refused')

describe('a reload keeps a source', { timeout: HANG_MS }, () => {
  it('and its watch, whatever else changes', async (t) => {
    const { take } = lendWatcher()
    const { reload } = await start(t, ONE)
    await reload()
    await reload({
      sources: [{ static: { nodes: [B] } }, entry('a')],
      hosts: ['10.0.0.0/8'],
      policy: { maxWait: '9s' },
    })
    assert.deepEqual(take(), STARTED)
  })

  it('that edits its options', async (t) => {
    const { take } = lendWatcher({ onWatch: (options) => void (options.port ??= 80) })
    const { reload } = await start(t, ONE)
    await reload()
    assert.deepEqual(take(), STARTED)
  })

  it('and polls it at once', async (t) => {
    const nodes = [A]
    lend({ look: () => nodes })
    const { reload, distribution } = await start(t, ONE)
    nodes.push(B)
    await reload()
    assert.deepEqual([...distribution.links], [B])
  })

  it('and a failure of its registration that begins during the reload', async (t) => {
    let first
    lendWatcher({
      onWatch: (_options, context) => void (first ??= context),
      onCreate: (id) => id === 2 && failRegistration(first),
    })
    const { reload, view } = await start(t, ONE)
    await reload({ sources: [entry('a'), entry('b')] })
    assert.equal(view.events.troubles().get('registration_failed'), 1)
  })

  it('whose reports then follow the new config', async (t) => {
    let report
    const source = looking(async (_options, context) => {
      report ??= context.report
      return complete(context.source, context.now(), [A, B])
    })
    const sources = [{ function: { url: 'http://127.0.0.1:1' } }]
    const { reload } = await start(t, { sources }, { seams: { loadSource: async () => source } })
    await reload({ sources, mesh: { degree: 4 } })
    assert.equal(report().partial, true)
  })
})

describe('a reload ends a source', { timeout: HANG_MS }, () => {
  const edits = { options: { sources: [entry('a', { port: 81 })] }, interval: { ...ONE, interval: '9s' } }
  for (const [what, next] of Object.entries(edits)) {
    it(`after a change of its ${what}, before the new one watches`, async (t) => {
      const { take } = lendWatcher()
      const { reload, agent } = await start(t, { ...ONE, interval: '8s' })
      await reload({ interval: '8s', ...next })
      assert.deepEqual(take(), REPLACED)
      await agent.stop()
      assert.deepEqual(take(), ['unwatch 2', 'end 2'])
    })
  }

  it('that is removed', async (t) => {
    const { take } = lendWatcher()
    const { reload } = await start(t, ONE)
    await reload({ sources: [{ static: { nodes: [B] } }] })
    assert.deepEqual(take(), [...STARTED, 'unwatch 1', 'end 1'])
  })

  it('after each change of a file that its options name', async (t) => {
    const { take } = lendWatcher()
    const { reload, directory } = await start(t, { sources: [entry('a', { auth: { file: 'key' } })] })
    for (const key of ['first', 'the second']) {
      await writeFile(join(directory, 'key'), key)
      await reload()
      await reload()
    }
    assert.deepEqual(take(), [...REPLACED, 'create 3', 'unwatch 2', 'end 2', 'watch 3'])
  })

  it('whose registration is failing', async (t) => {
    let first
    const { take } = lendWatcher({ onWatch: (_options, context) => void (first ??= context) })
    const { reload, view } = await start(t, ONE)
    failRegistration(first)
    await reload()
    assert.deepEqual([take(), view.events.troubles().get('registration_failed')], [REPLACED, 0])
  })

  const empty = looking(async (_options, { source, now }) => complete(source, now(), []))

  it('that has AWS credentials', async (t) => {
    const loadSource = t.mock.fn(async () => empty)
    const { reload } = await start(t, { sources: [{ ec2: { tags: { app: 'web' } } }] }, { seams: { loadSource } })
    await reload()
    assert.equal(loadSource.mock.callCount(), 2)
  })

  for (const edit of [{ hosts: ['10.0.0.0/8'] }, { policy: { maxWait: '9s' } }]) {
    it(`that discovers names for a controller, after a change of ${Object.keys(edit)[0]}`, async (t) => {
      const loadSource = t.mock.fn(async (_source) => empty)
      const sources = [{ static: { nodes: [B] } }, { dns: { query: 'app.test.' } }]
      const raw = { distribution: { beam: { mode: 'controller', cookie: 'a-test-cookie' } } }
      const seams = { loadSource, distribution: undefined, driver: createFakeController(createFakeMesh(A)) }
      const { reload } = await start(t, { sources }, { raw, seams })
      await reload()
      await reload({ sources, ...edit })
      const kinds = loadSource.mock.calls.map(({ arguments: [source] }) => source.kind)
      assert.deepEqual(kinds.slice(2), ['dns'])
    })
  }
})

describe('a refused reload ends only the sources that it has opened', { timeout: HANG_MS }, () => {
  it('if another one cannot be loaded', async (t) => {
    const [loaded, ended] = [Promise.withResolvers<void>(), Promise.withResolvers()]
    const { take } = lendWatcher({
      async onCreate(id, signal) {
        if (id === 1) return
        signal.addEventListener('abort', ended.resolve)
        await loaded.promise
      },
    })
    const { reload } = await start(t, ONE)
    await assert.rejects(reload({ sources: [entry('a'), entry('b'), { './missing.mjs': {} }] }), { code: 'config' })
    loaded.resolve()
    await ended.promise
    await reload(ONE)
    assert.deepEqual(take(), [...STARTED, 'create 2', 'end 2'])
  })

  it('if the node has left', async (t) => {
    const { take } = lendWatcher()
    const { reload, leave } = await start(t, ONE)
    await leave()
    await assert.rejects(reload({ sources: [entry('a'), entry('b')] }), { code: 'leaving' })
    assert.deepEqual(take(), [...STARTED, 'create 2', 'end 2'])
  })

  it('if the agent stops meanwhile', async (t) => {
    const { take } = lendWatcher({ onCreate: (id) => id === 2 && agent.stop() })
    const { reload, agent } = await start(t, ONE)
    await assert.rejects(reload({ sources: [entry('b')] }), { code: 'stopped' })
    assert.deepEqual(take(), [...STARTED, 'create 2', 'unwatch 1', 'end 1', 'end 2'])
  })

  it("if a factory needs its old instance's port, and says what to do", async (t) => {
    let port = 0
    const { take } = lendWatcher({
      async onCreate(_id, signal) {
        const server = createServer().listen({ host: '127.0.0.1', port, signal })
        await once(server, 'listening')
        port = server.address().port
      },
    })
    const { reload } = await start(t, ONE)
    await assert.rejects(reload({ ...ONE, interval: '9s' }), /EADDRINUSE.*restart the agent, or listen in watch/)
    assert.deepEqual(take(), [...STARTED, 'create 2', 'end 2'])
  })
})
