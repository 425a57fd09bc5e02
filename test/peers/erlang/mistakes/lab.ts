// Nodes whose names can be wrong, on hosts with their own /etc/hosts, with the Erlang client, sidecars or a controller.
import { createHash } from 'node:crypto'
import type { TestContext } from 'node:test'
import { CLI, type Running } from '../../../support/cli-process.ts'
import { COOKIE, openCluster } from '../../../support/cluster.ts'
import { until } from '../../../support/until.ts'
import { startClient } from '../client/erlang-client.ts'
import { COUNT_NODEDOWN } from '../erlang.ts'
import type { NodeSettings } from './table.ts'

export type Setup = 'client' | 'sidecars' | 'controller'

const HOSTS = [1, 2, 3, 4]
const ROLLCALL_HOST = 5
const TOKEN = 'the-token-of-the-nodes'
const AUTH = [
  { name: 'nodes', sha256: createHash('sha256').update(TOKEN).digest('hex'), verbs: ['read', 'plan', 'register'] },
]

export async function openNameLab(t: TestContext, setup: Setup, family: 4 | 6) {
  const cluster = await openCluster(t, { hosts: ROLLCALL_HOST, family, env: { ROLLCALL_TOKEN: TOKEN } })
  const { address, enter } = cluster
  const url = cluster.urlOf(ROLLCALL_HOST)

  /** Points `service.internal` at a host. On host 4, where a new instance runs, it is always that host. */
  function pointService(target: number): void {
    const shared = HOSTS.map((each) => `${address(each)} web${each}.internal web${each}\n`).join('')
    for (const host of [...HOSTS, ROLLCALL_HOST]) {
      const own = `${address(host)} container${host}\n${address(host === 4 ? 4 : target)} service.internal\n`
      cluster.writeEtc(host, 'hosts', `127.0.0.1 localhost\n${shared}${own}`)
    }
  }

  pointService(3)
  for (const host of [...HOSTS, ROLLCALL_HOST]) cluster.writeEtc(host, 'resolv.conf', '')

  async function outputOf(command: Running): Promise<string> {
    const { code, stdout, stderr } = await command.ended
    return `${stdout}${stderr}exit code ${code}`
  }

  function serviceOn(host: number, { log, kill }: Running) {
    return { log, stop: kill, status: () => outputOf(cluster.rollcall(host, 'status')) }
  }

  async function startAgent(host: number, config: object) {
    cluster.configure(host, config)
    const agent = cluster.rollcall(host, 'agent')
    await agent.says(/control socket listening/)
    return serviceOn(host, agent)
  }

  /** Starts the discovery function or the controller. `more` has further options of the topology. */
  async function startCentral(source: object, more = {}) {
    // These tests are about names that are wrong although they are allowed.
    const topologies = { web: { sources: [source], hosts: 'any', ...more } }
    if (setup !== 'controller') {
      return serviceOn(ROLLCALL_HOST, await cluster.serve(ROLLCALL_HOST, { topologies, auth: AUTH }))
    }
    const distribution = { beam: { mode: 'controller', cookie: COOKIE } }
    return await startAgent(ROLLCALL_HOST, { topologies, distribution })
  }

  async function boot(host: number, settings: NodeSettings) {
    const { name = cluster.nameOf(host), flag, cookie, lacksProtoDist } = settings
    const peer = await cluster.boot(host, {
      name,
      cookie,
      flags: flag ? [flag, name] : [],
      family: lacksProtoDist ? 4 : family,
      isDistributed: !flag,
      listensEverywhere: true,
    })
    await peer.evaluate(`logger:set_primary_config(level, info), ${COUNT_NODEDOWN}`)
    return peer
  }

  /** Starts a node with its client or sidecar. `more` has further options of the client. */
  async function startNode(host: number, settings: NodeSettings, more = '') {
    const { cookie = COOKIE, lacksToken, registers = false } = settings
    const peer = await boot(host, settings)
    const token = lacksToken ? undefined : TOKEN
    if (setup === 'client') {
      await startClient(
        peer,
        `url => "${url}", topology => web, token => "${token ?? ''}", register => ${registers}${more}`,
      )
    }
    if (setup !== 'sidecars') {
      return { peer, log: peer.output, status: () => peer.evaluate('rollcall:status()'), stop: () => peer.kill() }
    }
    const topologies = { web: { sources: [{ function: { url, token, register: registers } }] } }
    const agent = { listen: '127.0.0.1:8788', control: `control-${host}.sock` }
    const sidecar = await startAgent(host, { node: peer.node, distribution: { beam: { cookie } }, topologies, agent })
    return { ...sidecar, peer, stop: () => Promise.all([sidecar.stop(), peer.kill()]) }
  }

  return {
    address,
    enter,
    pointService,
    startCentral,
    startNode,
    health: () => outputOf(cluster.runScript(ROLLCALL_HOST, CLI, 'status', '--url', url)),
  }
}

/** Waits until a log or a status matches. Reading a status starts a process, so it is not read often. */
export async function untilSays(read: () => string | Promise<string>, pattern: RegExp): Promise<void> {
  let last = ''
  await until(String(pattern), async () => pattern.test((last = await read())), { intervalMs: 2_000, hint: () => last })
}
