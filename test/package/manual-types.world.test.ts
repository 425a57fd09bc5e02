// Compiles every TypeScript and JavaScript block of the manual beside the installed package, as a user who pastes it
// would. A JavaScript block must compile in a .ts file too, where JSDoc types do not count.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { missingTools, MODULES as TOOLS } from '../peers/javascript/tools.ts'
import { blocks, documents, readDocument } from '../support/documents.ts'
import { installPackage, run } from './installed.ts'

const MODULES = join(import.meta.dirname, '../../node_modules')
// Other tests check the package's own declarations.
const FLAGS = '--noEmit --strict --checkJs --skipLibCheck --target es2024 --module nodenext --types node'.split(' ')
// What the example for Supabase uses of its runtime, whose types come with Deno.
const DENO = `declare const Deno: {
  env: { toObject(): Record<string, string> }
  serve(handler: (request: Request) => Response | Promise<Response>): unknown
}`

const bin = dirname(process.execPath)
const { directory, missing, remove } = await installPackage(bin)
after(remove)

const pages = (await documents()).filter(({ path }) => !path.startsWith('test/'))

/** The blocks of these languages by file name. A block that names its file in the first line can be imported. */
function examples(languages: string, extension: string): Record<string, string> {
  const files = {}
  for (const { path, text } of pages) {
    for (const [index, body] of blocks(text, `(?:${languages})`).entries()) {
      const name = /^\/\/ (\S+)\.m?[jt]s\n/.exec(body)?.[1] ?? `block-${index + 1}`
      const file = `${path}/${name}.${extension}`
      assert.equal(files[file], undefined, `two blocks are named ${file}`)
      files[file] = body
    }
  }
  assert.notDeepEqual(files, {})
  return { ...files, 'deno.d.ts': DENO }
}

async function assertCompiles(files: Record<string, string>): Promise<void> {
  const cwd = await mkdtemp(join(directory, 'manual-'))
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(cwd, name)), { recursive: true })
    await writeFile(join(cwd, name), text)
  }
  assert.equal(await run([join(MODULES, '.bin/tsc'), ...FLAGS, ...Object.keys(files)], { cwd, bin }), '')
}

describe('tsc --strict, with the installed package', { skip: missing || missingTools() }, () => {
  before(async () => {
    await symlink(join(MODULES, '@types/pg'), join(directory, 'node_modules/@types/pg'))
    await symlink(join(TOOLS, 'winston'), join(directory, 'node_modules/winston'))
  })

  it('compiles every example of the manual as TypeScript', async () => {
    const mesh = { 'cache.mts': await readDocument('examples/mesh/cache.mts') }
    await assertCompiles({ ...examples('m?[jt]s|javascript|typescript', 'ts'), ...mesh })
  })

  it('compiles every JavaScript example of the manual as JavaScript', async () => {
    await assertCompiles(examples('m?js|javascript', 'js'))
  })

  it("compiles the example in plan's JSDoc, also with null as the state", async () => {
    const [, comment] = /@example\n(.*?) \*\//s.exec(await readDocument('core/index.ts'))
    const example = comment.replaceAll(/^ \*/gm, '')
    assert.match(example, /plan\(undefined/)
    await assertCompiles({ 'plan.ts': example, 'null.ts': example.replace('plan(undefined', 'plan(null') })
  })

  for (const entry of ['rollcall', 'rollcall/client']) {
    it(`checks the result of health() with HealthDocument from ${entry}`, async () => {
      const program = `import { createClient, type HealthDocument } from '${entry}'
        const health: HealthDocument = await createClient({ url: 'http://127.0.0.1', topology: 'web' }).health()
        export const status: 'connected' | 'degraded' | 'unknown' = health.status
        // @ts-expect-error The status is not any.
        export const wrong: number = health.status`
      await assertCompiles({ 'health.ts': program })
    })
  }
})
