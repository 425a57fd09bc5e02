// Clusters without a cloud account: from the tarball, with only the steps that `init serve` prints. The function and
// each release run on a host of their own, and the nodes themselves say what happened.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { directoryWith } from '../cli/set-up.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { untilFullMesh } from '../support/full-mesh.ts'
import { missingNamespaces } from '../support/namespaces.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRun } from '../support/suites.ts'
import { HANG_MS, soon, until } from '../support/until.ts'
import { shell } from './cloud-account.ts'
import { installPackage } from './installed.ts'
import { buildImage, createApp, editApp, openHosts, replaceIn } from './phoenix-app.ts'

const [INIT] = blocks(await readDocument('docs/guides/self-hosting.md'), 'sh')[0].split('\n')

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

/** Runs `init serve` in the app, and installs its project for this host. */
async function initServer(t: TestContext, app: string, host) {
  const printed = await shell(INIT, app, [`TARBALL=${installed.tarball}`])
  const commands = linesBelow(printed, 'Deploy the function')
  const command = commands.pop()
  await shell(commands.join('\n'), app)
  const cwd = join(app, 'rollcall-serve')
  const url = /ROLLCALL_URL \((.*?)\)/.exec(printed)[1].replace('<that machine>', host.address)
  const variables = [`ROLLCALL_URL=${url}`, `ROLLCALL_TOKEN=${linesBelow(printed, 'Read-only')[0]}`]
  const run = (script: string) => shell(script, cwd, [...variables, ...host.enter])
  let log = ''

  /** Returns a function that stops it as a process manager does: with a signal to npm alone. */
  async function start(flags: readonly string[] = []): Promise<() => Promise<void>> {
    const from = log.length
    const child = spawn('env', [...host.enter, ...command.split(' '), ...flags], { cwd, detached: true })
    // The server has these pipes too, so they close only when it has ended.
    const closed = once(child, 'close')
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk))
    async function stop(): Promise<void> {
      child.kill('SIGTERM')
      await soon('the server to end with npm', closed)
    }
    // The whole process group, in case the server has outlived npm.
    t.after(() => child.stdout.closed || process.kill(-Number(child.pid), 'SIGKILL'))
    await until('the server to listen', () => log.includes('listens on', from), { hint: () => log })
    return stop
  }

  async function untilConnected(count: number): Promise<void> {
    const passes = async () => (await run(linesBelow(printed, 'Check')[0])).includes(`All ${count} members`)
    await until('the printed check to pass', passes, { intervalMs: 3_000, hint: () => log })
  }

  return { printed, url, token: /ROLLCALL_TOKEN=(\S+)/.exec(printed)[1], start, run, untilConnected }
}

async function connectElixir(t: TestContext): Promise<void> {
  const [app, [host, ...nodes]] = await Promise.all([createApp(t), openHosts(t, 4)])
  const server = await initServer(t, app, host)
  await editApp(app, server.printed)
  const release = await buildImage(t, app)
  let stop = await server.start()
  for (const each of nodes) await each.start(release, server)
  await untilFullMesh(nodes, HANG_MS)
  await server.untilConnected(3)
  const lost = nodes.map((each) => each.lost())

  // No node calls the other port, so these leases come from the file.
  await stop()
  stop = await server.start(['--', '--port', '8788'])
  const request = 'curl -fsS -H "Authorization: Bearer $ROLLCALL_TOKEN" http://127.0.0.1:8788/v1/topologies/web/members'
  const { members } = JSON.parse(await server.run(request))
  assert.deepEqual(
    members.map(({ node }) => node).toSorted(),
    nodes.map(({ node }) => node),
  )

  await stop()
  await server.start()
  await server.untilConnected(3)
  await untilFullMesh(nodes, HANG_MS)
  assert.deepEqual(
    nodes.map((each) => each.lost()),
    lost,
  )
}

async function connectErlang(t: TestContext): Promise<void> {
  const [parent, [host, ...nodes]] = await Promise.all([directoryWith(t), openHosts(t, 3)])
  const rebar3 = (args: string, cwd: string) => shell(`rebar3 ${args}`, cwd, [`HOME=${parent}`])
  await rebar3('new release shop', parent)
  const app = join(parent, 'shop')
  const server = await initServer(t, app, host)
  const below = (heading: string) => linesBelow(server.printed, heading).join('\n')
  await appendFile(join(app, 'rebar.config'), below('In rebar.config, add'))
  await replaceIn(join(app, 'rebar.config'), /\{vm_args, .*?\}/, below('In rebar.config, under relx'))
  await replaceIn(join(app, 'apps/shop/src/shop.app.src'), /stdlib/, 'stdlib, rollcall')
  await replaceIn(join(app, 'apps/shop/src/shop_sup.erl'), /(?<=ChildSpecs = \[)/, below('In your supervisor'))
  const flags = (await readFile(join(app, 'config/vm.args'), 'utf8')).replaceAll(/^-(sname|setcookie) .*/gm, '')
  await writeFile(join(app, 'config/vm.args.src'), `${below('In config/vm.args.src')}\n${flags}`)
  await rebar3('as prod release', app)

  await server.start()
  for (const each of nodes) {
    // A release writes its vm.args when it starts, so each host has a copy.
    const root = join(parent, each.address)
    await shell(`cp -r _build/prod/rel/shop ${root}`, app)
    const script = `#!/bin/sh -eu\ncd ${root}\n${below('In the script')}\n[ "$1" != start ] || set foreground\nexec bin/shop "$@"\n`
    await writeFile(join(root, 'bin/run'), script, { mode: 0o755 })
    await each.start(join(root, 'bin/run'), server)
  }
  await server.untilConnected(2)
  for (const [each, other] of [nodes, nodes.toReversed()]) {
    const seen = await each.exec(`bin/run eval '{node(), nodes(), erlang:get_cookie()}.'`)
    assert.equal(seen.replaceAll(/\s/g, ''), `{'${each.node}',['${other.node}'],'of-this-test'}`)
  }
}

describe('with init serve and its printed steps', {
  skip: installed.missing || missingNamespaces(),
  concurrency: true,
}, () => {
  itInFullRun(
    'three Elixir releases connect, and keep their leases and connections through its restart',
    {
      skip: missingPrograms('elixir', 'curl'),
    },
    connectElixir,
  )

  it(
    "two releases from rebar3's template connect, with the cookie of their environment",
    {
      skip: missingPrograms('rebar3'),
    },
    connectErlang,
  )
})
