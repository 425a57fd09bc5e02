import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { isFull } from '../../../support/suites.ts'
import { startClient } from './erlang-client.ts'

const STARTS = isFull ? 20 : 3

test('three nodes that start together with a new function connect without a second query of its registry', {
  skip: missingPrograms('erl'),
  timeout: 600_000,
}, async (t) => {
  const { boot } = await openCluster(t)
  const config = parseConfig(
    { auth: 'local', topologies: { web: { interval: '1h', sources: [{ registry: {} }] } } },
    { file: 'test', env: {} },
  )

  async function coldStart(round: number): Promise<number> {
    const directory = await temporaryDirectory({})
    const { url, close } = await serve({ config, log: createMemoryLog(), port: 0, folder: directory.path })
    const names = ['a', 'b', 'c'].map((name) => `${name}${round}@127.0.0.1`)
    const peers = await Promise.all(names.map((name) => boot(name)))
    try {
      const startedAt = performance.now()
      await Promise.all(peers.map((peer) => startClient(peer, `url => "${url}", topology => web, register => true`)))
      await untilFullMesh(peers)
      const ms = performance.now() - startedAt
      for (const { evaluate } of peers) assert.equal(await evaluate('length(nodes())'), '2')
      return ms
    } finally {
      await Promise.all(peers.map((peer) => peer.kill()))
      await close()
      await directory.remove()
    }
  }

  const times: number[] = []
  for (let round = 0; round < STARTS; round++) times.push(Math.round(await coldStart(round)))
  t.diagnostic(`from the start of the clients to a full mesh, in ms: ${times.toSorted((a, b) => a - b).join(', ')}`)
})
