// A service whose check fails is listed as leaving, but has not left.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pageRoutes } from '../../../functions/hosts/host-routes.ts'
import { topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, refusal, setUp } from './registry-app.ts'

const SERVICE = { id: '1', connectionless: true, address: { host: '10.0.0.1', port: 3000 } }
const FAILING = { ...SERVICE, status: 'failing' }
const GROUPED = { groupBy: 'basename' }
const ERLANG_NODE = { id: '1', report: { version: '1', connected: 0, expected: 0, missing: [] } }

function start(web = {}) {
  const topologies = topologiesOf({ web: { sources: [{ registry: {} }], hosts: 'any', ...web } })
  const { app, clock, log, put, members } = setUp({ topologies, routes: pageRoutes })
  const leave = (node, id = '1') => app.request(`${MEMBERS}/${node}?id=${id}`, { method: 'DELETE' })
  const health = async (query = '') => await (await app.request(`/v1/topologies/web/health${query}`)).json()
  const history = () => log.lines.map(({ fields }) => fields.type).filter((type) => type?.startsWith('node_'))

  /** Renews these registrations for long enough that the list is complete, and any other lease has expired. */
  async function run(bodies): Promise<void> {
    for (let round = 0; round < 5; round++) {
      clock.pass(10_000)
      for (const [node, body] of Object.entries(bodies)) assert.equal((await put(node, body)).status, 200)
    }
  }

  async function listed(): Promise<string> {
    return (await members()).map(({ status, failing }) => (failing ? 'failing' : status)).join()
  }

  async function verdict(query = ''): Promise<string> {
    const { status, reasons } = await health(query)
    return [status, ...reasons.map(({ code }) => code)].join()
  }

  return { app, clock, put, leave, health, history, run, listed, verdict }
}

describe('a service whose check fails', () => {
  it('returns with the same id, and is refused only after it has left', async () => {
    const { put, leave, listed } = start()
    for (const status of ['failing', 'up', 'failing', 'leaving', 'failing']) {
      await put('a@h', { ...SERVICE, status })
      assert.equal(await listed(), status)
    }
    await leave('a@h')
    assert.equal(await listed(), 'leaving')
    assert.deepEqual(await refusal(put('a@h', FAILING)), [409, 'left'])
  })

  it('keeps its place in a full registry', async () => {
    const { put } = start({ policy: { maxMembers: 1 } })
    await put('a@h', FAILING)
    assert.deepEqual(await refusal(put('b@h', SERVICE)), [503, 'registry_full'])
  })

  it('has each change in the log once', async () => {
    const { leave, run, history } = start()
    for (const body of [FAILING, SERVICE, FAILING]) await run({ 'a@h': body })
    await leave('a@h')
    assert.deepEqual(history(), ['node_registered', 'node_failing', 'node_passing', 'node_failing', 'node_left'])
  })

  it('is logged as a new start if it has restarted', async () => {
    const { put, history } = start()
    for (const body of [FAILING, { ...FAILING, id: '2' }, { ...SERVICE, id: '3' }]) await put('a@h', body)
    assert.deepEqual(history(), [
      'node_registered',
      'node_failing',
      'node_registered',
      'node_failing',
      'node_registered',
    ])
  })

  it('is lost if it crashes, until it leaves', async () => {
    const { run, leave, verdict, history } = start()
    await run({ 'a@h': SERVICE, 'b@h': FAILING })
    await run({ 'a@h': SERVICE })
    assert.equal(await verdict(), 'degraded,lease_expired')
    assert.equal(history().at(-1), 'node_expired')
    await leave('b@h')
    assert.equal(await verdict(), 'connected')
  })

  it('is still a duplicate, and does not pass its failure on when it leaves', async () => {
    const { clock, put, leave, listed, verdict } = start()
    const other = { ...SERVICE, id: '2' }
    for (const body of [other, FAILING, other, FAILING, other, FAILING]) {
      clock.pass(5_000)
      await put('a@h', body)
    }
    assert.equal(await listed(), 'failing')
    assert.match(await verdict(), /duplicate_name/)
    await leave('a@h')
    assert.equal(await listed(), 'up')
  })

  it('is marked on the status page, whose search does not take it for leaving', async () => {
    const { app, put } = start()
    await put('a@h', FAILING)
    const page = async (search) => await (await app.request(`/?q=${search}`)).text()
    assert.match(await page('failing'), /a@h \(check fails\)/)
    assert.match(await page('leaving'), /No node matches/)
  })
})

describe('workers on one port', () => {
  it('fail while none is up and one has yet to drain', async () => {
    const { put, leave, listed } = start()
    const renew = (id, status) => put('a@h', { ...SERVICE, id, status, workerGroup: 'a' })
    await renew('a1', 'up')
    await renew('a2', 'failing')
    assert.equal(await listed(), 'up')
    await renew('a1', 'leaving')
    assert.equal(await listed(), 'failing')
    await leave('a@h', 'a2')
    assert.equal(await listed(), 'leaving')
  })
})

describe('the health', () => {
  it('names a failing service beside one that is up, and does not count it', async () => {
    const { run, health, verdict } = start()
    await run({ 'a@h': SERVICE, 'b@h': FAILING })
    const { status, message, members } = await health()
    assert.equal(status, 'connected')
    assert.match(message, /check fails for b@h/)
    assert.deepEqual(members[1], { node: 'b@h', status: 'leaving', failing: true, address: SERVICE.address })
    assert.equal(await verdict('?members=2'), 'unknown,too_few_members')
  })

  const settings = {
    'by default': {},
    'with minPeers: 0': { web: { policy: { minPeers: 0 } } },
    'beside an Erlang node': { others: { 'app@h': ERLANG_NODE } },
    'beside a group': { web: GROUPED, others: { 'app@h': { ...ERLANG_NODE, address: SERVICE.address } } },
    'for their basename': { web: GROUPED, query: '?group=a' },
  }
  for (const [name, { web, others, query }] of Object.entries(settings)) {
    it(`is degraded while every service fails, ${name}`, async () => {
      const { run, verdict } = start(web)
      await run({ 'a@h': FAILING, ...others })
      assert.match(await verdict(query), /^degraded,check_failing/)
    })
  }
})
