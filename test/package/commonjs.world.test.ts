// The installed package in a CommonJS project, as `npm init` makes it.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { build } from 'esbuild'
import { hosts } from '../lab/runtimes/hosts.ts'
import { missingTools, toolOf } from '../peers/javascript/tools.ts'
import { startServe } from '../support/serve-process.ts'
import { itInFullRun, itInFullRunOr } from '../support/suites.ts'
import { installPackage, run } from './installed.ts'
import { oldestNode, promisedNodes } from './nodes.ts'

const ENTRIES = ['.', './client', './core']
const TYPESCRIPT_5 = join(import.meta.dirname, '../peers/node_modules/typescript/bin/tsc')

const FILES = {
  'package.json': '{ "name": "shop" }',

  'app.js': `const { join } = require('rollcall/client')
exports.start = (port) => join({ url: process.env.ROLLCALL_URL, topology: 'web', address: { host: '127.0.0.1', port } })`,

  'app.test.js': `const { RollcallError } = require('rollcall/client')
const core = require('rollcall/core')
const { start } = require('./app')

test('the second service lists the first', async () => {
  const clusters = [await start(3001), await start(3002)]
  await Promise.all(clusters.map((cluster) => cluster.leave()))
  expect(clusters[1].peers).toEqual([clusters[0].self])
}, 180000)

test('the entries share their error class', async () => {
  await expect(start('http')).rejects.toBeInstanceOf(core.RollcallError)
  expect(() => core.plan(null, {})).toThrow(RollcallError)
})`,

  'identity.js': `const entries = ['rollcall', 'rollcall/client', 'rollcall/core']
const isSame = async (entry) => require(entry).RollcallError === (await import(entry)).RollcallError
Promise.all(entries.map(isSame)).then((results) => console.log(results.join()))`,

  'typed.ts': `import { up } from 'rollcall'
import { type Cluster, join } from 'rollcall/client'
import { defaultPolicy, plan, type Plan } from 'rollcall/core'

const observations = [{ source: 'db', at: 0, outcome: 'complete' as const, members: [up('b@h')] }]
const web = { sources: ['db'], intervalMs: 5000, policy: defaultPolicy, observations }
const made: Plan = plan(null, { self: 'a@h', now: 0, links: [], topologies: { web } })
join({ topology: 'web', address: null }).then((cluster: Cluster) => console.log(cluster.self?.name, made.connect.length))

// @ts-expect-error An address has a host and a port.
export const wrong = () => join({ topology: 'web', address: '10.0.0.1:3000' })`,

  'wrapper.ts': `import { join } from 'rollcall/client'

const traced = <Values extends unknown[], Result>(call: (...values: Values) => Result) => (...values: Values) => call(...values)
export const tracedJoin = traced(join)
export const checked = (options: Parameters<typeof join>[0]) => options`,

  'mixed.ts': `import { createAgent } from 'rollcall/agent'
import { type Client, createClient } from 'rollcall/client'
import { parseConfig } from 'rollcall/core'
import { createApp, type Client as SameClient } from 'rollcall/functions'

const config = parseConfig({ topologies: { web: { sources: [{ registry: {} }] } }, auth: 'none' })
const client: Client & SameClient = createClient({ url: 'http://shop.test', topology: 'web' })
export const parts = [createApp(config), createAgent(config), client]`,
}

const bin = dirname(process.execPath)
const { directory, tarball, missing, remove } = await installPackage(bin)
const here = { cwd: directory, bin }
after(remove)

describe('a CommonJS project', { skip: missing || missingTools() || oldestNode().missing }, () => {
  before(() => Promise.all(Object.entries(FILES).map(([name, text]) => writeFile(join(directory, name), text))))

  it('tests its service with Jest, without flags', async (t) => {
    const { url } = await startServe(t, { auth: 'none', topologies: { web: { sources: [{ registry: {} }] } } })
    const jest = [toolOf('jest'), '--json', `--cacheDirectory=${join(directory, '.jest')}`]
    const { numPassedTests } = JSON.parse(await run(['env', `ROLLCALL_URL=${url}`, ...jest], here))
    assert.equal(numPassedTests, 2)
  })

  for (const module of ['commonjs', 'node16']) {
    itInFullRunOr(module === 'commonjs')(
      `compiles with TypeScript 5 and module: ${module}, and runs without require of ES modules`,
      async () => {
        const options = ['--strict', '--target', 'es2022', '--esModuleInterop', '--types', 'node', '--module', module]
        assert.equal(await run(['node', TYPESCRIPT_5, ...options, '--outDir', module, 'typed.ts'], here), '')
        assert.equal(
          await run(['node', '--no-experimental-require-module', `${module}/typed.js`], here),
          'undefined 1\n',
        )
      },
    )
  }

  itInFullRun(
    'passes the types of the core to the entries that are only ES modules, with module: nodenext',
    async () => {
      const options = ['--strict', '--noEmit', '--types', 'node', '--module', 'nodenext']
      assert.equal(await run(['node', TYPESCRIPT_5, ...options, 'mixed.ts'], here), '')
    },
  )

  itInFullRun('can export a wrapper of join whose type is inferred, with declarations', async () => {
    const options = ['--strict', '--declaration', '--types', 'node', '--module', 'nodenext', '--outDir', 'declared']
    assert.equal(await run(['node', TYPESCRIPT_5, ...options, 'wrapper.ts'], here), '')
  })

  const [bun, deno] = ['Bun', 'Deno'].map((name) => hosts().find((host) => host.name === name))
  const nodes = promisedNodes()
  const runDeno = ['env', 'DENO_NO_UPDATE_CHECK=1', deno.program, 'run', '-A', '--unstable-detect-cjs']
  for (const { name, command, skip } of [
    ...nodes.map((node) => ({ name: `Node ${node.version}`, command: [`${node.bin}/node`], skip: node.missing })),
    { name: 'Bun', command: [bun.program], skip: bun.missing },
    { name: 'Deno', command: runDeno, skip: deno.missing },
  ]) {
    it(`gets the same module from require as from import, on ${name}`, { skip }, async () => {
      assert.equal(await run([...command, 'identity.js'], here), 'true,true,true\n')
    })
  }

  it('bundles the ES module', async () => {
    const options = { absWorkingDir: directory, bundle: true, platform: 'node', write: false, metafile: true }
    const files = Object.keys((await build({ ...options, entryPoints: ['app.js'] })).metafile.inputs)
    assert.ok(files.includes('node_modules/rollcall/dist/clients/typescript/join.js'))
  })
})

describe('the tarball', { skip: missing || missingTools() }, () => {
  it('passes publint', async () => {
    // The example plugin is a package of its own, which needs `exports` to load itself by name.
    const findings = (await run(['env', 'NO_COLOR=1', toolOf('publint'), tarball], here)).match(/^\d+\. .*/gm)
    assert.match(findings.join('\n'), /^1\. \.\/examples\/plugin\/package\.json has an "exports" field.*$/)
  })

  it('has the right types for the core and the client, in every module resolution', async () => {
    const attw = [toolOf('attw'), tarball, '--no-definitely-typed', '--entrypoints', ...ENTRIES]
    assert.match(await run(attw, here), /No problems found/)
  })
})
