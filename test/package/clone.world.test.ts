import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { createDirectory } from '../support/directory.ts'
import { describeInFullRun, isFull, itInFullRun } from '../support/suites.ts'
import { until } from '../support/until.ts'
import { copyClone } from './clone.ts'
import { run } from './installed.ts'
import { oldestNode, promisedNodes, unsupportedNode } from './nodes.ts'

// Long enough for an install with an empty cache.
const PATIENCE = { timeoutMs: 600_000 }

// `npm test` in a fresh clone is what .ci/run itself does.
for (const { version, bin, missing } of isFull ? promisedNodes() : [oldestNode()]) {
  describe(`a fresh clone on Node ${version}`, { skip: missing }, () => {
    let top = ''
    let clone = ''
    before(async () => {
      top = await mkdtemp(join(tmpdir(), 'rollcall-clone-'))
      clone = join(top, 'with space')
      await copyClone(clone)
    })
    after(() => rm(top, { recursive: true, force: true }))

    /** Starts an npm script. After the test, its process group gets a SIGINT, and every process in it must exit. */
    function start(t: TestContext, ...args: string[]) {
      const env = { ...process.env, PATH: [bin, process.env.PATH].join(delimiter), npm_config_prefer_offline: 'true' }
      const child = spawn('npm', ['run', '--silent', ...args], { cwd: clone, env, detached: true })
      const closed = once(child, 'close')
      const output = { stdout: '', stderr: '' }
      for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (chunk) => (output[name] += chunk))
      const isRunning = () => child.exitCode === null && child.signalCode === null
      t.after(async () => {
        if (isRunning()) process.kill(-(child.pid ?? assert.fail()), 'SIGINT')
        await closed
      })
      async function says(pattern: RegExp): Promise<string> {
        const all = () => output.stdout + output.stderr
        await until(`${pattern} from npm run ${args[0]}`, () => pattern.test(all()) || !isRunning(), PATIENCE)
        return pattern.exec(all())?.[0] ?? assert.fail(all())
      }
      return { output, says }
    }

    it('npm run demo reports what it installs in one line, then forms and heals the cluster', async (t) => {
      const { output, says } = start(t, 'demo')
      // The demo prints a duration when the cluster has formed, and another when it has recovered.
      await says(/\d ms.*\bada\b.*\d ms/s)
      assert.match(output.stderr, /^Installing the dependencies[^\n]*\n$/)
    })

    it('npm start then serves the discovery function without installing again', async (t) => {
      const { output, says } = start(t, 'start', '--', '--port', '0')
      const url = await says(/http:\/\/127\.0\.0\.1:\d+/)
      assert.equal((await fetch(`${url}/v1/topologies/web/members`)).status, 200)
      assert.doesNotMatch(output.stderr, /Installing/)
    })

    itInFullRun('init builds a package that npm can install, and leaves no build in the clone', async () => {
      const project = join(top, 'project')
      await mkdir(project)
      await run(['node', join(clone, 'scripts/run.js'), join(clone, 'cli/main.ts'), 'init', 'fly'], {
        cwd: project,
        bin,
      })
      const tarball = (await readdir(join(project, 'rollcall'))).find((name) => name.endsWith('.tgz'))
      await run(['npm', 'install', '--prefer-offline', '--prefix=.', `./rollcall/${tarball}`], { cwd: project, bin })
      const printed = await run([join(project, 'node_modules/.bin/rollcall'), '--version'], { cwd: project, bin })
      assert.equal(printed, `${manifest.version}\n`)
      assert.equal(existsSync(join(clone, 'dist')), false)
    })

    itInFullRun('npm test installs only what the unit tests need, and a build then installs the rest', async () => {
      const place = { cwd: join(top, 'tested'), bin }
      await copyClone(place.cwd)
      const installed = () =>
        Object.keys(manifest.devDependencies).filter((name) => existsSync(join(place.cwd, 'node_modules', name)))

      // Without a step, the runner runs no tests.
      await run(['node', 'scripts/run.js', '--without-tools', 'test/run.ts'], place)
      assert.deepEqual(installed(), ['esbuild', 'modern-tar', 'pg', 'smol-toml'])
      assert.equal(existsSync(join(place.cwd, 'test/node_modules/wrangler')), false)
      for (const file of ['package.json', 'package-lock.json']) {
        const original = new URL(`../../${file}`, import.meta.url)
        assert.equal(await readFile(join(place.cwd, file), 'utf8'), await readFile(original, 'utf8'))
      }

      await run(['npm', 'pack', '--dry-run'], place)
      assert.deepEqual(installed(), Object.keys(manifest.devDependencies))
    })
  })
}

const unsupported = unsupportedNode()

describeInFullRun(`a fresh clone on Node ${unsupported.version}`, { skip: unsupported.missing }, () => {
  for (const script of ['demo', 'prepare']) {
    it(`npm run ${script} names the Node.js that it needs, and installs nothing`, async (t) => {
      const cwd = await createDirectory(t)
      await copyClone(cwd)
      const running = run(['npm', 'run', script], { cwd, bin: unsupported.bin })
      await assert.rejects(running, /needs Node\.js 26 or later, but this is v20/)
      assert.equal(existsSync(join(cwd, 'node_modules')), false)
    })
  }
})
