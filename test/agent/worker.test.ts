import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { readWorkerConfig } from '../../agent/cloudflare/config.ts'
import { scheduled } from '../../agent/worker.ts'
import { createFakeNetwork } from '../support/fake-network.ts'

interface Changes {
  readonly beam?: object
  readonly source?: object
  readonly top?: object
}

function envOf({ beam, source = { static: { nodes: ['app@node.test'] } }, top }: Changes = {}) {
  const config = {
    distribution: { beam: { mode: 'controller', cookie: 'c', ...beam } },
    topologies: { web: { sources: [source] } },
    log: { level: 'silent' },
    ...top,
  }
  return { ROLLCALL_CONFIG: JSON.stringify(config), NETWORK: createFakeNetwork() }
}

describe('the scheduled handler of a controller on a Worker', () => {
  const url = 'https://source.test'
  const REFUSED: Readonly<Record<string, [Changes, RegExp]>> = {
    'a sidecar': [{ beam: { mode: 'sidecar' } }, /distribution: .* Use beam with mode: controller/],
    tls: [{ beam: { tls: { ca: 'ca.pem' } } }, /distribution\.beam\.tls: .*only plain TCP.* with cron/],
    boot: [{ beam: { boot: 'boot@host' } }, /distribution\.beam\.boot: .* Remove boot/],
    cookieFile: [{ beam: { cookie: undefined, cookieFile: 'cookie' } }, /cookieFile: .*no files\. Write cookie/],
    'a state file': [{ top: { agent: { state: 'state.json' } } }, /agent\.state: .*no files\. Remove state/],
    caFile: [{ source: { function: { url, caFile: 'ca.pem' } } }, /source function: .*caFile\. Use a server/],
    tokenFile: [{ source: { function: { url, tokenFile: 'token' } } }, /source function: .*tokenFile\. Write token/],
    hostsFile: [{ source: { epmd: { hostsFile: 'hosts' } } }, /source epmd: .*hostsFile\. List the hosts/],
    'DNS over UDP': [{ source: { dns: { query: 'app.test', server: 'udp://127.0.0.1' } } }, /only over HTTPS/],
    'a plugin': [{ source: { './mine.ts': {} } }, /cannot query the \.\/mine\.ts source/],
    'another source, before its options': [
      { source: { consul: { url, service: 'web', caFile: 'ca.pem' } } },
      /cannot query the consul source\. Use one of static, dns, http, function, epmd/,
    ],
  }
  for (const [what, [changes, message]] of Object.entries(REFUSED)) {
    it(`refuses ${what}, and says what to do`, () => {
      assert.throws(() => readWorkerConfig(envOf(changes)), { code: 'config', message })
    })
  }

  it('does not run without a config, or without its binding', async () => {
    const { ROLLCALL_CONFIG, NETWORK } = envOf()
    for (const [env, message] of [
      [{ NETWORK }, /ROLLCALL_CONFIG.*(no such variable|not set)/],
      [{ ROLLCALL_CONFIG }, /no binding NETWORK\. Write binding = "NETWORK" under \[\[vpc_networks\]\]/],
      [{ ROLLCALL_CONFIG, NETWORK: 'cf1:network' }, /NETWORK is not a VPC Network binding\. Write/],
      [{ ROLLCALL_CONFIG, VPC: NETWORK, UNSET: null }, /Bindings with connect\(\): VPC\. Write/],
    ] as const) {
      await assert.rejects(scheduled({}, env), { code: 'config', message })
    }
  })

  it('has the same name in every isolate, unless the config has one', () => {
    const namesOf = (top: object) => {
      const { node, isDefaultName } = readWorkerConfig(envOf({ top }))
      return [node, isDefaultName]
    }
    assert.deepEqual(namesOf({}), ['rollcall@worker', true])
    assert.deepEqual(namesOf({ node: 'rollcall@two' }), ['rollcall@two', false])
  })

  it('ends before the next minute if nothing responds, and leaves the next call six connections of its own', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const hosts = Array.from({ length: 7 }, (_, index) => `host${index}.test`)
    t.mock.method(globalThis, 'fetch', () => new Promise(() => {}))
    const sources = [{ epmd: { hosts } }, { function: { url, timeout: '2m' } }]
    const env = envOf({ top: { topologies: { web: { sources } } } })
    for (const opened of [6, 12]) {
      const startedAt = Date.now()
      const round = { hasEnded: false }
      const call = assert.rejects(scheduled({}, env), { code: 'not_formed' }).finally(() => (round.hasEnded = true))
      // The clock stands still while the round loads its code.
      while (env.NETWORK.connections.length < opened && !round.hasEnded) await settle()
      for (; !round.hasEnded && Date.now() - startedAt < 60_000; await settle()) t.mock.timers.tick(500)
      assert.ok(round.hasEnded)
      await call
      assert.equal(env.NETWORK.connections.length, opened)
    }
  })
})
