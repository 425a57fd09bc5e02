import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { build } from 'esbuild'

const { dirname: here } = import.meta
const PEERS = join(here, '../../peers/node_modules')
/** The prefix of the outcomes in a runtime's output. They are URL-encoded, so that both a console and a page keep them unchanged. */
export const MARK = 'rollcall-outcomes:'

/** How a runtime loads the tests: as a script, a worker or a page. */
export type Form = 'script' | 'worker' | 'page'

/** The file to run for each form, and the code that prints the outcomes after the tests. */
const FORMS: Record<Form, { readonly file: string; readonly main: string }> = {
  script: { file: 'script.mjs', main: 'console.log(await outcomes())' },
  worker: { file: 'worker.mjs', main: 'export default { async test() { console.log(await outcomes()) } }' },
  page: { file: 'page.mjs', main: 'document.body.textContent = await outcomes()' },
}

/**
 * Bundles the test files into `directory` and returns the file to run. Fails if a file imports a module of Node other than the two that have a
 * replacement.
 */
export async function bundle(form: Form, files: readonly string[], directory: string): Promise<string> {
  const imports = files.map((path) => `import ${JSON.stringify(path)}`)
  return await bundleProgram(
    form,
    [...imports, "import { runTests as result } from './node-test.ts'"].join('\n'),
    directory,
  )
}

/** The same for any code that has a function `result`. The runtime prints what it gives. */
export async function bundleProgram(form: Form, code: string, directory: string): Promise<string> {
  const { file, main } = FORMS[form]
  const outfile = join(directory, file)
  await build({
    stdin: {
      contents: [
        code,
        `const outcomes = async () => ${JSON.stringify(MARK)} + encodeURIComponent(JSON.stringify(await result()))`,
        main,
      ].join('\n'),
      resolveDir: here,
    },
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'browser',
    target: 'es2024',
    // Test files have no used exports, and package.json declares that modules have no side effects. Without this option, esbuild would
    // remove the tests.
    ignoreAnnotations: true,
    alias: { 'node:test': join(here, 'node-test.ts'), 'node:assert/strict': join(here, 'strict-assert.ts') },
    // The ports of assert and buffer (which dns-packet uses) for runtimes without Node.
    nodePaths: [PEERS],
    // These modules check `process` for a terminal. Without one, all runtimes behave the same.
    define: { process: '{"env":{}}' },
    logLevel: 'warning',
  })
  if (form === 'script') return outfile
  return form === 'worker' ? workerConfig(directory, file) : page(directory, outfile)
}

/** See https://github.com/cloudflare/workerd/blob/main/src/workerd/server/workerd.capnp. */
async function workerConfig(directory: string, file: string): Promise<string> {
  const deployed = await readFile(join(here, '../../../wrangler.toml'), 'utf8')
  const [, date] = /^compatibility_date = "(.+)"$/m.exec(deployed) ?? []
  const config = join(directory, 'worker.capnp')
  const worker = `modules = [(name = "${file}", esModule = embed "${file}")], compatibilityDate = "${date}", compatibilityFlags = ["no_nodejs_compat"]`
  await writeFile(
    config,
    `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [(name = "tests", worker = (${worker}))]);
`,
  )
  return config
}

/**
 * The script is inside the page, because a page from a file may not load modules from other files. At the end, the page only contains the
 * outcomes, or the error of a script that did not load.
 */
async function page(directory: string, script: string): Promise<string> {
  const file = join(directory, 'page.html')
  const code = await readFile(script, 'utf8')
  const told = "addEventListener('error', ({ message }) => { document.documentElement.textContent = message })"
  await writeFile(
    file,
    `<!doctype html><meta charset="utf-8"><body><script>${told}</script><script type="module">${code}</script>`,
  )
  return file
}
