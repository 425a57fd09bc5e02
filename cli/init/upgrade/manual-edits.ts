// Where a project differs from the one that `init` would write now. Its files are the user's, so an upgrade only names
// the edits. Each check reads the file itself, so that an edit is named until it has been made.
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fieldsOf } from '../../../agent/config/yaml.ts'
import { requireMap } from '../../deploy/function-config.ts'
import { deployedConfigFile, type FunctionProject, readJsonFile, readTextFile } from '../../shared/function-project.ts'
import { readCommandConfig } from '../../shared/read-config.ts'
import { shellWord } from '../../shared/shell-word.ts'
import type { Step } from '../../shared/steps.ts'
import { alertNotes } from '../function-directory.ts'
import { section } from '../report.ts'
import { TEMPLATES } from '../templates.ts'
import { WORKER_PACKAGES } from '../worker.ts'
import { isOlder, versionIn } from './versions.ts'

/** One step for each edit that can follow the upgrade. Throws `config` if one of its files cannot be read. */
export async function manualEdits(project: FunctionProject, isScheduled: boolean): Promise<Step[]> {
  const { directory, host } = project
  if (host === 'serve') return [await alertEdits(project)]
  if (host === 'worker') return [packageEdits(directory, WORKER_PACKAGES)]
  const stack = isScheduled ? TEMPLATES.scheduledStack : TEMPLATES.functionStack
  return [await alertEdits(project), packageEdits(directory, TEMPLATES.stackPackages), stackEdits(directory, stack)]
}

/** The edits without which this version would not start. Throws `config` if package.json cannot be read. */
export function requiredEdits({ directory }: FunctionProject): string[] {
  // npx and npm start prefer a Node.js that is a dependency of the project, even if it is too old for rollcall.
  const file = join(directory, 'package.json')
  const version = versionIn(String(fieldsOf(readJsonFile(file)['dependencies'])['node']))
  if (version === undefined || !isOlder(version, '26.0.0')) return []
  return [`In ${file}, remove the dependency "node": it is ${version}, and rollcall needs Node.js 26 or later.`]
}

/** No file shows whether the nodes send reports, so only the user can tell whether this edit is needed. */
async function alertEdits(project: FunctionProject): Promise<Step> {
  const file = await deployedConfigFile(project)
  const raw = requireMap(await readCommandConfig(file), file)
  return section(`Check ${file}:`, alertNotes(raw))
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
    return !existsSync(file) || readTextFile(file) !== text
  })
  if (differing.length === 0) return []
  const copies = mkdtempSync(join(tmpdir(), 'rollcall-stack-'))
  for (const [name, text] of differing) writeFileSync(join(copies, name), text)
  const [own, latest] = [shellWord(directory), shellWord(copies)]
  return [
    `These files in ${directory} differ from this version's: ${differing.map(([name]) => name).join(', ')}.`,
    ...section("They set the function's Node.js runtime, which must be 26. To see the changes:", [
      `for file in ${latest}/*; do diff -uN ${own}/"\${file##*/}" "$file"; done`,
    ]),
    ...section('If you have no edits of your own in them, take them all:', [`cp ${latest}/* ${own}`]),
  ]
}
