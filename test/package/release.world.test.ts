// Runs the npm steps of the release workflow against a real registry, and installs what they have published.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { type Runner, runJob, runStep } from '../infra/release-steps.ts'
import { type Registry, startVerdaccio } from '../peers/npm/verdaccio.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { createDirectory } from '../support/directory.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { environmentOf, missingReleases } from '../support/otp.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeInFullRun, isFull, itInFullRun } from '../support/suites.ts'
import { copyClone } from './clone.ts'
import { run } from './installed.ts'
import {
  createProject,
  initWorker,
  missingManagers,
  NPM_11,
  NPM_12,
  PACKAGE_MANAGERS,
  type PackageManager,
  type Project,
} from './package-managers.ts'

const PUBLISH = 'Publish to npm'
// As in the workflow.
const HEX_OTP = '28'
const ALIAS = `rollcall@npm:@acme/rollcall@${manifest.version}`

const top = await temporaryDirectory()
after(() => top.remove())

describe('the release workflow', { skip: missingManagers() || missingPrograms('git', 'jq') }, () => {
  let registry: Registry
  before(async () => {
    registry = await startVerdaccio()
  })
  after(() => registry.stop())

  /** Publishes a package that has only a manifest, which saves the build. */
  async function publishEmpty(t: TestContext, version: string, scope: string, npm = NPM_11): Promise<Runner> {
    const { directory: cwd, shell } = await createProject(t, npm)
    await mkdir(join(cwd, 'package'))
    await writeFile(join(cwd, 'package/package.json'), JSON.stringify({ ...manifest, version }))
    await shell('mkdir out && tar -czf out/rollcall.tgz package')
    const env = { ...registry.env, PATH: await shell('printf %s "$PATH"') }
    const runner = { cwd, env, tag: `v${version}`, context: { 'vars.NPM_SCOPE': scope } }
    await runStep('Pack a copy', runner)
    await runStep(PUBLISH, runner)
    return runner
  }

  async function readPackage(name: string) {
    const response = await fetch(registry.url + name)
    assert.equal(response.status, 200, name)
    return JSON.parse(await response.text())
  }

  for (const [index, npm] of (isFull ? [NPM_11, NPM_12] : [NPM_11]).entries()) {
    it(`publishes under the scope with ${npm.name}, skips a rerun, and fails if the tag has moved`, async (t) => {
      const version = `1.0.${index}`
      const runner = await publishEmpty(t, version, '@shop', npm)
      const { versions } = await readPackage('@shop/rollcall')
      assert.equal(versions[version].publishConfig.access, 'public')
      assert.match(await runStep(PUBLISH, runner), /already published/)
      const moved = { ...runner, env: { ...runner.env, GITHUB_SHA: 'b'.repeat(40) } }
      await assert.rejects(runStep(PUBLISH, moved), /cannot publish over/)
    })
  }

  itInFullRun('publishes the first version itself, after the placeholder of RELEASING.md', async (t) => {
    const commands = blocks(await readDocument('RELEASING.md'), 'sh').find((block) => block.includes('0.0.0'))
    const variables = Object.entries({ ...registry.env, TMPDIR: top.path, HOME: top.path, PATH: process.env.PATH })
    const script = ['sh', '-ec', commands.replace('SCOPE', 'first')]
    await run(['env', '-i', ...variables.map((pair) => pair.join('=')), ...script], {
      cwd: top.path,
      bin: dirname(process.execPath),
    })
    await publishEmpty(t, '1.0.0', 'first')
    const { versions, 'dist-tags': tags } = await readPackage('@first/rollcall')
    assert.deepEqual([Object.keys(versions), tags.latest], [['0.0.0', '1.0.0'], '1.0.0'])
  })

  itInFullRun('publishes without a scope if none is set, and a prerelease does not become the latest', async (t) => {
    await publishEmpty(t, '1.0.0', '')
    await publishEmpty(t, '1.1.0-rc.1', '')
    assert.deepEqual((await readPackage('rollcall'))['dist-tags'], { latest: '1.0.0', next: '1.1.0-rc.1' })
  })

  describeInFullRun('builds and publishes a package', () => {
    const cwd = join(top.path, 'checkout')
    const tarball = join(cwd, `out/rollcall-${manifest.version}.tgz`)
    const runner = { cwd, tag: `v${manifest.version}`, context: { 'vars.NPM_SCOPE': 'acme' } }

    before(async () => {
      await copyClone(cwd)
      await runJob('package', runner)
      await runStep(PUBLISH, { ...runner, env: registry.env })
      assert.match(await runStep(PUBLISH, { ...runner, env: registry.env }), /already published/)
    })

    /** A project whose default registry is the test's. npm 12 refuses an alias into a registry for one scope. */
    async function createConsumer(t: TestContext, manager: PackageManager): Promise<Project> {
      const project = await createProject(t, manager, [
        `npm_config_registry=${registry.url}`,
        `npm_config_cache=${top.path}/cache`,
      ])
      await writeFile(join(project.directory, '.npmrc'), `registry=${registry.url}`)
      await writeFile(join(project.directory, '.yarnrc'), `registry "${registry.url}"`)
      // By default, Yarn 4 waits a day before it installs a new version.
      const yarn = { npmRegistryServer: registry.url, unsafeHttpWhitelist: ['127.0.0.1'], npmMinimalAgeGate: 0 }
      await writeFile(join(project.directory, '.yarnrc.yml'), JSON.stringify(yarn))
      return project
    }

    for (const manager of PACKAGE_MANAGERS) {
      it(`that installs by alias with ${manager.name}, and repacks itself without the scope`, async (t) => {
        const project = await createConsumer(t, manager)
        await project.shell(`${manager.add} ${ALIAS}`)
        const node = manager.command === 'yarn' ? 'yarn node' : 'node'
        await writeFile(join(project.directory, 'own.js'), "import 'rollcall/agent'\nimport 'rollcall/functions'\n")
        await project.shell(`${node} own.js`)
        const repacked = await initWorker(project, manager.rollcall, tarball)
        assert.equal(JSON.parse(await project.shell(`tar -xzOf ${repacked} package/package.json`)).name, 'rollcall')
      })
    }

    it('whose global install has the paths of the guides, and writes a Worker that builds', async (t) => {
      const project = await createConsumer(t, NPM_12)
      await project.shell(`npm install --global --prefix global ${ALIAS}`)
      assert.ok(existsSync(join(project.directory, 'global/lib/node_modules/rollcall/infra/systemd')))
      await initWorker(project, 'global/bin/rollcall', tarball)
      const output = await project.shell(`
        cd rollcall-worker
        env -u npm_config_registry -u npm_config_cache npm install
        WRANGLER_SEND_METRICS=false WRANGLER_HIDE_BANNER=true node_modules/.bin/wrangler deploy --dry-run
      `)
      assert.match(output, /node check\.js.*Total Upload/s)
    })

    it('whose SBOM and install tag have no scope, and a rerun keeps the tag', async () => {
      const sbom = JSON.parse(await readFile(join(cwd, 'out/rollcall-sbom.json'), 'utf8'))
      assert.equal(sbom.metadata.component.name, 'rollcall')
      const git = (...args: string[]) => run(['git', ...args], { cwd, bin: dirname(process.execPath) })
      const origin = join(top.path, 'origin.git')
      await git('init', '--bare', origin)
      await git('init')
      await git('remote', 'add', 'origin', origin)
      await git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--allow-empty', '-m', 'First')
      await runJob('tag', runner)
      const first = await git('ls-remote', 'origin')
      await runJob('tag', runner)
      assert.equal(await git('ls-remote', 'origin'), first)
      const tagged = await git('--git-dir', origin, 'show', `install-${manifest.version}:package.json`)
      assert.equal(JSON.parse(tagged).name, 'rollcall')
    })
  })
})

it('the Hex package has a README whose links work there, and API docs', {
  skip: missingReleases([HEX_OTP]),
}, async (t) => {
  const cwd = await createDirectory(t)
  await cp(join(import.meta.dirname, '../../clients/erlang'), join(cwd, 'clients/erlang'), { recursive: true })
  await runStep('Add the README', { cwd, tag: 'v1.2.3' })
  const client = { cwd: join(cwd, 'clients/erlang/rollcall'), bin: environmentOf(HEX_OTP).PATH }
  const readme = await readFile(join(client.cwd, 'README.md'), 'utf8')
  assert.ok(readme.includes('](https://github.example/acme/rollcall/blob/v1.2.3/docs/'))
  assert.doesNotMatch(readme, /\]\((?!#|https:)/)

  await run(['mix', 'docs'], client)
  const page = await readFile(join(client.cwd, 'doc/index.html'), 'utf8')
  for (const name of ['child_spec/1', 'start_link/1', 'status/0', 'leave/0', 'cacertfile'])
    assert.ok(page.includes(name), name)
})
