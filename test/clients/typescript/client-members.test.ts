import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient, type Listing } from '../../../clients/typescript/index.ts'

const MEMBER = { node: 'app@10.0.0.1', status: 'up', since: 1_000, ends: 31_000 }

function listingOf(...members: unknown[]): Promise<Listing> {
  const document = { topology: 'web', revision: 'r', outcome: 'complete', ageMs: 0, stale: false, sources: [], members }
  return createClient({
    url: 'http://127.0.0.1',
    topology: 'web',
    fetch: async () => Response.json(document),
  }).members()
}

test('the client says since when a member is listed, and when its registration ends', async () => {
  const { members, warning } = await listingOf(MEMBER)
  assert.deepEqual([members, warning], [[MEMBER], undefined])
})

test('the client names the first entry that it cannot read, and gives the others', async () => {
  const { members, warning = '' } = await listingOf(MEMBER, { node: 'b@h', status: 'asleep' }, null)
  assert.deepEqual(members, [MEMBER])
  assert.match(warning, /^2 of 3 entries .* entry 2, "b@h": .* its status$/)
  assert.match((await listingOf(null, MEMBER)).warning ?? '', /entry 1, .* its form$/)
})
