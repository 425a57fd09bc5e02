import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Member } from '../../../core/model/member.ts'
import { createQuota } from '../../../functions/registry/quota.ts'
import { openMemoryStore as openMemory } from '../../../functions/stores/memory.ts'
import type { OpenStore } from '../../../functions/stores/store.ts'
import { createInstance, MAX_MEMBERS } from '../../contract/store-instance.ts'

const OURS = { by: 'ci', maxNodes: undefined }

function memberOf(index: number, bytes = 0): Member {
  return { node: `app@10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`, status: 'up', id: 'x'.repeat(bytes) }
}

it('large registrations leave enough quota for a small one from every other member', () => {
  const quota = createQuota(() => 10_000)
  let count = 0
  while (quota.take(memberOf(count, 10_000), OURS) === undefined) count++
  assert.equal(count, 248)
  assert.match(quota.take(memberOf(count, 10_000), OURS) ?? '', /5000000 bytes.*less meta/)
  while (count < 10_000) assert.equal(quota.take(memberOf(count++), OURS), undefined)
  assert.match(quota.take(memberOf(count), OURS) ?? '', / 10000 members \(maxMembers\)/)
})

it('a node may register again with as much as before, and with a little more', () => {
  const quota = createQuota(() => 3)
  for (const index of [1, 2]) assert.equal(quota.take(memberOf(index, 2_000_000), OURS), undefined)
  for (const bytes of [2_000_000, 2_000_100, 1_000_000])
    assert.equal(quota.take(memberOf(1, bytes), OURS), undefined, String(bytes))
  assert.match(quota.take(memberOf(2, 4_500_000), OURS) ?? '', /5000000 bytes/)
})

it('a token has as many nodes as it may register, and a node that is there already needs no further quota', () => {
  const quota = createQuota(() => 10)
  const two = { by: 'ci', maxNodes: 2 }
  for (const index of [1, 2, 1]) assert.equal(quota.take(memberOf(index), two), undefined)
  assert.match(quota.take(memberOf(3), two) ?? '', / ci .* 2 nodes \(maxNodes\)/)
  assert.equal(quota.take(memberOf(3), { by: 'other', maxNodes: 2 }), undefined)
})

it('a node that has left counts toward the size, but not toward maxNodes', () => {
  const quota = createQuota(() => 10)
  const one = { by: 'ci', maxNodes: 1 }
  const large = memberOf(1, 3_000_000)
  assert.equal(quota.take(large, one), undefined)
  quota.stored(large.node, true)
  assert.match(quota.take(memberOf(2, 3_000_000), one) ?? '', /5000000 bytes/)
  assert.equal(quota.take(memberOf(2), one), undefined)
  assert.match(quota.take(large, one) ?? '', /maxNodes/)
})

it('a recount keeps the entry of a node that was stored after the recount began', () => {
  const quota = createQuota(() => 3)
  const [first, second, third] = [memberOf(1), memberOf(2), memberOf(3)]
  for (const member of [first, second]) assert.equal(quota.take(member, OURS), undefined)
  quota.stored(first.node)
  quota.recount()([{ member: first }])
  const refill = quota.recount()
  quota.stored(second.node)
  assert.deepEqual(refill([{ member: first }]), [first])
  assert.equal(quota.take(third, OURS), undefined)
  assert.match(quota.take(memberOf(4), OURS) ?? '', / 3 members \(maxMembers\)/)
  quota.stored(third.node)
  quota.recount()([{ member: first }])
  assert.equal(quota.take(memberOf(4), OURS), undefined, 'the others have left')
})

it('of a list that is too long, the largest members are dropped, and the others keep their order', () => {
  const members = [memberOf(1, 3_000_000), memberOf(2, 10), memberOf(3, 2_000_000), memberOf(4, 2_500_000)]
  const kept = createQuota(() => 10).recount()(members.map((member) => ({ member })))
  assert.deepEqual(kept, [members[1], members[2], members[3]])
})

it('a full registry counts its nodes once a second, however many want to register', async () => {
  let reads = 0
  const memory: OpenStore = async (options) => {
    const store = await openMemory(options)
    return {
      ...store,
      read(signal) {
        reads++
        return store.read(signal)
      },
    }
  }
  const registry = createInstance({ store: 'memory' }, { memory }, 'web')
  const now = Date.UTC(2026, 0, 1)
  const claim = async (index: number, at: number) => await registry.claim({ node: `n${index}@h`, id: '1' }, at)
  for (let index = 0; index < MAX_MEMBERS; index++) await claim(index, now)
  const before = reads
  const refuse = async (at: number) => {
    for (let index = 0; index < 5; index++)
      await assert.rejects(claim(MAX_MEMBERS + index, at), { code: 'registry_full', retryAfterMs: 5_000 })
    return reads - before
  }
  assert.deepEqual([await refuse(now + 999), await refuse(now + 1_000), await refuse(now + 1_500)], [0, 1, 1])
})
