// Compiles programs beside the installed package, as a user who pastes them would.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { MODULES as TOOLS } from '../peers/javascript/tools.ts'
import { blocks, type Document } from '../support/documents.ts'
import { type Installed, run } from './installed.ts'

const MODULES = join(import.meta.dirname, '../../node_modules')
// Other tests check the package's own declarations.
const FLAGS = '--noEmit --strict --checkJs --skipLibCheck --target es2024 --module nodenext --types node'.split(' ')
// What the example for Supabase uses of its runtime, whose types come with Deno.
const DENO = `declare const Deno: {
  env: { toObject(): Record<string, string> }
  serve(handler: (request: Request) => Response | Promise<Response>): unknown
}`

/** Adds the other packages that the manual's programs import. */
export async function linkPackages({ directory }: Installed): Promise<void> {
  await symlink(join(MODULES, '@types/pg'), join(directory, 'node_modules/@types/pg'))
  await symlink(join(TOOLS, 'winston'), join(directory, 'node_modules/winston'))
}

/** The blocks of these languages by file name. A block that names its file in the first line can be imported. */
export function programsIn(pages: readonly Document[], languages: string, extension: string): Record<string, string> {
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

/** Rejects with the errors of `tsc --strict`. `flags` override its options. */
export async function assertCompiles({ directory }: Installed, files: Record<string, string>, flags: string[] = []) {
  const cwd = await mkdtemp(join(directory, 'manual-'))
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(cwd, name)), { recursive: true })
    await writeFile(join(cwd, name), text)
  }
  const command = [join(MODULES, '.bin/tsc'), ...FLAGS, ...flags, ...Object.keys(files)] as const
  assert.equal(await run(command, { cwd, bin: dirname(process.execPath) }), '')
}
