import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createController } from '../../../../agent/distributions/controller/controller.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { createManualClock } from '../../../support/manual-clock.ts'

const [A, B, C] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3'] as const

test('a dial succeeds only when the list has its node, although most other nodes are still silent', async (t) => {
  const clock = createManualClock()
  const silent = Promise.withResolvers<never>()
  const watched = { links: new Map(), isOwned: true, requireAnswer: async () => undefined, close() {} }
  const connector = { watch: async (node) => (node === A ? watched : await silent.promise), forget() {} }
  const controller = createController(
    { mode: 'controller', cookie: 'a-cookie' },
    { self: 'rollcall@ops', log: createFakeLog(), clock, connector },
  )
  t.after(() => controller.close())
  const { signal } = new AbortController()
  const others = Promise.allSettled([B, C].map((node) => controller.connect(node, { signal })))
  const listed = controller.connect(A, { signal }).then(() => controller.list())
  await clock.advance(5_000)
  silent.reject(new Error('no answer'))
  await clock.advance(60_000)
  assert.deepEqual(await listed, [A])
  await others
})
