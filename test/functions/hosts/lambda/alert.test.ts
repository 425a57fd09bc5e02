import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createHandler } from '../../../../functions/lambda-host.ts'
import { eventOf } from '../../../peers/aws/lambda.ts'

const SCHEDULED = { source: 'aws.events', 'detail-type': 'Scheduled Event', detail: {} }
const sources = [{ static: { nodes: ['a@h'] } }]

async function start(t: TestContext, topologies: object) {
  t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2026, 0, 1) })
  const info = t.mock.method(console, 'info', () => undefined)
  const config = { topologies, auth: 'none', log: { level: 'silent' } }
  const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) })
  async function plan(report?: object): Promise<void> {
    const body = JSON.stringify({ self: 'a@h', connected: [], report })
    const request = new Request('https://a.test/v1/topologies/web/plan', { method: 'POST', body })
    await handler((await eventOf(request, 'function-url')) as never)
  }
  return {
    plan,
    check: () => handler(SCHEDULED as never),
    lines: () => info.mock.calls.map((call) => call.arguments[0]),
  }
}

describe("the log for Lambda's alarms", { timeout: 60_000 }, () => {
  it('has each topology that opts in after a scheduled event, whatever the log level', async (t) => {
    const { check, lines } = await start(t, { 'café 1': { sources, alert: true }, other: { sources } })
    await check()
    assert.deepEqual(lines(), [{ topology: 'caf%C3%A9%201', alert: 1 }])
  })

  it('has a connected cluster once a minute between those events', async (t) => {
    const { plan, lines } = await start(t, { web: { sources, alert: true } })
    t.mock.timers.tick(10_000)
    await plan()
    assert.deepEqual(lines(), [])
    for (let seconds = 0; seconds < 120; seconds += 10) {
      t.mock.timers.tick(10_000)
      await plan({ version: '1', connected: 0 })
    }
    const line = { topology: 'web', alert: 0 }
    assert.deepEqual(lines(), [line, line])
  })

  it('fails the scheduled invocation if the config is invalid', async (t) => {
    t.mock.method(console, 'error', () => undefined)
    await assert.rejects((await start(t, {})).check(), /ROLLCALL_CONFIG is invalid/)
  })
})
