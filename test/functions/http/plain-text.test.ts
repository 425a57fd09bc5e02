import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RollcallError } from '../../../core/common/error.ts'
import type { Plan } from '../../../core/plan/types.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { prefersText } from '../../../functions/http/plain-text.ts'
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'

const TEXT = { accept: 'text/plain' }

function setUp(name = 'static', longPoll?: AbortSignal) {
  const clock = createClock()
  const scripted = createScripted(complete('a@h', { node: 'b@h', status: 'leaving', id: 'i-1\nmember x@h up' }))
  const app = buildApp({
    topologies: topologiesOf({ web: { sources: [{ static: { name, nodes: [] } }], policy: { disconnect: 'absent' } } }),
    auth: 'none',
    loaders: { static: async () => scripted.source },
    longPoll,
    now: clock.now,
    log: createMemoryLog(),
  })

  async function read(path: string, init?: { method: string; body: string }): Promise<string[]> {
    const response = await app.request(path, { headers: TEXT, ...init })
    assert.equal(response.headers.get('content-type'), 'text/plain; charset=utf-8')
    assert.equal(response.headers.get('vary'), 'Accept')
    const text = await response.text()
    assert.ok(text.endsWith('\n'), text)
    return text.slice(0, -1).split('\n')
  }

  /** Returns the lines of a plan without its last one, and the state in that. */
  async function plan(connected: readonly string[], state: unknown = null, self = 'a@h') {
    const body = JSON.stringify({ self, connected, state })
    const lines = await read('/v1/topologies/web/plan', { method: 'POST', body })
    const last = lines.pop() ?? ''
    assert.match(last, /^state \{/)
    // rest.test.ts has the lines for a caller that rests.
    return {
      lines: lines.filter((line) => !/^(lag|revision|rest) /.test(line)),
      state: JSON.parse(last.slice('state '.length)) as unknown,
    }
  }
  return { app, clock, scripted, read, plan }
}

describe('the next plan', () => {
  type Lookup = ReturnType<typeof complete>

  const down = failing(new RollcallError('unreachable', 'The source is down.'))
  const healthy = complete('a@h', 'b@h')
  const partial: Lookup = async (context) => ({ ...(await healthy(context)), outcome: 'partial', reason: 'truncated' })

  /** Makes one plan after each lookup, and returns the values of `recheck`. */
  async function rechecksAfter(lookups: readonly Lookup[], longPoll?: AbortSignal): Promise<number[]> {
    const { clock, scripted, plan } = setUp('static', longPoll)
    const rechecks: number[] = []
    let state: unknown = null
    for (const lookup of lookups) {
      scripted.say(lookup)
      clock.pass(5_000)
      const made = await plan(['b@h'], state)
      state = made.state
      rechecks.push(Number(made.lines.at(-1)?.slice('recheck '.length)))
    }
    return rechecks
  }

  it('is due after one interval while a source fails', async () => {
    assert.deepEqual(await rechecksAfter([healthy, down, healthy]), [60_000, 5_000, 60_000])
  })

  it('is due after one interval while the list is partial, unless a long poll will announce the rest', async (t) => {
    assert.deepEqual(await rechecksAfter([partial, healthy]), [5_000, 60_000])
    assert.deepEqual(await rechecksAfter([partial], t.signal), [60_000])
  })
})

describe('a plain-text response', () => {
  it('lists the outcome and the members, and no text from a source begins a line', async () => {
    const { read } = setUp()
    assert.deepEqual(await read('/v1/topologies/web/members'), [
      'outcome complete',
      'member a@h up',
      'member b@h leaving i-1 member x@h up',
    ])
  })

  it('lists a name with a port, and only counts a name that is code', async () => {
    const { scripted, read } = setUp()
    scripted.say(complete('c$(true)@h', 'd@h:4000'))
    assert.deepEqual(await read('/v1/topologies/web/members'), ['outcome complete', 'skipped 1', 'member d@h:4000 up'])
  })

  it('names only Erlang nodes in the plan of an Erlang node, also with a state that has others', async () => {
    const { app, scripted, plan } = setUp()
    scripted.say(complete('a@h', 'b@h', 'c#{1+1}@h', 'd@h:4000'))
    const body = JSON.stringify({ self: 'a@h', connected: [] })
    const asJson = (await (await app.request('/v1/topologies/web/plan', { method: 'POST', body })).json()) as Plan
    assert.equal(asJson.connect.length, 3)
    const first = await plan([])
    assert.deepEqual(first.lines.slice(1, -3), ['source static complete', 'skipped 2', 'connect b@h new'])
    assert.doesNotMatch(JSON.stringify([first, await plan(['b@h'], asJson.state)]), /1\+1|4000/)
    assert.equal((await plan(['b@h'], first.state)).lines[0], 'formed yes')
  })

  it('names nodes with a port in the plan of such a node, and none whose name is code', async () => {
    const { scripted, plan } = setUp()
    scripted.say(complete('a@h:4000', 'c$(true)@h', 'd@h:4000'))
    const { lines } = await plan([], null, 'a@h:4000')
    assert.deepEqual(lines.slice(2, -2), ['skipped 1', 'connect d@h:4000 new', 'peers d@h:4000'])
  })

  it('gives a plan with one record per line, and its state at the end', async () => {
    const { scripted, plan } = setUp()
    const address = { host: 'fd00::1', port: 4370 }
    scripted.say(complete('a@h', 'b@h', { node: 'c@h', status: 'up', address }))
    const first = await plan([])
    assert.deepEqual(first.lines, [
      'formed no',
      'source static complete',
      'connect b@h new',
      'connect c@h new [fd00::1]:4370',
      'peers b@h c@h',
      'policy - yes',
      'recheck 5000',
    ])
    assert.deepEqual((await plan(['b@h', 'c@h'], first.state)).lines, [
      'formed yes',
      'source static complete',
      'peers b@h c@h',
      'policy - yes',
      'recheck 60000',
    ])
  })

  it('says whom to disconnect, and that this node is to leave', async () => {
    const { clock, scripted, plan } = setUp()
    const everybody = ['a@h', 'b@h', 'c@h', 'd@h', 'e@h']
    async function linesAfterMisses(absent: string): Promise<string[]> {
      scripted.say(complete(...everybody))
      let { state } = await plan(everybody.slice(1))
      scripted.say(complete(...everybody.filter((node) => node !== absent)))
      for (let round = 0; round < 20; round++) {
        clock.pass(5_000)
        const answer = await plan(everybody.slice(1), state)
        state = answer.state
        const [recheck = ''] = answer.lines.slice(-1)
        assert.ok(Number(recheck.slice('recheck '.length)) <= 5_000, `${recheck}, while a node is missing`)
        const orders = answer.lines.filter((line) => /^(disconnect|leave)/.test(line))
        if (orders.length > 0) return orders
      }
      return []
    }
    assert.deepEqual(await linesAfterMisses('e@h'), ['disconnect e@h absent'])
    assert.deepEqual(await linesAfterMisses('a@h'), ['leave'])
  })

  it('lists the oldest peer first', async () => {
    const { clock, scripted, plan } = setUp()
    const listed = ['a@h']
    for (const node of ['d@h', 'b@h', 'c@h']) {
      listed.push(node)
      scripted.say(complete(...listed))
      clock.pass(5_000)
      await plan([])
    }
    assert.ok((await plan([])).lines.includes('peers d@h b@h c@h'))
  })

  it('names a source in one word, because clients split a line at its spaces', async () => {
    const { plan } = setUp('nodes of the shop')
    assert.deepEqual((await plan([])).lines.slice(0, 2), ['formed yes', 'source nodes_of_the_shop complete'])
  })

  it('names the error of a source that fails, and gives an error as one line', async () => {
    const { scripted, plan, read } = setUp()
    scripted.say(failing(new RollcallError('dns_servfail', 'The DNS server returned SERVFAIL.')))
    assert.deepEqual((await plan([])).lines.slice(0, 2), ['formed no', 'source static failed dns_servfail'])
    // Deployed Erlang clients read the code only if the second word starts with a bracket.
    assert.match((await read('/v1/topologies/web/members')).join('\n'), /^no_answer_yet \[function\] .+$/)
    assert.match((await read('/nowhere')).join('\n'), /^not_found \[function\] .*\/openapi\.json.*$/)
    assert.match((await read('/v1/topologies/web/plan')).join('\n'), /^method_not_allowed .* POST\.$/)
    const body = JSON.stringify({ self: 'a@h', connected: [], state: 'x' })
    assert.match(
      (await read('/v1/topologies/web/plan', { method: 'POST', body })).join('\n'),
      /^bad_state \[function\] .+$/,
    )
  })

  it('has the revision of its members, from which a caller can wait for the next change', async () => {
    const { app } = setUp()
    const body = '{"self":"a@h","connected":[]}'
    const answer = await app.request('/v1/topologies/web/plan', { method: 'POST', body, headers: TEXT })
    const revision = answer.headers.get('rollcall-revision')
    const headers = { ...TEXT, 'if-none-match': `W/"${revision}"` }
    assert.equal((await app.request('/v1/topologies/web/members', { headers })).status, 304)
  })

  it('is for callers that prefer text/plain to JSON, and for no others', () => {
    const table: [string | undefined, boolean][] = [
      ['text/plain', true],
      ['text/*', true],
      ['text/plain, */*', true],
      ['text/plain;charset=utf-8', true],
      ['application/json;q=0.5, text/plain', true],
      ['text/html, text/plain;q=0.9, */*;q=0.8', true],
      [undefined, false],
      ['', false],
      ['*/*', false],
      ['application/json, text/plain, */*', false],
      ['text/plain;q=0.5, application/json', false],
      ['text/plain;q=0', false],
      ['text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8', false],
      ['text/html', false],
    ]
    for (const [accept, wanted] of table) assert.equal(prefersText(accept), wanted, accept)
  })
})
