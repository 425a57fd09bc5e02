import assert from 'node:assert/strict'
import { readdir, stat } from 'node:fs/promises'
import { after, before, it } from 'node:test'
import { membersDocumentSchema } from '../../../core/protocol/documents.ts'
import { type Running, startCli, temporaryDirectory } from '../../support/cli-process.ts'

const CONFIG = '{ auth: none, topologies: { web: { hosts: any, sources: [{ registry: { ttl: 10m } }] } } }'
const CLIENTS = 20
const REGISTRATIONS = 400

let directory: Awaited<ReturnType<typeof temporaryDirectory>>

before(async () => {
  directory = await temporaryDirectory({
    'rollcall.yaml': CONFIG,
    'named.yaml': CONFIG.replace('ttl', 'store: sqlite, ttl'),
  })
})
after(async () => await directory?.remove())

/** Starts `rollcall serve` in the directory. */
async function start(): Promise<Running & { url: string }> {
  const running = startCli(['serve', '--port', '0'], { cwd: directory.path })
  const [, url = ''] = await running.says(/curl (http:\S+\/v1\/topologies\/web\/members)$/m)
  return { ...running, url }
}

it('the function loses no acknowledged registration when it is killed while many nodes register, and only its user may read them', async () => {
  const first = await start()
  const acknowledged = new Set<string>()
  let count = 0

  async function registerUntilKilled(): Promise<void> {
    for (;;) {
      const node = `n${count++}@h`
      const { status } = await fetch(`${first.url}/${node}`, { method: 'PUT', body: '{"id":"1"}' })
      assert.equal(status, 200)
      acknowledged.add(node)
      if (acknowledged.size === REGISTRATIONS) first.child.kill('SIGKILL')
    }
  }
  const ends = await Promise.allSettled(Array.from({ length: CLIENTS }, registerUntilKilled))
  for (const end of ends) assert.ok(end.status === 'rejected' && end.reason instanceof TypeError, 'fetch failed')
  const { signal, stderr } = await first.ended
  assert.equal(signal, 'SIGKILL')
  assert.doesNotMatch(stderr, /warn/i, 'neither of rollcall nor of Node, whose module is experimental')

  const second = await start()
  const { members, outcome } = membersDocumentSchema.parse(await (await fetch(second.url)).json())
  const listed = new Set(members.map(({ node }) => node))
  assert.deepEqual(
    [...acknowledged].filter((node) => !listed.has(node)),
    [],
  )
  assert.equal(outcome, 'partial', 'it may not know every node yet')

  const file = `${directory.path}/rollcall.db`
  const locked = `${file} is locked by process ${second.child.pid}.`
  // A second registry would split the cluster, whether or not the config names the store.
  for (const config of ['named.yaml', 'rollcall.yaml']) {
    const third = await startCli(['serve', '--port', '0', '--config', config], { cwd: directory.path }).ended
    assert.equal(third.code, 1)
    assert.ok(third.stderr.includes(locked), third.stderr)
  }
  second.child.kill('SIGTERM')
  assert.equal((await second.ended).code, 0)
  assert.deepEqual((await readdir(directory.path)).toSorted(), ['named.yaml', 'rollcall.db', 'rollcall.yaml'])
  assert.equal((await stat(file)).mode & 0o777, 0o600)
})
