import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { RollcallError } from '../../core/common/error.ts'
import { readWritten } from '../../agent/config/read.ts'
import { mappingOf } from '../deploy/served.ts'
import { CONFIG, type FirstFiles } from './first-files.ts'
import { lambdaFiles } from './lambda.ts'
import { firstFiles, type InitPlace } from './platform.ts'
import { workerFiles } from './worker.ts'
import type { CommonOptions } from '../shared/load-config.ts'
import { printLines } from '../shared/print.ts'

/** Writes a first config for the project, or a folder that deploys a function, and says the next command. Throws `usage` rather than overwrite a file. */
export async function init({ config }: CommonOptions, place?: string): Promise<number> {
  const { files, notes, next } = await filesFor(place, config)
  const texts = Object.entries(files).map(([path, text]) => [path === CONFIG ? config : path, text] as const)
  const [present] = texts.find(([path]) => existsSync(path)) ?? []
  if (present !== undefined) {
    const expected = `expected no ${present} here, because it would be overwritten, got one`
    throw new RollcallError('usage', `[init] ${expected}: move it away to get a new one`)
  }
  for (const [path, text] of texts) write(path, text)
  // npx runs the command of the project, which is in no PATH.
  const program = process.env['npm_command'] === 'exec' ? 'npx rollcall' : 'rollcall'
  const command = config === CONFIG ? program : `${program} --config ${config}`
  const commands = next.map((line) => `  ${line.replace(/\brollcall(?= agent$)/, command)}`)
  printLines([...texts.map(([path]) => `wrote ${path}`), '', ...notes, '', 'next:', ...commands])
  return 0
}

async function filesFor(place: string | undefined, file: string): Promise<FirstFiles> {
  const { env } = process
  if (place !== 'worker' && place !== 'lambda')
    return await firstFiles(place as InitPlace | undefined, { folder: '.', env })
  // A file that the user has named must exist.
  const raw = file === CONFIG && !existsSync(file) ? undefined : mappingOf(await readWritten(file), file)
  return (place === 'worker' ? workerFiles : lambdaFiles)({ raw, file, env })
}

function write(path: string, text: string): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text, { flag: 'wx' })
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    throw new RollcallError('usage', `[init] expected to write ${path}, got ${code}`, { cause })
  }
}
