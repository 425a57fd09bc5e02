// Where a project differs from the one that `init` would write now. Its files are the user's, so an upgrade only names
// the edits. Each check reads the file itself, so that an edit is named until it has been made.
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fieldsOf } from '../../../agent/config/yaml.ts'
import { type FunctionProject, readJsonFile, readTextFile } from '../../project/function-project.ts'
import { shellWord } from '../../terminal/shell-word.ts'
import type { Step } from '../../terminal/steps.ts'
import { section } from '../report.ts'
import { TEMPLATES } from '../templates.ts'
import { WORKER_PACKAGES } from '../worker.ts'
import { withCurrentStubs } from './bundle-script.ts'
import { isOlder, versionIn } from './versions.ts'

/** One step for each edit that can follow the upgrade. Throws `config` if one of its files cannot be read. */
export function manualEdits({ directory, host }: FunctionProject, isScheduled: boolean): Step[] {
  if (host === 'serve') return []
  if (host === 'worker') return [packageEdits(directory, WORKER_PACKAGES)]
  const stack = isScheduled ? TEMPLATES.scheduledStack : TEMPLATES.functionStack
  return [packageEdits(directory, TEMPLATES.stackPackages), stackEdits(directory, stack)]
}

function packageEdits(directory: string, wanted: Readonly<Record<string, string>>): Step {
  const file = join(directory, 'package.json')
  const { dependencies, devDependencies } = readJsonFile(file)
  const present = { ...fieldsOf(devDependencies), ...fieldsOf(dependencies) }
  const lines = Object.entries(wanted)
    .filter(([name, version]) => !(name in present) || isOlder(versionIn(String(present[name])) ?? version, version))
    .map(([name, version]) => `"${name}": "${version}",`)
  return section(`In ${file}, set these dependencies:`, lines)
}

/** The stack's code can differ by hundreds of lines, which may include the user's own edits. So diff names them. */
function stackEdits(directory: string, stack: Readonly<Record<string, string>>): Step {
  const differing = Object.entries(stack).filter(([name, text]) => {
    const file = join(directory, name)
    return !existsSync(file) || withCurrentStubs(readTextFile(file)) !== text
  })
  if (differing.length === 0) return []
  const copies = mkdtempSync(join(tmpdir(), 'rollcall-stack-'))
  for (const [name, text] of differing) writeFileSync(join(copies, name), text)
  const [own, latest] = [shellWord(directory), shellWord(copies)]
  return [
    `These files in ${directory} differ from this version's: ${differing.map(([name]) => name).join(', ')}.`,
    ...section('To see the changes:', [`for file in ${latest}/*; do diff -uN ${own}/"\${file##*/}" "$file"; done`]),
    ...section('If you have no edits of your own in them, take them all:', [`cp ${latest}/* ${own}`]),
  ]
}
