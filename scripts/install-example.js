// Packs this clone, and installs the tarball into the example in the current directory, beside its other packages.
// rollcall is not on the npm registry, so an example cannot list it as a dependency.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fail, ROOT } from './setup.js'

function npm(command, cwd) {
  const options = { cwd, shell: true, stdio: ['ignore', 'ignore', 'inherit'] }
  const { status } = spawnSync(`npm ${command} --loglevel=error`, options)
  if (status !== 0) fail(`"npm ${command}" failed in ${cwd}. Fix the error above, then run the command again.`)
}

process.stderr.write('Building rollcall and installing it into this example. This happens once.\n')
const directory = mkdtempSync(join(tmpdir(), 'rollcall-example-'))
process.once('exit', () => rmSync(directory, { recursive: true }))
// `npm pack` would need the dependencies before it installs them.
npm('run build', ROOT)
npm(`pack --pack-destination "${directory}"`, ROOT)
const [tarball] = readdirSync(directory)
npm(`install --no-save --no-package-lock --no-audit --no-fund "${join(directory, tarball)}"`, process.cwd())
