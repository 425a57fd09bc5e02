import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { it } from 'node:test'
import { CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { type Peer } from '../peers/erlang/erlang.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'
import { ALONE, checkFirstSteps, type Command, lookAt, openShell, planAt, statusUrl } from './command.ts'
import { connectThreeNodes } from './first-cluster.ts'
import { runPackedPlugin } from './plugins.ts'
import { openEverySource, queryHttpSources } from './sources.ts'
import { COOKIE, type Surroundings, TABLE } from './surroundings.ts'

/** Tests every command, and every part that the command only loads if a config needs it. */
export function checkWholeCommand(command: Command, surroundings: () => Surroundings): void {
  checkFirstSteps(command)
  const shell = openShell({ ...command, env: () => ({ ...command.env?.(), ...CREDENTIALS }) })

  /** Starts the function and returns its address. */
  async function serve(t: Parameters<typeof shell.start>[0]): Promise<string> {
    const config = await shell.write('function.yaml', {
      auth: 'local',
      topologies: {
        listed: { sources: [{ static: { nodes: ['app@10.0.0.6'] } }] },
        file: { sources: [{ registry: {} }] },
        table: {
          sources: [{ registry: { store: 'dynamodb', table: TABLE, endpoint: surroundings().dynamodb } }],
        },
      },
    })
    const running = shell.start(t, 'serve', '--port', '0', '--config', config)
    const [url] = await running.says(/http:\/\/127\.0\.0\.1:\d+/)
    return url
  }

  it('connects three Erlang nodes with init and agent', (t) => connectThreeNodes(t, command))

  it('queries each kind of source', async (t) => {
    const functionUrl = await serve(t)
    const { sources, nodes } = await openEverySource(t, { shell, functionUrl, surroundings: surroundings() })
    // This source listens for a fixed time, so it does not share a process with the others.
    const groups = Map.groupBy(sources, (source) => Object.hasOwn(source, 'postgres'))
    const found: string[] = []
    for (const group of groups.values()) found.push(...Object.values(await lookAt(shell, group)).flat())
    assert.deepEqual(found.toSorted(), nodes.toSorted())
  })

  it('reports the status of a server that refuses a source', (t) => queryHttpSources(t, shell, command))

  it('finds nodes with a plugin that npm installed from a tarball', (t) => runPackedPlugin(t, command))

  it('serves a function that keeps leases in a file and in DynamoDB', async (t) => {
    const url = await serve(t)
    for (const topology of ['file', 'table']) {
      const members = `${url}/v1/topologies/${topology}/members`
      const put = await fetch(`${members}/app@10.0.0.1`, { method: 'PUT', body: '{"id":"1"}' })
      assert.equal(put.status, 200, await put.text())
      const listed = (await (await fetch(members)).json()) as { members: { node: string }[] }
      assert.deepEqual(
        listed.members.map(({ node }) => node),
        ['app@10.0.0.1'],
      )
    }
    const { openapi } = (await (await fetch(`${url}/openapi.json`)).json()) as { openapi: string }
    assert.match(openapi, /^3\./)
    for (const path of ['/', '/status.js']) assert.equal((await fetch(`${url}${path}`)).status, 200, path)
  })

  it('prints the config for a person and for a function, and the completion of a shell', async () => {
    const topologies = { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }] } }
    const config = await shell.write('config.yaml', { node: 'app@10.0.0.1', topologies })
    assert.match(await shell.run('config', '--config', config), /^node: app@10\.0\.0\.1\n/)
    assert.deepEqual(JSON.parse(await shell.run('config', '--json', '--config', config)), { topologies })
    assert.match(await shell.run('completion', 'bash'), /^complete -F _rollcall rollcall$/m)
  })

  it('prints the events of a running agent until it stops', async (t) => {
    const config = await shell.write('events.yaml', ALONE)
    const agent = shell.start(t, 'agent', '--config', config)
    await statusUrl(agent)
    const reader = shell.start(t, 'events', '--json', '--config', config)
    const seen = reader.says(/"type":"paused"/)
    let isSeen = false
    void seen.then(() => (isSeen = true))
    await until('an event', async () => {
      for (const name of ['pause', 'resume']) await shell.run(name, '--config', config)
      return isSeen
    })
    agent.child.kill('SIGTERM')
    // The test sends another signal at its end, and a second one stops an agent at once.
    for (const { ended } of [agent, reader]) assert.equal((await ended).code, 0)
  })

  it('makes a token that matches its hash', async () => {
    const { token, sha256 } = JSON.parse(await shell.run('token', '--json'))
    assert.equal(createHash('sha256').update(token).digest('hex'), sha256)
  })

  it('plans which nodes to connect to', async () => {
    const nodes = ['app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.3']
    const topologies = { web: { sources: [{ static: { nodes } }] } }
    const config = await shell.write('plan.yaml', { node: nodes[0], topologies })
    const printed = await shell.run('plan', '--json', '--connected', 'app@10.0.0.2', '--config', config)
    const { connect } = JSON.parse(printed) as { connect: { node: string }[] }
    assert.deepEqual(
      connect.map(({ node }) => node),
      ['app@10.0.0.3'],
    )
  })

  it('connects and disconnects two Erlang nodes: with an agent over TLS', async (t) => {
    const { secured, epmd, tls } = surroundings()
    const config = await shell.write('agent.yaml', {
      ...meshOf(secured, { epmd: { port: epmd.port }, tls }),
      agent: { listen: `127.0.0.1:${await freePort()}`, state: 'state.json' },
    })
    const url = await statusUrl(shell.start(t, 'agent', '--config', config))
    await linked(secured, true)
    await until('the agent to be ready', async () => (await fetch(`${url}/readyz`)).ok)
    assert.match(
      await shell.run('doctor', '--config', config),
      /√ a@127\.0\.0\.1 is reachable and accepts the cookie, over TLS/,
    )
    assert.match(await shell.run('status', '--config', config), /^Node a@127\.0\.0\.1 .*: ready, 1 of 1 peer/)
    assert.match(await shell.run('status', '--mesh', '--config', config), /^All 2 \w+ are connected/)
    await shell.run('leave', '--config', config)
    await linked(secured, false)
  })

  it('connects and disconnects two Erlang nodes: with once and leave, without TLS', async () => {
    const { plain, epmd } = surroundings()
    const config = await shell.write('once.yaml', meshOf(plain, { epmd: { port: epmd.port } }))
    await shell.run('once', '--state', 'once.json', '--config', config)
    await linked(plain, true)
    await shell.run('leave', '--config', config)
    await linked(plain, false)
  })

  it('is a node itself, finds its peer by gossip, and connects to it over TLS', async (t) => {
    const epmd = { port: await freePort() }
    const gossip = { interface: '127.0.0.1', port: await freePort(), secret: 'correct horse', heartbeat: '100ms' }
    const urls: string[] = []
    for (const node of ['x@127.0.0.1', 'y@127.0.0.1']) {
      const config = await shell.write(`${node}.yaml`, {
        node,
        distribution: { beam: { mode: 'member', cookie: COOKIE, epmd, tls: surroundings().tls } },
        topologies: { web: { interval: '100ms', sources: [{ gossip }] } },
        agent: { listen: '127.0.0.1:0' },
      })
      urls.push(await statusUrl(shell.start(t, 'agent', '--config', config)))
    }
    const links = () => Promise.all(urls.map(async (url) => (await planAt(url)).links))
    await until('each to be linked to the other', async () => String(await links()) === 'y@127.0.0.1,x@127.0.0.1')
  })
}

/** A config for the first of these nodes. */
function meshOf(peers: readonly [Peer, Peer], beam: object): object {
  const [{ node }] = peers
  const nodes = peers.map((peer) => peer.node)
  return {
    node,
    distribution: { beam: { cookie: COOKIE, ...beam } },
    topologies: { web: { interval: '100ms', sources: [{ static: { nodes } }] } },
  }
}

/** Waits until two nodes are connected, or are not. */
async function linked([a, b]: readonly [Peer, Peer], isLinked: boolean): Promise<void> {
  const wanted = isLinked ? `['${b.node}']` : '[]'
  await until(`${a.node} to see ${wanted}`, async () => (await a.evaluate('nodes()')) === wanted)
}
