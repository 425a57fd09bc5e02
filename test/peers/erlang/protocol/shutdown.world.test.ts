import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { onShutdown } from '../../../../agent/distributions/erlang/shutdown.ts'
import { dial } from '../../../../beam/dial.ts'
import { atom, isAtom } from '../../../../beam/etf/term.ts'
import { createNode } from '../../../../beam/node.ts'
import { openTcp } from '../../../../beam/open-socket.ts'
import { call } from '../../../../beam/rpc.ts'
import { missingReleases, joinReleases } from '../../../support/otp.ts'
import { HANG_MS, soon, until } from '../../../support/until.ts'
import { startEpmd, startErl } from '../erlang.ts'

const cookie = 'secret'
const NODE = 'app@127.0.0.1'
const AWAITED = 'awaited@127.0.0.1'
const LIMITS = { timeoutMs: HANG_MS }

// The kernel cannot stop a suspended `net_sup`, so the node stays connected in the last part of its shutdown. The loop
// that reads the test's expressions is suspended too, because it halts the node when its input ends.
const PROLONG_SHUTDOWN = `
  Caller = self(),
  {parent, Loop} = process_info(Caller, parent),
  spawn(fun() ->
    [erlang:suspend_process(Pid) || Pid <- [whereis(net_sup), Loop]],
    Caller ! suspended,
    timer:sleep(infinity)
  end),
  receive suspended -> ok end`

/** Starts a node that waits at boot, as it does for a controller, and connects to it as an agent. */
async function startBootingNode(t, otp) {
  const epmd = await startEpmd()
  const common = { cookie, epmdPort: epmd.port, otp }
  const flags = ['-kernel', 'sync_nodes_optional', `['${AWAITED}']`, 'sync_nodes_timeout', 'infinity']
  const booting = startErl({ ...common, name: NODE, flags })
  const connect = (name, options) =>
    dial(NODE, { self: createNode(`${name}@127.0.0.1`), cookie, epmd: { port: epmd.port }, ...options })
  const nodes = []

  async function endBoot() {
    if (nodes.length > 0) return
    const awaited = await startErl({ ...common, name: AWAITED })
    nodes.push(awaited)
    await awaited.evaluate(`net_kernel:connect_node('${NODE}')`)
    nodes.push(await booting)
  }
  t.after(async () => {
    await endBoot()
    await Promise.all(nodes.map((node) => node.kill()))
    await epmd.stop()
  })

  let observer
  await until('the node to listen', async () => (observer = await connect('observer')))
  const isRegistered = async (name) => !isAtom(await call(observer, 'erlang', 'whereis', [atom(name)], LIMITS))
  let socket
  const connection = await connect('agent', { openSocket: async (...args) => (socket = await openTcp(...args)) })
  return {
    connection,
    socket,
    endBoot,
    kill: async () => (await booting).kill(),

    /** Resolves when the node has replied to the agent's requests so far, and to those that the replies caused. */
    async settle() {
      for (let trip = 0; trip < 3; trip++) await call(connection, 'init', 'get_status', [], LIMITS)
    },

    async beginShutdown() {
      const node = await booting
      await node.evaluate(PROLONG_SHUTDOWN)
      node.signal('SIGTERM')
      await until('the kernel to begin its shutdown', async () => !(await isRegistered('kernel_safe_sup')))
    },
  }
}

const shutdownOf = ({ connection }) => new Promise((resolve) => onShutdown(connection, resolve))

for (const otp of joinReleases) {
  suite(`The shutdown of a node on OTP ${otp}`, { skip: missingReleases([otp]) }, () => {
    test('is recognised right after a boot that the agent saw', async (t) => {
      const node = await startBootingNode(t, otp)
      const shutdown = shutdownOf(node)
      await node.settle()
      await node.endBoot()
      await node.settle()
      // Nothing that the agent sends from now on reaches the node, as if the node had already ended.
      node.socket.cork()
      await node.beginShutdown()
      await soon('the report of the shutdown', shutdown)
    })

    test('is recognised by an agent that was stalled from the boot until the shutdown', async (t) => {
      const node = await startBootingNode(t, otp)
      const shutdown = shutdownOf(node)
      await node.settle()
      node.socket.cork()
      await node.endBoot()
      await node.beginShutdown()
      node.socket.uncork()
      await soon('the report of the shutdown', shutdown)
    })

    test('is recognised by an agent that arrives during it', async (t) => {
      const node = await startBootingNode(t, otp)
      await node.endBoot()
      await node.beginShutdown()
      await soon('the report of the shutdown', shutdownOf(node))
    })

    test('is not reported for a node that boots and is killed', async (t) => {
      const node = await startBootingNode(t, otp)
      const listener = t.mock.fn()
      onShutdown(node.connection, listener)
      await node.settle()
      await node.endBoot()
      await node.settle()
      await node.kill()
      await until('the end of the connection', () => node.connection.closed.aborted)
      assert.equal(listener.mock.callCount(), 0)
    })
  })
}
