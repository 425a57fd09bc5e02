import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { healthDocumentSchema } from '../../../core/api/documents.ts'
import { statusPage } from '../../../functions/routes/status-page.ts'
import { apart, reportOf, WHOLE } from '../../support/reports.ts'
import { topologiesOf } from '../../support/scripted.ts'
import { setUp } from '../registry/registry-app.ts'

const BLUE = ['blue@h1', 'blue@h2', 'blue@h3']
const GREEN = ['green@h4', 'green@h5']

function start(web = {}) {
  const topologies = topologiesOf({ web: { groupBy: 'basename', sources: [{ registry: {} }], ...web } })
  const { app, clock, put } = setUp({ topologies, routes: { '/': statusPage } })
  return {
    app,
    health: async (query = '') =>
      healthDocumentSchema.parse(await (await app.request(`/v1/topologies/web/health${query}`)).json()),
    /** Lets the nodes of each group, and these JavaScript services, renew every 5 s. */
    run: async (seconds: number, groups: string[][], { wiring = WHOLE, services = [] } = {}) => {
      for (let passed = 0; passed < seconds; passed += 5) {
        clock.pass(5_000)
        for (const nodes of groups) {
          for (const node of nodes) await put(node, { id: '1', report: reportOf(node, nodes, wiring) })
        }
        for (const node of services) await put(node, { id: '1', connectionless: true })
      }
    },
  }
}

describe('a topology with groupBy: basename', () => {
  it('is connected while two builds overlap, names both, and counts all members', async () => {
    const { run, health } = start()
    await run(40, [BLUE, GREEN])
    const { status, message, groups, members } = await health()
    assert.equal(status, 'connected')
    assert.match(message, /^Group blue: All 3 members are connected.* Group green: All 2 members are connected/)
    assert.deepEqual(groups, [
      { name: 'blue', status: 'connected', nodes: BLUE },
      { name: 'green', status: 'connected', nodes: GREEN },
    ])
    assert.equal(members.length, 5)
    assert.deepEqual(
      [(await health('?members=5')).status, (await health('?members=6')).status],
      ['connected', 'unknown'],
    )
  })

  it('has the status of its worst group, and names that first', async () => {
    const { run, health } = start({ policy: { minPeers: 1 } })
    const wiring = apart([[BLUE[2]]], { code: 'cookie_rejected', unexpected: true })
    await run(40, [['alone@h6'], BLUE, GREEN], { wiring })
    const { status, reasons, groups } = await health()
    assert.equal(status, 'degraded')
    assert.deepEqual(
      groups.map((group) => group.status),
      ['unknown', 'degraded', 'connected'],
    )
    assert.match(reasons[0].message, /^Group blue: blue@h3 is out of the cluster/)
    assert.match(reasons[1].message, /^Group alone: minPeers needs 2 members/)
  })

  it('says once that its list is incomplete, and calls no group connected then', async () => {
    const { run, health } = start()
    await run(5, [BLUE, GREEN])
    const { reasons, groups } = await health()
    const verdicts = [...reasons.map(({ code }) => code), ...groups.map(({ status }) => status)]
    assert.deepEqual(verdicts, ['incomplete_list', 'unknown', 'unknown'])
  })

  it('does not group JavaScript services', async () => {
    const services = ['api@h7', 'jobs@h8']
    const alone = start()
    await alone.run(40, [], { services })
    const { status, message, groups } = await alone.health()
    assert.deepEqual([status, groups], ['connected', undefined])
    assert.match(message, /^All 2 members are registered/)

    const mixed = start()
    await mixed.run(40, [BLUE], { services })
    const both = await mixed.health()
    assert.deepEqual([both.status, both.groups.length, both.members.length], ['connected', 1, 5])
    const { members } = await (await mixed.app.request('/v1/topologies/web/members')).json()
    assert.equal(members.length, 5)
  })

  it('draws each group by itself', async () => {
    const { run, app } = start()
    await run(40, [BLUE, GREEN])
    assert.match(await (await app.request('/')).text(), /<h3>blue<\/h3>.*?<svg.*<h3>green<\/h3>.*?<svg/s)
  })

  it('gives its nodes a new revision, so that they plan again', async () => {
    const revisions = [start(), start({ groupBy: undefined })].map(async ({ run, app }) => {
      await run(40, [BLUE])
      const body = JSON.stringify({ self: BLUE[0], connected: [] })
      const response = await app.request('/v1/topologies/web/plan', {
        method: 'POST',
        body,
        headers: { accept: 'text/plain' },
      })
      return /^revision (\S+)/m.exec(await response.text())[1]
    })
    assert.notEqual(await revisions[0], await revisions[1])
  })
})
