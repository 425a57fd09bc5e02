// Copies each directory of examples/ out of the packed package, installs the tarball into it, and runs it.
// services-example.world.test.ts has examples/services.
import assert from 'node:assert/strict'
import { cp, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, describe, it } from 'node:test'
import { createClient } from '../../clients/typescript/client.ts'
import manifest from '../../package.json' with { type: 'json' }
import { hosts } from '../lab/runtimes/hosts.ts'
import tools from '../package.json' with { type: 'json' }
import { startEpmd } from '../peers/erlang/erlang.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { isFull, itInFullRun } from '../support/suites.ts'
import { installPackage, run } from './installed.ts'
import { start } from './terminal.ts'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { createTestHarness } = await import('wrangler')

const TSC = join(import.meta.dirname, '../../node_modules/.bin/tsc')
const NPM = ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund']
const bin = dirname(process.execPath)
const { root, tarball, missing, remove } = await installPackage(bin)
// Not below the installed package, whose node_modules would hide a missing dependency.
const top = await mkdtemp(join(tmpdir(), 'rollcall-examples-'))
after(() => Promise.all([remove(), rm(top, { recursive: true })]))

const pinned = (alias) => tools.dependencies[alias].replace('npm:', '')

async function install(example, { packages = [], installer = NPM, rollcall = tarball } = {}) {
  const cwd = await mkdtemp(join(top, `${example}-`))
  await cp(join(root, 'examples', example), cwd, { recursive: true })
  await run([...installer, rollcall, ...packages], { cwd, bin })
  return cwd
}

describe('examples/hono', { skip: missing }, () => {
  async function checkApp(origin) {
    assert.match(await (await fetch(origin)).text(), /your app/)
    const client = createClient({ url: `${origin}/discovery`, topology: 'web', timeoutMs: 60_000 })
    await client.register({ node: 'app@10.0.0.1', id: '1' })
    assert.equal((await client.plan({ self: 'app@10.0.0.2', connected: [] })).connect[0].node, 'app@10.0.0.1')
    const page = await fetch(`${origin}/discovery`)
    assert.match(await page.text(), /app@10\.0\.0\.1/)
    for (const file of ['status.css', 'status.js', 'openapi.json']) {
      assert.equal((await fetch(new URL(file, page.url))).status, 200, file)
    }
  }

  const versions = [
    // The example's own adapter for Node.js does not run with so old a Hono.
    [pinned('hono-oldest'), '@hono/node-server@1.8.2'],
    // The program and rollcall share one copy.
    [`hono@${manifest.dependencies.hono}`],
  ]
  for (const packages of isFull ? versions : versions.slice(0, 1)) {
    it(`compiles strictly, and runs on Node.js and workerd, with ${packages[0]}`, async (t) => {
      const cwd = await install('hono', { packages })
      assert.equal(await run([TSC, '--declaration'], { cwd, bin }), '')

      const port = await freePort()
      await start(t, ['npm', 'start'], { cwd, env: { PORT: port } }).says(/^Open /m)
      await checkApp(`http://127.0.0.1:${port}`)

      const harness = createTestHarness({ root: cwd, workers: [{ configPath: 'wrangler.toml' }] })
      t.after(() => harness.close())
      await checkApp((await harness.listen()).url.origin)
    })
  }

  const SCHEMA = `import type { Source } from 'rollcall/functions'
    import * as z from 'zod/mini'
    export const source: Source<{ port: number }> = { options: z.object({ port: z.number() }) }
    // @ts-expect-error The schema has another type.
    export const wrong: Source<{ port: string }> = { options: z.object({ port: z.number() }) }`
  const pnpm = [join(import.meta.dirname, '../peers/node_modules/.bin/pnpm'), '--store-dir', join(top, 'store'), 'add']
  for (const [name, installer, skip] of [
    ['npm', NPM, false],
    ['pnpm', pnpm, missingPrograms('pnpm')],
  ] as const) {
    itInFullRun(`compiles beside a source with another version of zod, installed by ${name}`, { skip }, async () => {
      const cwd = await install('hono', { packages: [pinned('zod-oldest')], installer })
      await writeFile(join(cwd, 'source.ts'), SCHEMA)
      assert.equal(await run([TSC], { cwd, bin }), '')
    })
  }

  itInFullRun(
    'compiles if pnpm has installed a scoped release under an alias',
    { skip: missingPrograms('pnpm') },
    async () => {
      const repack = 'tar -xzf "$0" && (cd package && npm pkg set name=@acme/rollcall) && tar -czf scoped.tgz package'
      await run(['sh', '-c', repack, tarball], { cwd: top, bin })
      const packages = [pinned('zod-oldest')]
      const cwd = await install('hono', { packages, installer: pnpm, rollcall: `rollcall@file:${top}/scoped.tgz` })
      await writeFile(join(cwd, 'source.ts'), SCHEMA)
      assert.equal(await run([TSC], { cwd, bin }), '')
    },
  )
})

describe('examples/core-loop', { skip: missing }, () => {
  const [A, B, C] = ['a@127.0.0.1', 'b@127.0.0.1', 'c@127.0.0.1']
  const [deno, bun] = ['Deno', 'Bun'].map((name) => hosts().find((host) => host.name === name))

  /** Installs the example with free ports. `list` replaces the members. */
  async function setUp() {
    const cwd = await install('core-loop')
    const ports = { [A]: await freePort(), [B]: await freePort(), [C]: await freePort() }
    async function list(...nodes) {
      await writeFile(join(cwd, 'next.txt'), nodes.map((node) => `${node} ${ports[node]}\n`).join(''))
      await rename(join(cwd, 'next.txt'), join(cwd, 'members.txt'))
    }
    await list(A, B, C)
    return { cwd, list }
  }

  it('compiles strictly, and connects its nodes', async (t) => {
    const { cwd } = await setUp()
    assert.equal(await run([TSC], { cwd, bin }), '')
    const { hasPeers } = start(t, ['npm', 'start'], { cwd })
    await Promise.all([hasPeers(A, [B, C]), hasPeers(B, [A, C]), hasPeers(C, [A, B])])
  })

  itInFullRun(
    'on Node.js, Deno and Bun redials while its source fails, and disconnects a node that is no longer listed',
    {
      skip: deno.missing || bun.missing,
    },
    async (t) => {
      const { cwd, list } = await setUp()
      const env = { HOME: cwd, DENO_NO_UPDATE_CHECK: '1' }
      const startNode = (command, node) => start(t, [...command, 'main.ts', node], { cwd, env })
      const dialling = {
        [A]: startNode(['node'], A),
        [B]: startNode([deno.program, 'run', '--allow-net', '--allow-read'], B),
        [C]: startNode([bun.program, 'run'], C),
      }
      const othersOf = (node) => [A, B, C].filter((other) => other !== node)
      const formed = () => Promise.all([A, B, C].map((node) => dialling[node].hasPeers(node, othersOf(node))))
      await formed()

      await dialling[C].kill()
      await Promise.all([A, B].map((node) => dialling[node].says(/cannot connect to c@/)))
      // The new c only listens, because its own list has no other node. So the others must dial it, from their state.
      const alone = await mkdtemp(join(cwd, 'alone-'))
      for (const file of ['main.ts', 'loop.ts', 'sockets.ts']) await cp(join(cwd, file), join(alone, file))
      await writeFile(join(alone, 'members.txt'), /^c@.*/m.exec(await readFile(join(cwd, 'members.txt'), 'utf8'))[0])
      await rm(join(cwd, 'members.txt'))
      await Promise.all([A, B].map((node) => dialling[node].says(/source_failed/)))
      dialling[C] = start(t, [bun.program, 'run', 'main.ts'], { cwd: alone, env })
      await formed()

      await list(A, B)
      await Promise.all([dialling[A].hasPeers(A, [B]), dialling[B].hasPeers(B, [A]), dialling[C].hasPeers(C, [])])
      assert.doesNotMatch(dialling[A].output() + dialling[B].output(), /disconnecting [ab]@/)
    },
  )
})

describe('examples/plugin', { skip: missing }, () => {
  it('has the types of a plugin, and announces its node and the leave', async (t) => {
    const cwd = await install('plugin', { packages: [`@types/node@${manifest.devDependencies['@types/node']}`] })
    const strict = '--noEmit --checkJs --strict --target es2024 --module nodenext --types node'.split(' ')
    assert.equal(await run([TSC, ...strict, 'index.js'], { cwd, bin }), '')
    const env = { ERL_EPMD_PORT: await freePort(), ERL_EPMD_ADDRESS: '127.0.0.1' }
    const demo = start(t, ['npm', 'start'], { cwd, env })
    await demo.says(/member_leaving b@/)
    assert.deepEqual(await demo.ended, [0, null])
    assert.match(demo.output(), /nodeup b@[^]*nodedown b@/)
  })
})

describe('examples/elixir', { skip: missing || missingPrograms('elixir', 'epmd') }, () => {
  itInFullRun('connects three nodes, and stops them and the function at Ctrl-C', async (t) => {
    const [cwd, epmd, port] = [await install('elixir'), await startEpmd(), await freePort()]
    t.after(() => epmd.stop())
    const cluster = start(t, ['npm', 'start'], { cwd, env: { ERL_EPMD_PORT: epmd.port, PORT: port } })
    const nodes = ['a', 'b', 'c'].map((name) => `${name}@127.0.0.1`)
    for (const node of nodes)
      await cluster.hasPeers(
        node,
        nodes.filter((other) => other !== node),
      )
    await cluster.interrupt()
    await assert.rejects(fetch(`http://127.0.0.1:${port}/healthz`))
  })
})
