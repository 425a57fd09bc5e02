// Every reader of an agent against what the nodes themselves say. Each row is a fault of some nodes. A controller judges it with and without a
// basename, and the sidecar of the first node does too.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { isFull, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { LAB_TEST, openLab } from '../controller/names-lab.ts'

const drop = (rule: string) => (lab, number) =>
  lab.on(number, [
    'nft',
    `add table ip f; add chain ip f in { type filter hook input priority 0; }; add rule ip f in iif eth0 ${rule}`,
  ])

const FAULTS = {
  cookie: { start: { cookie: 'another-cookie' }, code: 'cookie_rejected' },
  port: { apply: drop('tcp dport != 4369 tcp flags syn drop'), code: 'port_unreachable' },
  reset: { apply: drop('tcp dport != 4369 tcp flags syn reject with tcp reset'), code: 'port_unreachable' },
  epmd: { apply: drop('tcp dport 4369 drop'), code: 'epmd_unreachable' },
  stop: { apply: (_lab, _number, peer) => peer.kill(), code: 'not_registered', isMute: true },
  freeze: { apply: (_lab, _number, peer) => peer.freeze(), code: 'handshake_timeout', isMute: true },
}

// `status` and `once` are the exit codes of a controller. The first `healthy` nodes have no fault.
const ROWS = [
  { name: 'healthy', healthy: 3, status: 0, once: 0 },
  { name: 'wrong cookie', fault: FAULTS.cookie, healthy: 2, status: 1, once: 1 },
  { name: 'closed distribution port', fault: FAULTS.port, healthy: 2, status: 1, once: 1 },
  { name: 'distribution port that resets', fault: FAULTS.reset, healthy: 2, status: 1, once: 1 },
  // This looks exactly like a host that is off, so it is reported and is no failure.
  { name: 'closed epmd', fault: FAULTS.epmd, healthy: 2, status: 0, once: 0 },
  { name: 'stopped', fault: FAULTS.stop, healthy: 2, status: 0, once: 0 },
  { name: 'frozen', fault: FAULTS.freeze, healthy: 2, status: 1, once: 1 },
  { name: 'all dead', fault: FAULTS.stop, healthy: 0, status: 1, once: 1 },
  { name: 'one of two stopped', fault: FAULTS.stop, count: 2, healthy: 1, status: 1, once: 0 },
  { name: 'every cookie wrong', fault: FAULTS.cookie, count: 2, healthy: 0, status: 1, once: 1 },
  { name: 'every epmd closed', fault: FAULTS.epmd, count: 2, healthy: 0, status: 1, once: 1 },
]
// These vary the fault of another row, or of the tests below.
const ONLY_IN_FULL_RUN = new Set([
  'closed distribution port',
  'closed epmd',
  'stopped',
  'frozen',
  'all dead',
  'distribution port that resets',
  'one of two stopped',
  'every cookie wrong',
  'every epmd closed',
])

const NOTHING_WORKS = {
  status: 1,
  mesh: 1,
  doctor: 1,
  headline: 'bad',
  isReady: false,
  formed: 0,
  connected: 0,
  readyNodes: [],
}

/** The full run judges each row with and without a basename, and the usual run alternates. */
const basenamesOf = (row: number) => [undefined, 'app'].filter((_, index) => isFull || index === row % 2)

const numbersTo = (count: number) => Array.from({ length: count }, (_, index) => index + 1)

/** Reads everything that a running agent says. */
async function readAgent(lab, agent, { nodes, host }) {
  const get = (path) => lab.get(path, host)
  async function isReady(path: string): Promise<boolean> {
    let response = ''
    // A controller gives a connected node 800 ms to respond, which a busy machine can exceed.
    await until(`a verdict of ${path}`, async () => !(response = await get(path)).includes('peer_silent'))
    return response.startsWith('200 ')
  }
  const [status, mesh, doctor] = [
    await agent.run('status'),
    await agent.run('status', '--mesh'),
    await agent.run('doctor'),
  ]
  const [page, metrics] = [await get('/'), await get('/metrics')]
  const metric = (name) => Number(new RegExp(`^rollcall_${name} (\\S+)`, 'm').exec(metrics)[1])
  const readyNodes = []
  for (const node of nodes) if (await isReady(`/readyz/${node}`)) readyNodes.push(node)
  return {
    verdicts: {
      status: status.code,
      mesh: mesh.code,
      doctor: doctor.code,
      headline: /<\/h1>\s*<p class="(\w+)"/.exec(page)[1],
      isReady: await isReady('/readyz'),
      formed: metric(String.raw`formed\S+`),
      connected: metric(String.raw`peers\{state="connected"\}`),
      readyNodes,
    },
    texts: { status: status.stdout, page, plan: (await agent.run('plan')).stdout },
    metrics,
  }
}

/** Waits until the agent has connected `connected` nodes, and has an error for each of the `failing` ones. */
function untilSettled(lab, { connected, failing, code, host = 0 }) {
  let text = ''
  async function isSettled() {
    text = await lab.get('/v1/status', host)
    const { peers, unnamed = [], error } = JSON.parse(text.slice(4))
    if (host > 0 && connected < 0) return error !== undefined
    const errors = [...peers.flatMap(({ lastError }) => lastError ?? []), ...unnamed]
    return (
      peers.filter(({ state }) => state === 'connected').length === connected &&
      errors.filter((each) => each.code === code).length === failing
    )
  }
  return until('the result of each first dial', isSettled, { hint: () => text })
}

describe('every reader agrees with the nodes', { concurrency: 2, skip: LAB_TEST.skip }, () => {
  for (const [row, { name, fault, count = 3, healthy, ...expected }] of ROWS.entries()) {
    if (!isFull && ONLY_IN_FULL_RUN.has(name)) continue
    test(name, { timeout: 900_000 }, async (t) => {
      const lab = await openLab(t, count)
      const peers = await Promise.all(
        numbersTo(count).map((number) => lab.start(number, 'app', number > healthy ? fault.start : {})),
      )
      for (const number of numbersTo(count).slice(healthy)) await fault.apply?.(lab, number, peers[number - 1])
      const nodes = peers.map(({ node }) => node)
      const [inside, failing] = [nodes.slice(0, healthy), count - healthy]
      const [isFormed, whole] = [healthy >= 2, failing === 0 ? 0 : 1]

      async function askNodes(): Promise<void> {
        for (const peer of fault?.isMute ? peers.slice(0, healthy) : peers) {
          const others = inside.includes(peer.node) ? inside.filter((node) => node !== peer.node) : []
          assert.equal(
            await peer.evaluate('lists:sort(nodes())'),
            `[${others.map((node) => `'${node}'`).join()}]`,
            peer.node,
          )
        }
      }

      for (const basename of basenamesOf(row)) {
        await t.test(`a controller ${basename ? 'with' : 'without'} a basename`, async () => {
          const once = await lab.run(['once'], { basename })
          await askNodes()
          assert.equal(once.code, expected.once, once.stderr)
          const addresses = lab.hosts.slice(healthy + 1).map(({ address }) => address)
          // Only a node that is known to have stopped may go unmentioned.
          if (once.code === 1 || fault !== FAULTS.stop)
            for (const address of addresses) assert.ok(once.stderr.includes(address), once.stderr)
          if (once.code === 1) assert.match(once.stderr, new RegExp(`\\b${healthy} of ${count} (members|nodes)`))
          const doctor = await lab.run(['doctor', '--json'], { basename })
          const errors = JSON.parse(doctor.stdout).checks.filter(({ status }) => status === 'error')
          assert.deepEqual([doctor.code, errors.map(({ code }) => code)], [whole, addresses.map(() => fault.code)])
          const summary = `${isFormed ? '' : 'not '}formed, ${healthy} of ${count} nodes connected`
          assert.match((await lab.run(['plan'], { basename })).stdout, new RegExp(`^web {2}${summary}`, 'm'))

          const controller = await lab.control({ basename })
          await untilSettled(lab, { connected: healthy, failing, code: fault?.code })
          const { verdicts, texts, metrics } = await readAgent(lab, controller, { nodes, host: 0 })
          await askNodes()
          assert.deepEqual(verdicts, {
            status: expected.status,
            mesh: whole,
            doctor: whole,
            headline: expected.status === 1 ? 'bad' : failing === 0 ? 'ok' : 'wait',
            isReady: isFormed,
            formed: Number(isFormed),
            connected: healthy,
            readyNodes: inside,
          })
          for (const text of [texts.status, texts.plan]) assert.ok(text.includes(summary), text)
          assert.match(texts.page, new RegExp(`</h1>.*\\b${healthy} of ${count}\\b.*</dl>`, 's'))
          assert.equal(metrics.match(/^rollcall_node_outside_timestamp_seconds\{/gm)?.length ?? 0, failing)
          assert.equal(controller.events('formed').length > 0, isFormed)
          if (isFormed && expected.status === 1)
            assert.match(texts.page, /<p class="bad">1 running node (refuses|cannot be)/)
          assert.equal((await controller.run('discover')).code, whole)
          await controller.end()
        })
      }

      // With every node at fault, only a stopped one keeps its own sidecar out.
      if (healthy === 0 && fault !== FAULTS.stop) return
      await t.test('a sidecar', async () => {
        const given = { basename: 'app', sidecarOf: 1 }
        const sidecar = await lab.control(given)
        await untilSettled(lab, { connected: healthy - 1, failing, code: fault?.code, host: 1 })
        const { verdicts } = await readAgent(lab, sidecar, { nodes, host: 1 })
        await askNodes()
        assert.deepEqual(verdicts, {
          status: isFormed ? 0 : 1,
          mesh: whole,
          doctor: whole,
          headline: isFormed ? (failing === 0 ? 'ok' : 'wait') : 'bad',
          // A node whose peers have all stopped is ready too.
          isReady: healthy > 0,
          formed: Number(isFormed),
          connected: Math.max(0, healthy - 1),
          readyNodes: inside,
        })
      })
    })
  }

  for (const basename of [undefined, 'app']) {
    const named = `${basename ? 'with' : 'without'} a basename`

    itInFullRunOr(basename === undefined)(
      `a cluster that freezes and dies beside its controller, ${named}`,
      LAB_TEST,
      async (t) => {
        const lab = await openLab(t, 3)
        const peers = await Promise.all(numbersTo(3).map((number) => lab.start(number, 'app')))
        const controller = await lab.control({ basename })
        await untilSettled(lab, { connected: 3, failing: 0 })
        assert.equal((await controller.run('status', '--mesh')).code, 0)
        await peers[2].freeze()
        const [mesh, doctor] = await Promise.all([controller.run('status', '--mesh'), controller.run('doctor')])
        assert.deepEqual([mesh.code, doctor.code], [1, 1], mesh.stdout + doctor.stdout)
        assert.match(mesh.stdout, /^1 node does not respond\. The other 2 members/)
        assert.match(await lab.get(`/readyz/${peers[2].node}`), /^503 /)
        await Promise.all(peers.map((peer) => peer.kill()))
        await untilSettled(lab, { connected: 0, failing: 3, code: 'not_registered' })
        const { verdicts } = await readAgent(lab, controller, { nodes: peers.map(({ node }) => node), host: 0 })
        assert.deepEqual(verdicts, NOTHING_WORKS)
      },
    )

    itInFullRunOr(basename !== undefined)(
      `a round that knows a node from its state fails when its port closes, ${named}`,
      LAB_TEST,
      async (t) => {
        const lab = await openLab(t, 3)
        const peers = await Promise.all(numbersTo(3).map((number) => lab.start(number, 'app')))
        const once = () => lab.run(['once'], { basename, agent: { state: join(lab.directory, 'state.json') } })
        assert.equal((await once()).code, 0)
        await FAULTS.port.apply(lab, 3)
        await peers[2].evaluate('global:sync(), global:disconnect()')
        await lab.untilFullMesh(peers.slice(0, 2))
        const { code, stderr } = await once()
        assert.equal(await peers[2].evaluate('nodes()'), '[]')
        assert.equal(code, 1, stderr)
        assert.match(stderr, /2 of 3 nodes connected.*10\.77\.0\.4.*epmd lists it/)
      },
    )
  }

  test('a sidecar whose node dies reports none of its former peers as ready', LAB_TEST, async (t) => {
    const lab = await openLab(t, 3)
    const peers = await Promise.all(numbersTo(3).map((number) => lab.start(number, 'app')))
    const sidecar = await lab.control({ basename: 'app', sidecarOf: 1 })
    await untilSettled(lab, { connected: 2, failing: 0, host: 1 })
    await peers[0].kill()
    await untilSettled(lab, { connected: -1, host: 1 })
    const { verdicts } = await readAgent(lab, sidecar, { nodes: peers.map(({ node }) => node), host: 1 })
    assert.deepEqual(verdicts, NOTHING_WORKS)
  })
})
