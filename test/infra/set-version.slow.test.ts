import assert from 'node:assert/strict'
import { cp, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { VERSION } from '../../runtime/version.ts'
import { run } from '../package/installed.ts'
import { createDirectory } from '../support/directory.ts'
import { missingPrograms } from '../support/programs.ts'

const ROOT = join(import.meta.dirname, '../..')
const bin = dirname(process.execPath)
// The version as a value, an image tag or a file name. Prose may name it for good.
const IN_USE = new RegExp(`(?<=(?:vsn|VERSION|version)\\W+["']|rollcall[-:@])${VERSION}`, 'g')

it('set-version changes each use of the version, and nothing else', { skip: missingPrograms('git') }, async (t) => {
  const cwd = await createDirectory(t)
  const found = await run(['git', 'grep', '-lF', VERSION, '--', ':!test', ':!*/package-lock.json'], { cwd: ROOT, bin })
  const files = found.trim().split('\n')
  for (const file of files) await cp(join(ROOT, file), join(cwd, file))
  const setVersion = (version: string) => run(['node', join(ROOT, 'scripts/set-version.ts'), version], { cwd, bin })

  await setVersion('v99.0.0-rc.1')
  await setVersion('99.0.0')
  await assert.rejects(setVersion('99.1'), /"99.1" is not a version/)
  for (const file of files) {
    const [before, after] = await Promise.all([ROOT, cwd].map((top) => readFile(join(top, file), 'utf8')))
    // A dependency can have the same version.
    if (file === 'package-lock.json') assert.equal(after.match(/"99\.0\.0"/g).length, 2)
    else assert.equal(after, before.replaceAll(IN_USE, '99.0.0'), file)
  }
})
