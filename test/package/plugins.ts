import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { startInventory } from '../../examples/plugin/inventory.js'
import { startCli, temporaryDirectory } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'
import { readPluginGuide } from '../support/plugin-guide.ts'
import { writeTree } from '../support/plugin-packages.ts'
import type { Command } from './command.ts'
import { run } from './installed.ts'

const EXAMPLE = join(import.meta.dirname, '../../examples/plugin')

/** Packs examples/plugin, installs the tarball beside the guide's config, and runs an agent from another directory. */
export async function runPackedPlugin(t: TestContext, { program, env }: Command): Promise<void> {
  const { packageConfig } = await readPluginGuide()
  const inventory = await startInventory()
  t.after(inventory.close)
  inventory.set('app@127.0.0.1', 'up')
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const top = directory.path
  await writeTree(top, {
    'etc/package.json': {},
    'etc/rollcall.yaml': packageConfig.replace('https://inventory.example.com', inventory.url),
  })
  const bin = dirname(process.execPath)
  const tarball = (await run(['npm', 'pack', '--silent', EXAMPLE], { cwd: top, bin })).trim()
  const install = ['npm', 'install', '--offline', '--no-audit', '--no-fund', `../${tarball}`] as const
  await run(install, { cwd: join(top, 'etc'), bin })

  const agent = startCli(['agent', '--debug', '--config', 'etc/rollcall.yaml'], {
    cwd: top,
    program: program(),
    env: { ...env?.(), RELEASE_COOKIE: 'a-cookie', ERL_EPMD_PORT: String(await freePort()) },
  })
  await agent.says(/^(?=.*"member_listed").*app@127\.0\.0\.1/m)
  inventory.set('app@127.0.0.2', 'up')
  await agent.says(/^(?=.*"member_listed").*app@127\.0\.0\.2/m)
  agent.child.kill('SIGTERM')
  const { code: exitCode, stderr } = await agent.ended
  assert.equal(exitCode, 0, stderr)
  assert.doesNotMatch(stderr, /source_failed|^\(node:/m)
}
