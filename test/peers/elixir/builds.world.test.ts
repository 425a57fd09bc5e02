// Two builds of a real release, named as docs/guides/builds.md says, go through a rollout under `groupBy: basename`.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { openCluster } from '../../support/cluster.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingReleases } from '../../support/otp.ts'
import { until } from '../../support/until.ts'
import { SOURCES } from '../erlang/client/erlang-client.ts'
import { CLIENT_APP, printed, stateOf } from './client-app.ts'
import { buildRelease, ELIXIR_OTP, type RunningRelease } from './releases.ts'

const FUNCTION_HOST = 7
const GUIDE = join(import.meta.dirname, '../../../docs/guides/builds.md')
const NAMING = '<%= File.read!(Application.app_dir(:rollcall, "priv/node-name.sh")) %>'
const skip = missingReleases([ELIXIR_OTP], 'curl') || missingNamespaces()

test('a rollout to a build with another cookie makes each new node ready, and mixes no builds', { skip }, async (t) => {
  const cluster = await openCluster(t, { hosts: FUNCTION_HOST, otp: ELIXIR_OTP })
  const url = cluster.urlOf(FUNCTION_HOST)
  const web = { groupBy: 'basename', sources: [{ registry: { ttl: '15s' } }] }
  await cluster.serve(FUNCTION_HOST, { auth: 'none', topologies: { web } })
  const [line] = /node_basename=.*/.exec(await readFile(GUIDE, 'utf8'))
  const envScript = `${line}\n${NAMING}\n`

  async function build(id: string) {
    const release = await buildRelease(CLIENT_APP, [], {
      envScript,
      client: join(SOURCES.current, '..'),
      env: { BUILD_ID: id },
    })
    t.after(() => release.remove())
    return async (host: number): Promise<RunningRelease> => {
      await cluster.epmd(host)
      // With these empty, the script chooses the name, and the release uses its own cookie.
      const running = release.run({
        node: '',
        cookie: '',
        enter: cluster.machine(host).enter,
        env: { ROLLCALL_URL: url },
      })
      await until(`host ${host} to be ready`, () => stateOf(running, 'ready') === 'true', {
        hint: () => running.lines.join('\n'),
      })
      return { ...running, node: `shop-${id}@${cluster.address(host)}` }
    }
  }

  async function untilConnected(...groups: RunningRelease[][]): Promise<void> {
    const expected = groups.map((nodes) => nodes.map(({ node }) => node))
    let text = ''
    async function fits(): Promise<boolean> {
      text = (await cluster.get(FUNCTION_HOST, `${url}/v1/topologies/web/health`)).body
      const health = JSON.parse(text)
      return health.status === 'connected' && String(health.groups.map(({ nodes }) => nodes)) === String(expected)
    }
    await until('a connected health', fits, { hint: () => text, intervalMs: 500 })
    for (const [index, nodes] of groups.entries()) {
      for (const each of nodes) await until('the mesh', () => stateOf(each, 'mesh') === expected[index].join())
    }
  }

  const [startOld, startNew] = await Promise.all([build('1'), build('2')])
  const old = await Promise.all([1, 2, 3].map(startOld))
  await untilConnected(old)
  const added = [await startNew(4), await startNew(5)]
  await untilConnected(old, added)
  await old[0].stop()
  added.push(await startNew(6))
  for (const each of old.slice(1)) await each.stop()
  await untilConnected(added)

  for (const [nodes, other] of [
    [old, /shop-2@/],
    [added, /shop-1@/],
  ] as const) {
    // A node logs each dial with a wrong cookie.
    for (const { lines } of nodes) assert.doesNotMatch(lines.join('\n'), other)
  }
  assert.equal(added.flatMap((each) => printed(each, 'singleton')).length, 1)
})
