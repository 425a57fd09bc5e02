// `init worker` and `init lambda` beside a project that they have written. The tests change the working directory.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { parse } from 'yaml'
import { generateFunctionFiles } from '../../../cli/init/function.ts'
import { upgradeProjects } from '../../../cli/init/upgrade/upgrade.ts'
import { isOlder, versionIn } from '../../../cli/init/upgrade/versions.ts'
import { writeFiles } from '../../../cli/init/write-files.ts'
import { PRIVATE_HOSTS } from '../../../core/model/allowlist.ts'
import { VERSION } from '../../../runtime/version.ts'
import { runCli } from '../../support/cli-process.ts'
import { setVariable } from '../../support/environment.ts'
import { directoryWith } from '../set-up.ts'

const OLD = { file: 'rollcall-0.8.0-000000000000.tgz', bytes: Buffer.from('old') }
const NEW = { file: `rollcall-${VERSION}-111111111111.tgz`, bytes: Buffer.from('new') }
const START = process.cwd()

const read = (file: string) => readFileSync(file, 'utf8')
const edit = (file: string, old: string | RegExp, text: string) => writeFileSync(file, read(file).replace(old, text))
const configIn = (directory: string) => parse(read(`${directory}/rollcall.yaml`))

function snapshot(): Record<string, string> {
  const paths = globSync(['**', '**/.*']).toSorted()
  return Object.fromEntries(paths.map((path) => [path, statSync(path).isFile() ? read(path) : 'a directory']))
}

async function enterApp(t: TestContext, more = {}): Promise<void> {
  t.after(() => process.chdir(START))
  setVariable(t, 'TMPDIR', await directoryWith(t))
  process.chdir(await directoryWith(t, { 'mix.exs': 'def project, do: [app: :shop]', ...more }))
}

async function init(host, options = {}): Promise<string> {
  const context = { directory: '.', file: 'rollcall.yaml', env: {}, pack: async () => OLD, ...options }
  const { files, archives, libraries = {}, notes } = await generateFunctionFiles(host, context)
  const copies = Object.entries(libraries).flatMap(([directory, texts]) =>
    Object.entries(texts).map(([path, text]) => [`${directory}/${path}`, text]),
  )
  writeFiles([...Object.entries({ ...files, ...archives }), ...copies])
  return notes.join('\n')
}

async function upgrade(host, options = {}): Promise<string> {
  return (await upgradeProjects(host, { pack: async () => NEW, ...options })).lines.join('\n')
}

const NAMED_IN = { worker: 'wrangler.toml', lambda: 'cdk.json', serve: 'package.json' }

for (const [host, namedIn] of Object.entries(NAMED_IN)) {
  const [main, staging] = [`rollcall-${host}`, `rollcall-${host}-staging`]

  describe(`init ${host} again`, () => {
    it('names all edits that the config needs, and changes nothing until they are made', async (t) => {
      await enterApp(t)
      await init(host)
      const [file, manifest] = [`${main}/rollcall.yaml`, `${main}/package.json`]
      const [before, { auth, topologies }] = [readFileSync(manifest, 'utf8'), configIn(main)]
      const [registry] = topologies.web.sources
      const http = { url: 'https://api.test', node: '{name}', headers: { Authorization: 'Bearer hunter2' } }
      writeFileSync(
        file,
        JSON.stringify({ topologies: { web: { sources: [registry, { http }], policy: { grace: 300 } } } }),
      )
      const { isDone, lines } = await upgradeProjects(host, { pack: assert.fail })
      const named = [/300 has no unit/, /needs auth/, /without hosts/, /plain text/].map((each) =>
        each.test(lines.join()),
      )
      assert.deepEqual([isDone, named], [false, [true, true, true, host !== 'serve']])
      assert.equal(readFileSync(manifest, 'utf8'), before)

      writeFileSync(file, JSON.stringify({ auth, topologies: { web: { sources: [registry] } } }))
      assert.match(await upgrade(host), /now has .*Warnings:\n.*topologies\.web: without hosts/s)
    })

    it('replaces auth: local with tokens', async (t) => {
      await enterApp(t)
      writeFileSync('rollcall.yaml', 'auth: local\ntopologies: { web: { sources: [{ registry: {} }] } }')
      assert.match(await init(host), /ROLLCALL_TOKEN=.*topologies\.web: without hosts/s)
      assert.equal(configIn(main).auth.length, 2)
    })

    it('refuses, and advises --upgrade', async (t) => {
      await enterApp(t)
      await init(host)
      assert.deepEqual(configIn(main).topologies.web.hosts, PRIVATE_HOSTS)
      const message = new RegExp(`^${main} already exists\\.(?!.*Rename).* init ${host} --upgrade$`)
      for (const options of [{}, { flag: 'shop' }, { sources: ['registry'] }]) {
        await assert.rejects(init(host, options), { code: 'usage', message })
      }
      process.chdir(main)
      await assert.rejects(init(host, { flag: 'shop-staging' }), /already a project.*--upgrade.*your app's directory/)
    })

    it('works inside a project if the config comes from elsewhere, and shares no token with it', async (t) => {
      await enterApp(t)
      await init(host)
      process.chdir(main)
      const production = configIn('.').auth.map(({ sha256 }) => sha256)
      writeFileSync('other.yaml', 'topologies: { web: { sources: [{ registry: {} }] } }')
      async function assertOwnTokens(options) {
        await init(host, options)
        const shared = configIn(main).auth.filter(({ sha256 }) => production.includes(sha256))
        assert.deepEqual(shared, [])
        rmSync(main, { recursive: true })
      }
      await assertOwnTokens({ sources: ['registry'], flag: 'shop' })
      await assertOwnTokens({ file: 'other.yaml', isFileNamed: true })
      // A Worker's project with ROLLCALL_CONFIG has no such file.
      rmSync('rollcall.yaml')
      await assertOwnTokens({ flag: 'shop-staging' })
    })

    it('keeps the config of a renamed project, or with --source its tokens, and adds no hosts', async (t) => {
      await enterApp(t)
      await init(host)
      renameSync(main, `${main}.old`)
      edit(`${main}.old/rollcall.yaml`, /web:(.*?) +# The nodes dial.*- localhost\n/s, 'edited:$1')
      const before = configIn(`${main}.old`)
      assert.doesNotMatch(await init(host), /ROLLCALL_TOKEN=/)
      assert.deepEqual(configIn(main).auth, before.auth)
      assert.deepEqual(Object.keys(configIn(main).topologies), ['edited'])
      assert.equal(configIn(main).topologies.edited.hosts, undefined)
      rmSync(main, { recursive: true })
      await init(host, { sources: ['registry'] })
      assert.deepEqual([configIn(main).auth, configIn(main).topologies.web.hosts], [before.auth, undefined])
    })

    it('keeps the hosts of a renamed project, unless the new config has its own', async (t) => {
      await enterApp(t)
      await init(host)
      renameSync(main, `${main}.old`)
      edit(`${main}.old/rollcall.yaml`, /web:(.*?)- 10\./s, 'edited:$1- "*.internal"\n      - 10.')
      const old = ['*.internal', ...PRIVATE_HOSTS]
      const web = { sources: [{ registry: {} }] }
      for (const [options, config, expected] of [
        [{ sources: ['registry'] }, {}, old],
        [{}, { topologies: { web }, auth: 'none' }, old],
        [{}, { topologies: { web: { ...web, hosts: ['10.1.0.0/16'] } } }, ['10.1.0.0/16']],
        [{}, { topologies: { web, edited: web } }, undefined],
      ]) {
        writeFileSync('rollcall.yaml', JSON.stringify(config))
        await init(host, options)
        assert.deepEqual(configIn(main).topologies.web.hosts, expected)
        rmSync(main, { recursive: true })
      }
    })

    it('does not advise a new project in place of one that it cannot recognize', async (t) => {
      await enterApp(t)
      await init(host)
      rmSync(`${main}/${host === 'serve' ? 'rollcall.yaml' : namedIn}`)
      await assert.rejects(init(host), /^(?!.*Rename).*restore them, and pass --upgrade to keep its tokens/)
      await assert.rejects(upgrade(host), /^(?!.*without --upgrade).*No project/)
    })

    it('warns if it cannot read the tokens of a renamed project', async (t) => {
      await enterApp(t)
      await init(host)
      renameSync(main, `${main}.old`)
      writeFileSync(`${main}.old/rollcall.yaml`, 'a: "')
      assert.match(await init(host), /^WARNING: .*the tokens of shop-rollcall stop working.*line 1/)
    })
  })

  describe(`init ${host} --app shop-staging`, () => {
    const dns = (query: string) => `dns: { query: ${query} }`

    it("has production's topologies, its own name and tokens, and no client", async (t) => {
      const auth = [{ name: 'agents', sha256: 'a1'.repeat(32), verbs: ['register'] }]
      const main = { sources: [{ registry: { ttl: '1m' } }], hosts: ['*.internal'], policy: { minPeers: 1 } }
      await enterApp(t, { 'rollcall.yaml': { topologies: { main }, auth } })
      await init(host)
      const before = snapshot()
      assert.doesNotMatch(await init(host, { flag: 'shop-staging' }), /mix\.exs|client/)
      assert.deepEqual(configIn(staging).topologies, configIn(`rollcall-${host}`).topologies)
      assert.doesNotMatch(read(`${staging}/rollcall.yaml`), /(a1){32}/)
      assert.match(read(`${staging}/${namedIn}`), /"shop-staging-rollcall"/)
      assert.deepEqual(globSync(`${staging}/client`), [])
      assert.partialDeepStrictEqual(snapshot(), before)
      await assert.rejects(init(host, { flag: 'shop-staging' }), new RegExp(`${staging} already exists`))
    })

    it("takes no source that lists production's nodes, and gives its own production's basename", async (t) => {
      await enterApp(t)
      await init(host, { flag: 'store', sources: [dns('live.test'), 'registry'] })
      await assert.rejects(init(host, { flag: 'store-staging' }), /dns source .* production's nodes.*--source/)
      await init(host, { flag: 'store-staging', sources: [dns('staging.test')] })
      const [own, registry] = configIn(staging).topologies.web.sources
      assert.deepEqual(own, { dns: { query: 'staging.test', basename: 'store' } })
      assert.ok(registry.registry)
    })

    it('gives a new registry the private hosts', async (t) => {
      await enterApp(t)
      await init(host, { sources: [dns('live.test')] })
      await init(host, { flag: 'shop-staging', sources: ['registry'] })
      assert.deepEqual(configIn(staging).topologies.web.hosts, PRIVATE_HOSTS)
    })

    it("takes a config from --config, without production's tokens", async (t) => {
      await enterApp(t)
      await init(host)
      writeFileSync('copy.yaml', read(`${main}/rollcall.yaml`).replace('web:', 'copied:'))
      await init(host, { flag: 'shop-staging', file: 'copy.yaml', isFileNamed: true })
      assert.deepEqual(Object.keys(configIn(staging).topologies), ['copied'])
      assert.notEqual(configIn(staging).auth[0].sha256, configIn(main).auth[0].sha256)
    })
  })

  describe(`init ${host} --upgrade`, () => {
    async function enterWithStaging(t: TestContext): Promise<void> {
      await enterApp(t)
      await init(host)
      await init(host, { flag: 'shop-staging' })
    }

    it('replaces the tarball, its line and the client of each environment, and nothing else', async (t) => {
      await enterWithStaging(t)
      edit(`${main}/package.json`, /\n/g, '\r\n')
      const { [`${main}/${OLD.file}`]: _main, [`${staging}/${OLD.file}`]: _staging, ...expected } = snapshot()
      edit(`${main}/client/src/rollcall.app.src`, VERSION, '0.8.0')
      writeFileSync(`${main}/client/src/rollcall_removed.erl`, '')
      for (const directory of [main, staging]) {
        expected[`${directory}/${NEW.file}`] = 'new'
        expected[`${directory}/package.json`] = expected[`${directory}/package.json`].replace(OLD.file, NEW.file)
      }
      const printed = await upgrade(host)
      assert.match(printed, new RegExp(`^1\\. Deploy.*\\n +\\(cd ${staging} .*\\n +\\(cd ${main} `, 'm'))
      assert.deepEqual(snapshot(), expected)
      assert.match(await upgrade(host), /already has.*from a newer tarball/s)
      assert.deepEqual(snapshot(), expected)
    })

    it('upgrades one environment for --app, or in its directory', async (t) => {
      await enterWithStaging(t)
      await assert.rejects(upgrade(host, { flag: 'blog' }), /No deployment here is named blog-rollcall/)
      await upgrade(host, { flag: 'shop-staging' })
      assert.deepEqual(globSync('*/*.tgz').toSorted(), [`${staging}/${NEW.file}`, `${main}/${OLD.file}`])
      process.chdir(main)
      await upgrade(host)
      assert.deepEqual(globSync('*.tgz'), [NEW.file])
      await assert.rejects(upgrade(host === 'worker' ? 'lambda' : 'worker'), /No project of init/)
    })

    for (const [fault, prepare, message, options] of [
      ['a newer tarball', () => edit(`${staging}/package.json`, '0.8.0', '10.0.0'), /10\.0\.0, which is newer/],
      ['a newer client', () => edit(`${main}/client/src/rollcall.app.src`, VERSION, '10.0.0'), /client has .* newer/],
      ['an unknown version', () => edit(`${main}/package.json`, /file:[^"]+/, 'github:a/b'), /Cannot tell which/],
      ['a broken package.json', () => edit(`${staging}/package.json`, '{', ''), /package\.json is not valid JSON/],
      ["a client that is not rollcall's", () => mkdirSync(`${staging}/client`), /not rollcall's Erlang client/],
      ['no package to copy', () => {}, /single executable/, { pack: async () => ({ file: NEW.file }) }],
      ['a failed write', () => {}, /Cannot write .*Nothing was changed/, { pack: async () => ({ ...NEW, bytes: 0 }) }],
    ] as const) {
      it(`changes nothing with ${fault}`, async (t) => {
        await enterWithStaging(t)
        prepare()
        const before = snapshot()
        await assert.rejects(upgrade(host, options), message)
        assert.deepEqual(snapshot(), before)
      })
    }
  })
}

for (const file of ['wrangler.json', 'wrangler.jsonc']) {
  it(`a Worker whose settings were converted to ${file} keeps its name and its tokens`, async (t) => {
    await enterApp(t)
    await init('worker')
    const { auth } = configIn('rollcall-worker')
    rmSync('rollcall-worker/wrangler.toml')
    const settings = `\uFEFF// "name": "old"\r
      { "durable_objects": { "bindings": [{ "name": "REGISTRY" },], }, /* } */ "routes": ["https://a.test/*,]"],
        "name": "chosen", "assets": { "directory": "node_modules/rollcall/dist/functions/public" }, }`
    writeFileSync(`rollcall-worker/${file}`, settings)
    await assert.rejects(init('worker'), /--upgrade$/)
    const printed = await upgrade('worker')
    assert.ok(printed.includes(`npx wrangler deploy --config ${file})`), printed)
    assert.match(await init('worker', { flag: 'shop-staging' }), /same release as those of chosen\./)
    renameSync('rollcall-worker', 'rollcall-worker.old')
    await init('worker')
    assert.match(read('rollcall-worker/wrangler.toml'), /^name = "chosen"/)
    assert.deepEqual(configIn('rollcall-worker').auth, auth)
  })
}

it('a write that fails after others restores what they have replaced', async (t) => {
  await enterApp(t, { 'client/old': 'old', taken: 'taken' })
  const before = snapshot()
  const entries = ['client/src/new', 'mix.exs', 'new/file', 'taken'].map((path) => [path, 'new'])
  assert.throws(() => writeFiles(entries, ['client', 'mix.exs']), /Cannot write taken \(EEXIST\)/)
  assert.deepEqual(snapshot(), before)
})

for (const store of ['store: postgres, url: "postgres://db/live"', 'file: /data/live.db']) {
  it(`a server's staging does not share production's ${store}`, async (t) => {
    await enterApp(t)
    await init('serve', { sources: [`registry: { ${store}, ttl: 1m }`] })
    await init('serve', { flag: 'shop-staging' })
    const [{ registry }] = configIn('rollcall-serve-staging').topologies.web.sources
    assert.deepEqual(registry, { store: 'sqlite', file: '${STATE_DIRECTORY:-.}/rollcall.db', ttl: '1m' })
  })
}

it("a package.json of the user's own that runs rollcall serve is not a project to upgrade", async (t) => {
  const config = 'topologies: { web: { sources: [{ registry: {} }] } }'
  await enterApp(t, { 'package.json': '{ "scripts": { "start": "rollcall serve" } }', 'rollcall.yaml': config })
  await assert.rejects(upgrade('serve'), /No project/)
  assert.match(await init('serve'), /The config comes from rollcall\.yaml/)
})

it("a stack's staging gets a table of its own, and a controller beside a renamed function stays scheduled", async (t) => {
  await enterApp(t)
  await init('lambda', { sources: ['registry: { store: dynamodb, table: live }'] })
  await init('lambda', { flag: 'shop-staging' })
  assert.equal(configIn('rollcall-lambda-staging').topologies.web.sources[0].registry.table, '${ROLLCALL_TABLE}')
  renameSync('rollcall-lambda', 'rollcall-lambda.old')
  const distribution = { beam: { mode: 'controller', cookie: '${RELEASE_COOKIE}' } }
  writeFileSync('rollcall.yaml', JSON.stringify({ distribution, topologies: { web: { sources: ['none'] } } }))
  assert.match(await init('lambda'), /This is a scheduled controller/)
  assert.doesNotMatch(await upgrade('lambda', { flag: 'shop' }), /client|differ|Warnings/)
})

it("an upgrade corrects the path of the AWS clients in bundle.ts, and keeps the user's edits", async (t) => {
  await enterApp(t)
  await init('lambda')
  const file = 'rollcall-lambda/bundle.ts'
  const current = read(file)
  edit(file, '../bundle-stubs/', '../aws/')
  const printed = await upgrade('lambda')
  assert.match(printed, /bundle\.ts now has the path/)
  assert.doesNotMatch(printed, /differ/)
  assert.equal(read(file), current)

  const edited = current.replace('minify: true', 'minify: false').replaceAll('\n', '\r\n')
  writeFileSync(file, edited.replace('../bundle-stubs/', '../aws/'))
  assert.match(await upgrade('lambda'), /differ from this version's: bundle\.ts/)
  assert.equal(read(file), edited)
  assert.doesNotMatch(await upgrade('lambda'), /now has the path/)
})

it('an upgrade orders versions as npm does', () => {
  const names = ['file:rollcall-0.9.0.tgz', 'file:../rollcall-0.10.0-rc.2-0123456789ab.tgz', '0.10.0-rc.10', '^0.10.0']
  const versions = names.map(versionIn)
  assert.deepEqual(versions, ['0.9.0', '0.10.0-rc.2', '0.10.0-rc.10', '0.10.0'])
  for (const [first, one] of versions.entries()) {
    for (const [second, other] of versions.entries()) assert.equal(isOlder(one, other), first < second)
  }
})

it('--upgrade refuses the flags that it would ignore', async (t) => {
  const cwd = await directoryWith(t)
  for (const args of [['kubernetes'], ['worker', '--source', 'registry'], ['worker', '--config', 'a.yaml']]) {
    const { code, stderr } = await runCli(['init', '--upgrade', ...args], { cwd })
    assert.deepEqual([code, stderr.slice(0, 9)], [2, '--upgrade'])
  }
})

it("init --upgrade beside a JavaScript service says how to install the new tarball, but not in the function's project", async (t) => {
  await enterApp(t, { 'package.json': '{ "name": "shop" }' })
  rmSync('mix.exs')
  await init('worker')
  assert.ok((await upgrade('worker')).includes(`cp rollcall-worker/${NEW.file} .\n     npm install ./${NEW.file}`))
  process.chdir('rollcall-worker')
  assert.doesNotMatch(await upgrade('worker'), /in your service/)
})

it('the naming script survives Git for Windows', async (t) => {
  await enterApp(t)
  await init('worker')
  const git = (...args: string[]) => execFileSync('git', ['-c', 'core.autocrlf=true', ...args], { stdio: 'pipe' })
  git('init')

  function nameAfterCheckout(prefix: string): string {
    git('add', '--all')
    git('checkout-index', '--all', `--prefix=${prefix}/`)
    assert.match(read(`${prefix}/rollcall-worker/rollcall.yaml`), /\r\n/)
    const script = `. ${prefix}/rollcall-worker/client/priv/node-name.sh; echo $RELEASE_NODE`
    return execFileSync('sh', ['-ec', `RELEASE_NODE=shop@10.0.0.1; ${script}`], { encoding: 'utf8', stdio: 'pipe' })
  }

  assert.equal(nameAfterCheckout(await directoryWith(t)), 'shop@10.0.0.1\n')
})
