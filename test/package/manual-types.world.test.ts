// Compiles every TypeScript and JavaScript block of the manual beside the installed package, as a user who pastes it
// would. A JavaScript block must compile in a .ts file too, where JSDoc types do not count.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { missingTools } from '../peers/javascript/tools.ts'
import { documents, readDocument } from '../support/documents.ts'
import { assertCompiles, linkPackages, programsIn } from './compile.ts'
import { installPackage } from './installed.ts'

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

const pages = (await documents()).filter(({ path }) => !path.startsWith('test/'))

describe('tsc --strict, with the installed package', { skip: installed.missing || missingTools() }, () => {
  before(() => linkPackages(installed))

  it('compiles every example of the manual as TypeScript', async () => {
    const mesh = { 'cache.mts': await readDocument('examples/mesh/cache.mts') }
    await assertCompiles(installed, { ...programsIn(pages, 'm?[jt]s|javascript|typescript', 'ts'), ...mesh })
  })

  it('compiles every JavaScript example of the manual as JavaScript', async () => {
    await assertCompiles(installed, programsIn(pages, 'm?js|javascript', 'js'))
  })

  it("compiles the example in plan's JSDoc, also with null as the state", async () => {
    const [, comment] = /@example\n(.*?) \*\//s.exec(await readDocument('core/index.ts'))
    const example = comment.replaceAll(/^ \*/gm, '')
    assert.match(example, /plan\(undefined/)
    await assertCompiles(installed, { 'plan.ts': example, 'null.ts': example.replace('plan(undefined', 'plan(null') })
  })

  for (const entry of ['rollcall', 'rollcall/client']) {
    it(`accepts the documented calls of ${entry}, and rejects a mistake in each`, async () => {
      const program = `import { createClient, type HealthDocument, join, type JoinOptions } from '${entry}'
        const gateway: JoinOptions = { topology: 'web', address: null }
        const cluster = await join(gateway)
        await cluster.drain()
        // @ts-expect-error
        await cluster.drain(5_000)
        const client = createClient({ url: 'http://127.0.0.1', topology: 'web' })
        export const health: HealthDocument = await client.health()
        // @ts-expect-error
        export const status: number = (await client.health()).status
        // @ts-expect-error
        export const lasting: string | undefined = (await client.register({ node: 'a@h', id: '1' })).duplicate?.lasting`
      await assertCompiles(installed, { 'calls.ts': program })
    })
  }

  it('knows the codes that an editor offers for error.code, and accepts any other', async () => {
    const program = `import { describeError, RollcallError } from 'rollcall'
      export const thrown: Extract<RollcallError['code'], 'timeout'> = 'timeout'
      export const described: Extract<ReturnType<typeof describeError>['code'], 'timeout'> = 'timeout'
      export const isOwn = new RollcallError('my_code', 'It failed.').code === 'my_code'`
    await assertCompiles(installed, { 'codes.ts': program })
  })

  it('finds no any in a declaration', () => {
    const files = globSync('dist/**/*.d.ts', { cwd: installed.root })
    const codeOf = (file) =>
      readFileSync(join(installed.root, file), 'utf8').replaceAll(/\/\*.*?\*\/|"[^"]*"|'[^']*'/gs, '')
    assert.ok(files.length > 50, `${files.length} files`)
    assert.deepEqual(
      files.filter((file) => /\bany\b(?!:)/.test(codeOf(file))),
      [],
    )
  })
})
