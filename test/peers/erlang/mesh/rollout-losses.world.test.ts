import assert from 'node:assert/strict'
import { after, before, suite, type TestContext, test } from 'node:test'
import { type Agent, createAgent } from '../../../../agent/agent.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { type Peer, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { type Samples, startSamples } from '../../dns/samples.ts'
import { random } from '../../../support/rounds.ts'
import { until } from '../../../support/until.ts'

const QUIET = { debug() {}, info() {}, warn() {}, error() {} }
const cookie = 'rollout'
const REPLICAS = 4
// A leave notice can get lost when two nodes have just connected, and a late message of `global` can reconnect the node that leaves. Then one of its
// connections is made again, for some milliseconds. Without leave notices, the number of lost connections doubles.
const MAX_RECONNECTS = 2

/** Notes the nodes that are connected and disconnected from then on. {@link TAKE} returns them, and forgets them. */
const NOTE = `
  Up = self(),
  spawn(fun() ->
    register(notes, self()), ok = net_kernel:monitor_nodes(true), Up ! noting,
    (fun Loop(Notes) ->
      receive {take, To} -> To ! {notes, lists:reverse(Notes)}, Loop([]); {Kind, Node} -> Loop([{Kind, Node} | Notes]) end
    end)([])
  end),
  receive noting -> ok end`
const TAKE = `notes ! {take, self()}, receive {notes, Notes} -> Notes end`

interface Pod {
  readonly peer: Peer
  readonly agent: Agent
}

for (const otp of joinReleases) {
  suite(`A rolling deploy of ${REPLICAS} nodes that DNS lists, on OTP ${otp}`, {
    skip: missingReleases([otp]),
    timeout: 600_000,
  }, () => {
    let dns: Samples
    let port: number
    let epmdPort: number
    let pods: Pod[] = []

    before(async () => {
      dns = await startSamples({ name: 'app.internal', ttlMs: 0, next: random(1) })
      // One epmd accepts the name app only once, so the nodes run without epmd, on one port of different addresses.
      ;[port, epmdPort] = [await freePort(), await freePort()]
      list(hosts(REPLICAS))
      await Promise.all(hosts(REPLICAS).map(add))
      await whole()
    })

    after(async () => {
      await Promise.all(pods.map(remove))
      await dns.stop()
    })

    const hosts = (count: number) => Array.from({ length: count }, (_, index) => `127.0.31.${index + 1}`)
    const list = (addresses: readonly string[]) => dns.serve(addresses)

    async function add(host: string): Promise<void> {
      const name = `app@${host}`
      const peer = await startErl({ name, cookie, epmdPort, otp, flags: ['-erl_epmd_port', String(port)] })
      const raw = {
        node: name,
        distribution: { beam: { cookie, port } },
        topologies: {
          web: {
            interval: '1s',
            policy: { disconnect: 'absent' },
            sources: [{ dns: { query: 'app.internal', server: `udp://${dns.address}:${dns.port}` } }],
          },
        },
      }
      const agent = createAgent(parseConfig(raw, { file: 'rollout', env: {} }), { log: QUIET })
      pods.push({ peer, agent })
      await agent.start()
    }

    async function remove({ peer, agent }: Pod): Promise<void> {
      await agent.stop()
      await peer.kill()
    }

    /** Waits until each node is connected to all others. From then on, each notes its changes. */
    async function whole(): Promise<void> {
      const nodes = pods.map(({ peer }) => peer.node).toSorted()
      const isComplete = async ({ peer }: Pod) => {
        const text = await peer.evaluate('lists:sort(nodes())')
        return text.replaceAll("'", '') === `[${nodes.filter((node) => node !== peer.node).join()}]`
      }
      await until(`a mesh of ${nodes.join()}`, async () => (await Promise.all(pods.map(isComplete))).every(Boolean))
      // The others can connect a node before its agent has reached it. That agent would miss a leave notice, and dial the node that left.
      await until('every agent to have a plan', () => pods.every(({ agent }) => agent.hasRun))
      for (const { peer } of pods) await peer.evaluate('global:sync()')
      for (const { peer } of pods) await peer.evaluate(`whereis(notes) =:= undefined andalso begin ${NOTE} end`)
    }

    /** The changes that the nodes have noted, in the form `127.0.31.2: nodedown 127.0.31.1`. */
    async function notes(noting: readonly Pod[]): Promise<string[]> {
      const taken = noting.map(async ({ peer }) => {
        const text = await peer.evaluate(TAKE)
        return [...text.matchAll(/\{(\w+),'app@([\d.]+)'\}/g)].map(
          (note) => `${peer.node.slice(4)}: ${note[1]} ${note[2]}`,
        )
      })
      return (await Promise.all(taken)).flat()
    }

    /** A node leaves, as in preStop, and finishes its work while every agent asks DNS twice more. Then it stops. */
    async function retire(pod: Pod): Promise<void> {
      await pod.agent.leave()
      const asked = dns.answers.length + 2 * pods.length
      await until('more DNS responses', () => dns.answers.length >= asked)
      pods = pods.filter((other) => other !== pod)
    }

    function tell(t: TestContext, all: readonly string[]): { down: number; up: number } {
      const count = (kind: string) => all.filter((note) => note.includes(kind)).length
      const [down, up] = [count('nodedown'), count('nodeup')]
      t.diagnostic(`the other nodes lost ${down} connections, and made ${up} again`)
      return { down, up }
    }

    test('under the same names costs each pair of nodes one connection', async (t) => {
      const all: string[] = []
      for (const pod of pods) {
        await retire(pod)
        await remove(pod)
        const others = [...pods]
        await add(pod.peer.node.slice(4))
        await whole()
        all.push(...(await notes(others)))
      }
      const pairs = REPLICAS * (REPLICAS - 1)
      const { down, up } = tell(t, all)
      assert.ok(up === down && down >= pairs && down <= pairs + MAX_RECONNECTS, all.join('\n'))
    })
  })
}
