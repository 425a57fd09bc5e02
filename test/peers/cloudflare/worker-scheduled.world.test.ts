import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import type { RequestListener } from 'node:http'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, before, describe, it, type TestContext } from 'node:test'
import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet'
import { parseConfig } from '../../../core/config/config.ts'
import { serve } from '../../../functions/node.ts'
import { installPackage, run } from '../../package/installed.ts'
import { blocks } from '../../support/documents.ts'
import { missingPrograms } from '../../support/programs.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { itInFullRun } from '../../support/suites.ts'
import { until } from '../../support/until.ts'
import { type Peer, startEpmd, startErl } from '../erlang/erlang.ts'
import { type Route, startGateway } from './gateway.ts'
import { startScheduledWorker } from './scheduled-worker.ts'

// wrangler reads these variables when it is loaded, and passes them on. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { unstable_readConfig: readSettings } = await import('wrangler')

const WRANGLER = join(import.meta.dirname, '../../node_modules/.bin/wrangler')
const COOKIE = 'a-cookie-of-32-random-characters'
// The nodes of the guide, on the loopback.
const NODES = ['a', 'b', 'c', 'd', 'e'].map((name, index) => `${name}@127.0.0.${index + 1}`)
const HOSTS = NODES.map((node) => node.slice(2))
const bin = dirname(process.execPath)

const noErlang = missingPrograms('erl', 'epmd')
const installed = noErlang ? undefined : await installPackage(bin)
after(() => installed?.remove())

describe('the Worker of docs/guides/scheduled.md, bundled by wrangler from the package, in workerd', {
  skip: noErlang || installed?.missing,
}, () => {
  const project = join(installed?.directory ?? '', 'project')
  let settings: ReturnType<typeof readSettings>

  before(async () => {
    const page = await readFile(join(installed?.root ?? '', 'docs/guides/scheduled.md'), 'utf8')
    const guide = page.slice(page.indexOf('## On Cloudflare Workers'))
    await mkdir(project)
    await writeFile(join(project, 'worker.js'), blocks(guide, 'js').join(''))
    await writeFile(join(project, 'wrangler.toml'), blocks(guide, 'toml').join(''))
    await writeFile(join(project, '.dev.vars'), `RELEASE_COOKIE=${COOKIE}\n`)
    const [, deploy = ''] = /^npx wrangler (deploy .*)/m.exec(blocks(guide, 'sh').join('')) ?? []
    const printed = await run([WRANGLER, ...deploy.split(' '), '--dry-run', '--outdir', 'out'], { cwd: project, bin })
    assert.match(printed, /env\.NETWORK .*VPC Network/)
    settings = readSettings({ config: join(project, 'wrangler.toml') })
    assert.equal(settings.observability.enabled, true)
    assert.deepEqual(settings.triggers.crons, ['* * * * *'])
  })

  interface Scene {
    /** @default the config of the guide */
    readonly source?: object
    /** @default that of the guide */
    readonly binding?: string
    /** The public Internet. */
    readonly answer?: RequestListener
    readonly routeOf?: (host: string) => Route | undefined
  }

  /** Starts an epmd, these nodes, and the Worker. Only the binding leads from port 4369 to that epmd. */
  async function start(t: TestContext, names: readonly string[], { source, binding, answer, routeOf }: Scene = {}) {
    const epmd = await startEpmd()
    t.after(() => epmd.stop())
    async function startNode(name: string, cookie = COOKIE): Promise<Peer> {
      const peer = await startErl({ name, cookie, epmdPort: epmd.port })
      t.after(() => peer.kill())
      return peer
    }
    const peers = await Promise.all(names.map((name) => startNode(name)))
    const network = await startGateway(t, {
      routeOf: (host, port) => routeOf?.(host) ?? (port === 4369 ? epmd.port : port),
    })
    const internet = await startGateway(t, { routeOf: () => 'refused', answer })
    const config = JSON.parse(settings.vars.ROLLCALL_CONFIG.replaceAll('@10.0.0.', '@127.0.0.'))
    if (source !== undefined) config.topologies.web.sources = [source]
    const worker = await startScheduledWorker(t, {
      directory: join(project, 'out'),
      date: settings.compatibility_date,
      flags: settings.compatibility_flags,
      vars: { ROLLCALL_CONFIG: JSON.stringify(config), RELEASE_COOKIE: COOKIE },
      binding: binding ?? settings.vpc_networks[0].binding,
      networkPort: network.port,
      internetPort: internet.port,
    })
    /** The distinct results of evaluating the code on each node. */
    const evaluateAll = async (code: string) =>
      [...new Set(await Promise.all(peers.map((peer) => peer.evaluate(code))))].join()
    /** Runs one round, after which all nodes must be connected, and no socket may have avoided the binding. */
    async function connects(): Promise<void> {
      assert.equal(await worker.trigger(), 'ok', worker.logs())
      assert.equal(await evaluateAll('length(nodes())'), String(peers.length - 1), worker.logs())
      assert.deepEqual(internet.addresses, [])
    }
    return { worker, network, peers, evaluateAll, connects, startNode }
  }

  it('connects five nodes in one call, through the binding', async (t) => {
    const { worker, network, peers, evaluateAll, connects } = await start(t, NODES)
    assert.equal(await evaluateAll('nodes(connected)'), '[]')
    const [startedAt, cpuMs] = [performance.now(), await worker.cpuMs()]
    await connects()
    t.diagnostic(
      `${Math.round(performance.now() - startedAt)} ms, ${(await worker.cpuMs()) - cpuMs} ms of CPU time in workerd`,
    )
    const own = `{port, Port, _} = erl_epmd:port_please(hd(string:split(atom_to_list(node()), "@")), {127,0,0,1}), Port`
    const ports = await Promise.all(peers.map((peer) => peer.evaluate(own)))
    const expected = HOSTS.flatMap((host, index) => [`${host}:4369`, `${host}:${ports[index]}`])
    assert.deepEqual(new Set(network.addresses), new Set(expected))
    assert.equal(await evaluateAll('persistent_term:get(rollcall_joined)'), 'true')
    await worker.logged(/web is formed/)
  })

  it('has a fixed name, leaves no connection of its own, and connects a restarted node at the next call', async (t) => {
    const { network, peers, evaluateAll, connects, startNode } = await start(t, NODES)
    await connects()
    assert.equal(await evaluateAll('is_atom(list_to_existing_atom("remsh-rollcall@worker"))'), 'true')
    await until(
      'no hidden connection',
      async () => (await evaluateAll('nodes(hidden)')) === '[]' && network.open() === 0,
    )
    await peers.pop()?.kill()
    await until('the node to be down', async () => (await evaluateAll('length(nodes())')) === '3')
    await until(
      'epmd to drop it',
      async () => (await evaluateAll('length(element(2, erl_epmd:names({127,0,0,1})))')) === '4',
    )
    peers.push(await startNode(NODES[4]))
    await connects()
  })

  it('connects the nodes when two calls overlap in one isolate', async (t) => {
    const { worker, evaluateAll } = await start(t, NODES)
    assert.deepEqual(await Promise.all([worker.trigger(), worker.trigger()]), ['ok', 'ok'], worker.logs())
    assert.equal(await evaluateAll('length(nodes())'), '4')
    assert.doesNotMatch(worker.logs(), /different request/)
  })

  itInFullRun('connects the others if a node is down, a host refuses, and another is offline', async (t) => {
    const routes: Record<string, Route> = { '127.0.0.4': 'refused', '127.0.0.5': 'off' }
    const { worker, connects } = await start(t, NODES.slice(0, 2), { routeOf: (host) => routes[host] })
    await connects()
    await worker.logged(/c@127\.0\.0\.3.*not_registered/)
    await worker.logged(/127\.0\.0\.4:4369.* \(from the binding NETWORK\)/)
    await worker.logged(/127\.0\.0\.5:4369.*\d+ ms/)
  })

  it('fails if one of two hosts refuses, because the same error could mean a broken tunnel', async (t) => {
    const source = { static: { nodes: NODES.slice(0, 2) } }
    const routeOf = (host: string) => (host === HOSTS[1] ? 'refused' : undefined)
    const { worker } = await start(t, NODES.slice(0, 1), { source, routeOf })
    assert.equal(await worker.trigger(), 'exception')
    await worker.logged(/not formed.*127\.0\.0\.2:4369/)
  })

  it('reaches the nodes behind more hosts than it may open connections to at once', async (t) => {
    const gone = Array.from({ length: 20 }, (_, index) => `Gone@127.0.1.${index + 1}`)
    const source = { static: { nodes: [...gone, ...NODES] } }
    const routeOf = (host: string) => (HOSTS.includes(host) ? undefined : 'refused')
    const { worker, evaluateAll } = await start(t, NODES, { source, routeOf })
    // Most listed nodes do not reply, which is an error.
    assert.equal(await worker.trigger(), 'exception')
    await worker.logged(/failed with an error \(not_connected\)/)
    assert.equal(await evaluateAll('length(nodes())'), '4', worker.logs())
  })

  it('fails with the cause if the binding reaches nothing', async (t) => {
    const source = { static: { nodes: ['a@127.0.0.1', 'b@fd00::2'] } }
    const { worker, network } = await start(t, [], { source, routeOf: () => 'refused' })
    assert.equal(await worker.trigger(), 'exception')
    await worker.logged(/not formed.* 0 of 2 .*from the binding NETWORK/)
    assert.deepEqual(new Set(network.addresses), new Set(['127.0.0.1:4369', '[fd00::2]:4369']))
  })

  it('fails with the cause if a node has another cookie, connects the others, and logs no cookie', async (t) => {
    const { worker, evaluateAll, startNode } = await start(t, NODES.slice(0, 2))
    await startNode(NODES[2], 'another')
    assert.equal(await worker.trigger(), 'exception')
    await worker.logged(/Not all running nodes .*c@127\.0\.0\.3 .*cookie/)
    assert.equal(await evaluateAll('length(nodes())'), '1')
    assert.ok(!worker.logs().includes(COOKIE))
  })

  it('names the binding that it needs, and the one that it found', async (t) => {
    const { worker } = await start(t, [], { binding: 'MY_VPC' })
    assert.equal(await worker.trigger(), 'exception')
    await worker.logged(/no binding NETWORK\. Bindings with connect\(\): MY_VPC\./)
  })

  // These nodes are at one address. Only they know their names.
  const NEIGHBOURS = ['app1@127.0.0.1', 'app2@127.0.0.1']

  it('asks the addresses from dns for the names of their nodes', async (t) => {
    const asked = new Set<string | undefined>()
    const answer: RequestListener = (request, response) =>
      void buffer(request).then((body) => {
        asked.add(request.url)
        const { questions = [] } = decode(body)
        const answers = questions.flatMap(({ name, type }) => (type === 'A' ? { name, type, data: '127.0.0.1' } : []))
        response.setHeader('Content-Type', 'application/dns-message')
        return response.end(encode({ type: 'response', flags: RECURSION_AVAILABLE, questions, answers }))
      })
    const source = { dns: { query: 'app.example.com', basename: 'app*' } }
    await (await start(t, NEIGHBOURS, { source, answer })).connects()
    assert.deepEqual([...asked], ['https://cloudflare-dns.com/dns-query'])
  })

  it('takes its nodes from http', async (t) => {
    const answer: RequestListener = (_request, response) => void response.end(JSON.stringify([{ ip: '127.0.0.1' }]))
    const source = { http: { url: 'https://inventory.example.com', host: '{ip}', basename: 'app*' } }
    await (await start(t, NEIGHBOURS, { source, answer })).connects()
  })

  it('takes its nodes from a discovery function', async (t) => {
    const raw = { auth: 'local', topologies: { web: { sources: [{ static: { nodes: NEIGHBOURS } }] } } }
    const served = await serve({ config: parseConfig(raw, { file: 'test', env: {} }), log: createMemoryLog(), port: 0 })
    t.after(served.close)
    const answer: RequestListener = ({ url = '' }, response) =>
      void fetch(`${served.url}${new URL(url).pathname}`).then(async (members) => response.end(await members.text()))
    const source = { function: { url: 'https://rollcall.example.workers.dev' } }
    await (await start(t, NEIGHBOURS, { source, answer })).connects()
  })

  it('takes its nodes from epmd', async (t) => {
    await (await start(t, NEIGHBOURS, { source: { epmd: { hosts: ['127.0.0.1'] } } })).connects()
  })
})
