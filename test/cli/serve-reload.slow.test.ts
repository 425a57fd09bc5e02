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
  const { reload } = await startServe(t, { topologies, log: { level: 'silent' } })
  assert.equal((await reload({ topologies })).type, 'reloaded')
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

it('a start or a reload without auth warns, and one with auth: none does not', async (t) => {
  const { reload, log } = await startServe(t, { topologies })
  const warnings = () => log().match(/"level":40.*"type":"auth_missing"/g)?.length
  for (const config of [configFor('old'), { topologies, auth: 'none' }]) await reload(config)
  assert.equal(warnings(), 1)
  await reload({ topologies })
  assert.equal(warnings(), 2)
})
