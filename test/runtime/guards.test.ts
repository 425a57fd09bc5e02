// Every entry of the package that takes a logger. test/clients/typescript/faulty-options.test.ts has `join`.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createAgent } from '../../agent/index.ts'
import { startMember } from '../../beam/index.ts'
import { parseConfig } from '../../core/index.ts'
import { createApp } from '../../functions/index.ts'
import { serve } from '../../functions/node.ts'
import { createFakeMesh } from '../support/fakes.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'
import { withRequest } from '../support/request.ts'

const [SELF, PEER] = ['a@127.0.0.1', 'b@127.0.0.1']
const topologies = { web: { sources: [{ static: { nodes: [SELF, PEER] } }] } }
const config = parseConfig({ node: SELF, topologies, auth: 'none' })
const fail = () => assert.fail('broken')

async function connectsPeer(t, seams) {
  const distribution = createFakeMesh(SELF)
  const agent = createAgent(config, { distribution, ...seams })
  t.after(() => agent.stop())
  await agent.start()
  await until('the connection', async () => (await distribution.list()).includes(PEER))
  await agent.stop()
}

const ENTRIES = {
  createAgent: (t, log) => connectsPeer(t, { log }),
  async createApp(_t, log) {
    assert.equal((await withRequest(createApp({ ...config, log })).request('/v1/topologies/web/members')).status, 200)
  },
  async serve(_t, log) {
    await (await serve({ config, log, port: await freePort() })).close()
  },
  async startMember(_t, log) {
    await (await startMember({ name: SELF, cookie: 'secret', port: await freePort(), log })).stop()
  },
}

describe('a faulty logger', () => {
  for (const [entry, use] of Object.entries(ENTRIES)) {
    it(`does not stop ${entry} if it throws, which says so once`, async (t) => {
      const { mock } = t.mock.method(console, 'warn', () => {})
      await use(t, { debug: fail, info: fail, warn: fail, error: fail })
      assert.equal(mock.calls.filter((call) => call.arguments[1].startsWith('the log option')).length, 1)
    })

    it(`is refused by ${entry} if it lacks a method`, async (t) => {
      for (const log of [() => {}, { error() {} }, { level: 'info', warn() {} }]) {
        await assert.rejects(use(t, log), { code: 'config', message: /log option lacks debug\(\), info\(\)/ })
      }
    })
  }
})
