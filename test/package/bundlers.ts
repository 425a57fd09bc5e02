import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import type { RequestListener } from 'node:http'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { getRequestListener } from '@hono/node-server'
import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet'
import { build } from 'esbuild'
import { createWorker } from '../../functions/worker-host.ts'
import { serveLoopback } from '../support/loopback.ts'
import { startBrowser } from '../support/browser.ts'
import { assertBelowCeiling } from '../support/bundle-ceilings.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRunOr } from '../support/suites.ts'
import { partsOf } from '../support/worker-bundle.ts'
import { installed } from '../lab/runtimes/hosts.ts'
import { NODE, PROGRAMS, textOf } from './bundled-programs.ts'
import { type Installed, run } from './installed.ts'

const VITE = installed('Vite', join(import.meta.dirname, '../peers/node_modules/vite/dist/node/index.js'))
const PAGE = '<!doctype html><script type="module" src="/main.js"></script>'

/** Each bundles `main.js` in a directory into `dist`, and returns the file that Node runs. A warning is a failure. */
const BUNDLERS: Record<string, (root: string, platform: 'browser' | 'node') => Promise<string>> = {
  async esbuild(root, platform) {
    const outfile = join(root, platform === 'node' ? 'dist/main.cjs' : 'dist/main.js')
    const { warnings } = await build({ entryPoints: [join(root, 'main.js')], bundle: true, platform, outfile })
    assert.deepEqual(warnings, [])
    await writeFile(join(root, 'dist/index.html'), PAGE)
    return outfile
  },
  async Vite(root, platform) {
    const vite = await import(VITE.program)
    const warnings: string[] = []
    const warn = (text: string) => warnings.push(text)
    const customLogger = { ...vite.createLogger('silent'), warn, warnOnce: warn }
    await writeFile(join(root, 'index.html'), PAGE)
    // For Node, Vite treats all packages as external by default, which would test nothing.
    const forNode = platform === 'node' && { build: { ssr: 'main.js' }, ssr: { noExternal: true } }
    // Vite sets NODE_ENV to production. A later `npm ci` in this process would then skip the dev dependencies.
    await vite.build({ root, logLevel: 'warn', customLogger, ...forNode }).finally(() => delete process.env['NODE_ENV'])
    assert.deepEqual(warnings, [])
    return join(root, 'dist/main.js')
  },
}

/** Serves static files, a discovery function, and DNS over HTTP. */
function siteOf(directory: string): RequestListener {
  const worker = createWorker()
  const config = {
    topologies: { web: { sources: [{ static: { nodes: [NODE] } }] } },
    auth: 'none',
    log: { level: 'error' },
  }
  async function respond(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url)
    if (pathname === '/dns-query') {
      const { questions = [] } = decode(Buffer.from(await request.arrayBuffer()))
      const answers = questions.flatMap(({ name, type }) => (type === 'A' ? { name, type, data: '10.0.0.2' } : []))
      const packet = encode({ type: 'response', flags: RECURSION_AVAILABLE, questions, answers })
      return new Response(packet, { headers: { 'Content-Type': 'application/dns-message' } })
    }
    const file = join(directory, pathname)
    if (!existsSync(file))
      return await worker.fetch(request, { ROLLCALL_CONFIG: JSON.stringify(config) }, { waitUntil() {} })
    return new Response(await readFile(file), {
      headers: { 'Content-Type': file.endsWith('.js') ? 'text/javascript' : 'text/html' },
    })
  }
  const listener = getRequestListener(respond, { overrideGlobalObjects: false })
  return (request, response) => void listener(request, response)
}

/** Bundles a program for each entry, without the optional packages, and runs it. `bin` is the directory of `node`. */
export function checkBundles({ directory }: Pick<Installed, 'directory'>, bin: string): void {
  for (const [name, entry] of [
    ['createClient', 'rollcall'],
    ['createClient', 'rollcall/client'],
    ['createClient', 'rollcall/functions'],
    ['join', 'rollcall/client'],
    ['plan', 'rollcall/core'],
    ['createApp', 'rollcall/functions'],
    ['createMinimalApp', 'rollcall/functions'],
  ] as const) {
    it(`keeps a bundle with ${name} from ${entry} below its ceiling`, async (t) => {
      const { bytes } = await bundleOf(name, entry)
      assertBelowCeiling(t, name, bytes)
    })
  }

  /** The files in a bundle with one export, and its compressed size. */
  async function bundleOf(name: string, entry = 'rollcall/functions') {
    const stdin = { contents: `export { ${name} } from '${entry}'`, resolveDir: directory }
    const options = { stdin, bundle: true, minify: true, format: 'esm', write: false, metafile: true } as const
    const { outputFiles, metafile } = await build(options)
    const files = partsOf(metafile).flatMap(([file, bytes]) => (bytes > 0 ? file : []))
    return { files: files.join('\n'), bytes: gzipSync(outputFiles[0].contents).length }
  }

  it('adds no source, store or page to a bundle with createMinimalApp', async () => {
    const { files } = await bundleOf('createMinimalApp')
    assert.doesNotMatch(files, /dist\/(sources\/(dns|aws|http)|functions\/stores|runtime\/page)/)
  })

  it('adds no import of an optional package to a bundle with createApp', async () => {
    const { files } = await bundleOf('createApp')
    assert.match(files, /runtime\/page/)
    assert.doesNotMatch(files, /sources\/optional/)
  })

  describe('in a bundle', { skip: VITE.missing || missingPrograms('chromium') }, () => {
    let chromium: Awaited<ReturnType<typeof startBrowser>>
    before(async () => {
      chromium = await startBrowser()
    })
    after(() => chromium.close())

    async function printedBy(url: string): Promise<string> {
      const page = await chromium.browser.newPage()
      const { promise, resolve, reject } = Promise.withResolvers<string>()
      page.on('pageerror', reject).on('console', (line) => {
        if (line.text().startsWith('gives ')) resolve(line.text())
      })
      const [printed] = await Promise.all([promise, page.goto(url)])
      await page.close()
      return printed
    }

    for (const [does, program] of Object.entries(PROGRAMS)) {
      for (const platform of program.needsNode ? (['node'] as const) : (['node', 'browser'] as const)) {
        for (const [bundler, bundle] of Object.entries(BUNDLERS)) {
          itInFullRunOr((bundler === 'Vite') === (platform === 'browser'))(
            `${program.entry} ${does}: ${bundler}, ${platform}`,
            { timeout: 120_000 },
            async (t) => {
              const root = await mkdtemp(join(directory, 'bundled-'))
              const { url } = await serveLoopback(t, siteOf(join(root, 'dist')))
              await writeFile(join(root, 'main.js'), textOf(program, url))
              const file = await bundle(root, platform)
              const printed = await (platform === 'node'
                ? run(['node', file], { cwd: root, bin })
                : printedBy(`${url}/index.html`))
              assert.equal(/^gives (.*)/m.exec(printed)?.[1], JSON.stringify(program.gives))
            },
          )
        }
      }
    }
  })
}
