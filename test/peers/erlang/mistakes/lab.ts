// Nodes whose names can be wrong, on hosts with their own /etc/hosts, with the Erlang client, sidecars or a controller.
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { CLI, type Running, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { createNetwork } from '../../../support/namespaces.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { clientFlags } from '../client/client-lab.ts'
import { startClient } from '../client/erlang-client.ts'
import { COUNT_NODEDOWN, startEpmd, startErl } from '../erlang.ts'
import type { NodeSettings } from './table.ts'

export type Setup = 'client' | 'sidecars' | 'controller'

const HOSTS = [1, 2, 3, 4]
const ROLLCALL_HOST = 5
const COOKIE = 'the-cookie-of-the-cluster'
const TOKEN = 'the-token-of-the-nodes'
const AUTH = [
  { name: 'nodes', sha256: createHash('sha256').update(TOKEN).digest('hex'), verbs: ['read', 'plan', 'register'] },
]
const EPMD_PORT = 4369
const MOUNT = 'mount --bind "$0" /etc/hosts && mount --bind /dev/null /etc/resolv.conf && exec "$@"'

export async function openNameLab(t: TestContext, setup: Setup, family: 4 | 6) {
  const network = createNetwork(ROLLCALL_HOST, family)
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  t.after(() => network.remove())
  const address = (host: number) => network.hosts[host - 1].address
  const url = `http://${family === 6 ? `[${address(ROLLCALL_HOST)}]` : address(ROLLCALL_HOST)}:8787`
  const hasEpmd = new Set<number>()

  /** Points `service.internal` at a host. On host 4, where a new instance runs, it is always that host. */
  function pointService(target: number): void {
    const shared = HOSTS.map((each) => `${address(each)} web${each}.internal web${each}\n`).join('')
    for (const host of [...HOSTS, ROLLCALL_HOST]) {
      const own = `${address(host)} container${host}\n${address(host === 4 ? 4 : target)} service.internal\n`
      writeFileSync(join(directory.path, `hosts-${host}`), `127.0.0.1 localhost\n${shared}${own}`)
    }
  }

  pointService(3)
  const enter = (host: number) => [
    ...network.hosts[host - 1].enter,
    'sh',
    '-c',
    MOUNT,
    join(directory.path, `hosts-${host}`),
  ]

  function run(host: number, ...args: string[]): Running {
    const [program, ...first] = [...enter(host), 'env', `ROLLCALL_TOKEN=${TOKEN}`, process.execPath, CLI]
    const command = startCli(args, { cwd: directory.path, program: [program, ...first] })
    t.after(() => void command.child.kill('SIGKILL'))
    return command
  }

  async function outputOf(command: Running): Promise<string> {
    const { code, stdout, stderr } = await command.ended
    return `${stdout}${stderr}exit code ${code}`
  }

  async function startService(host: number, config: object, ...args: string[]) {
    const file = `${host}.json`
    writeFileSync(join(directory.path, file), JSON.stringify(config))
    const service = run(host, '--config', file, ...args)
    let log = ''
    service.child.stderr.on('data', (chunk) => (log += chunk))
    await service.says(/control socket listening|serving/)
    return {
      log: () => log,
      status: () => outputOf(run(host, '--config', file, 'status')),
      async stop(): Promise<void> {
        service.child.kill('SIGKILL')
        await service.ended
      },
    }
  }

  /** Starts the discovery function or the controller. `more` has further options of the topology. */
  function startCentral(source: object, more = {}) {
    const topologies = { web: { sources: [source], ...more } }
    if (setup !== 'controller') {
      return startService(ROLLCALL_HOST, { topologies, auth: AUTH }, 'serve', '--host', address(ROLLCALL_HOST))
    }
    const distribution = { beam: { mode: 'controller', cookie: COOKIE } }
    return startService(ROLLCALL_HOST, { topologies, distribution }, 'agent')
  }

  async function boot(host: number, settings: NodeSettings) {
    const { name = `app@${address(host)}`, flag, cookie = COOKIE, lacksProtoDist } = settings
    if (!hasEpmd.has(host)) {
      hasEpmd.add(host)
      const epmd = await startEpmd({ port: EPMD_PORT, enter: enter(host) })
      t.after(() => epmd.stop())
    }
    const flags = [
      ...(await clientFlags(defaultRelease)),
      ...(flag ? [flag, name] : []),
      ...(family === 6 && !lacksProtoDist ? ['-proto_dist', 'inet6_tcp'] : []),
    ]
    const peer = await startErl({
      name,
      cookie,
      flags,
      isDistributed: !flag,
      listensEverywhere: true,
      epmdPort: EPMD_PORT,
      enter: enter(host),
    })
    t.after(() => peer.kill())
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
    const sidecar = await startService(
      host,
      { node: peer.node, distribution: { beam: { cookie } }, topologies, agent },
      'agent',
    )
    return { ...sidecar, peer, stop: () => Promise.all([sidecar.stop(), peer.kill()]) }
  }

  return {
    address,
    enter,
    pointService,
    startCentral,
    startNode,
    health: () => outputOf(run(ROLLCALL_HOST, 'status', '--url', url)),
  }
}

/** Waits until a log or a status matches. Reading a status starts a process, so it is not read often. */
export async function untilSays(read: () => string | Promise<string>, pattern: RegExp): Promise<void> {
  let last = ''
  await until(String(pattern), async () => pattern.test((last = await read())), { intervalMs: 2_000, hint: () => last })
}
