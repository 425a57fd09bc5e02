// node scripts/build.ts [NEW_DIRECTORY]
// Builds the package into dist/, or into another directory. tsc compiles the library. The rollcall command is bundled, because its 240 module
// files would cost each agent 15 MB of memory. Modules that a command imports lazily remain separate chunks.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { appendFile, cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { type BuildOptions, build, type Metafile } from 'esbuild'
import { COMMAND_BUNDLE, assertRunnableBundle, shareChunk } from './bundling.ts'

const root = join(import.meta.dirname, '..')
const [given] = process.argv.slice(2)
const dist = resolve(given ?? join(root, 'dist'))
const [ENTRY] = COMMAND_BUNDLE.entryPoints
const AGENT = 'cli/commands/agent.ts'

/** The lazily loaded modules of this package, except those that the entry itself loads: they also run without an agent. */
function lazyModulesOf({ inputs, outputs }: Metafile): Set<string> {
  const started = new Set<string>()
  function start(path: string): void {
    if (started.has(path)) return
    started.add(path)
    for (const each of inputs[path]?.imports ?? []) if (each.kind === 'import-statement') start(each.path)
  }
  start(AGENT)
  const first = new Set(inputs[ENTRY]?.imports.map(({ path }) => path))
  const lazy = Object.values(outputs).flatMap(({ entryPoint = ENTRY }) => entryPoint)
  const own = lazy.filter((path) => path !== ENTRY && !path.startsWith('node_modules/'))
  return new Set(own.filter((path) => !first.has(path) && !started.has(path)).map((path) => join(root, path)))
}

// The directory of the package that a file belongs to. A stub for a built-in module has a colon in its path and does not match.
const PACKAGE = /^([^:]*node_modules\/(?:@[^/]+\/)?[^/]+)\//
const LICENCE = /^(licen[cs]e|copying|notice)/i

interface Bundled {
  readonly name: string
  readonly version: string
  readonly text: string
}

/** The packages whose code is in the bundle, with their licences. Throws if a package has none: the bundle must include every licence. */
async function bundledPackages({ outputs }: Metafile): Promise<readonly Bundled[]> {
  const used = Object.values(outputs).flatMap(({ inputs }) =>
    Object.entries(inputs).flatMap(([file, { bytesInOutput }]) => (bytesInOutput > 0 ? file : [])),
  )
  const directories = new Set(used.flatMap((file) => PACKAGE.exec(file)?.[1] ?? []))
  const packages = await Promise.all(
    [...directories].map(async (path) => {
      const directory = join(root, path)
      const { name, version } = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8'))
      const files = (await readdir(directory)).filter((file) => LICENCE.test(file)).toSorted()
      const texts = await Promise.all(files.map((file) => readFile(join(directory, file), 'utf8')))
      if (files.length === 0 && existsSync(join(directory, 'README.md'))) {
        const readme = await readFile(join(directory, 'README.md'), 'utf8')
        texts.push(/^## licen[cs]e\n(.*)/ims.exec(readme)?.[1] ?? '')
      }
      return { name, version, text: texts.map((text) => text.trim()).join('\n\n') }
    }),
  )
  // Some packages of a scope have no licence file. Use the file of another package in the same scope.
  const textOfScope = (name: string) =>
    packages.find((other) => other.text !== '' && other.name.startsWith(name.replace(/[^/]+$/, '')))?.text
  return packages.map(({ name, version, text }) => {
    const found = text === '' && name.startsWith('@') ? textOfScope(name) : text
    if (found) return { name, version, text: found }
    throw new Error(`The bundled package ${name} ${version} has no licence file.`)
  })
}

/** The text of THIRD-PARTY-NOTICES. Packages with the same licence text share one copy of it. */
function noticesOf(packages: readonly Bundled[]): string {
  const groups = Object.entries(Object.groupBy(packages, ({ text }) => text)).map(([text, members = []]) => {
    const names = members.map(({ name, version }) => `${name} ${version}`)
    return `${names.toSorted().join('\n')}\n\n${text}\n`
  })
  const head = 'The command line of rollcall contains code of the packages below. Their licences follow their names.\n'
  return [head, ...groups.toSorted()].join(`\n${'-'.repeat(80)}\n\n`)
}

async function compile(project: string, outDir: string): Promise<void> {
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  execFileSync(process.execPath, [tsc, '-p', join(root, project), '--outDir', outDir], { stdio: 'inherit' })
  // The types of zod use the global type URL, which a program that uses the core may not have. This declaration merges
  // with an existing one.
  await appendFile(join(outDir, 'core/index.d.ts'), 'declare global {\n    interface URL {}\n}\n')
}

// Otherwise files left over from an older build would be packed too.
if (given === undefined) await rm(dist, { recursive: true, force: true })
await import('./public.ts')
await compile('tsconfig.build.json', dist)
// package.json gives this build only to loaders that cannot require an ES module. All others get the same module
// from require as from import, so that a process has one RollcallError class.
await compile('tsconfig.commonjs.json', join(dist, 'commonjs'))
await writeFile(join(dist, 'commonjs/package.json'), '{ "type": "commonjs", "sideEffects": false }\n')

const options = {
  ...COMMAND_BUNDLE,
  // Users' Dockerfiles and scripts run the command as dist/agent/cli.js.
  outdir: join(dist, 'agent'),
  entryNames: 'cli',
  chunkNames: 'chunks/[name]-[hash]',
  splitting: true,
  format: 'esm',
  logOverride: { 'ignored-bare-import': 'silent' },
} satisfies BuildOptions
const parts = lazyModulesOf((await build({ ...options, write: false })).metafile)
// Without one chunk for the agent, dozens of chunks with a few lines cost a fifth of the startup time and 8 MB of memory, because Node's loader
// ran so often that V8 compiled it.
const { metafile } = await build({ ...options, plugins: [...options.plugins, shareChunk(join(root, AGENT), parts)] })
assertRunnableBundle(metafile)
await writeFile(join(dist, 'agent/THIRD-PARTY-NOTICES'), noticesOf(await bundledPackages(metafile)))

// A Worker serves this directory. tsc copies only the file in it that the code imports.
await cp(join(root, 'functions/public'), join(dist, 'functions/public'), { recursive: true })
