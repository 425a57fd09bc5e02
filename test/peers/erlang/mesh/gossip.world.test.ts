import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import { describe, type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createGossipSource } from '../../../../agent/plugins/gossip/source.ts'
import type { Observation } from '../../../../core/model/member.ts'
import { gossipOptionsSchema } from '../../../../core/sources/gossip.ts'
import { joinGroup } from '../../../support/multicast-group.ts'
import { createNetwork, type Host, missingNamespaces } from '../../../support/namespaces.ts'
import { defaultRelease, environmentOf } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const NODE = fileURLToPath(new URL('gossip-node.ts', import.meta.url))
const SECRET = 'correct horse battery staple'

interface Happening {
  readonly at: number
  readonly type: string
  readonly node?: string
  readonly message?: string
}

interface NodeOptions {
  readonly gossip: object
  readonly policy?: object
  /** The time until a silent connection is closed, as over an unplugged cable. By default never: a slow peer is silent too. */
  readonly deadMs?: number
}

/** Starts an agent on a host. It ends with the test. */
function startNode(t: TestContext, { address, enter }: Host, { gossip, policy = {}, deadMs = Infinity }: NodeOptions) {
  const self = `app@${address}`
  const [program, ...args] = [...enter, process.execPath, NODE]
  const given = [self, JSON.stringify(gossip), JSON.stringify(policy), String(deadMs)]
  const child = spawn(program, [...args, ...given], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => end(child))
  const happenings: Happening[] = []
  const more = new EventEmitter()
  createInterface(child.stdout).on('line', (line) => {
    happenings.push(JSON.parse(line))
    more.emit('more')
  })
  let hasEnded = false
  child.on('close', () => {
    hasEnded = true
    more.emit('more')
  })
  /** The first event since `since` with this type (and about this node). Rejects if the process ends first. */
  async function saw(type: string, { node, since = 0 }: { node?: string; since?: number } = {}): Promise<Happening> {
    for (;;) {
      const found = happenings.find((one) => one.at >= since && one.type === type && (node ?? one.node) === one.node)
      if (found !== undefined) return found
      assert.ok(!hasEnded, `${self} ended without ${type}: ${JSON.stringify(happenings)}`)
      await once(more, 'more')
    }
  }
  return { self, saw, happenings, say: (line: string) => child.stdin.write(`${line}\n`) }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill('SIGKILL')
  await once(child, 'exit')
}

type Node = ReturnType<typeof startNode>

/** Whether the last change that `one` has reported about `other` is the loss of their connection. */
function hasLost(one: Node, other: Node): boolean {
  const changes = one.happenings.filter(({ type, node }) => node === other.self && /^node(up|down)$/.test(type))
  return changes.at(-1)?.type === 'nodedown'
}

/** The time at which the last pair of these nodes and the others was connected. */
async function linkedAt(nodes: readonly Node[], others: readonly Node[], since = 0): Promise<number> {
  const pairs = nodes.flatMap((one) => others.map((other) => [one, other] as const))
  const seen = await Promise.all(
    pairs.flatMap(([one, other]) => [
      one.saw('nodeup', { node: other.self, since }),
      other.saw('nodeup', { node: one.self, since }),
    ]),
  )
  return Math.max(...seen.map(({ at }) => at))
}

describe('gossip between three hosts', { skip: missingNamespaces() }, () => {
  const heartbeat = 1_000

  test('finds all nodes, keeps them while one is cut off, and finds that one again', {
    timeout: 600_000,
  }, async (t) => {
    const network = createNetwork(3)
    t.after(() => network.remove())
    const gossip = { heartbeat: `${heartbeat}ms`, secret: SECRET }
    // The same ratio as between the defaults: the longest wait and a dial together take at most two heartbeats.
    const policy = { maxWait: `${heartbeat}ms`, dialTimeout: `${heartbeat / 2}ms` }
    const options = { gossip, policy, deadMs: 1_000 }
    const [hostA, hostB, hostC] = network.hosts
    assert.ok(hostA && hostB && hostC)
    const [a, b] = [startNode(t, hostA, options), startNode(t, hostB, options)]
    await linkedAt([a], [b])
    const lost = startNode(t, hostC, options)
    const { at: startedAt } = await lost.saw('starting')
    const foundMs = (await linkedAt([lost], [a, b])) - startedAt

    const cutAt = Date.now()
    hostC.plug(false)
    // As many heartbeats as the default has in 30 s.
    await until('6 heartbeats to pass', () => Date.now() - cutAt >= 6 * heartbeat)
    await until('both sides to notice the cut', () =>
      [a, b].every((node) => hasLost(node, lost) && hasLost(lost, node)),
    )
    await Promise.any([a, b, lost].map(({ saw }) => saw('dial_failed')))
    const joinedAt = Date.now()
    hostC.plug(true)
    const wholeMs = (await linkedAt([lost], [a, b], joinedAt)) - joinedAt
    t.diagnostic(`found after ${foundMs} ms, whole after ${wholeMs} ms, with a heartbeat of ${heartbeat} ms`)

    const types = [a, b, lost].flatMap(({ happenings }) => happenings.map(({ type }) => type))
    assert.ok(!types.some((type) => /absent|forgotten|leaving|source_failed/.test(type)), types.join())
    assert.ok(types.includes('dial_failed'), 'expected the cut to be felt')
  })

  test('a node that leaves is dropped, and stays away', { timeout: 600_000 }, async (t) => {
    const network = createNetwork(2)
    t.after(() => network.remove())
    const [one, other] = network.hosts.map((host) =>
      startNode(t, host, { gossip: { heartbeat: `${heartbeat}ms`, secret: SECRET } }),
    )
    assert.ok(one && other)
    await linkedAt([one], [other])
    one.say('leave')
    await one.saw('left')
    await other.saw('member_leaving', { node: one.self })
    const { at } = await other.saw('nodedown', { node: one.self })
    assert.ok(!other.happenings.some((happening) => happening.at > at && happening.type === 'nodeup'))
  })

  test('nodes with different secrets ignore each other, and each says so', { timeout: 600_000 }, async (t) => {
    const network = createNetwork(3)
    t.after(() => network.remove())
    const secrets = [{ secret: SECRET }, { secret: 'Zq7-vX2k-9Lm4' }, { secret: SECRET }]
    const nodes = network.hosts.map((host, index) =>
      startNode(t, host, { gossip: { heartbeat: '250ms', ...secrets[index] } }),
    )
    const [one, stranger, other] = nodes
    assert.ok(one && stranger && other)
    await linkedAt([one], [other])
    const lines = await Promise.all(nodes.map(({ saw }) => saw('warning')))
    for (const { message } of lines) assert.match(message ?? '', /another secret/)
    assert.ok(!stranger.happenings.some(({ type }) => type === 'nodeup'))
  })
})

/**
 * libcluster's Gossip strategy in a few lines of Erlang, with the same datagram format. It sends its name twice a second, and prints the
 * nodes that it hears.
 */
const LIBCLUSTER = `
  [Port, Name, Minor, Secret] = init:get_plain_arguments(),
  Group = {233,252,1,32}, Loopback = {127,0,0,1},
  {ok, Socket} = gen_udp:open(list_to_integer(Port), [binary, {active, true}, {ip, {0,0,0,0}}, {reuseaddr, true},
    {broadcast, true}, {multicast_ttl, 1}, {multicast_loop, true}, {multicast_if, Loopback}, {add_membership, {Group, Loopback}}]),
  Key = crypto:hash(sha256, Secret),
  Seal = fun(Text) ->
    Iv = crypto:strong_rand_bytes(16),
    Fill = 16 - (byte_size(Text) rem 16),
    Padded = <<Text/binary, (binary:copy(<<Fill>>, Fill))/binary>>,
    <<Iv/binary, (crypto:crypto_one_time(aes_256_cbc, Key, Iv, Padded, true))/binary>>
  end,
  Open = fun(<<Iv:16/binary, Sealed/binary>>) ->
    Padded = crypto:crypto_one_time(aes_256_cbc, Key, Iv, Sealed, false),
    binary:part(Padded, 0, byte_size(Padded) - binary:last(Padded))
  end,
  Term = term_to_binary(#{node => list_to_atom(Name)}, [{minor_version, list_to_integer(Minor)}]),
  Plain = <<"heartbeat::", Term/binary>>,
  Loop = fun Loop() ->
    ok = gen_udp:send(Socket, Group, list_to_integer(Port), case Secret of "" -> Plain; _ -> Seal(Plain) end),
    Wait = fun Wait(Until) ->
      receive {udp, _, _, _, Packet} ->
        try
          <<"heartbeat::", Body/binary>> = case Secret of "" -> Packet; _ -> Open(Packet) end,
          #{node := Node} = binary_to_term(Body),
          true = is_atom(Node),
          io:format("heard ~s~n", [Node])
        catch _:_ -> io:format("odd ~p~n", [Packet]) end,
        Wait(Until)
      after max(0, Until - erlang:monotonic_time(millisecond)) -> ok end
    end,
    Wait(erlang:monotonic_time(millisecond) + 500),
    Loop()
  end,
  Loop().`

describe('libcluster on the same network', { skip: missingPrograms('erl') }, () => {
  const cases = [
    { minor: 1, secret: '', what: 'plain, in the atoms of OTP 25' },
    { minor: 2, secret: '', what: 'plain, in those of OTP 26' },
    { minor: 1, secret: SECRET, what: 'with a secret, in the atoms of OTP 25' },
    { minor: 2, secret: SECRET, what: 'with a secret, in those of OTP 26' },
  ]
  for (const { minor, secret, what } of cases) {
    test(`hears rollcall and is heard: ${what}`, { timeout: 600_000 }, async (t) => {
      const { port } = await joinGroup(t)
      const peer = `peer${minor}@127.0.0.1`
      const args = ['-noshell', '-noinput', '-eval', LIBCLUSTER, '-extra', String(port), peer, String(minor), secret]
      const erl = spawn('erl', args, { env: environmentOf(defaultRelease), stdio: ['pipe', 'pipe', 'inherit'] })
      t.diagnostic(`OTP ${defaultRelease}`)
      t.after(() => end(erl))
      const said: string[] = []
      createInterface(erl.stdout).on('line', (line) => said.push(line))

      const options = {
        port,
        interface: '127.0.0.1',
        wire: 'libcluster',
        heartbeat: '250ms',
        ...(secret && { secret }),
      }
      const ended = new AbortController()
      t.after(() => ended.abort())
      const log = { debug() {}, info() {}, warn: (_fields: object, line: string) => said.push(line), error() {} }
      const context = { source: 'gossip', self: 'us@127.0.0.1', signal: ended.signal, now: Date.now, log, fetch }
      const source = createGossipSource()
      let observation: Observation | undefined
      for await (observation of source.watch?.(gossipOptionsSchema.parse(options), context) ?? []) {
        // Each heartbeat causes an observation, even without a change.
        if (observation.members?.length && said.includes('heard us@127.0.0.1')) break
      }
      assert.deepEqual(observation?.members, [{ node: peer, status: 'up' }])
      assert.deepEqual(
        said.filter((line) => !line.startsWith('heard ')),
        [],
      )
    })
  }
})
