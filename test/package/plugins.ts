import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { startCli, temporaryDirectory } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'
import { readPluginGuide, serveInventory } from '../support/plugin-guide.ts'
import { writeTree } from '../support/plugin-packages.ts'
import type { Command } from './command.ts'
import { run } from './installed.ts'

/** Packs the plugin of docs/guides/plugins.md, installs the tarball beside the guide's config, and runs an agent from another directory. */
export async function runPackedPlugin(t: TestContext, { program, env }: Command): Promise<void> {
  const { packageConfig, 'package.json': manifest, 'inventory-watch.mjs': code } = await readPluginGuide()
  const inventory = await serveInventory(t, ['127.0.0.1'])
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const top = directory.path
  await writeTree(top, {
    'plugin/package.json': manifest,
    'plugin/inventory-watch.mjs': code,
    'etc/package.json': {},
    'etc/rollcall.yaml': packageConfig.replace('https://inventory.example.com', inventory.url),
  })
  const bin = dirname(process.execPath)
  const tarball = (await run(['npm', 'pack', '--silent'], { cwd: join(top, 'plugin'), bin })).trim()
  const install = ['npm', 'install', '--offline', '--no-audit', '--no-fund', `../plugin/${tarball}`] as const
  await run(install, { cwd: join(top, 'etc'), bin })

  const agent = startCli(['agent', '--debug', '--config', 'etc/rollcall.yaml'], {
    cwd: top,
    program: program(),
    env: { ...env?.(), RELEASE_COOKIE: 'a-cookie', ERL_EPMD_PORT: String(await freePort()) },
  })
  await agent.says(/^(?=.*"member_listed").*app@127\.0\.0\.1/m)
  inventory.list(['127.0.0.1', '127.0.0.2'])
  await agent.says(/^(?=.*"member_listed").*app@127\.0\.0\.2/m)
  agent.child.kill('SIGTERM')
  const { code: exitCode, stderr } = await agent.ended
  assert.equal(exitCode, 0, stderr)
  assert.doesNotMatch(stderr, /source_failed|^\(node:/m)
}
