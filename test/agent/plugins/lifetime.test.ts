// When the instance of a plugin ends. ../reload.test.ts has the reloads.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createAgent } from '../../../agent/index.ts'
import { runRound } from '../../../agent/once.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { currentPlugin } from '../../../agent/plugins/scope.ts'
import { queryTopologies } from '../../../cli/remote/query-sources.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { createFakeLog, createFakeMesh } from '../../support/fakes.ts'
import { lend } from '../../support/lent-plugin.ts'
import { HANG_MS } from '../../support/until.ts'

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2']

function setUp(members = {}) {
  const instances = []
  const kind = lend(function (...given) {
    instances.push({ signal: this.signal, scope: currentPlugin(), given })
    return { look: () => [A, B], ...members }
  })
  const raw = { node: A, agent: { leaveOnExit: true }, topologies: { web: { sources: [{ [kind]: {} }] } } }
  const config = parseConfig(raw, { file: 'rollcall.yaml', env: {} })
  const log = createFakeLog()
  return {
    config,
    log,
    instances,
    ended: () => instances.map(({ signal }) => signal.aborted),
    open: () => openSource(config.topologies.web.sources[0], { topology: 'web', intervalMs: 5_000, log }),
  }
}

describe("a plugin's instance", { timeout: HANG_MS }, () => {
  it('ends when the agent stops, after it has announced the leave', async () => {
    let atLeave
    const { config, log, ended } = setUp({ leave: () => (atLeave = ended()) })
    const agent = createAgent(config, { log, distribution: createFakeMesh(A) })
    await agent.start()
    await agent.stop()
    assert.deepEqual([atLeave, ended()], [[false], [true]])
  })

  it('ends after a single round', async () => {
    const { config, log, ended } = setUp()
    await runRound(config, { log, distribution: createFakeMesh(A) })
    assert.deepEqual(ended(), [true])
  })

  it('ends after the query of a command', async () => {
    const { config, log, ended } = setUp()
    await queryTopologies(Object.entries(config.topologies), { config, log })
    assert.deepEqual(ended(), [true])
  })

  it('ends if the distribution cannot be opened', async () => {
    const { config, log, ended } = setUp()
    await assert.rejects(createAgent(config, { log }).start(), /distribution/)
    assert.deepEqual(ended(), [true])
  })

  it('ends if it refuses its options', async () => {
    const { open, ended } = setUp({ options: { parse: () => assert.fail('no url') } })
    await assert.rejects(open(), /no url/)
    assert.deepEqual(ended(), [true])
  })

  it('ends when a restart of the node replaces it', async () => {
    const { open, ended } = setUp()
    await (await open()).restart()
    assert.deepEqual(ended(), [true, false])
  })

  it('ends if its source was closed while it loaded', async () => {
    const { open, ended } = setUp()
    const { restart, close } = await open()
    const restarting = restart()
    close()
    await restarting
    assert.deepEqual(ended(), [true, true])
  })

  it('cleans up in its own scope, so that an error there cannot end the agent', async () => {
    const { open, instances } = setUp()
    const { close } = await open()
    let scope
    instances[0].signal.addEventListener('abort', () => (scope = currentPlugin()))
    close()
    assert.equal(scope, instances[0].scope)
  })

  it('keeps the parameters of its factory, and members such as close, for its own use', async (t) => {
    const own = t.mock.fn()
    const { open, instances } = setUp({ close: own, stop: own, dispose: own, end: own })
    const { close } = await open()
    close()
    assert.deepEqual([instances[0].given, own.mock.callCount()], [[], 0])
  })
})
