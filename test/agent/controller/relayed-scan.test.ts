import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createRelayedScans } from '../../../agent/controller/names/relayed-scan.ts'

test('a member scans at most 32 silent addresses at once, and each gets its turn', async () => {
  const hosts = Array.from({ length: 80 }, (_, index) => `10.0.0.${index}`)
  const scanned = []
  const relayed = createRelayedScans(async (host) => void scanned.push(host))
  for (let round = 0; round < 5; round++) await relayed.refresh(hosts)
  assert.deepEqual(scanned, [...hosts, ...hosts])
})
