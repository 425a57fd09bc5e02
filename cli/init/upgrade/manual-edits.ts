// The lines that a project from an earlier version lacks. Its files are the user's by now, so an upgrade only names
// them. Each check reads the file itself, so that a line is named until it has been added.
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fieldsOf } from '../../../agent/config/yaml.ts'
import {
  type FunctionProject,
  readJsonFile,
  readTextFile,
  readWorkerSettings,
  wranglerFileIn,
} from '../../shared/function-project.ts'
import { shellWord } from '../../shared/shell-word.ts'
import type { Step } from '../../shared/steps.ts'
import { section } from '../report.ts'
import { TEMPLATES } from '../templates.ts'
import { WORKER_PACKAGES } from '../worker.ts'
import { isOlder, versionIn } from './versions.ts'

/** One step for each edit that the project needs. Throws `config` if one of its files cannot be read. */
export async function manualEdits({ directory, host }: FunctionProject, isScheduled: boolean): Promise<Step[]> {
  if (host === 'serve') return []
  if (host === 'worker') return [packageEdits(directory, WORKER_PACKAGES), ...(await workerEdits(directory))]
  const stack = isScheduled ? TEMPLATES.scheduledStack : TEMPLATES.functionStack
  return [
    packageEdits(directory, TEMPLATES.stackPackages),
    ...(isScheduled ? [] : [slowAlarmEdit(directory), deletePermissionEdit(directory)]),
    stackEdits(directory, stack),
  ]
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

async function workerEdits(directory: string): Promise<Step[]> {
  const [file, check] = [join(directory, wranglerFileIn(directory)), join(directory, 'check.js')]
  const settings = await readWorkerSettings(file)
  const isToml = file.endsWith('.toml')
  const named = Object.entries(fieldsOf(settings['env'])).map(([name, own]) => [`env.${tomlKey(name)}.`, own] as const)
  const strategies = [['', settings] as const, ...named].flatMap(([prefix, own]) => {
    const { bindings, code_update_strategy: strategy } = fieldsOf(fieldsOf(own)['durable_objects'])
    if (bindings === undefined || strategy !== undefined) return []
    return isToml
      ? [`[${prefix}durable_objects.code_update_strategy]`, 'mode = "immediate"']
      : [`"code_update_strategy": { "mode": "immediate" }, // in ${prefix}durable_objects`]
  })
  const log = isToml
    ? ['[observability]', 'enabled = true', 'logs = { invocation_logs = false }']
    : ['"observability": { "enabled": true, "logs": { "invocation_logs": false } },']
  const addition = `${isToml ? 'At the end of' : 'In'} ${file}, add these lines`
  const calls = Array.from(
    readTextFile(check).matchAll(/checkWorker\(\w+, \{[^{}]*\}(?=\))/g),
    ([call]) => `${call}, console.warn)`,
  )
  return [
    section(`${addition}, so that a new token works at once:`, strategies),
    section(`${addition}, so that Cloudflare stores the log:`, 'observability' in settings ? [] : log),
    section(`In ${check}, add console.warn to these calls, so that a deployment shows its warnings:`, calls),
  ]
}

function tomlKey(name: string): string {
  return /^[\w-]+$/.test(name) ? name : JSON.stringify(name)
}

function slowAlarmEdit(directory: string): Step {
  const file = join(directory, 'stack.ts')
  const lines = readTextFile(file).includes('const slowest = timeout') ? ['const slowest = 3_500'] : []
  return section(`In ${file}, replace the line that sets slowest, so that the Slow alarm can fire:`, lines)
}

function deletePermissionEdit(directory: string): Step {
  const file = join(directory, 'table.ts')
  const action = 'dynamodb:DeleteItem'
  const lines = existsSync(file) && !readTextFile(file).includes(action) ? [`'${action}',`] : []
  const purpose = "With a registry, the function's role needs it to delete former nodes"
  return section(`In ${file}, add this permission to actions. ${purpose}:`, lines)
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
    `Optional: these files in ${directory} differ from this version's: ${differing.map(([name]) => name).join(', ')}.`,
    ...section(
      'The function runs with yours, but newer alarms such as that of alert: true need the changes. To see their lines:',
      [`for file in ${latest}/*; do diff -uN ${own}/"\${file##*/}" "$file"; done`],
    ),
    ...section('If you have no edits of your own in them, take them all:', [`cp ${latest}/* ${own}`]),
  ]
}
