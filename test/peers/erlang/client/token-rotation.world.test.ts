import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createClient } from '../../../../clients/typescript/client.ts'
import { openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { authFor, startServe } from '../../../support/serve-process.ts'
import { COUNT_NODEDOWN, type Peer } from '../erlang.ts'
import { lossesOf, startClient } from './erlang-client.ts'

// No node renews during the test, so a lost lease would stay lost.
const topologies = { web: { sources: [{ registry: { store: 'memory', ttl: '1h' } }] } }

it('nodes keep their leases and connections across a token rotation', { skip: missingPrograms('erl') }, async (t) => {
  const { url, reload, says } = await startServe(t, { topologies, auth: authFor('old') })
  const { boot } = await openCluster(t)

  async function start(basename: string, token: string): Promise<Peer> {
    const peer = await boot(`${basename}@127.0.0.1`)
    await peer.evaluate(`os:putenv("TOKEN", "${token}"), ${COUNT_NODEDOWN}`)
    await startClient(
      peer,
      `url => "${url}", topology => web, register => true, token => fun() -> os:getenv("TOKEN") end`,
    )
    await says(new RegExp(`"PUT","path":"[^"]*/${basename}(@|%40)[^"]*","status":200`))
    return peer
  }
  const membersFor = async (token: string) => (await createClient({ url, topology: 'web', token }).members()).members

  const peers = [await start('a', 'old'), await start('b', 'old')]
  await untilFullMesh(peers)
  const before = await membersFor('old')
  await reload({ topologies, auth: authFor('old', 'new') })
  for (const peer of peers) await peer.evaluate('os:putenv("TOKEN", "new")')
  await reload({ topologies, auth: authFor('new') })
  assert.deepEqual(await membersFor('new'), before)

  await untilFullMesh([...peers, await start('c', 'new')])
  assert.equal(await lossesOf(peers), 0)
  await peers[0]?.evaluate('rollcall:leave()')
  await says(/"DELETE".*"status":200.*"token":"new"/)
})
