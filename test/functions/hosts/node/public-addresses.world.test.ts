// `rollcall serve` on a host that also has a public address. That is from a range for documentation, and exists only on
// the loopback interface of the host's own namespace.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { startClient } from '../../../peers/erlang/client/erlang-client.ts'
import { openCluster } from '../../../support/cluster.ts'
import { CLI } from '../../../support/cli-process.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { authFor, launchServe, SERVE_PORT } from '../../../support/serve-process.ts'

const PUBLIC = '203.0.113.1'
const TOKEN = 'nodes'
const CONFIG = { auth: authFor(TOKEN), topologies: { web: { sources: [{ registry: {} }] } } }
const UPGRADE = ['Connection: Upgrade', 'Upgrade: websocket', 'Prefer: return=representation']

async function start(t: TestContext) {
  const cluster = await openCluster(t, { hosts: 2 })
  const output = async (...words: string[]) => (await cluster.run(1, ...words).ended).stdout
  await output('env', `PATH=${process.env.PATH}:/usr/sbin:/sbin`, 'ip', 'addr', 'add', `${PUBLIC}/32`, 'dev', 'lo')
  const file = `${cluster.directory}/function.json`
  const served = await launchServe(CONFIG, { file, address: '::', start: (args) => cluster.runScript(1, CLI, ...args) })

  function curl(host: string, path: string, ...args: string[]): Promise<string> {
    const url = `http://${host}:${SERVE_PORT}/v1/topologies/web/${path}`
    return output('curl', '-sS', '--noproxy', '*', '--oauth2-bearer', TOKEN, url, ...args)
  }

  return { cluster, curl, reload: served.reload }
}

describe('a function on a host with a public address', {
  skip: missingNamespaces() || missingPrograms('curl', 'erl'),
}, () => {
  it('refuses a token from there, also for a WebSocket, until a reload allows plain HTTP', async (t) => {
    const { cluster, curl, reload } = await start(t)
    assert.match(await curl(PUBLIC, 'members'), /"tls_required".*Rotate the token/)
    const upgrade = UPGRADE.flatMap((header) => ['-H', header])
    assert.match(await curl(PUBLIC, 'members/a@10.0.0.1/live?id=1', ...upgrade), /"tls_required"/)
    assert.match(await curl(PUBLIC, 'members', '-H', 'X-Forwarded-Proto: https'), /"members"/)
    assert.match(await curl(cluster.address(1), 'members'), /"members"/)
    await reload({ ...CONFIG, allowPlainHttp: true })
    assert.match(await curl(PUBLIC, 'members'), /"members"/)
  })

  it('lets no node dial a registered public address by default', async (t) => {
    const { cluster, curl } = await start(t)
    const stranger = await cluster.boot(1, { name: `stranger@${PUBLIC}` })
    await curl(cluster.address(1), `members/${stranger.node}`, '-X', 'PUT', '-d', '{"id":"1"}')
    const nodes = await Promise.all([cluster.boot(1), cluster.boot(2)])
    const options = `url => "${cluster.urlOf(1)}", token => "${TOKEN}", topology => web, register => true`
    for (const node of nodes) await startClient(node, options)
    await untilFullMesh(nodes)
    assert.equal(await stranger.evaluate('nodes(connected)'), '[]')
  })
})
