import assert from 'node:assert/strict'
import { it } from 'node:test'
import { authFor, startServe } from '../support/serve-process.ts'
import { until } from '../support/until.ts'

const MEMBERS = '/v1/topologies/web/members'
const topologies = { web: { sources: [{ registry: { store: 'memory', ttl: '1h' } }] } }
const configFor = (...tokens: string[]) => ({ topologies, auth: authFor(...tokens) })
const as = (token: string, more = {}) => ({ headers: { Authorization: `Bearer ${token}`, ...more } })

it('SIGHUP revokes a token and ends its long poll, and keeps its lease', async (t) => {
  const { url, reload } = await startServe(t, configFor('old'))
  await fetch(`${url}${MEMBERS}/a@h`, { ...as('old'), method: 'PUT', body: '{"id":"1"}' })
  const known = { 'If-None-Match': (await fetch(url + MEMBERS, as('old'))).headers.get('etag') }
  let polled: Response | undefined
  void fetch(`${url}${MEMBERS}?wait=30s`, as('old', known)).then((response) => (polled = response))
  const metrics = async (token: string) => await (await fetch(`${url}/metrics`, as(token))).text()
  await until('the long poll', async () => /waiting_callers\{.*} 1/.test(await metrics('old')))

  assert.partialDeepStrictEqual(await reload(configFor('new')), { type: 'reloaded', msg: 'config reloaded' })
  assert.match(await metrics('new'), /members",status="304"} 1$/m)
  await until('the response to the long poll', () => polled?.status === 304)
  assert.equal((await fetch(url + MEMBERS, as('old'))).status, 401)
  assert.match(await (await fetch(url + MEMBERS, as('new'))).text(), /"a@h"/)
})

it('a broken file is refused in the log, and the old config keeps serving', async (t) => {
  const { url, reload } = await startServe(t, configFor('old'))
  for (const broken of ['topologies: [', '', { ...configFor('new'), core: [] }]) {
    const line = await reload(broken)
    assert.partialDeepStrictEqual(line, { type: 'reload_failed', code: 'config', severity: 'warn' })
    assert.match(line.msg ?? '', /rollcall\.yaml/)
    assert.equal((await fetch(url + MEMBERS, as('old'))).status, 200)
  }
})

it('a reload changes the log level', async (t) => {
  const { reload } = await startServe(t, { ...configFor(), log: { level: 'silent' } })
  assert.equal((await reload(configFor())).type, 'reloaded')
})

it('200 overlapping signals fail no request, and the last config wins', async (t) => {
  const { url, signal, child, ended } = await startServe(t, configFor('always'))
  const responses: Promise<Response>[] = []
  for (let round = 1; round <= 200; round++) {
    responses.push(fetch(`${url}${MEMBERS}/n${round}@h`, { ...as('always'), method: 'PUT', body: '{"id":"1"}' }))
    await signal(round % 7 === 0 ? '[' : configFor('always', `round-${round}`))
  }
  for (const { status } of await Promise.all(responses)) assert.equal(status, 200)
  await until('the last config', async () => (await fetch(url + MEMBERS, as('round-200'))).ok)
  const listed = await (await fetch(url + MEMBERS, as('round-200'))).text()
  assert.equal(listed.match(/@h/g)?.length, 200)
  await signal(configFor('always'))
  child.kill('SIGTERM')
  const { code, stderr } = await ended
  assert.equal(code, 0)
  assert.doesNotMatch(stderr, /MaxListeners/)
})

it('a reload that loses its auth, or has a misread value, keeps the running config', async (t) => {
  const { url, reload } = await startServe(t, configFor('old'))
  const bare = { ...configFor('new'), topologies: { web: { ...topologies.web, policy: { grace: 300 } } } }
  assert.partialDeepStrictEqual(await reload({ topologies }), { type: 'reload_failed', code: 'auth_not_configured' })
  assert.partialDeepStrictEqual(await reload(bare), { type: 'reload_failed', code: 'config' })
  const statuses = [{}, as('new'), as('old')].map(async (init) => (await fetch(url + MEMBERS, init)).status)
  assert.deepEqual(await Promise.all(statuses), [401, 401, 200])
})

it('a reload can revoke the last token that may register', async (t) => {
  const { url, reload, log } = await startServe(t, configFor('leaked'))
  assert.equal((await reload(configFor())).type, 'reloaded')
  assert.equal((await fetch(url + MEMBERS, as('leaked'))).status, 401)
  assert.match(log(), /no_register_scope/)
})

it('a start names each topology that gets the default hosts', async (t) => {
  const all = { ...topologies, jobs: topologies.web, open: { ...topologies.web, hosts: 'any' } }
  const { log, says } = await startServe(t, { auth: 'local', topologies: all })
  await says(/"serving"/)
  const named = Array.from(
    log().matchAll(/"registry_without_hosts","path":\["topologies","(\w+)"/g),
    ([, name]) => name,
  )
  assert.deepEqual(named, ['web', 'jobs'])
})
