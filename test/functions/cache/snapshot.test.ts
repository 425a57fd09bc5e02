import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Member } from '../../../core/model/member.ts'
import { createSnapshot } from '../../../functions/cache/snapshot.ts'

test('the body of a short or a long list has the document with the ages of its time, and a later body does not change it', async () => {
  for (const count of [0, 1, 1_000]) {
    const meta = { zone: 'é😀\ud800' }
    const members = Array.from({ length: count }, (_, index): Member => ({ node: `n${index}@h`, status: 'up', meta }))
    const sources = [{ source: 'Köln', outcome: 'complete' as const, at: 1_000 }]
    const snapshot = createSnapshot({ topology: 'web', sources, members, digest: 0n, at: 1_000, stale: false })
    const ages = [9, 9, 10, 0]
    const bodies = ages.map((ageMs) => ({ ageMs, body: snapshot.body(1_000 + ageMs) }))
    for (const { ageMs, body } of bodies) {
      assert.equal(typeof body, count < 1_000 ? 'string' : 'object')
      const text = await new Response(body).text()
      assert.equal(text, snapshot.render(1_000 + ageMs))
      const document = JSON.parse(text) as { ageMs: number; members: Member[] }
      assert.deepEqual([document.ageMs, document.members], [ageMs, members])
    }
  }
})
