import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, suite, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { registeredNames } from '../../../../beam/epmd/client.ts'
import { atom, type Term, textOf, tuple } from '../../../../beam/etf/term.ts'
import { type DialOptions, dial } from '../../../../beam/dial.ts'
import { createNode } from '../../../../beam/node.ts'
import { call, evaluateLinked } from '../../../../beam/rpc.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'

const cookie = 'secret'
const self = createNode('rollcall-a@127.0.0.2')

for (const otp of releases) {
  suite(`A dial to OTP ${otp}`, { skip: missingReleases([otp]), timeout: 600_000 }, () => testDials(otp))
}
for (const otp of releases) {
  const skip = missingReleases([otp], 'openssl')
  suite(`A dial over TLS to OTP ${otp}`, { skip, timeout: 600_000 }, () => testTls(otp))
}

function testDials(otp: string): void {
  let epmd: Epmd
  let node: Peer
  let options: DialOptions

  before(async () => {
    epmd = await startEpmd()
    node = await startErl({ name: 'a@127.0.0.2', cookie, epmdPort: epmd.port, otp })
    options = { self, cookie, epmd: { port: epmd.port } }
  })
  after(async () => {
    await node.kill()
    await epmd.stop()
  })

  test('connects as a hidden node that answers a ping and is gone after close', async () => {
    const connection = await dial(node.node, options)
    assert.deepEqual(await call(connection, 'erlang', 'nodes', []), [])
    assert.deepEqual(await call(connection, 'erlang', 'nodes', [atom('hidden')]), [atom(self.name)])
    assert.equal(await node.evaluate(`{net_adm:ping('${self.name}'), nodes(hidden)}`), `{pong,['${self.name}']}`)
    assert.equal(
      await node.evaluate(`rpc:call('${self.name}', erlang, node, [])`),
      "{badrpc,{'EXIT',{undef,[{erlang,node,[],[]}]}}}",
    )
    const gone = node.evaluate(`monitor_node('${self.name}', true), receive {nodedown, Node} -> Node end`)
    await call(connection, 'erlang', 'node', [])
    connection.close()
    assert.equal(await gone, `'${self.name}'`)
  })

  test('epmd lists the node but not rollcall', async () => {
    const connection = await dial(node.node, options)
    const names = await registeredNames({ host: '127.0.0.2', port: epmd.port })
    connection.close()
    assert.deepEqual(
      names.map(({ name }) => name),
      ['a'],
    )
  })

  test('a call returns the value, or throws the exception', async () => {
    const connection = await dial(node.node, options)
    const failed = (pattern: RegExp) => ({ code: 'rpc_failed', message: pattern })
    assert.deepEqual(await call(connection, 'lists', 'seq', [1, 3]), [1, 2, 3])
    await assert.rejects(call(connection, 'erlang', 'nodes', [atom('nonsense')]), failed(/erlang:nodes\/1.*badarg/))
    await assert.rejects(call(connection, 'erlang', 'throw', [tuple(atom('no'), 1)]), failed(/throw,\{no,1\}/))
    await assert.rejects(call(connection, 'erlang', 'exit', [atom('killed')]), failed(/exit,killed/))
    await assert.rejects(call(connection, 'nobody', 'knows', []), failed(/undef/))
    // The call has no group leader, so printing fails at once instead of waiting.
    await assert.rejects(call(connection, 'io', 'format', [[65]]), failed(/terminated/))
    connection.close()
  })

  test('simultaneous calls get their own replies', async () => {
    const connection = await dial(node.node, options)
    const asked = Array.from({ length: 500 }, (_, index) => index)
    assert.deepEqual(await Promise.all(asked.map((index) => call(connection, 'erlang', 'abs', [-index]))), asked)
    connection.close()
  })

  // This takes seconds, so it runs on one release.
  if (otp === releases[0]) {
    test('a reply of 50 MB arrives whole, and so do those after it', async () => {
      const connection = await dial(node.node, options)
      const size = 50 * 1024 * 1024
      const [large, small] = await Promise.all([
        call(connection, 'binary', 'copy', [new Uint8Array([7]), size]),
        call(connection, 'erlang', 'node', []),
      ])
      assert.equal(large instanceof Uint8Array && large.length, size)
      assert.ok(large instanceof Uint8Array && large.every((byte) => byte === 7))
      assert.deepEqual(small, atom(node.node))
      connection.close()
    })
  }

  test('a reply beyond the limit ends this connection, but not the node', async () => {
    const connection = await dial(node.node, { ...options, maxFrameBytes: 10_000 })
    const asking = call(connection, 'binary', 'copy', [new Uint8Array([7]), 20_000])
    await assert.rejects(asking, { code: 'frame_too_large' })
    const again = await dial(node.node, options)
    assert.deepEqual(await call(again, 'erlang', 'node', []), atom(node.node))
    again.close()
  })

  test('a second dial with the same name replaces the first connection', async () => {
    const first = await dial(node.node, options)
    const second = await dial(node.node, options)
    await (first.closed.aborted || once(first.closed, 'abort'))
    assert.equal((first.closed.reason as { code: string }).code, 'connection_lost')
    assert.deepEqual(await call(second, 'erlang', 'node', []), atom(node.node))
    second.close()
  })

  test('a linked evaluation delivers its messages and ends with the connection', async () => {
    const connection = await dial(node.node, options)
    const { promise, resolve } = Promise.withResolvers<Term>()
    const source = 'register(here, self()), Agent ! {node(), "up"}, receive never -> ok end.'
    await evaluateLinked(connection, source, (signal) => void (signal.type === 'message' && resolve(signal.term)))
    assert.deepEqual(await promise, tuple(atom(node.node), [117, 112]))
    const ended = node.evaluate(
      'monitor(process, here), register(watching, self()), receive {_, _, _, _, Reason} -> Reason end',
    )
    await until('the monitor', async () => (await node.evaluate('whereis(watching)')) !== 'undefined')
    connection.close()
    assert.equal(await ended, 'noconnection')
    await assert.rejects(
      evaluateLinked(await dial(node.node, options), 'this is not Erlang', () => {}),
      {
        code: 'rpc_failed',
        message: /syntax error/,
      },
    )
  })

  test('each kind of failure has its own code', async () => {
    const dead = await freePort()
    await assert.rejects(dial(node.node, { ...options, cookie: 'wrong' }), { code: 'cookie_rejected' })
    const missing = { code: 'not_registered', message: /\(registered: a\)/ }
    await assert.rejects(dial('b@127.0.0.2', options), missing)
    await assert.rejects(dial(node.node, { ...options, epmd: { port: dead } }), { code: 'epmd_unreachable' })
    await assert.rejects(dial(node.node, { ...options, port: dead }), { code: 'port_unreachable' })
    const port = Number((await registeredNames({ host: '127.0.0.2', port: epmd.port }))[0]?.port)
    await assert.rejects(dial('b@127.0.0.2', { ...options, port }), { code: 'wrong_node' })
    await assert.rejects(dial(node.node, { ...options, port, self: createNode('nobody') }), {
      code: 'handshake_closed',
    })
    const connection = await dial(node.node, { ...options, port })
    assert.deepEqual(await call(connection, 'erlang', 'node', []), atom(node.node))
    connection.close()
  })

  test('a node with the other kind of name is reported, with the variable to set', async () => {
    const short = await startErl({ name: 'kind@localhost', cookie, epmdPort: epmd.port, otp })
    const long = await startErl({ name: 'kinds@127.0.0.2', cookie, epmdPort: epmd.port, otp })
    try {
      await assert.rejects(dial('kind@127.0.0.1', options), {
        code: 'name_kind_mismatch',
        message: /kind@localhost.*short name.*RELEASE_DISTRIBUTION=name/,
      })
      await assert.rejects(dial('kinds@localhost', { ...options, host: '127.0.0.2' }), {
        code: 'name_kind_mismatch',
        message: /kinds@127\.0\.0\.2.*long name.*RELEASE_DISTRIBUTION=sname/,
      })
    } finally {
      await Promise.all([short.kill(), long.kill()])
    }
  })

  test('an epmd without any name is reported', async (t) => {
    const empty = await startEpmd()
    t.after(() => empty.stop())
    await assert.rejects(dial(node.node, { ...options, epmd: { port: empty.port } }), {
      code: 'not_registered',
      message: /registered: none/,
    })
  })

  test('a name that the node does not allow is refused', async () => {
    const strict = await startErl({ name: 'strict@127.0.0.2', cookie, epmdPort: epmd.port, otp })
    try {
      await strict.evaluate("net_kernel:allow(['friend@127.0.0.2'])")
      await assert.rejects(dial(strict.node, options), {
        code: 'not_allowed',
        message: /net_kernel:allow\(\['rollcall-a@127\.0\.0\.2'\]\)/,
      })
    } finally {
      await strict.kill()
    }
  })
}

suite('A connection at rest', { skip: missingPrograms('erl'), concurrency: true, timeout: 600_000 }, () => {
  let epmd: Epmd
  before(async () => {
    epmd = await startEpmd()
  })
  after(() => epmd.stop())

  async function startQuick(name: string, seconds = 4): Promise<Peer> {
    return startErl({ name, cookie, epmdPort: epmd.port, flags: ['-kernel', 'net_ticktime', String(seconds)] })
  }

  // Twelve ticks of the peer are three of its tick times. With a tick time of 16 s, a stall of some seconds ends no connection.
  for (const [what, tickTimeMs] of [
    ['its own ticks', 16_000],
    ['the echo of the ticks it gets', 600_000],
  ] as const) {
    test(`stays up at net_ticktime 16 by ${what}`, async () => {
      const node = await startQuick(`quick${tickTimeMs}@127.0.0.2`, 16)
      const connection = await dial(node.node, { self, cookie, epmd: { port: epmd.port }, tickTimeMs })
      await Promise.race([once(connection.closed, 'abort'), delay(50_000)])
      assert.equal(connection.closed.aborted, false, String(connection.closed.reason))
      assert.deepEqual(await call(connection, 'erlang', 'nodes', [atom('hidden')]), [atom(self.name)])
      connection.close()
      await node.kill()
    })
  }

  test('ends when the node sends nothing more, as on a half-open connection', async () => {
    const node = await startQuick('mute@127.0.0.2')
    const connection = await dial(node.node, { self, cookie, epmd: { port: epmd.port } })
    connection.setTickTime(4_000)
    node.signal('SIGSTOP')
    await once(connection.closed, 'abort')
    assert.equal((connection.closed.reason as { code: string }).code, 'peer_silent')
    await node.kill()
  })

  test('notices that the node has dropped it, when none of its own data arrives any more', async (t) => {
    const node = await startQuick('deaf@127.0.0.2')
    const [registered] = await registeredNames({ host: '127.0.0.2', port: epmd.port }).then((names) =>
      names.filter(({ name }) => name === 'deaf'),
    )
    let muted = false
    const proxy = createServer((near) => {
      const far = connect(registered?.port ?? 0, '127.0.0.2')
      near.on('data', (chunk) => muted || far.write(chunk))
      far.on('data', (chunk) => near.write(chunk))
      far.on('close', () => near.destroy())
      near.on('close', () => far.destroy())
      for (const socket of [near, far]) socket.on('error', () => {})
    }).listen(0, '127.0.0.2')
    await once(proxy, 'listening')
    t.after(() => proxy.close())
    const { port } = proxy.address() as AddressInfo
    const connection = await dial(node.node, { self, cookie, port })
    muted = true
    await once(connection.closed, 'abort')
    assert.equal((connection.closed.reason as { code: string }).code, 'connection_lost')
    await node.kill()
  })

  itInFullRun('stays up through more than 60 s of silence at the default tick time', async () => {
    const node = await startErl({ name: 'calm@127.0.0.2', cookie, epmdPort: epmd.port })
    const connection = await dial(node.node, { self, cookie, epmd: { port: epmd.port } })
    // A peer that sends nothing is disconnected after 45 to 75 s. The peer would do the same with us.
    await Promise.race([once(connection.closed, 'abort'), delay(76_000)])
    assert.equal(connection.closed.aborted, false, String(connection.closed.reason))
    assert.deepEqual(await call(connection, 'erlang', 'node', []), atom(node.node))
    connection.close()
    await node.kill()
  })
})

suite('A dial over IPv6', { skip: missingPrograms('erl'), timeout: 600_000 }, () => {
  test('reaches a node whose host is an IP address', async () => {
    const epmd = await startEpmd()
    const node = await startErl({ name: 'six@::1', cookie, epmdPort: epmd.port, flags: ['-proto_dist', 'inet6_tcp'] })
    const connection = await dial(node.node, {
      self: createNode('rollcall-six@::1'),
      cookie,
      epmd: { port: epmd.port },
    })
    assert.deepEqual(await call(connection, 'erlang', 'nodes', [atom('hidden')]), [atom('rollcall-six@::1')])
    connection.close()
    await node.kill()
    await epmd.stop()
  })
})

function testTls(otp: string): void {
  let epmd: Epmd
  let node: Peer
  let directory: string
  let options: DialOptions

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-tls-'))
    const { flags, tls } = makeCertificates(directory)
    epmd = await startEpmd()
    node = await startErl({ name: 't@127.0.0.1', cookie, epmdPort: epmd.port, flags, otp })
    options = {
      self: createNode('rollcall-t@127.0.0.1'),
      cookie,
      epmd: { port: epmd.port },
      tls,
      stepTimeoutMs: 60_000,
    }
  })
  after(async () => {
    await node.kill()
    await epmd.stop()
    rmSync(directory, { recursive: true })
  })

  test('connects, calls, sends ticks and transfers 5 MB', async () => {
    const connection = await dial(node.node, { ...options, tickTimeMs: 4_000 })
    const large = await call(connection, 'binary', 'copy', [new Uint8Array([7]), 5_000_000])
    assert.equal(large instanceof Uint8Array && large.length, 5_000_000)
    assert.match(textOf(await call(connection, 'erlang', 'atom_to_list', [atom(self.name)])) ?? '', /rollcall/)
    connection.close()
  })

  test('is refused with another CA, another host, no certificate of its own or the wrong cookie', async () => {
    const { tls } = options
    assert.ok(tls)
    const other = { ...tls, ca: join(directory, 'other.pem') }
    await assert.rejects(dial(node.node, { ...options, tls: other }), { code: 'tls_failed', message: /certificate/ })
    const host = { ...options, epmd: { host: '127.0.0.1', port: epmd.port } }
    await assert.rejects(dial('t@localhost', host), { code: 'tls_failed', message: /localhost/ })
    await assert.rejects(dial(node.node, { ...options, tls: { ca: tls.ca } }), { code: 'tls_failed' })
    await assert.rejects(dial(node.node, { ...options, cookie: 'wrong' }), { code: 'cookie_rejected' })
  })

  test('is never opened without TLS', async () => {
    await assert.rejects(dial(node.node, { ...options, tls: undefined }), { code: 'handshake_garbled', message: /TLS/ })
  })
}
