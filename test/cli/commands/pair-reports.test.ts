import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeStatus } from '../../../cli/commands/status.ts'
import { checkPeers } from '../../../cli/doctor/peers.ts'
import { statusOf } from '../../../agent/status/status.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { controllerOf } from '../../support/page-views.ts'
import { createFakeLog } from '../../support/fakes.ts'

const view = controllerOf({ count: 30, down: Array.from({ length: 20 }, (_, index) => index + 1), apart: [29] })

test('status names a pair that cannot connect, however many other peers are missing', () => {
  assert.match(describeStatus(statusOf(view.snapshot(), [])).join(), /0\.39 and shop@10\.0\.0\.10 cannot connect/)
})

test('doctor names a pair that the agent knows, also if it cannot reach the peer itself', async () => {
  const [self, node] = ['a@127.0.0.1', 'b@127.0.0.1']
  const raw = {
    node: self,
    distribution: { beam: { cookie: 'c' } },
    topologies: { web: { sources: [{ static: { nodes: [node] } }] } },
  }
  const place = { file: 'test', env: {} }
  const config = { ...parseConfig(raw, place), node: self }
  const lastError = { code: 'pair_apart', message: `${self} and ${node}`, at: 0, attempt: 1, since: 0 }
  const running = { ...statusOf(view.snapshot(), []), peers: [{ node, state: 'backoff' as const, lastError }] }
  const { state } = view.plan() ?? assert.fail()
  const [result] = await checkPeers(
    { connect: [{ node, attempt: 1, reason: 'new' }], state },
    { ...place, config, log: createFakeLog(), running, links: [] },
  )
  assert.equal(result?.code, 'pair_apart')
  assert.ok(result.message.includes(lastError.message))
})
