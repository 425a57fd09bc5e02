import assert from 'node:assert/strict'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { blocks } from '../support/documents.ts'
import { bundleProgram, MARK } from '../lab/runtimes/bundle.ts'
import { hosts } from '../lab/runtimes/hosts.ts'
import { type Installed, run } from './installed.ts'

/** Runs the program of docs/reference/core.md on every runtime. `bin` is the directory of `node`. */
export function checkCorePage({ directory, root }: Pick<Installed, 'directory' | 'root'>, bin: string): void {
  for (const host of hosts()) {
    it(`has a page for the core, whose program prints what it says on ${host.name}`, {
      skip: host.missing,
    }, async () => {
      const page = await readFile(join(root, 'docs/reference/core.md'), 'utf8')
      const cwd = await mkdtemp(join(directory, 'core-'))
      const program = join(cwd, 'program.js')
      const collects = 'export const lines = []\nconst console = { log: (line) => lines.push(line) }'
      await writeFile(program, `${collects}\n${blocks(page, 'js')[0]}`)
      const code = `import { lines } from ${JSON.stringify(program)}\nconst result = () => lines`
      const file = await bundleProgram(host.form, code, cwd)
      const printed = await run(
        ['env', `HOME=${cwd}`, 'DENO_NO_UPDATE_CHECK=1', host.program, ...host.run(file, cwd)],
        { cwd, bin },
      )
      const [, lines = ''] = new RegExp(`${MARK}([^\\s<]+)`).exec(printed) ?? assert.fail(printed)
      assert.deepEqual(JSON.parse(decodeURIComponent(lines)), blocks(page, 'text')[0]?.trim().split('\n'))
    })
  }
}
