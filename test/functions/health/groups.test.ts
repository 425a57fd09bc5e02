import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { healthDocumentSchema } from '../../../core/protocol/verdict-documents.ts'
import { parseReport } from '../../../core/health/report.ts'
import { statusPage } from '../../../functions/page/status-page.ts'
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
    put,
    health: async (query = '') =>
      healthDocumentSchema.parse(await (await app.request(`/v1/topologies/web/health${query}`)).json()),
    /** Lets the nodes of each group, and these JavaScript services, renew every 5 s. `sees` has their `otherGroups`. */
    run: async (seconds: number, groups: string[][], { wiring = WHOLE, services = [], sees = {} } = {}) => {
      for (let passed = 0; passed < seconds; passed += 5) {
        clock.pass(5_000)
        for (const nodes of groups) {
          for (const node of nodes) {
            await put(node, { id: '1', report: { ...reportOf(node, nodes, wiring), otherGroups: sees[node] } })
          }
        }
        for (const node of services) await put(node, { id: '1', connectionless: true })
      }
    },
  }
}

describe('a topology with groupBy: basename', () => {
  it('is connected while two builds overlap, names both, and counts the larger', async () => {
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
      [(await health('?members=3')).status, (await health('?members=4')).status],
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

describe('groups that are connected to each other', () => {
  const sees = { 'blue@h1': ['green'], 'green@h4': ['blue', 'shell'] }

  async function startMerged() {
    const started = start()
    await started.run(40, [BLUE, GREEN, ['red@h6']], { sees })
    assert.equal((await started.health()).status, 'degraded')
    return started
  }

  it('are a fault that names them and their nodes, until they are apart', async () => {
    const { run, health } = await startMerged()
    const { message, reasons, groups, members } = await health()
    assert.deepEqual(reasons, [{ code: 'groups_merged', message, nodes: ['blue@h1', 'green@h4'] }])
    assert.match(message, /blue, green .*blue@h1, green@h4 .*Stop all but one/)
    assert.deepEqual(
      groups.map(({ status }) => status),
      ['degraded', 'degraded', 'connected'],
    )
    assert.deepEqual(
      members.flatMap(({ node, status }) => (status === 'degraded' ? node : [])),
      reasons[0].nodes,
    )
    await run(5, [BLUE, GREEN, ['red@h6']])
    assert.equal((await health()).status, 'connected')
  })

  it('are no fault once one has stopped, although its last reports still count', async () => {
    const { run, health } = await startMerged()
    await run(5, [GREEN])
    assert.equal((await health()).status, 'connected')
  })

  it('are no fault while the connected node of one is leaving', async () => {
    const { put, health } = await startMerged()
    await put('blue@h1', {
      id: '1',
      status: 'leaving',
      report: { ...reportOf('blue@h1', BLUE), otherGroups: ['green'] },
    })
    assert.notEqual((await health()).status, 'degraded')
  })

  it('are no fault once the report of one is too old', async () => {
    const { run, put, health } = await startMerged()
    for (let round = 0; round < 12; round++) {
      await run(5, [GREEN, ['red@h6']], { sees })
      for (const node of BLUE) await put(node, { id: '1' })
    }
    assert.equal((await health()).status, 'unknown')
  })

  it('are not concluded from guests, even if one has the basename of a group', async () => {
    const { run, health } = start()
    await run(40, [BLUE, GREEN], { sees: { 'blue@h1': ['blue', 'shell'], 'green@h4': ['blue', 'shell'] } })
    assert.equal((await health()).status, 'connected')
  })

  it('can be told from guests by the Erlang client, whose plan names the other groups', async () => {
    const lines = [start(), start({ groupBy: undefined })].map(async ({ run, app }) => {
      await run(5, [BLUE, GREEN, ['red@h6', '$(id)@h7']])
      const body = JSON.stringify({ self: BLUE[0], connected: [] })
      const request = { method: 'POST', body, headers: { accept: 'text/plain' } }
      const response = await app.request('/v1/topologies/web/plan', request)
      return /^groups .*/m.exec(await response.text())?.[0]
    })
    assert.deepEqual(await Promise.all(lines), ['groups green red', undefined])
  })

  it('are truncated in a report, like its other lists', () => {
    const otherGroups = Array.from({ length: 11 }, () => 'x'.repeat(256))
    const report = parseReport({ version: '1', connected: 0, otherGroups })
    assert.deepEqual(report.otherGroups, Array(10).fill('x'.repeat(255)))
  })
})
