import assert from 'node:assert/strict'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { runCli, temporaryDirectory } from '../../support/cli-process.ts'

const GOSSIP = 'config :libcluster, topologies: [app: [strategy: Cluster.Strategy.Gossip]]\n'

async function projectWith(t: TestContext, configs: Record<string, string>): Promise<string> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  await mkdir(join(directory.path, 'config'))
  for (const [name, text] of Object.entries(configs)) await writeFile(join(directory.path, 'config', name), text)
  return directory.path
}

// In quadratic time these files take many minutes. The fuzz target `init` has many more.
test('init reads a string that never ends, and skips a file with too many strategies', {
  timeout: 120_000,
}, async (t) => {
  const cwd = await projectWith(t, {
    'runtime.exs': GOSSIP + '\\"'.repeat(450_000),
    'prod.exs': GOSSIP + '[strategy: X, '.repeat(70_000),
  })
  const { code, stdout } = await runCli(['init'], { cwd })
  assert.equal(code, 0)
  assert.match(stdout, /used: +Cluster\.Strategy\.Gossip .* config\/runtime\.exs:1/)
  assert.match(stdout, /config\/prod\.exs: it mentions clustering more than 100 times/)
})

test('Ctrl-C while init reads the project ends it, and nothing is written', async (t) => {
  const cwd = await projectWith(t, { 'runtime.exs': GOSSIP })
  // The signal arrives while the first file is read.
  const preload = `import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    const { readFileSync } = fs
    fs.readFileSync = (file, ...rest) => {
      if (String(file).endsWith('.exs')) process.kill(process.pid, 'SIGINT')
      return readFileSync(file, ...rest)
    }
    syncBuiltinESMExports()`
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}` }
  const { code } = await runCli(['init'], { cwd, env })
  assert.equal(code, 130)
  assert.deepEqual(await readdir(cwd), ['config'])
})
