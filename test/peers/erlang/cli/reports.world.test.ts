// One cluster whose truth the nodes themselves confirm, and everything that an operator can read about it.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { runCli, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'

const COOKIE = 'a-cookie-of-32-random-characters'
const [A, B, REFUSING, STOPPED, UNLISTED] = ['a', 'b', 'refusing', 'stopped', 'unlisted'].map(
  (name) => `${name}@127.0.0.1`,
)
const ALL = [A, B, REFUSING, STOPPED, UNLISTED]
const MESH_FAULTS = String.raw`1 node refuse[^.]*\. 1 node [^.]*not (answer|respond)\w*\.`
const MISSING = `missing: ${REFUSING} (cookie_rejected), ${STOPPED} (not_registered)`

for (const { agent: kind, head, connected, count } of [
  { agent: 'a controller', head: 'mode: controller, ', connected: 3, count: '3 of 5 nodes connected' },
  { agent: 'a sidecar', head: '', connected: 2, count: '2 of 4 peers connected' },
]) {
  describe(`the reports of ${kind} on five nodes: one refuses the cookie, one is stopped, and one is no longer listed`, {
    skip: missingPrograms('erl', 'epmd'),
  }, () => {
    const summary = `formed, ${count}; ${MISSING}`
    let epmd: Epmd
    let directory: Awaited<ReturnType<typeof temporaryDirectory>>
    let peers: Peer[] = []
    let agent: ReturnType<typeof startCli> | undefined
    let port = 0
    let dryRun = ''
    const place = () => ({ cwd: directory.path, env: { ERL_EPMD_PORT: String(epmd.port) } })
    const run = async (...args: string[]) => (await runCli(args, place())).stdout
    const get = async (path: string) => await (await fetch(`http://127.0.0.1:${port}${path}`)).text()
    const has = (text: string, part: string) => assert.ok(text.includes(part), `no "${part}" in:\n${text}`)

    before(async () => {
      epmd = await startEpmd()
      port = await freePort()
      directory = await temporaryDirectory({
        list: ALL.join('\n'),
        'rollcall.yaml': `${head === '' ? `node: ${A}` : ''}
distribution: { beam: { ${head}cookie: ${COOKIE} } }
topologies: { web: { interval: 200ms, policy: { disconnect: absent, grace: 1h }, sources: [{ exec: { command: [cat, list] } }] } }
agent: { listen: "127.0.0.1:${port}", state: state.json }`,
      })
      peers = await Promise.all(
        ALL.map((name) => startErl({ name, cookie: name === REFUSING ? 'another' : COOKIE, epmdPort: epmd.port })),
      )
      dryRun = await run('plan')
      agent = startCli(['agent'], place())
      await agent.says(/"type":"formed"/)
      const shows = (line: string) => until(line, async () => (await get('/metrics')).includes(`${line}\n`))
      await shows(`rollcall_peers{state="connected"} ${connected + 1}`)
      await peers[3]?.kill()
      await writeFile(join(directory.path, 'next'), ALL.slice(0, 4).join('\n'))
      await rename(join(directory.path, 'next'), join(directory.path, 'list'))
      await shows('rollcall_held{reason="grace"} 1')
      await until('the errors of both dials', async () => (await run('status')).includes(summary))
    })
    after(async () => {
      agent?.child.kill('SIGTERM')
      await agent?.ended
      await Promise.all(peers.map((peer) => peer.kill()))
      await epmd?.stop()
      await directory?.remove()
    })

    it('the nodes say that three of them are connected', async () => {
      const seen = await Promise.all(
        peers.filter(({ node }) => node !== STOPPED).map((peer) => peer.evaluate('lists:sort(nodes())')),
      )
      assert.deepEqual(seen, [`['${B}','${UNLISTED}']`, `['${A}','${UNLISTED}']`, '[]', `['${A}','${B}']`])
    })

    it('the dry run before the first agent names the refusal, and only that', () => {
      const refusals = dryRun.split('\n').filter((line) => /^connect .*cookie/.test(line))
      assert.deepEqual(
        refusals.map((line) => line.split(/ +/)[1]),
        [REFUSING],
      )
    })

    it('plan', async () => {
      const text = await run('plan')
      has(text, `web  ${summary}\n  exec  complete, 4 members\n`)
      assert.match(text, /^\w+ +refusing@.*cookie/m)
      assert.match(text, /^hold +unlisted@.*grace period/m)
    })

    it('status', async () => {
      const text = await run('status')
      has(text, `web  ${summary}\n  exec   4 members, complete`)
      has(text, '1 more remembered')
      assert.match(text, /^ {2}refused +refusing@.*cookie/m)
      assert.match(text, /^ {2}connected +unlisted@.*removal on hold.*grace period/m)
      assert.match(await run('status', '--mesh'), new RegExp(`^${MESH_FAULTS} The other 3 `))
    })

    it('doctor', async () => {
      const text = await run('doctor')
      has(text, `! web is ${summary}\n`)
      has(text, 'web/exec lists 4 members\n')
      assert.match(text, /× refusing@.*cookie.*\n.*× stopped@.*registered/)
      assert.match(text, /! unlisted@.*removal on hold.*grace period/)
    })

    it('the page', async () => {
      await get('/v1/mesh?fresh')
      const page = await get('/')
      for (const part of [`${connected} of ${connected + 2}`, '4 members, complete']) has(page, part)
      assert.match(page, new RegExp(MESH_FAULTS))
      assert.match(page, /refusing@\S+ \(cookie_rejected\).*data-key="not_registered"><b>stopped@/s)
      assert.match(page, /Pending removals.*unlisted@.*grace period/s)
    })

    it('the metrics', async () => {
      const metrics = await get('/metrics')
      for (const line of [
        'formed{topology="web"} 1',
        `links ${connected}`,
        `peers{state="connected"} ${connected}`,
        'peers{state="refused"} 1',
        'held{reason="grace"} 1',
        'source_members{topology="web",source="exec"} 4',
        'source_empty{topology="web",source="exec",code=""} 0',
        // Each of the three connected nodes misses two. Nobody can say whether those two are connected.
        'mesh_missing_connections 6',
      ])
        has(metrics, `\nrollcall_${line}\n`)
    })

    it('plan after the agent has stopped, from its state file', async () => {
      agent?.child.kill('SIGTERM')
      await agent?.ended
      const state = await readFile(join(directory.path, 'state.json'), 'utf8')
      const text = await run('plan')
      has(text, `web  ${summary}\n`)
      assert.match(text, /^hold +unlisted@.*grace period/m)
      assert.equal(await readFile(join(directory.path, 'state.json'), 'utf8'), state)
    })
  })
}

itInFullRun(
  'a controller reports no lost connection for the nodes that run, while most others are silent',
  {
    skip: missingPrograms('erl', 'epmd'),
  },
  async (t) => {
    const epmd = await startEpmd()
    const peers = await Promise.all([A, B].map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port })))
    const silent = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const address = { host: '127.0.0.1', port: (silent.address() as AddressInfo).port }
    const others = ['x', 'y', 'z'].map((name) => ({ node: `${name}@127.0.0.1`, status: 'up', address }))
    const directory = await temporaryDirectory({
      list: JSON.stringify([...[A, B].map((node) => ({ node, status: 'up' })), ...others]),
      'rollcall.yaml': `distribution: { beam: { mode: controller, cookie: ${COOKIE} } }
topologies: { web: { policy: { dialTimeout: 1m }, sources: [{ exec: { command: [cat, list] } }] } }`,
    })
    const agent = startCli(['agent'], { cwd: directory.path, env: { ERL_EPMD_PORT: String(epmd.port) } })
    t.after(async () => {
      silent.close()
      await Promise.all(peers.map((peer) => peer.kill()))
      await epmd.stop()
      await directory.remove()
    })
    try {
      await agent.says(/"type":"formed"/)
    } finally {
      agent.child.kill('SIGTERM')
    }
    assert.doesNotMatch((await agent.ended).stderr, /connection_lost/)
    assert.equal(await peers[0]?.evaluate('nodes()'), `['${B}']`)
  },
)
