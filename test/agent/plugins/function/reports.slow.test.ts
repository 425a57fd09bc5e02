import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { runRound } from '../../../../agent/once.ts'
import { isNews } from '../../../../agent/plugins/function/reporter.ts'
import { createFunctionSource } from '../../../../agent/plugins/function/source.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { RollcallError } from '../../../../core/common/error.ts'
import { portableSources } from '../../../../sources/portable.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { VERSION } from '../../../../runtime/version.ts'
import { directoryWith } from '../../../cli/set-up.ts'
import { setUp } from '../../../functions/registry/registry-app.ts'
import { createFakeMesh } from '../../../support/fakes.ts'
import { createManualClock } from '../../../support/manual-clock.ts'
import { createMemoryLog, topologiesOf } from '../../../support/scripted.ts'

const [A, B] = ['a@h', 'b@h']

/** A job reads a real file, so its time must run. `advance` skips the minute between two jobs. */
function createSkippingClock() {
  let skippedMs = 0
  return { ...systemClock, now: () => Date.now() + skippedMs, advance: async (ms: number) => void (skippedMs += ms) }
}

/** The agent of A, and a function that lists A and B. `intercept` may respond in its place. */
function start({ register, web = {}, state, clock = createManualClock(), intercept = (_request) => undefined }) {
  const sources = [{ static: { nodes: [A, B] } }, ...(register ? [{ registry: { ttl: '5m' } }] : [])]
  const { app } = setUp({ topologies: topologiesOf({ web: { sources } }), loaders: portableSources, now: clock.now })
  const sent: string[] = []
  async function fetch(url, init) {
    if (init.method !== 'GET') sent.push(init.method)
    return intercept(init) ?? (await app.request(url, init))
  }
  async function loadSource() {
    const source = createFunctionSource({ clock })
    const [look, watch] = [source.look.bind(source), source.watch.bind(source)]
    return {
      ...source,
      look: (options, context) => look(options, { ...context, fetch }),
      watch: (options, context) => watch(options, { ...context, fetch }),
    }
  }
  const peer = { isRefusing: false }
  const distribution = createFakeMesh(A, {
    async connect(node) {
      if (peer.isRefusing) throw new RollcallError('cookie_rejected', 'Another cookie.')
      distribution.links.add(node)
    },
  })
  const own = { ...web, sources: [{ function: { url: 'http://function.test', register } }] }
  const config = parseConfig({ node: A, topologies: { web: own }, agent: { state } }, { file: 'test', env: {} })
  const seams = { log: createMemoryLog(), clock, distribution, loadSource }
  const health = async () => await (await app.request('/v1/topologies/web/health')).json()

  return {
    clock,
    sent,
    health,
    log: seams.log,
    report: async () => (await health()).members[0].report,
    refuse: (isRefusing: boolean) => {
      peer.isRefusing = isRefusing
      distribution.links.clear()
    },
    runAgent: async (t: TestContext) => {
      const agent = createAgent(config, seams)
      t.after(() => agent.stop())
      await agent.start()
    },
    runJob: async () => {
      sent.length = 0
      await runRound(config, seams).catch((error) => assert.equal(error.code, 'not_formed'))
      await clock.advance(60_000)
    },
  }
}

for (const register of [true, false]) {
  describe(register ? 'a node that registers' : 'a node that does not register', () => {
    it('reports a fault and its repair within seconds, and at rest rarely', async (t) => {
      const { runAgent, clock, health, report, refuse, sent } = start({ register })
      await runAgent(t)
      await clock.advance(15_000)
      const { ageMs: _, ...first } = await report()
      assert.deepEqual(first, { version: VERSION, connected: 1, expected: 1, missing: [] })
      refuse(true)
      await clock.advance(20_000)
      assert.match((await health()).message, /b@h is out.*cookie_rejected/)
      refuse(false)
      await clock.advance(25_000)
      assert.deepEqual((await report()).missing, [])
      sent.length = 0
      await clock.advance(240_000)
      assert.deepEqual(sent, register ? ['PUT', 'PUT'] : ['POST', 'POST', 'POST', 'POST'])
    })

    it('dates each report, so that the function can recognize a late one', async (t) => {
      const clock = createManualClock()
      const ages = new Set()
      function intercept({ body }) {
        const { report } = JSON.parse(body ?? '{}')
        if (report) ages.add(clock.now() - report.sentAt)
      }
      await start({ register, clock, intercept }).runAgent(t)
      await clock.advance(240_000)
      assert.deepEqual([...ages], [0])
    })

    it('sends no more in a lasting fault than at rest, and the health still names it', async (t) => {
      const { runAgent, clock, health, refuse, sent } = start({ register })
      refuse(true)
      await runAgent(t)
      // The first renewal can take 60% of the ttl.
      await clock.advance(200_000)
      sent.length = 0
      await clock.advance(240_000)
      assert.deepEqual(sent, register ? ['PUT', 'PUT'] : ['POST', 'POST', 'POST', 'POST'])
      assert.match((await health()).message, /b@h is out.*cookie_rejected/)
    })

    for (const hasState of [true, false]) {
      it(`reports from a cron job ${hasState ? 'with' : 'without'} a state file, at rest with one request`, async (t) => {
        const state = hasState ? join(await directoryWith(t), 'state.json') : undefined
        const { runJob, health, report, refuse, sent } = start({ register, state, clock: createSkippingClock() })
        for (let run = 0; run < 3; run++) await runJob()
        assert.deepEqual([sent.length, (await report()).connected], [1, 1])
        refuse(true)
        for (let run = 0; run < 2; run++) await runJob()
        assert.match((await health()).message, /b@h is out.*cookie_rejected/)
      })
    }
  })
}

it('a sidecar says that its mesh is partial', async (t) => {
  const { runAgent, clock, health } = start({ register: true, web: { mesh: { to: ['other@*'] } } })
  await runAgent(t)
  await clock.advance(15_000)
  const { mesh, members } = await health()
  assert.deepEqual([mesh, members[0].report.expected], ['partial', 0])
})

it('a report is news as in the Erlang client', () => {
  const table = readFileSync(new URL('../../../clients/erlang/report-news.txt', import.meta.url), 'utf8')
  const reportOf = (missing: number) => ({ version: VERSION, connected: 2 - missing, expected: 2 })
  for (const row of table.match(/^\d.*/gm)) {
    const [sent, at, now, expected] = row.split(/ +/).map((word) => JSON.parse(word))
    assert.equal(isNews(reportOf(now), { report: reportOf(sent), since: 0, at }), expected, row)
  }
})

const FORBIDDEN = { type: '', title: '', status: 403, code: 'verb_forbidden', detail: 'No plan scope.' }

it('a sidecar stops reporting without a warning if its token may only read', async (t) => {
  const intercept = ({ method }) => (method === 'POST' ? Response.json(FORBIDDEN, { status: 403 }) : undefined)
  const { runAgent, clock, sent, log } = start({ register: false, intercept })
  await runAgent(t)
  await clock.advance(180_000)
  assert.deepEqual(sent, ['POST'])
  assert.deepEqual(
    log.lines.filter(({ message }) => message.includes('health')).map(({ level }) => level),
    ['info'],
  )
})
