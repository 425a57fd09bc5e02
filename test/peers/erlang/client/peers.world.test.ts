import assert from 'node:assert/strict'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it, type TestContext } from 'node:test'
import { startMember } from '../../../../beam/member.ts'
import { COOKIE, createCluster, type TestCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import type { Peer } from '../erlang.ts'
import { compile, startClient } from './erlang-client.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { soon, until } from '../../../support/until.ts'
import { stubPlan } from './stub-plan.ts'

/** What a client sends with `POST plan`. */
interface Asked {
  self: string
  ended: { node: string; ok: boolean; code?: string }[]
  farewells: Record<string, number>
}

const [FIRST, SECOND, THIRD] = ['first@127.0.0.1', 'second@127.0.0.1', 'third@127.0.0.1'] as const

for (const otp of joinReleases) {
  describe(`the client for Erlang and its peers on OTP ${otp}`, {
    skip: missingReleases([otp]),
    timeout: 600_000,
  }, () => {
    let cluster: TestCluster
    beforeEach(async () => {
      cluster = await createCluster({ otp })
    })
    afterEach(() => cluster.close())

    /** A function that gives each node its orders, again and again. It ignores leave notices. */
    async function servePlans(t: TestContext) {
      const plans = new Map<string, string>()
      const waiting = new Set<(asked: Asked) => void>()
      async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
        const asked = (await json(request)) as Asked
        for (const tell of waiting) tell(asked)
        const order = plans.get(asked.self)
        response.setHeader('Content-Type', 'text/plain')
        if (order !== 'silence') response.end(stubPlan({ lines: order, recheckMs: 100 }))
      }
      const { url } = await serveLoopback(t, (request, response) => void respond(request, response))
      return {
        plans,
        client: `url => "${url}", topology => web`,
        /** Resolves when the client of a node sends what `fits`. */
        when: async (what: string, node: string, fits: (asked: Asked) => boolean): Promise<void> => {
          const { promise, resolve } = Promise.withResolvers<void>()
          const tell = (asked: Asked) => void (asked.self === node && fits(asked) && resolve())
          waiting.add(tell)
          await soon(what, promise, 60_000).finally(() => waiting.delete(tell))
        },
      }
    }

    const statusOf = (peer: Peer, key: string) => peer.evaluate(`maps:get(${key}, rollcall:status())`)

    it('removes a node that has no client, and reports that as a success', async (t) => {
      const { plans, client: options } = await servePlans(t)
      const [first, second, bare] = await Promise.all([cluster.boot(FIRST), cluster.boot(SECOND), cluster.boot(THIRD)])
      await first.evaluate(`[net_kernel:connect_node(Node) || Node <- ['${SECOND}', '${THIRD}']]`)
      await untilFullMesh([first, second, bare])
      const onEvent = 'fun([_, About, End], _, _) -> persistent_term:put(About, End); (_, _, _) -> ok end'
      await startClient(first, `${options}, on_event => ${onEvent}`)
      plans.set(FIRST, `disconnect ${THIRD} absent\n`)
      await until('the end of the removal', async () => {
        return (await first.evaluate('persistent_term:get(disconnect_node, none)')) !== 'none'
      })
      assert.equal(await first.evaluate('persistent_term:get(disconnect_node)'), 'ok')
      assert.equal(await statusOf(first, 'troubles'), '#{}')
      await untilFullMesh([first, second])
      assert.equal(await bare.evaluate('nodes()'), '[]')
    })

    it('has a JavaScript node as its peer at the start', async (t) => {
      const { port } = await cluster.epmd()
      const member = await startMember({ name: SECOND, cookie: COOKIE, epmd: { port } })
      t.after(() => member.stop())
      const { plans, client: options } = await servePlans(t)
      plans.set(FIRST, `connect ${SECOND} new\n`)
      const first = await cluster.boot(FIRST)
      await startClient(first, `${options}, join_timeout => 3600000`)
      assert.equal(await first.evaluate('nodes(hidden)'), `['${SECOND}']`)
      assert.equal(await statusOf(first, 'joined'), 'true')
    })

    // What each module answers is all that OTP asks for.
    const modules = {
      by_port: `port_please(_, _) -> {port, 1, 6}.
        address_please(_, _, _) -> {ok, {127, 0, 0, 1}}.`,
      by_address: 'address_please(_, _, _) -> {ok, {127, 0, 0, 1}, 1, 6}.',
    }
    for (const [name, functions] of Object.entries(modules)) {
      it(`says what to check after a failed dial with the discovery module ${name}`, async (t) => {
        const source = `-module(${name}).
          -compile([export_all, nowarn_export_all]).
          start_link() -> ignore.
          register_node(_, _, _) -> {ok, 1}.
          listen_port_please(_, _) -> {ok, 0}.
          ${functions}`
        await writeFile(join(cluster.directory, `${name}.erl`), source)
        await compile(otp, cluster.directory, join(cluster.directory, `${name}.erl`))
        const { plans, client: options } = await servePlans(t)
        plans.set(FIRST, `connect ${SECOND} new\n`)
        const first = await cluster.boot(FIRST, { flags: ['-pa', cluster.directory, '-epmd_module', name] })
        await startClient(first, options)
        await until('the error', async () => (await statusOf(first, 'troubles')) !== '#{}')
        const message = new RegExp(`its port 1 is open.* that ${name} \\(-epmd_module\\) finds`)
        assert.match(await statusOf(first, 'troubles'), message)
      })
    }

    it('does not dial a node that leaves, until it has started again or a source lists it again', async (t) => {
      const { plans, client: options, when } = await servePlans(t)
      const [first, second] = await Promise.all([cluster.boot(FIRST), cluster.boot(SECOND)])
      for (const peer of [first, second]) await startClient(peer, options)

      const isRefused = ({ ended }: Asked) => ended.some(({ code }) => code === 'leaving')
      const isDialled = ({ ended }: Asked) => ended.some(({ ok }) => ok)

      async function leaveFirst(node: Peer): Promise<void> {
        plans.delete(FIRST)
        await node.evaluate(`net_kernel:connect_node('${FIRST}')`)
        await untilFullMesh([first, node])
        assert.equal(await node.evaluate('rollcall:leave()'), 'ok')
        plans.set(FIRST, `connect ${SECOND} lost\n`)
        await when('a dial that is not made', FIRST, isRefused)
        await when('the leave notice', FIRST, ({ farewells }) => (farewells[SECOND] ?? -1) >= 0)
      }

      await leaveFirst(second)
      await second.kill()
      const again = await cluster.boot(SECOND)
      await startClient(again, options)
      await again.evaluate(`net_kernel:connect_node('${FIRST}')`)
      await when('no leave notice', FIRST, ({ farewells }) => !(SECOND in farewells))
      await when('a dial of the node that has started again', FIRST, isDialled)

      await leaveFirst(again)
      plans.set(FIRST, `connect ${SECOND} new\n`)
      await when('a dial of the node that is listed anew', FIRST, isDialled)
    })

    it('ends its connections to hidden members when it leaves, and to no other hidden node', async (t) => {
      const { client: options } = await servePlans(t)
      const [first, member, shell] = await Promise.all([
        cluster.boot(FIRST),
        cluster.boot(SECOND, { flags: ['-hidden'] }),
        cluster.boot(THIRD, { flags: ['-hidden'] }),
      ])
      await startClient(first, options)
      await shell.evaluate(`net_kernel:connect_node('${FIRST}')`)
      // The call returns after the client has read the word.
      await member.evaluate(`Client = {rollcall_agent, '${FIRST}'},
        Client ! {says, node(), stays, self()},
        gen_server:call(Client, status)`)
      assert.equal(await first.evaluate('rollcall:leave()'), 'ok')
      await until('the end of one connection', async () => {
        return (await first.evaluate('nodes(connected)')) === `['${THIRD}']`
      })
    })

    it('waits for a new plan when a peer reconnects it, and leaves again only if that says so', async (t) => {
      const { plans, client: options, when } = await servePlans(t)
      const [first, second] = await Promise.all([cluster.boot(FIRST), cluster.boot(SECOND)])
      for (const peer of [first, second]) await startClient(peer, options)
      plans.set(SECOND, 'leave\n')
      await until('the node to leave', async () => (await statusOf(second, 'left')) === 'true')
      plans.set(SECOND, 'silence')
      await when('a request without an answer', SECOND, () => true)
      await first.evaluate(`net_kernel:connect_node('${SECOND}')`)
      await until('a timeout', async () => /timeout/.test(await statusOf(second, 'troubles')))
      assert.equal(await second.evaluate('nodes()'), `['${FIRST}']`)
      plans.set(SECOND, 'leave\n')
      await until('the node to leave again', async () => (await second.evaluate('nodes()')) === '[]')
    })
  })
}
