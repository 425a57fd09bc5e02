import assert from 'node:assert/strict'
import { lstat, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import manifest from '../../package.json' with { type: 'json' }
import { blocks, readDocument } from '../support/documents.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeInFullRun, isFull, itInFullRun } from '../support/suites.ts'
import { copyClone } from './clone.ts'
import { connectThreeNodes } from './first-cluster.ts'
import { run } from './installed.ts'
import { oldestNode, promisedNodes } from './nodes.ts'
import { BUN, createProject, missingManagers, NPM_11, NPM_12 } from './package-managers.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PEERS = join(ROOT, 'test/peers/node_modules')
const bin = dirname(process.execPath)

const top = await mkdtemp(join(tmpdir(), 'rollcall-git-'))
after(() => rm(top, { recursive: true, force: true }))
const checkout = join(top, 'checkout')
const repository = join(top, 'rollcall.git')
const address = `git+file://${repository}`

type Command = readonly [string, ...string[]]
// These have their own caches, which would keep the repository after the test.
const yarn: Command = [join(PEERS, '.bin/yarn'), '--cache-folder', join(top, 'yarn')]
const pnpm: Command = [join(PEERS, '.bin/pnpm'), '--store-dir', join(top, 'pnpm')]

async function git(...args: string[]): Promise<string> {
  const who = ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'init.defaultBranch=main']
  return (await run(['git', ...who, ...args], { cwd: checkout, bin })).trim()
}

/** Builds the last commit of the checkout, and adds it to a branch or a tag. */
async function publish(ref: string): Promise<string> {
  await run(['npm', 'pack', '--pack-destination', top], { cwd: checkout, bin })
  const file = join(top, `rollcall-${manifest.version}.tgz`)
  return await run([join(checkout, '.ci/install-branch'), file, ref, repository], { cwd: checkout, bin })
}

/** A new project in which a user installs something. */
async function project(): Promise<string> {
  const directory = await mkdtemp(join(top, 'project-'))
  await writeFile(join(directory, 'package.json'), '{ "private": true, "type": "module" }')
  return directory
}

async function checkProject(directory: string): Promise<void> {
  const version = await run([join(directory, 'node_modules/.bin/rollcall'), '--version'], { cwd: directory, bin })
  assert.equal(version, `${manifest.version}\n`)
  await writeFile(
    join(directory, 'own.js'),
    "import { isNodeName } from 'rollcall/core'\nconsole.log(isNodeName('a@b'))\n",
  )
  assert.equal(await run(['node', 'own.js'], { cwd: directory, bin }), 'true\n')
}

describe('an install from git', { skip: missingPrograms('git', 'yarn', 'pnpm') }, () => {
  before(async () => {
    await copyClone(checkout)
    await git('init', '--quiet')
    await git('add', '--all')
    await git('commit', '--quiet', '--message', 'First')
    await git('clone', '--quiet', '--bare', '.', repository)
  })

  describe('builds the main branch', () => {
    const [, current] = promisedNodes()
    for (const node of [oldestNode(), current]) {
      const skip = node.missing || missingPrograms('erl')
      itInFullRun(
        `with npm install on Node ${node.version}, and the command connects three Erlang nodes`,
        {
          skip,
        },
        async (t) => {
          const directory = await project()
          await run(['npm', 'install', '--prefer-offline', address], { cwd: directory, bin: node.bin })
          await checkProject(directory)
          const program = [join(node.bin, 'node'), join(directory, 'node_modules/.bin/rollcall')] as const
          await connectThreeNodes(t, { program: () => program })
        },
      )
    }

    itInFullRun('with yarn add', async () => {
      const directory = await project()
      await run([...yarn, 'add', address], { cwd: directory, bin })
      await checkProject(directory)
    })

    itInFullRun('with npx', async () => {
      const command = ['npx', '--yes', `--package=${address}`, '--', 'rollcall', '--version'] as const
      assert.equal(await run(command, { cwd: await project(), bin }), `${manifest.version}\n`)
    })

    for (const manager of [NPM_11, NPM_12]) {
      const name = `with the quickstart's commands, on ${manager.name} with ignore-scripts`
      itInFullRun(name, { skip: missingManagers() }, async (t) => {
        const steps = blocks(await readDocument('docs/guides/quickstart.md'), 'sh')
        const commands = steps.filter((block) => /npm pack|init worker/.test(block)).join('')
        const { directory, shell } = await createProject(t, manager)
        await shell(commands.replace(/git\+(<.*>|\S+)/, address).replaceAll(/^.*npx wrangler.*$/gm, ''))
        assert.deepEqual(await readdir(directory), ['package.json', 'rollcall-worker'])
        await checkProject(join(directory, 'rollcall-worker'))
      })
    }

    itInFullRun(
      'but not with npm install --global, which says what to do instead and leaves no files behind',
      async () => {
        const prefix = await project()
        const command = ['npm', 'install', '--global', `--prefix=${prefix}`, address] as const
        await assert.rejects(run(command, { cwd: prefix, bin }), /npm pack <URL>/)
        for (const link of ['bin/rollcall', 'lib/node_modules/rollcall']) {
          await assert.rejects(lstat(join(prefix, link)), { code: 'ENOENT' })
        }
      },
    )
  })

  describe('says how to get the tarball', { skip: missingManagers() }, () => {
    for (const manager of isFull ? [BUN, NPM_11] : [BUN]) {
      it(`when the command runs, if ${manager.name} has skipped the build`, async (t) => {
        const { shell } = await createProject(t, manager)
        await shell(`${manager.add} ${address}`)
        await assert.rejects(shell('node_modules/.bin/rollcall serve'), /is not built.*npm pack/)
      })
    }

    itInFullRun('when Bun is trusted to build it', async (t) => {
      const { shell } = await createProject(t, BUN)
      await assert.rejects(
        shell(`npm_config_ignore_scripts=false bun add --trust ${address}`),
        /Cannot build.*npm pack/,
      )
    })
  })

  describeInFullRun('takes the built package from the branch', () => {
    before(async () => {
      await symlink(join(ROOT, 'node_modules'), join(checkout, 'node_modules'))
      await publish('refs/heads/install')
    })

    const built = `${address}#install`
    for (const [name, command] of [
      ['npm install, without scripts', ['npm', 'install', '--ignore-scripts', built]],
      ['yarn add', [...yarn, 'add', built]],
      ['pnpm add', [...pnpm, 'add', built]],
    ] as const) {
      it(`with ${name}`, async () => {
        const directory = await project()
        await run(command, { cwd: directory, bin })
        await checkProject(directory)
      })
    }

    it('with npm install --global', async () => {
      const prefix = await project()
      await run(['npm', 'install', '--global', `--prefix=${prefix}`, built], { cwd: prefix, bin })
      const version = await run([join(prefix, 'bin/rollcall'), '--version'], { cwd: prefix, bin })
      assert.equal(version, `${manifest.version}\n`)
    })

    it('and keeps each of its commits, because a lock file can name it', async () => {
      const first = await git('ls-remote', repository, 'refs/heads/install')
      await git('commit', '--quiet', '--allow-empty', '--message', 'Second')
      await publish('refs/heads/install')
      const commits = await git('--git-dir', repository, 'log', '--format=%H %s', 'install')
      const [second = '', before = ''] = commits.split('\n')
      assert.ok(second.endsWith(` Build ${await git('rev-parse', 'HEAD')}`), second)
      assert.ok(first.startsWith(before.split(' ')[0] ?? '-'), commits)
      await git('reset', '--quiet', '--hard', 'HEAD~')
      assert.match(await publish('refs/heads/install'), /has a build of \w+ already, which contains/)
    })
  })
})
