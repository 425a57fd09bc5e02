import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { suite, type TestContext, test } from 'node:test'
import { type Agent, createAgent } from '../../../../agent/agent.ts'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { runChecks } from '../../../../cli/doctor/doctor.ts'
import { describeStatus } from '../../../../cli/commands/status.ts'
import type { AgentStatus } from '../../../../agent/status/status.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { COUNT_NODEDOWN, type Epmd, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const cookie = 'apart'
const log = { debug() {}, info() {}, warn() {}, error() {} }

const linksOf = async ({ evaluate }: Peer) => (await evaluate('lists:sort(nodes())')).replaceAll("'", '')

/** Waits until these nodes are connected to each other, and to no other node. */
function untilFullMesh(peers: readonly Peer[]): Promise<void> {
  const expected = (peer: Peer) => peers.flatMap(({ node }) => (node === peer.node ? [] : [node])).toSorted()
  return until(`a mesh of ${peers.map(({ node }) => node).join()}`, async () => {
    const links = await Promise.all(peers.map(linksOf))
    return peers.every((peer, index) => links[index] === `[${expected(peer).join()}]`)
  })
}

/** Gives each of two nodes another cookie for the other one. */
async function separate(a: Peer, b: Peer): Promise<void> {
  await a.evaluate(`erlang:set_cookie('${b.node}', one)`)
  await b.evaluate(`erlang:set_cookie('${a.node}', another)`)
}

/** An agent, with its config file and the address of its page. */
type Sidecar = Agent & { file: string; url: string }

/** What the page, `rollcall status` and `rollcall doctor` say beside a node, without the last events. */
async function reportsBeside({ file, url }: Sidecar): Promise<string[]> {
  const [page = ''] = (await (await fetch(url)).text()).split(/<h2>[^<]*events<\/h2>/i)
  const status = (await (await fetch(`${url}/v1/status`)).json()) as AgentStatus
  const checks = []
  for await (const group of runChecks({ config: file }, () => undefined)) checks.push(group)
  return [page, describeStatus({ ...status, events: [] }).join('\n'), JSON.stringify(checks)]
}

for (const otp of joinReleases) {
  suite(`Two nodes that cannot connect to each other, on OTP ${otp}`, {
    skip: missingReleases([otp]) || missingPrograms('erl', 'epmd'),
    timeout: 600_000,
  }, () => {
    async function startFour(t: TestContext, { port }: Epmd) {
      const names = ['a', 'b', 'c', 'd'].map((name, index) => `${name}@127.0.0.${index + 2}`)
      const peers = await Promise.all(names.map((name) => startErl({ name, cookie, epmdPort: port, otp })))
      t.after(() => Promise.all(peers.map((peer) => peer.kill())))
      return peers as [Peer, Peer, Peer, Peer]
    }

    /** Starts an agent beside each of `some` nodes. Its source lists all `peers`. */
    async function control(t: TestContext, peers: readonly Peer[], { port }: Epmd, some = peers): Promise<Sidecar[]> {
      const nodes = peers.map(({ node }) => node)
      const directory = await temporaryDirectory()
      const agents: Sidecar[] = []
      for (const { node } of some) {
        const listen = `127.0.0.1:${await freePort()}`
        const raw = {
          node,
          distribution: { beam: { cookie, epmd: { port } } },
          agent: { control: join(directory.path, node), listen },
          topologies: { web: { sources: [{ static: { nodes } }] } },
        }
        const file = join(directory.path, `${node}.json`)
        await writeFile(file, JSON.stringify(raw))
        const agent = createAgent(parseConfig(raw, { file, env: {} }), { log })
        agents.push(Object.assign(agent, { file, url: `http://${listen}` }))
      }
      t.after(async () => {
        await Promise.all(agents.map((agent) => agent.stop()))
        await directory.remove()
      })
      await Promise.all(agents.map((agent) => agent.start()))
      return agents
    }

    test('one of them stays out and names both, the others lose nothing, and it comes back when they can', async (t) => {
      const epmd = await startEpmd()
      t.after(() => epmd.stop())
      const peers = await startFour(t, epmd)
      const [a, b, c, d] = peers
      await separate(a, b)
      const [ofA, ofB, ofC, ofD] = (await control(t, peers, epmd)) as [Sidecar, Sidecar, Sidecar, Sidecar]
      await new Promise((resolve) => void ofB.on('left', resolve))
      // A peer that was not connected to it then connects it once more, and gets its leave notice.
      for (const { url } of [ofC, ofD]) {
        await until('another agent to get its leave notice', async () => {
          const status = (await (await fetch(`${url}/v1/status`)).json()) as AgentStatus
          return status.peers.some(({ node, state }) => node === b.node && state === 'leaving')
        })
      }
      assert.match(ofB.missing().join(), new RegExp(`${b.node} and ${a.node} .* ${b.node} stays out`))
      await untilFullMesh([a, c, d])
      await untilFullMesh([b])
      for (const { evaluate } of [a, c, d]) await evaluate(COUNT_NODEDOWN)
      const attempts = () => ofA.plan()?.hold.find(({ node }) => node === b.node)?.lastError?.attempt ?? 0
      const before = attempts()
      await until('more dials between them', () => attempts() > before + 1)
      for (const { evaluate } of [a, c, d]) assert.equal(await evaluate(NODEDOWNS), '0')
      // Beside the node that stays, the name of the pair comes with a failed dial, and may go once while the other one leaves.
      await until('the reports beside the other node to name the pair', async () => {
        if (!JSON.stringify(ofA.plan()?.hold).includes('pair_apart')) return false
        return (await reportsBeside(ofA)).every((report) => report.includes(`${a.node} and ${b.node} cannot connect`))
      })
      for (const report of await reportsBeside(ofB)) {
        assert.match(report, /b@\S+ and a@\S+ cannot connect to each other, so b@\S+ stays out .* different cookies/)
        assert.doesNotMatch(report, /agent will connect|3 nodes do not respond/)
      }
      await a.evaluate(`erlang:set_cookie('${b.node}', ${cookie})`)
      await b.evaluate(`erlang:set_cookie('${a.node}', ${cookie})`)
      // The other node can connect it for a moment before its agent checks again.
      await until('it to come back', () => ofB.missing().length === 0)
      await untilFullMesh(peers)
    })

    test('the report of a peer is withdrawn when it has stopped, but not while it is only silent', async (t) => {
      const epmd = await startEpmd()
      t.after(() => epmd.stop())
      const [a, b, c] = await startFour(t, epmd)
      await separate(a, b)
      const config = { mode: 'sidecar' as const, cookie, epmd: { port: epmd.port } }
      const sidecar = createSidecar(config, { self: b.node, log, env: {} })
      t.after(() => sidecar.close())
      const pairs = sidecar.pairs ?? assert.fail()
      const { signal } = t
      const own = { node: b.node, apart: [a.node], isOut: true }
      const exchange = () => pairs.exchange(own, { peers: [a.node], witnesses: [c.node], signal })
      assert.equal(await pairs.canMeet(a.node, signal), false)
      assert.deepEqual(await exchange(), [])
      await a.kill()
      await until('an empty report', async () => (await exchange())[0]?.apart.length === 0)
    })

    test('a node that cannot reach two members asks both through the only relay, and stays out for both', async (t) => {
      const epmd = await startEpmd()
      t.after(() => epmd.stop())
      const peers = await startFour(t, epmd)
      const [a, b, c, d] = peers
      for (const peer of [a, b]) await separate(peer, d)
      // A node that is out dials no more. So both of its dials must have failed before another agent replies to it.
      const [ofD] = await control(t, peers, epmd, [d])
      await until('both dials to fail', () => {
        const failed = ofD?.plan()?.hold.flatMap(({ node, lastError }) => (lastError === undefined ? [] : [node]))
        return [a, b].every(({ node }) => failed?.includes(node))
      })
      await control(t, peers, epmd, [a, b, c])
      await until('it to name both', () => ofD?.missing().filter((why) => why.includes('stays out')).length === 2)
      await untilFullMesh([a, b, c])
    })
  })
}
