import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createController } from '../../../agent/controller/controller.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [MEMBER, FIRST, SECOND] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3']
const NODES = new Set([MEMBER, FIRST, SECOND])
const HANDSHAKE = { creation: 1, cookie: 'secret' }

test('of two boot callers whose syncs end at the same moment, the second syncs again to know the first', async (t) => {
  const syncs: { caller: string; required: string[]; end: (peers: Set<string>) => void }[] = []
  const connector = {
    async watch({ node }, { onHandshake }) {
      onHandshake(HANDSHAKE)
      return {
        ...HANDSHAKE,
        links: new Map([...NODES].filter((peer) => peer !== node).map((peer) => [peer, 'visible'])),
        isOwned: true,
        syncGlobal: ({ caller, required }) => new Promise((end) => syncs.push({ caller: caller.name, required, end })),
        async markJoined() {},
        noteBootJoin() {},
        sendHeartbeat() {},
        setListed() {},
        close() {},
      }
    },
  }
  let hold
  const listenForBootCalls = async (options) => void ({ hold } = options)
  const clock = createManualClock()
  const controller = createController(
    { mode: 'controller', cookie: 'secret', boot: 'boot@ops' },
    { self: 'rollcall@ops', log: createFakeLog(), env: {}, clock, connector, listenForBootCalls },
  )
  t.after(() => controller.close())
  const results: string[] = []
  await controller.answerBootCalls({
    graceMs: 60_000,
    refusal: () => undefined,
    onAdmitted() {},
    onResult: ({ node, result, peers }) => results.push(`${node} ${result} with ${peers}`),
  })
  controller.track({ known: NODES, listed: NODES, addresses: new Map(), sources: 'answered' })
  await Promise.all([...NODES].map((node) => controller.connect(node, { signal: t.signal })))

  /** Ends all running syncs in one turn, each with only the peers that it required, and returns them. */
  async function endSyncs() {
    await clock.advance(100)
    const running = syncs.splice(0)
    for (const { required, end } of running) end(new Set(required))
    await clock.advance(0)
    return Object.fromEntries(running.map(({ caller, required }) => [caller, required.toSorted()]))
  }

  for (const name of [FIRST, SECOND]) void hold({ name, ...HANDSHAKE }, t.signal)
  assert.deepEqual(await endSyncs(), { [FIRST]: [MEMBER], [SECOND]: [MEMBER] })
  assert.deepEqual(results, [`${FIRST} joined with 1`])
  assert.deepEqual(await endSyncs(), { [SECOND]: [MEMBER, FIRST] })
  assert.deepEqual(results, [`${FIRST} joined with 1`, `${SECOND} joined with 2`])
})
